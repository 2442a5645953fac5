from zkprov.remote.server.operator_commands import *  # noqa: F403
