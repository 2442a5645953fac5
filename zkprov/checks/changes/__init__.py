"""Checks that several kinds of change share. The rules for single acts are in `start/`, `stop/` and `vote/`."""
