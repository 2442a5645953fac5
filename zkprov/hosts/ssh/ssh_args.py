"""Options for Ansible's ssh, so that it notices a host that no longer answers. It would wait until the time limit of the play."""

from __future__ import annotations

import os

from zkprov.system.ansible_cfg import read_settings

VARIABLE = "ANSIBLE_SSH_EXTRA_ARGS"
ALIVE = "-o ServerAliveInterval=10 -o ServerAliveCountMax=3"
"""Ends a connection after 40 s without an answer. ssh uses the first value of an option, so those of the operator come first."""


def ssh_extra_args() -> str:
    """The operator's options from the environment or ansible.cfg, and `ALIVE`. Those in the inventory override both."""
    own = os.environ.get(VARIABLE)
    if own is None:
        own = read_settings().get("ssh_connection", "ssh_extra_args", fallback="")
    return f"{own} {ALIVE}".strip()
