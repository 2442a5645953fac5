from zkprov.remote.software.releases import *  # noqa: F403
