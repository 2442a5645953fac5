"""Checks whether a run may begin."""
