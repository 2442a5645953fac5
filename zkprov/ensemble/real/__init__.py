"""The real `Servers` and `Machines`, which use the network. The simulation has its own."""
