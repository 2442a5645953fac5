"""The lint's rule that a guard comes before each act."""

import pytest

from tools.guards import Package

ACT = "def act():\n    host.service.stop(1)\n"
GUARDED_CALLER = "def step():\n    ask()\n    act()\ndef ask():\n    quorum_allows_stop()\n"


@pytest.mark.parametrize(
    ("source", "is_guarded"),
    [
        (ACT, False),
        ("def act():\n    start_blocker()\n    start_member()\n    host.service.start()\n", False),
        ("def act():\n    host.new_server.configure_and_start()\n", False),
        ("def act():\n    check_one_quorum()\n    send_reconfig()\n", False),
        ("def act():\n    check_one_quorum()\n    promotion_blocker()\n    send_reconfig()\n", True),
        (ACT + "    quorum_allows_stop()\n", False),
        (ACT + GUARDED_CALLER, True),
        (ACT + GUARDED_CALLER.replace("quorum_allows_stop", "start_blocker"), False),
        (ACT + GUARDED_CALLER + "def undo():\n    act()\n", False),
    ],
)
def test_each_way_to_an_act_needs_its_guard(source, is_guarded):
    problems = list(Package({"operations/new/steps.py": source}).unguarded_acts())
    assert len(problems) == (0 if is_guarded else 1)
