"""A unit that runs anything besides the server is shared."""

import pytest

from zkprov.remote.process import shared_unit
from zkprov.remote.process.shared_unit import other_programs, why_not_stopped, why_shared

SERVER = 20


@pytest.mark.parametrize("unit", ["rc-local", "cron.service", "supervisor", "user@1000.service", "ssh@3-a.service"])
def test_general_units_are_shared_even_if_the_server_is_down(unit):
    assert "also starts other programs" in why_shared(unit, 0)


def test_another_unit_is_not_shared_by_its_name():
    assert why_shared("zookeeper", 0) == ""


@pytest.mark.parametrize(
    ("processes", "others"),
    [
        ({SERVER: ("java", 1)}, []),
        ({9: ("su", 1), 10: ("bash", 9), SERVER: ("java", 10), 21: ("logger", 10)}, []),
        ({10: ("run.sh", 1), SERVER: ("java", 10), 21: ("sleep", 10)}, []),
        ({10: ("run.sh", 1), SERVER: ("java", 10), 21: ("run.sh", 10), 22: ("sleep", 21), 23: ("awk", 10)}, []),
        ({SERVER: ("java", 1), 21: ("bash", SERVER), 22: ("logger", 21)}, []),
        ({10: ("supervisord", 1), SERVER: ("java", 10)}, ["supervisord"]),
        ({10: ("sh", 1), SERVER: ("java", 10), 21: ("java", 10)}, ["java"]),
        ({SERVER: ("java", 1), 21: ("exporter", SERVER), 22: ("sleep", 1)}, ["exporter", "sleep"]),
        ({10: ("nginx", 1)}, []),
    ],
    ids=[
        "alone",
        "wrappers",
        "waiting script",
        "watchdog",
        "substitution",
        "supervisor",
        "broker",
        "background jobs",
        "server elsewhere",
    ],
)
def test_finds_the_other_programs_of_a_unit(processes, others):
    assert other_programs(processes, SERVER) == others


@pytest.mark.parametrize(("other", "may_stop"), [("exporter", True), ("java", False)])
def test_a_unit_with_a_small_program_may_be_restarted_but_not_changed(monkeypatch, other, may_stop):
    monkeypatch.setattr(shared_unit, "processes_of_unit", lambda _: {SERVER: ("java", 1), 21: (other, 1)})
    assert why_shared("zookeeper", SERVER) == f"zookeeper.service also runs {other}"
    assert (why_not_stopped("zookeeper", SERVER) == "") == may_stop
