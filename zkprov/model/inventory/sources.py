"""An inventory may have several sources: files, folders and programs, which Ansible merges in their order.

`Inventory.path`, the journal and the JSON documents have them in one text, separated by commas, as in
`$ANSIBLE_INVENTORY`. Ansible cannot read a path that contains a comma, so the text has only one meaning.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import groupby

from zkprov.model.suggestion import Option, options_text

SEPARATOR = ","


def sources_of(path: str) -> tuple[str, ...]:
    return tuple(path.split(SEPARATOR))


def joined_sources(paths: Iterable[str]) -> str:
    """One text for all sources. A source that directly follows itself is named once."""
    return SEPARATOR.join(path for path, _ in groupby(paths))


def selecting(path: str, ensemble: str = "") -> dict[str, Option]:
    """The options that select an ensemble, as in `-i a.yml -E GROUP`. `path` is empty for a lab, which needs no `-i`."""
    if path.startswith("statefulset:"):  # every command line passes here, and the import takes time
        from zkprov.model.inventory.statefulset_source import statefulset_of

        if statefulset := statefulset_of(path):
            return {"statefulset": str(statefulset), "context": statefulset.context or None}
    options: dict[str, Option] = {"i": list(sources_of(path))} if path else {}
    return options | {"E": ensemble} if ensemble else options


def inventory_options(path: str) -> str:
    """`-i a.yml -i b.yml`, for a command of Ansible that the operator pastes into a shell."""
    return options_text(selecting(path))
