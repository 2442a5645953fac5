from zkprov.remote.files.zoo_cfg import *  # noqa: F403
