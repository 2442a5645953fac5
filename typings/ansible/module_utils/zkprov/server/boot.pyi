from zkprov.remote.server.boot import *  # noqa: F403
