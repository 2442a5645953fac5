"""ZooKeeper's releases, and the upgrade paths between them."""
