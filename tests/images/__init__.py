"""Container images for tests. They are built on this machine, so no registry is needed."""
