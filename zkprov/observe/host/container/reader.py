"""The `HostReader` for a server in a container. It asks until the answer has all that the definition names."""

from __future__ import annotations

import posixpath
import time
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from msgspec import to_builtins
from msgspec.structs import replace

from zkprov.model.container.definition import UnknownDefinition
from zkprov.model.container.spec import ContainerSpec
from zkprov.model.errors import NotHealthyError
from zkprov.model.host.start_facts import StartChange, StartFacts
from zkprov.model.host.volatile import places_to_check
from zkprov.model.inventory.container import HostContainer
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.observe.host.container.answer import AnswerOrProblem, ContainerQuestions, HostWithContainer, Written
from zkprov.observe.host.container.facts import Reading, facts_of, start_facts_of
from zkprov.observe.host.container.new_container import NeedsAnswer, new_container
from zkprov.observe.host.host_facts import HostFacts, arguments_of
from zkprov.observe.host.programs import Call, ProgramRunner
from zkprov.observe.host.reader import HostReader

if TYPE_CHECKING:
    from zkprov.observe.host.installed import InstalledAnswer
    from zkprov.remote.requests.reads import ContainerFacts

ROUNDS = 12
WITHIN_S = 45.0
"""Time for one answer. Compose may have to resolve its files, which takes seconds on a busy host."""
SAME_MOMENT_S = 0.5
DEFAULT_CONFIG_DIR = InventoryHost("", "").config_dir


class _Known(NamedTuple):
    """What the last reading of a host has found. With it, one round trip is enough while nothing changes."""

    questions: ContainerQuestions = ContainerQuestions()
    written: Written | None = None
    reading: Reading | None = None
    read_at: float = 0.0


KnownContainers = dict[tuple[str, HostContainer], _Known]
"""What the readers of one command remember, by the name of the host and its container."""


class ContainerReader(HostReader):
    def __init__(self, host: InventoryHost, runner: ProgramRunner, known: KnownContainers) -> None:
        super().__init__(host, runner)
        if host.container is None:
            raise ValueError(f"{host.name} has no container")
        self._container = host.container
        self._known = known
        self._key = (host.name, host.container)

    def definition(self) -> ContainerSpec:
        """What the next container is made from. Raises `NotHealthyError` if that is unknown.

        The host need not have the container or its image.
        """
        reading = self._read()
        if reading.new is None:
            remedy = f"correct {self._container.definition} or the inventory"
            raise NotHealthyError(reading.why_unknown, place=self.host.name, remedy=remedy)
        return reading.new.spec

    def _read_facts(self, more: Sequence[str]) -> HostFacts:
        return facts_of(self.host, self._read(more))

    def _read_installed(self) -> InstalledAnswer:
        """zoo.cfg has the paths of the host. The unit, Java and the releases are not zkprov's, so they are left out."""
        from zkprov.observe.host.installed import InstalledAnswer, installed_file, paths_of

        zoo_cfg = self._read().answer.zoo_cfg
        paths = paths_of(replace(self.host, config_dir=posixpath.dirname(zoo_cfg), config_file=zoo_cfg))
        reading = self._read(list(paths.values()))
        files = {name: installed_file(reading.of_host.files, path) for name, path in paths.items()}
        return InstalledAnswer(files, memory_kb=reading.answer.memory_kb, running=self._read_running())

    def _read_start(self, change: StartChange, playbooks: Path | None) -> StartFacts:
        """A survey asks for the next start right after the disk, and one answer has both."""
        known = self._known.get(self._key, _Known())
        if known.reading is not None and time.monotonic() - known.read_at < SAME_MOMENT_S:
            return start_facts_of(self.host, known.reading)
        return start_facts_of(self.host, self._read())

    def _read(self, more: Sequence[str] = ()) -> Reading:
        """`more`: see `arguments_of`. Raises `UnreachableError` if the host or its runtime does not answer."""
        container = self._container
        known = self._known.get(self._key, _Known())
        questions = known.questions
        written = known.written

        for _ in range(ROUNDS):
            of_host = self._ask_host(questions, more)
            definition = of_host.container.definition
            if definition.ok is None:
                why = "; ".join(filter(None, (definition.text, definition.remedy)))
                return Reading(container, of_host, None, why)

            is_unchanged = bool(definition.ok.stamp) and definition.ok.text is None
            written = written if written and is_unchanged else definition.ok
            questions = replace(questions, stamp=written.stamp)
            self._known[self._key] = _Known(questions, written)
            try:
                new = new_container(container, written, of_host.container, questions)
            except UnknownDefinition as unknown:
                return Reading(container, of_host, None, f"{container.definition}: {unknown}")
            except NeedsAnswer as needs:
                questions = needs.questions
                continue
            reading = Reading(container, of_host, new)
            self._known[self._key] = _Known(questions, written, reading, time.monotonic())
            return reading
        raise self._junk("its definition changes each time it is read")

    def _ask_host(self, questions: ContainerQuestions, more: Sequence[str]) -> HostWithContainer:
        host = self.host
        arguments: ContainerFacts = {
            **arguments_of(host, more),
            "container": self._container.arguments,
            "asked": to_builtins(questions),
            "zoo_cfg": host.zoo_cfg,
            "places": places_to_check(host),
            "host_folders": _host_folders(host),
        }
        result = self.ask(Call("container_facts", arguments, WITHIN_S), AnswerOrProblem)
        if result.ok is None:
            raise self._junk(result.text, result.remedy or f"check that {host.container_runtime} works for root there")
        return result.ok


def _host_folders(host: InventoryHost) -> list[str]:
    """What the inventory names on the host. Without a mount for it, the configuration has no folder there."""
    config_dir = "" if host.config_dir == DEFAULT_CONFIG_DIR else host.config_dir
    return [path for path in (host.data_dir, host.data_log_dir, config_dir, host.config_file) if path]
