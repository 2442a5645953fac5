"""The judge of `make soak`: which memberships may follow from commands and their exit codes."""

from tests.soak.members import possible
from tests.soak.operator import Ended

THREE = frozenset((i, "participant") for i in (1, 2, 3))


def ended(command, code, text=""):
    return Ended(tuple(command.split()), code, text, 1.0)


def ids(found):
    return sorted(sorted(server for server, _ in members) for members in found)


def test_a_refused_change_leaves_the_members():
    assert possible(THREE, [ended("add-node zk4", 3)], []) == {THREE}


def test_a_run_that_stopped_because_of_danger_may_be_resumed():
    stopped = ended("remove-node zk1", 3, "Stopped at step 1 of 4: full-disk: there is no leader.")
    assert ids(possible(THREE, [stopped], [ended("resume", 0)])) == [[1, 2, 3], [2, 3]]


def test_an_interrupted_replacement_may_have_stopped_anywhere():
    assert ids(possible(THREE, [ended("replace-node zk1 zk4", 7)], [])) == [[1, 2, 3], [1, 2, 3, 4], [2, 3, 4]]


def test_a_change_that_is_repeated_as_suggested_counts():
    found = possible(THREE, [ended("add-node zk4 --role observer", 4)], [ended("add-node zk4 --role observer", 0)])
    assert found == {THREE | {(4, "observer")}}


def test_commands_at_the_same_time_come_in_any_order():
    found = possible(THREE, [ended("set-role zk1 observer", 0), ended("set-role zk1 participant", 0)], [])
    assert found == {THREE, (THREE - {(1, "participant")}) | {(1, "observer")}}


def test_other_commands_change_no_member():
    assert possible(THREE, [ended("restart --only zk1,zk2", 7)], [ended("resume", 0)]) == {THREE}
