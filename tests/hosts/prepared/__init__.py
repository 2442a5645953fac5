"""These tests share one bootstrap: each boots its machines from a copy of those disks."""
