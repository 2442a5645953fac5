"""Asks a host about the container of its server, until the answer has all that the definition names."""

from __future__ import annotations

import contextlib
import time
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

import msgspec
from msgspec.structs import replace

from zkprov.connect.ssh.connections import Connections
from zkprov.model.container.definition import UnknownDefinition
from zkprov.model.errors import UnreachableError
from zkprov.model.inventory.container import HostContainer
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import FactOutcome
from zkprov.observe.host.container.answer import ContainerAnswer, Questions, Written
from zkprov.observe.host.container.new_container import NeedsAnswer, NewContainer, new_container
from zkprov.observe.host.remote import arguments_of
from zkprov.resources import program

ROUNDS = 12
WITHIN_S = 45.0
"""Time for one answer. Compose may have to resolve its files, which takes seconds on a busy host."""
SAME_MOMENT_S = 0.5
DEFAULT_CONFIG_DIR = InventoryHost("", "").config_dir


class Reading(NamedTuple):
    """`host_facts`: in the form of `remote/read/host_facts.py`. `new`: None if unknown, and `why_unknown` says why."""

    container: HostContainer
    host_facts: dict[str, Any]
    answer: ContainerAnswer
    new: NewContainer | None
    why_unknown: str = ""


class _Known(NamedTuple):
    """What the last reading of a host has found. With it, one round trip is enough while nothing changes."""

    questions: Questions = Questions()
    written: Written | None = None
    reading: Reading | None = None
    read_at: float = 0.0


_known: WeakKeyDictionary[Connections, dict[tuple[str, HostContainer | None], _Known]] = WeakKeyDictionary()


def read_container(connections: Connections, host: InventoryHost, more: dict[str, list[str]] | None = None) -> Reading:
    """`more`: see `arguments_of`. Raises `UnreachableError` if the host or its runtime does not answer."""
    container = host.container
    if container is None:
        raise ValueError(f"{host.name} has no container")
    of_hosts = _known.setdefault(connections, {})
    key = (host.name, container)
    known = of_hosts.get(key, _Known())
    questions = known.questions
    written = known.written

    for _ in range(ROUNDS):
        arguments = arguments_of(host, more) | {
            "container": container.arguments,
            "asked": msgspec.to_builtins(questions),
            "zoo_cfg": host.zoo_cfg,
            "host_folders": _host_folders(host),
        }
        host_facts, answer = _ask(connections, host, arguments)
        definition = answer.definition
        if definition.ok is None:
            why = "; ".join(filter(None, (definition.text, definition.remedy)))
            return Reading(container, host_facts, answer, None, why)

        is_unchanged = bool(definition.ok.stamp) and definition.ok.text is None
        written = written if written and is_unchanged else definition.ok
        questions = replace(questions, stamp=written.stamp)
        of_hosts[key] = _Known(questions, written)
        try:
            new = new_container(container, written, answer, questions)
        except UnknownDefinition as unknown:
            return Reading(container, host_facts, answer, None, f"{container.definition}: {unknown}")
        except NeedsAnswer as needs:
            questions = needs.questions
            continue
        reading = Reading(container, host_facts, answer, new)
        of_hosts[key] = _Known(questions, written, reading, time.monotonic())
        return reading
    raise UnreachableError("its definition changes each time it is read", outcome=FactOutcome.JUNK, place=host.name)


def recent_reading(connections: Connections, host: InventoryHost) -> Reading:
    """As `read_container`. A survey asks for the next start right after the disk, and one answer has both."""
    known = _known.get(connections, {}).get((host.name, host.container), _Known())
    if known.reading is not None and time.monotonic() - known.read_at < SAME_MOMENT_S:
        return known.reading
    return read_container(connections, host)


def read_ahead(connections: Connections, host: InventoryHost) -> None:
    """Read the definition before the first survey, which allows less time than Compose may need."""
    with contextlib.suppress(UnreachableError):
        read_container(connections, host)


def _host_folders(host: InventoryHost) -> list[str]:
    """What the inventory names on the host. Without a mount for it, the configuration has no folder there."""
    config_dir = "" if host.config_dir == DEFAULT_CONFIG_DIR else host.config_dir
    return [path for path in (host.data_dir, host.data_log_dir, config_dir, host.config_file) if path]


class _Result(msgspec.Struct):
    ok: dict[str, Any] | None = None
    text: str = ""
    remedy: str = ""


def _ask(
    connections: Connections, host: InventoryHost, arguments: dict[str, Any]
) -> tuple[dict[str, Any], ContainerAnswer]:
    document = connections.run(host, program("container_facts"), arguments, timeout_s=WITHIN_S)
    try:
        result = msgspec.convert(document, _Result)
        if result.ok is None:
            remedy = result.remedy or f"check that {host.container_runtime} works for root there"
            raise UnreachableError(result.text, outcome=FactOutcome.JUNK, place=host.name, remedy=remedy)
        return result.ok, msgspec.convert(result.ok.get("container"), ContainerAnswer)
    except msgspec.ValidationError as error:
        raise UnreachableError(f"invalid answer: {error}", outcome=FactOutcome.JUNK, place=host.name) from None
