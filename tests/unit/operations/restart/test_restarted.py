"""`resume` accepts a server only if a new process runs with all that the step changes."""

from types import SimpleNamespace

import msgspec
import pytest

from tests.unit.facts_made import disk_of, healthy
from zkprov.model.disk_facts import ProcessFacts
from zkprov.operations.restart.restarted import STOPPED, was_restarted
from zkprov.plan.step import Step, StepKind

OLD, NEW = "100@5", "230@9"


def accepted(running=NEW, current="3.8.6", replaced=False, **of_step):
    made = healthy(3)
    process = ProcessFacts(running) if running else None
    made = made.having(2, disk=disk_of(2, made.live, process=process, active=bool(running)))
    step = Step(1, StepKind.RESTART, 2, "zk2", made.live, made.live, 0, stopped_process=OLD)
    host = SimpleNamespace(current=lambda: current, has_replaced_files=lambda _: replaced)
    plan = SimpleNamespace(id="4f1c00", former=lambda _: "3.8.6")
    run = SimpleNamespace(plan=plan, ensemble=SimpleNamespace(host=lambda _: host))
    return was_restarted(run, msgspec.structs.replace(step, **of_step), made.health())


@pytest.mark.parametrize(
    "given",
    [
        {},
        {"stopped_process": STOPPED},
        {"release": "3.9.5", "current": "3.9.5"},
        {"files": ("zoo.cfg",), "files_written": True, "replaced": True},
    ],
    ids=["plain", "was down", "upgraded", "with its files"],
)
def test_accepted(given):
    assert accepted(**given)


@pytest.mark.parametrize(
    "given",
    [
        {"running": OLD},
        {"running": ""},
        {"stopped_process": ""},
        {"reboots": True},
        {"release": "3.9.5"},
        {"files": ("zoo.cfg",), "replaced": True},
        {"settings": ("sslQuorum=true",), "files_written": True},
    ],
    ids=["never stopped", "down", "older run", "not rebooted", "old release", "files not written", "files put back"],
)
def test_restarted_again(given):
    assert not accepted(**given)
