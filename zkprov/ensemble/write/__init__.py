"""Writes to the ensemble: `reconfig` and single znodes."""
