"""Judges the settings that the next start gets, and that the running server did not have."""

from __future__ import annotations

from collections.abc import Iterator

from zkprov.checks.cluster.server_reports import leads
from zkprov.checks.cluster.time_limits import tick_s
from zkprov.checks.cluster.topology import Topology
from zkprov.model.host.capacity import heap_by, names_largest_heap
from zkprov.model.host.jvm import DEFAULT_MAX_BUFFER, max_buffer_in
from zkprov.model.host.start_facts import JavaLimits, StartFacts
from zkprov.model.survey.facts import ServerFacts
from zkprov.model.text.sizes import java_size, short_size


def settings_obstacles(topology: Topology, facts: ServerFacts | None, on_host: StartFacts) -> Iterator[str]:
    """A sentence for each setting with which the server would not start, load its data, or follow its leader."""
    if on_host.limits is not None:
        yield from _heap_obstacles(on_host.limits, _least_data_bytes(facts) if facts else 0)
        yield from _lower_max_buffer(on_host.limits)
    for leader in filter(leads, topology.members):
        ping_ms = round(tick_s(leader) * 1000 / 2)
        if leader.conf.value and 0 < on_host.sync_limit_ms < ping_ms:
            yield f"its tickTime × syncLimit is {on_host.sync_limit_ms} ms, but the leader pings every {ping_ms} ms"


def _least_data_bytes(facts: ServerFacts) -> int:
    """What the heap must certainly hold: the snapshot that a start loads, and the present paths and values."""
    reported = (facts.mntr.value or {}).get("zk_approximate_data_size", "")
    snapshot = facts.disk.value.history.snapshot_bytes if facts.disk.value else None
    return max(snapshot or 0, int(reported) if reported.isdecimal() else 0)


def _heap_obstacles(limits: JavaLimits, data_bytes: int) -> Iterator[str]:
    heap = heap_by(limits.next, limits.memory_kb)
    if heap is None:
        return
    initial_flags = [flag.removeprefix("-Xms") for flag in limits.next if flag.startswith("-Xms")]
    initial = (java_size(initial_flags[-1]) or 0) if initial_flags else 0
    if names_largest_heap(limits.next) and initial > heap:
        yield f"its -Xms ({short_size(initial)}) is above its -Xmx ({short_size(heap)})"
    elif 0 < limits.memory_kb * 1024 < initial:
        yield f"its -Xms ({short_size(initial)}) is above the memory of its host ({short_size(limits.memory_kb * 1024)})"

    if heap < data_bytes:
        yield f"its heap would be {short_size(heap)}, and the data takes more than {short_size(data_bytes)}"


def _lower_max_buffer(limits: JavaLimits) -> Iterator[str]:
    if limits.running is None:
        return
    try:
        running, following = (int(max_buffer_in(x) or DEFAULT_MAX_BUFFER, 0) for x in (limits.running, limits.next))
    except ValueError:
        return
    if following < running:
        yield f"its jute.maxbuffer would be {following} instead of {running}, and the data may have larger znodes"
