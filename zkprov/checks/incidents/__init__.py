"""Recognizes known incidents, such as a split or a lost history."""
