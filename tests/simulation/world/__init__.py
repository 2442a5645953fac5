"""ZooKeeper and its machines, as they were measured. Nothing here knows how zkprov works."""
