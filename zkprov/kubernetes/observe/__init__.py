"""Reads the server in a pod. Its image has no Python, so a shell script fetches the files."""
