"""`plan`, `apply` and `sync`, and what all commands print or refuse before they run."""
