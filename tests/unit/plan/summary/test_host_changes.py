"""A plan names what it changes on hosts. `tests/hosts/years.py` compares that with real hosts."""

import msgspec
import pytest

from tests.support.fake_ensemble import inventory_of
from tests.support.surveys import disk_of, healthy
from zkprov.model.config.dynamic_config import parse_members
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Options, Plan, Restarted
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind
from zkprov.plan.summary.host_changes import with_host_changes
from zkprov.reports.plan.text import host_changes_text

MEMBERS = parse_members("server.1=zk1:2888:3888;2181\nserver.2=zk2:2888:3888;2181\nversion=100000000", "test")


def changes(*, connection="ssh", pointer="", kind=StepKind.RESTART, without_unit=frozenset(), **step):
    """The lines of a plan that restarts zk1."""
    steps = (Step(1, kind, 1, "zk1", MEMBERS, MEMBERS, 0, **step),)
    plan = Plan("a1", PlanKind.RESTART, "kafka", 0.0, "ops", "1", MEMBERS, 2, "", (), steps, Options())
    plan = msgspec.structs.replace(plan, restarted=(Restarted("zk1", MEMBERS.get(1), True),))
    inventory = inventory_of(*(InventoryHost(name, name, connection=connection) for name in ("zk1", "zk2")))
    made = healthy(2)
    for server_id in (1, 2):
        made = made.having(server_id, disk=disk_of(server_id, MEMBERS, settings={"dynamicConfigFile": pointer}))
    return list(host_changes_text(with_host_changes(plan, inventory, made.survey, without_unit)))


def test_a_restart_names_its_unit_on_its_own_host_only():
    assert changes() == [
        "on zk1:",
        "- zookeeper.service is restarted, and enabled",
        "on zk1, zk2:",
        "- /var/lib/zkprov has the records of zkprov",
        "- /var/lib/zookeeper/.zkprov-* marks the disk",
    ]


@pytest.mark.parametrize(
    ("step", "line"),
    [
        ({"release": "3.9.5"}, "- /opt/zookeeper/current leads to the release"),
        ({"files": ("unit",)}, "- /etc/systemd/system/zookeeper.service is written"),
        ({"layout": "former"}, "- /etc/systemd/system/zkprov-jars-zookeeper.service is removed"),
        (
            {"hands_over": True, "pointer": "/moved/zoo.cfg.dynamic.1"},
            "- /moved/zoo.cfg* is updated by ZooKeeper itself",
        ),
    ],
)
def test_each_part_of_a_step_is_named(step, line):
    assert line in changes(**step)


def test_a_new_host_without_a_unit_gets_one_without_any_condition():
    line = "- /etc/systemd/system/zookeeper.service* is written"
    assert line in changes(kind=StepKind.START, without_unit={"zk1"})
    assert f"{line}, unless your own, unchanged unit can start a new server" in changes(kind=StepKind.START)


def test_a_lab_has_no_hosts_to_name():
    assert changes(connection="local") == []
