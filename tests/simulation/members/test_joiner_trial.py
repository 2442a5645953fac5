"""A joiner gets a trial only if its real start cannot give the same evidence."""

from __future__ import annotations

import pytest

from tests.simulation.edges import host_software
from tests.simulation.support.scene import Scene
from tests.support.surveys import disk_of, healthy
from zkprov.checks.start.joiner_trial import needs_trial
from zkprov.checks.topology.topology import topology_of
from zkprov.model.config.jvm_flags import Flags

LEADER_ONLY = {"leader.maxConcurrentSnapSyncs": "0"}


def first_starts(scene: Scene, command: str, monkeypatch: pytest.MonkeyPatch) -> list[bool]:
    """For each reading of the first start of a server, whether it includes a trial."""
    changes = []
    next_start = host_software.next_start
    monkeypatch.setattr(
        host_software, "next_start", lambda host, change: changes.append(change) or next_start(host, change)
    )
    assert scene.play(command).exit_code == 0, scene.last
    assert all(change.is_tried or change.is_routine for change in changes if change.is_new), "what only reads remains"
    return [change.is_tried for change in changes if change.is_new]


@pytest.mark.guard
@pytest.mark.parametrize("layout", ["healthy", "adopted"])
@pytest.mark.parametrize(
    ("variables", "is_tried"),
    [
        ({}, False),
        ({"jvm_flags": ("-XX:+UseSerialGC",)}, False),
        ({"settings": {"snapCount": "100000"}}, False),
        ({"settings": LEADER_ONLY}, True),
        ({"jvm_flags": ("-Dzookeeper.leader.maxConcurrentSnapSyncs=0",)}, True),
    ],
)
def test_a_joiner_is_tried_if_it_has_what_the_leader_lacks(monkeypatch, layout, variables, is_tried):
    scene = Scene(f"{layout} 3", "spare zk4")
    scene.set_variables("zk4", **variables)
    assert first_starts(scene, "add zk4", monkeypatch) == [is_tried]


@pytest.mark.guard
def test_a_member_on_a_new_disk_is_tried(monkeypatch):
    """It starts with its vote."""
    scene = Scene("healthy 3", "crash zk2", "wipe zk2", "wait 5s")
    assert first_starts(scene, "replace zk2 --same-host", monkeypatch) == [True]


@pytest.mark.guard
@pytest.mark.parametrize(
    ("zoo_cfg", "flags", "is_tried"),
    [
        ({}, (), False),
        ({"sslQuorum": "true"}, (), True),
        ({"secureClientPort": "2281"}, (), True),
        ({}, ("-Dzookeeper.ssl.keyStore.location=/etc/zk4.p12",), True),
    ],
)
def test_a_joiner_with_tls_is_tried(zoo_cfg, flags, is_tried):
    made = healthy(3, leader=3)
    topology = topology_of(made.having(3, disk=disk_of(3, made.live, flags=Flags())).survey)
    assert needs_trial(topology, zoo_cfg, flags) == is_tried
