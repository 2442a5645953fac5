"""Creates, tests and restores backups on their host."""
