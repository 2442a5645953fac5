"""Ensembles that are the pods of a StatefulSet, and `check --manifest`. Only `cli/` imports this package."""
