"""Servers, configurations and quorums."""
