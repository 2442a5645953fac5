"""`add-node`, `remove-node`, `replace-node`, `set-role` and `set-address`."""
