"""Searches for scenarios in which zkprov breaks one of its promises."""
