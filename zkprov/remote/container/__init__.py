"""Servers in containers of Docker or podman. `container` is always a `HostContainer.arguments`."""
