"""Spares Ansible the search for garbage among its own modules, which takes a seventh of the time of a short play.

It would search them in each worker, and again at its exit. Loading this plugin is all that is needed.
"""

import gc

from ansible.plugins.callback import CallbackBase

gc.freeze()
gc.set_threshold(100_000)


class CallbackModule(CallbackBase):  # type: ignore[misc]
    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "zkprov_garbage"
    CALLBACK_NEEDS_ENABLED = False
