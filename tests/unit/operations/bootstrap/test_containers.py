"""A bootstrap starts nothing while the container of any host is not ready for zkprov's files."""

from __future__ import annotations

from unittest.mock import Mock

from msgspec.structs import replace

from tests.support.surveys import host
from tests.unit.plan.rules.test_kept_config import BRIDGED, KEPT
from zkprov.model.host.start_facts import StartFacts
from zkprov.operations.bootstrap.request import _refuse_unfit_containers


def test_a_container_that_could_not_listen_is_refused() -> None:
    containers = {"zk1": KEPT, "zk2": BRIDGED}
    ensemble = Mock()
    ensemble.inventory.present_hosts = ()
    ensemble.inventory_host = lambda name: replace(host(1), name=name, container_name="zk", admin_port=None)
    ensemble.hosts.read_next_start = lambda name: Mock(value=StartFacts(recreation=containers[name]))

    assert _refuse_unfit_containers(ensemble, ["zk1"]) is None
    refusal = _refuse_unfit_containers(ensemble, ["zk1", "zk2"])
    assert refusal is not None
    assert refusal.headline == "the container of zk2 is not ready for zkprov's files."
    assert "set quorumListenOnAllIPs: true" in refusal.evidence[0]
