"""StatefulSets that are made from manifests. zkprov reads them with its real code, down to the files of a container."""
