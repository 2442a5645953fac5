from zkprov.remote.software.requirements import *  # noqa: F403
