"""The jars and releases that a server runs, or would run."""
