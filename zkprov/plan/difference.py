"""One thing that a plan changes, with its old and its new value."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

import msgspec

Sign = Literal["+", "-", "~"]


class Difference(msgspec.Struct, frozen=True):
    """One thing that a plan adds (`+`), removes (`-`) or changes (`~`). It has no secret.

    `what`: its name for people, such as `zoo.cfg tickTime`
    `old`, `new`: its values; empty if there is none
    `hosts`: where it differs; empty if it is about the ensemble as a whole
    """

    sign: Sign
    what: str
    old: str = ""
    new: str = ""
    hosts: tuple[str, ...] = ()


def merged(differences: Iterable[Difference]) -> tuple[Difference, ...]:
    """The differences in their order. Those that are equal on several hosts become one, with its hosts sorted."""
    hosts_of: dict[Difference, set[str]] = {}
    for difference in differences:
        without_hosts = msgspec.structs.replace(difference, hosts=())
        hosts_of.setdefault(without_hosts, set()).update(difference.hosts)
    return tuple(
        msgspec.structs.replace(difference, hosts=tuple(sorted(hosts, key=_numbers_in_order)))
        for difference, hosts in hosts_of.items()
    )


def _numbers_in_order(host: str) -> tuple[int, str]:
    """Sorts `zk2` before `zk10`."""
    return len(host), host
