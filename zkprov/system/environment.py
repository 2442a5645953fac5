"""The environment of each process that zkprov starts.

Only this module decides which of zkprov's secrets a process gets.
"""

from __future__ import annotations

from collections.abc import Mapping

from zkprov.model.errors import BadInput
from zkprov.model.inventory.hosts import PASSWORDS

NOTIFY = "ZKPROV_NOTIFY"
"""May contain the address of a webhook, which must stay secret like a password."""
RUN = "ZKPROV_RUN"
"""The id of the run, for its hooks and playbooks. A zkprov that they start knows by it that the run waits."""
PRIVATE = (*PASSWORDS, NOTIFY)
"""Variables that only zkprov itself may read."""
OF_CI = ("GITHUB_ACTIONS", "GITHUB_STEP_SUMMARY", "GITHUB_OUTPUT")
"""With these variables, zkprov writes annotations and a summary."""
_OF_SERVERS = ("PATH", "HOME", "LANG", "LC_ALL", "TZ", "TMPDIR", "JAVA_HOME")


def for_zkprov(environment: Mapping[str, str], *, reports: bool = True) -> dict[str, str]:
    """For another zkprov that works on the same ensembles: everything.

    `reports`: whether that zkprov writes its own annotations in CI.
    """
    return {name: value for name, value in environment.items() if reports or name not in OF_CI}


def for_others(environment: Mapping[str, str], more: Mapping[str, str] | None = None) -> dict[str, str]:
    """For all other programs: hooks, probes, notifications, the operator's commands, ssh, Ansible.

    The operator's variables stay, such as those of Ansible and its vault. zkprov's own passwords do
    not. `more` is added.
    """
    return {name: value for name, value in environment.items() if name not in PRIVATE} | dict(more or {})


def without_private() -> dict[str, str]:
    """Empty values for `PRIVATE`, for a library that can add to zkprov's environment but not remove from it."""
    return dict.fromkeys(PRIVATE, "")


def for_servers(environment: Mapping[str, str]) -> dict[str, str]:
    """For a ZooKeeper server, which keeps running after zkprov has ended: only what Java needs."""
    return {name: environment[name] for name in _OF_SERVERS if name in environment}


def chosen(environment: Mapping[str, str], name: str) -> str | None:
    """The value of a variable that selects what a command acts on.

    Raises BadInput if it is set but empty.
    """
    value = environment.get(name)
    if value == "":
        raise BadInput(f"{name} is set, but empty", remedy=f"set a value, or: unset {name}")
    return value
