"""Reads and writes files safely, and finds those of a server."""
