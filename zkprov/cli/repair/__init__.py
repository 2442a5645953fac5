"""The commands that repair an ensemble, and those for backups."""
