"""The connection to Kubernetes. Only this package imports the official client, and only when it is needed."""
