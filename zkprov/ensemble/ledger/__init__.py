"""The ledger: what zkprov stores in the ensemble, below `/zkprov`."""
