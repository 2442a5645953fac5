"""Runs the pipelines of `examples/` as GitHub Actions and GitLab would, on a git repository on this machine.

The scripts and the conditions of jobs and steps come from the files. The services' APIs and `pipx` are stand-ins.
"""
