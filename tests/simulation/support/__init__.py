"""What the tests of the simulation share: scenes, the simulated process, and the outcome of a command."""
