"""zkprov on a real Kubernetes of one node."""
