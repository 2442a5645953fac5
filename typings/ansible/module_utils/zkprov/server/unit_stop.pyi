from zkprov.remote.server.unit_stop import *  # noqa: F403
