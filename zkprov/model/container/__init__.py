"""Containers, and what their images make ZooKeeper start with."""
