"""Checks the systems that depend on the ensemble, such as Kafka, and their clients."""
