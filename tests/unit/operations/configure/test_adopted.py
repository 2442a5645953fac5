"""`plan configure` and `restart --config` do not undo an adoption."""

from __future__ import annotations

from tests.support.surveys import healthy, host
from zkprov.model.config.zoo_cfg import SUPER_DIGEST
from zkprov.model.host.installed import Installed
from zkprov.model.inventory.hosts import STOPPED
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.operations.configure.diff import WantedFiles
from zkprov.operations.configure.plan import ComparedHost, Drift, configure_plan, files_to_write
from zkprov.plan.plan import Refusal


def drift_without_password(wanted: str) -> Drift:
    health = healthy(3).health()
    listed = host(1, foreign_config_manager=STOPPED)
    assert health.topology.live is not None
    there = Fact("files", FactOutcome.OK, Installed({"zoo.cfg": f"tickTime=2000\n{SUPER_DIGEST}=sealed\n"}))
    member = health.topology.live.get(1)
    facts = health.topology.member(1)
    seen = ComparedHost(listed, member, facts, there, WantedFiles({"zoo.cfg": wanted}))
    return configure_plan(health, [seen], hosts=[listed])


def test_the_digest_is_no_difference_without_its_password() -> None:
    drift = drift_without_password("tickTime=2000\n")
    assert not drift.differs
    assert "ZKPROV_SUPER_PASSWORD is not set" in drift.hosts[0].notes[0]


def test_no_zoo_cfg_is_written_that_would_lose_the_digest() -> None:
    refused = files_to_write(drift_without_password("tickTime=1000\n"))
    assert isinstance(refused, Refusal) and refused.headline == "a new zoo.cfg would lose the super user."
