"""A real `Ensemble` with a given survey and given hosts, for tests with real files or threads.

Tests of whole runs belong in `tests/simulation`.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import msgspec

from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.machines.protocol import DiskReader, PlaySettings
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.survey.facts import Fact, Survey
from zkprov.observe.questions import Questions


class FixedServers:
    """Each survey finds the same. Without `found`, a survey fails the test."""

    def __init__(self, found: Survey | None = None) -> None:
        self.found = found

    def survey(self, questions: Questions, timeout_s: float) -> Survey:
        assert self.found is not None, "this test expects no survey"
        if questions.discover:
            return self.found
        asked = {target.name for target in questions.targets}
        return msgspec.structs.replace(self.found, servers=tuple(f for f in self.found.servers if f.name in asked))


@dataclass
class FakeMachines:
    """`make_host` returns the `Host` for a host of the inventory. `dns`: name → address. `hooked`: the hooks that ran."""

    make_host: Callable[[InventoryHost], Any] | None = None
    dns: Mapping[str, str] = field(default_factory=dict)
    hooks: Collection[str] = ()
    hooked: list[tuple[str, str]] = field(default_factory=list)

    def host(self, host: InventoryHost, settings: PlaySettings) -> Any:
        assert self.make_host is not None, "this test expects no access to a host"
        return self.make_host(host)

    def disk_reader(self) -> DiskReader:
        """The survey has the disks already."""
        return lambda host: Fact(host.name)

    def has_hook(self, playbooks: Path | None, name: str) -> bool:
        return name in self.hooks

    def run_hooks(self, settings: PlaySettings, when: str, phase: str, host: str, run: str, limit_s: float) -> bool:
        if has_hook := f"{when}-{phase}" in self.hooks:
            self.hooked.append((when, host))
        return has_hook

    def addresses(self, names: Sequence[str]) -> dict[str, frozenset[str]]:
        known = {name: name for name in names if name[0].isdigit()} | dict(self.dns)
        return {name: frozenset([known[name]] if name in known else []) for name in names}

    def has_folder_here(self, path: str) -> bool:
        return Path(path).is_dir()


def fake_ensemble(inventory: Inventory, survey: Survey | None = None, **machines: Any) -> Ensemble:
    """`machines`: the fields of `FakeMachines`."""
    return Ensemble(inventory, servers=FixedServers(survey), machines=FakeMachines(**machines))


def inventory_of(*hosts: InventoryHost) -> Inventory:
    return Inventory("kafka-zk", "inventory.yml", hosts, "digest")
