"""Surveys that need several requests, or a wait."""
