"""Gives the inventory `$ZKPROV_BASE_FOLDER` as `playbook_dir`, and for relative lookups. Without it, this does nothing.

zkprov runs its playbooks from a temporary folder, which no inventory can mean.
"""

from __future__ import annotations

import os
from typing import Any

from ansible import constants
from ansible.plugins.callback import CallbackBase


class CallbackModule(CallbackBase):  # type: ignore[misc]
    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "zkprov_base_folder"
    CALLBACK_NEEDS_ENABLED = False

    def v2_playbook_on_play_start(self, play: Any) -> None:
        if folder := os.environ.get("ZKPROV_BASE_FOLDER"):
            play.get_loader().set_basedir(constants.PLAYBOOK_DIR or folder)
