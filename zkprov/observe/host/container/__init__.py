"""Reads a server in a container on an SSH host, and what a new container would start with."""
