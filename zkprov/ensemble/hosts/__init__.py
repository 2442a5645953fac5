"""Reads and checks the hosts of an ensemble."""
