"""Kubernetes objects as values."""
