"""What an inventory says."""
