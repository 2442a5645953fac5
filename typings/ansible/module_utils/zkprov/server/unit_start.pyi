from zkprov.remote.server.unit_start import *  # noqa: F403
