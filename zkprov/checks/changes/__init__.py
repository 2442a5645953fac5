"""Decides whether a change may be made: which servers may stop, who may lead next, and what a start needs."""
