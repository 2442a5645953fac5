"""Kubernetes objects as values, and the container that a pod gets from them."""
