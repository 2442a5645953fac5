"""A host over SSH whose server runs in a container. The Compose file or the unit remains the operator's."""
