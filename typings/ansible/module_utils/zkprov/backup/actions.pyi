from zkprov.remote.backup.actions import *  # noqa: F403
