"""An inventory may have several sources: files, folders and programs, which Ansible merges in their order.

`Inventory.path`, the journal and the JSON documents have them in one text, separated by commas, as in
`$ANSIBLE_INVENTORY`. Ansible cannot read a path that contains a comma, so the text has only one meaning.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import groupby

from zkprov.model.text.shell import shell_command

SEPARATOR = ","


def sources_of(path: str) -> tuple[str, ...]:
    return tuple(path.split(SEPARATOR))


def joined_sources(paths: Iterable[str]) -> str:
    """One text for all sources. A source that directly follows itself is named once."""
    return SEPARATOR.join(path for path, _ in groupby(paths))


def inventory_options(path: str) -> str:
    """`-i a.yml -i b.yml`, for a command of Ansible or zkprov that the operator pastes into a shell."""
    if statefulset := _statefulset_options(path):
        return statefulset
    return " ".join(shell_command("-i {:text}", source) for source in sources_of(path))


def ensemble_options(path: str, ensemble: str) -> str:
    """`-i a.yml -E GROUP`, for a command that the operator pastes. `path` is empty for a lab, which needs no `-i`."""
    if statefulset := _statefulset_options(path):
        return statefulset
    group = shell_command("-E {:text}", ensemble)
    return f"{inventory_options(path)} {group}" if path else group


def _statefulset_options(path: str) -> str:
    """Empty if the inventory comes from files."""
    if not path.startswith("statefulset:"):
        return ""  # every command line passes here, and the import takes time
    from zkprov.model.inventory.statefulset_source import statefulset_of

    statefulset = statefulset_of(path)
    return statefulset.options if statefulset else ""
