"""Everything that changes a machine. `host.py` has `Host`, and `parts/` its subjects. `local/` and `ansible/` have what differs."""
