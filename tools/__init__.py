"""Programs that make files of the repository. The package does not need them."""
