"""Tries the connections that servers need for an election and for a sync."""
