"""Compares a new server with the voters, for each capability that adds one."""
