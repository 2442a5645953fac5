"""The facts that a survey collects."""
