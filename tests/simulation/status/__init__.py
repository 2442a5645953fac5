"""`status` and its advice, and the other commands that only read."""
