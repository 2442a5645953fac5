from zkprov.remote.requests.modules import *  # noqa: F403
