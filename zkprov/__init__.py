"""zkprov changes the membership and the software of Apache ZooKeeper ensembles without ever electing a second leader."""

# The only place of the version. The build reads this line; CONTRIBUTING.md says when to raise it.
__version__ = "2.0.0"

__all__ = ["__version__"]
