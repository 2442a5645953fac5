"""Changes a pod of a StatefulSet. The only change is its eviction: Kubernetes then creates it again."""
