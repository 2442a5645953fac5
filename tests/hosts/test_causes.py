"""`status` names why a member is out, and its advice leads back to SAFE. The hosts are adopted, and a client writes."""

from __future__ import annotations

import re
from collections.abc import Iterator

import pytest
from kazoo.client import KazooClient

from tests.hosts.conftest import ending_connections
from tests.hosts.layouts import DEBIAN
from tests.hosts.machines import Machines
from tests.hosts.operator import QUICK
from tests.hosts.outages import OUTAGES, Victim, cause_in
from tests.hosts.years import ADOPT, Years
from tests.real.driver import Load
from tests.support.pace import patient

pytestmark = [pytest.mark.real, pytest.mark.timeout(1200)]


@pytest.fixture(scope="module")
def victim(can_have_machines: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Victim]:
    folder = tmp_path_factory.mktemp("causes")
    with (
        pytest.MonkeyPatch.context() as patch,
        ending_connections(patch),
        Machines(folder / "machines", 3, packages=DEBIAN.packages) as machines,
    ):
        old = Years(lambda *_, **__: machines, folder, DEBIAN)
        old.zkprov(*ADOPT, timeout_s=600).expect(0)
        client = KazooClient(",".join(str(host.client) for host in old.hosts[1:]), timeout=patient(10))
        with Load(old.hosts, per_s=5, session=client) as load:
            client.create("/large", bytes(100_000))
            yield Victim(old)
        assert load.acknowledged
        assert not any(map(load.missing, old.hosts))


@pytest.mark.parametrize("has_log", [False, True], ids=["silent", "logging"])
@pytest.mark.parametrize("name", OUTAGES)
def test_names_the_cause_and_leads_back_to_safe(victim: Victim, name: str, has_log: bool) -> None:
    outage = OUTAGES[name]
    victim.take_out(outage, has_log=has_log)
    document = victim.status()
    victim.follow(document, outage)
    assert re.match(outage.cause, cause_in(document))
    assert "has space now" not in str(document["next"])
    assert ("--same-host" in str(document["next"])) == outage.cause.startswith("damaged-data")


@pytest.mark.parametrize("name", ["damaged log", "election port taken"])
def test_a_failed_start_names_the_same_cause(victim: Victim, name: str) -> None:
    outage = OUTAGES[name]
    victim.take_out(outage, has_log=False)
    document = victim.status()
    failed = victim.zkprov("restart", "--only", "zk1", *QUICK, timeout_s=400)
    victim.follow(document, outage)
    assert failed.code != 0
    assert cause_in(document).partition(": ")[2] in failed.said
