"""Reads and writes values as people do: durations, sizes and shell commands."""
