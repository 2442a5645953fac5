"""Joins what a plan says about single hosts into lines for all hosts."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping


def group_by_text(texts_by_host: Mapping[str, Iterable[str]]) -> tuple[str, ...]:
    """Each text once, followed by its hosts: `a restart: zk1, zk2`."""
    hosts_by_text = defaultdict[str, list[str]](list)
    for host, texts in texts_by_host.items():
        for text in texts:
            hosts_by_text[text].append(host)
    return tuple(f"{text}: {', '.join(hosts)}" for text, hosts in hosts_by_text.items())
