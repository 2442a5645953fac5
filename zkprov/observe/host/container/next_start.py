"""What would start in a container now. Its image has Java and the jars, so only the definition can be in the way."""

from __future__ import annotations

from collections.abc import Iterator

from zkprov.connect.ssh.connections import Connections
from zkprov.model.errors import UnreachableError
from zkprov.model.host.disk_facts import Recreation
from zkprov.model.host.start_facts import Obstacle, StartFacts, StartPart
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.observe.host.container.answer import Written
from zkprov.observe.host.container.disk import recreation_in
from zkprov.observe.host.container.reader import Reading, recent_reading
from zkprov.observe.host.next_start import SOURCE
from zkprov.remote.container.other_starters import DROP_DEPENDENCY, LET_IT_DETACH, describe_attached, describe_requiring
from zkprov.remote.container.podman_compose import INSTALL_NEWER


def read_container_start(connections: Connections, host: InventoryHost) -> Fact[StartFacts]:
    """Never raises for what the host does."""
    try:
        return Fact(SOURCE, FactOutcome.OK, start_facts_of(recent_reading(connections, host)))
    except UnreachableError as problem:
        return Fact(SOURCE, FactOutcome.JUNK, detail=problem.problem)


def start_facts_of(reading: Reading) -> StartFacts:
    recreation = recreation_in(reading)
    written = reading.answer.definition.ok or Written()
    pulls = written.pulls or (reading.new is not None and reading.new.definition.always_pulls)
    may_get_other_image = pulls and "@sha256:" not in recreation.image
    present = reading.answer.present
    has_own_network = present is not None and present.published is not None
    return StartFacts(
        obstacles=tuple(Obstacle(StartPart.DEFINITION, text) for text in _obstacles(reading, recreation)),
        unknown=("each start pulls the image, which may then be another one",) if may_get_other_image else (),
        listeners=reading.answer.listeners,
        has_own_network=has_own_network,
        recreation=recreation,
    )


def _obstacles(reading: Reading, recreation: Recreation) -> Iterator[str]:
    answer = reading.answer
    if reading.new is None:
        yield recreation.why_unknown
    if answer.attached_unit:
        yield f"{describe_attached(answer.attached_unit)}; {LET_IT_DETACH}"
    if reading.new is None or not recreation.is_on_restart:
        return
    if answer.required_by:
        yield f"{describe_requiring(answer.required_by)}; {DROP_DEPENDENCY}"
    if reading.new.replaces_others:
        yield f"{reading.new.replaces_others}; {INSTALL_NEWER}"
