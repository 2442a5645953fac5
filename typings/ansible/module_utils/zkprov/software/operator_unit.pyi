from zkprov.remote.software.operator_unit import *  # noqa: F403
