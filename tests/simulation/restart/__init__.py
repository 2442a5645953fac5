"""`restart`, `upgrade` and `downgrade`."""
