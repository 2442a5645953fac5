"""A saved plan can be applied later, but only if the ensemble and the inputs of the plan have not changed."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from tests.real.conftest import MakeLab
from tests.real.driver import Touched, Zkprov, client, edited_inventory, live_config
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.transport import FenceHolder

pytestmark = [pytest.mark.real, pytest.mark.xdist_group("plan_apply")]
FAST = ("--settle", "0", "--samples", "1")


@pytest.fixture(scope="module")
def three(make_shared_lab: MakeLab, tmp_path_factory: pytest.TempPathFactory) -> Zkprov:
    lab = make_shared_lab(3, spares=2, tick_ms=1000)
    with client(*lab.founders) as session:
        session.create("/app", b"")
    return Zkprov(lab, tmp_path_factory.mktemp("runs"))


def saved(zkprov: Zkprov, path: Path, *hosts: str) -> Path:
    zkprov("plan", "add-node", *hosts, *FAST, "--out", str(path)).expect(0, f"saved to {path}", "zkprov apply")
    return path


def test_a_plan_is_made_without_a_change_and_holds_no_secret(three: Zkprov, tmp_path: Path) -> None:
    touched = Touched(three.lab, "zk4")
    plan = saved(three, tmp_path / "plan.json", "zk4", "zk5")
    document = json.loads(plan.read_text())
    steps = document["plan"]["steps"]
    assert [s["kind"] for s in steps] == ["start", "admit", "promote"] * 2
    assert [s["spare_after"] for s in steps] == [1, 1, 1, 1, 1, 2]
    assert document["plan"]["base"]["version"] == 0x100000000
    password = three.lab.auth_file.read_text().strip().split(":")[2]
    digest = "superDigest"
    assert password not in plan.read_text() and digest not in plan.read_text()
    with client(*three.lab.founders) as session:
        assert session.exists("/zkprov") is None
    touched.nothing()


def test_a_plan_is_refused_after_its_inventory_or_templates_changed(three: Zkprov, tmp_path: Path) -> None:
    touched = Touched(three.lab, "zk4")
    plan = saved(three, tmp_path / "plan.json", "zk4")
    other = edited_inventory(three.lab, tmp_path / "other.yml", "zk4", zkprov_settings={"tickTime": "1234"})
    three.with_inventory(other)("apply", str(plan), "--yes").expect(6, "the inventory has changed", "make a new plan")
    templates = tmp_path / "templates"
    templates.mkdir()
    (templates / "zoo.cfg.j2").write_text("# ours\n")
    three("apply", str(plan), "--yes", "--templates", str(templates)).expect(
        6, "your own templates or playbooks have changed"
    )
    touched.nothing()


def test_a_template_that_cannot_be_used_is_refused_before_the_run_begins(three: Zkprov, tmp_path: Path) -> None:
    touched = Touched(three.lab, "zk4")
    templates = tmp_path / "templates"
    templates.mkdir()
    mine = templates / "zoo.cfg.j2"
    for text, said in (
        ("{{ nowhere }}\n", "'nowhere' is undefined"),
        ("standaloneEnabled=true\n", "invalid files for zk4"),
    ):
        mine.write_text(text)
        three("add-node", "zk4", "--yes", *FAST, "--templates", str(templates)).expect(2, "zoo.cfg", said)
    touched.nothing()
    assert LocalHost(three.lab.host(4)).fence.held_by() is None
    three("resume").expect(0, "nothing to resume")


def test_data_that_appeared_after_planning_is_not_touched(three: Zkprov, tmp_path: Path) -> None:
    plan = saved(three, tmp_path / "plan.json", "zk4")
    data = Path(three.lab.host(4).data_log_dir) / "version-2" / "log.1"
    data.parent.mkdir(parents=True)
    data.write_text("somebody's")
    touched = Touched(three.lab, "zk4")
    three("apply", str(plan), "--yes").expect(4, "R5", "zk4")
    touched.nothing()
    assert data.read_text() == "somebody's" and LocalHost(three.lab.host(4)).fence.held_by() is None
    data.unlink()
    data.parent.rmdir()


def test_a_plan_is_stale_for_a_recreated_ensemble_with_the_same_configuration(make_lab, tmp_path: Path) -> None:
    """The same list at the same version, and another ensemble: every server lost its disk, and was founded again."""
    lab = make_lab(1)
    zkprov = Zkprov(lab, tmp_path / "runs")
    with client(lab.host(1)) as session:
        session.create("/app", b"")
    plan = saved(zkprov, tmp_path / "plan.json", "zk2")
    host = lab.host(1)
    local = LocalHost(host)
    local.service.stop(0)
    local.data.set_aside("first")
    from zkprov.lab import founding

    local.fence.take(FenceHolder("again"))
    local.new_server.configure(founding.founders_files(host, [host]), FenceHolder("again"))
    local.fence.release(FenceHolder("again"))
    lab.up()
    with client(host) as session:
        session.create("/app", b"")
        version = session.get("/zookeeper/config")[0].decode()
    assert "version=100000000" in version
    zkprov("apply", str(plan), "--yes").expect(6, "its history is", "/app@")
    assert not LocalHost(lab.host(2)).data.has_folders()


def test_a_plan_is_applied_once_and_stale_plans_are_not(three: Zkprov, tmp_path: Path) -> None:
    """It adds a server to the shared lab, so it comes last."""
    first = saved(three, tmp_path / "first.json", "zk4")
    second = saved(three, tmp_path / "second.json", "zk5")
    three("apply", str(first)).expect(2, "without a terminal; add --yes")
    three("apply", str(first), "--yes").expect(0, "has the members {1,2,3,4}")
    before = live_config(*three.lab.founders)
    stale = three("apply", str(second), "--yes").expect(6, "the plan was made for {1,2,3}", "zkprov plan add-node")
    assert "the members are {1,2,3,4}" in stale.said
    three("apply", str(first), "--yes").expect(0, "nothing to do", "members {1,2,3,4}")
    assert live_config(*three.lab.founders) == before and "server.5=" not in before
    assert not LocalHost(three.lab.host(5)).data.has_folders()
