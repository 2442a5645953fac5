"""Decides whether a change may be made: which servers may stop, and who may lead next."""
