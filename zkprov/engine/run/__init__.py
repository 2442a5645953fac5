"""A run in progress: its gates, its time limits, its canary and its clients."""
