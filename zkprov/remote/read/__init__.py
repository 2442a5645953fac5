"""Programs that read a host and change nothing."""
