"""Backups, splits, lost quorums and stranded writes."""
