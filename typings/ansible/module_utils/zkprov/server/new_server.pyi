from zkprov.remote.server.new_server import *  # noqa: F403
