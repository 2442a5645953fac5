"""Runs test ensembles of real servers on this machine, for trials, demos and tests."""
