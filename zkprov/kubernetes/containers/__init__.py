"""The container that a pod gets from the objects of a cluster or of a manifest."""
