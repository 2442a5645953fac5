"""Finds out what each server of a survey is, and which configurations the servers may use."""
