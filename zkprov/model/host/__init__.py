"""What zkprov finds on a host."""
