"""Measures the fast tests: how many wrong changes of the safety core do they catch? See docs/dev/testing.md."""
