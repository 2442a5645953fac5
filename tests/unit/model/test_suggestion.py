"""No filter of advice separates a command from its condition."""

from __future__ import annotations

from zkprov.engine.preconditions.left_fences import remedy_of_unknown_run
from zkprov.kubernetes.commands import needs_inventory, possible_with_statefulset
from zkprov.model.suggestion import (
    ABORT,
    RESUME,
    STATUS,
    Verb,
    each_once,
    manual_step,
    only_if,
    remedy_text,
    up_to_first_command,
    with_their_conditions,
    without,
    without_commands,
)
from zkprov.stored.advice import read_suggestion

MOUNT = manual_step("mount the disk")
RECOVER = only_if("the disks are lost", Verb.RECOVER.command())


def test_a_repeated_condition_stays_before_another_command():
    advice = (*only_if("it is over", "zkprov abort a"), *only_if("it is over", "zkprov abort b"))
    assert each_once(*advice) == possible_with_statefulset(advice) == advice


def test_a_condition_never_moves_to_the_next_command():
    advice = (ABORT, *only_if("it is over", ABORT.command), RESUME)
    assert each_once(*advice) == advice


def test_a_command_is_not_repeated_without_its_condition():
    resume = only_if("you know this run", RESUME.command)
    assert each_once(*resume, *resume, RESUME) == resume


def test_the_fences_of_one_run_share_their_first_line():
    first, second = (remedy_of_unknown_run("abc123", name) for name in ("zk1", "zk2"))
    assert each_once(*first, *second) == (*first, *second[1:])


def test_a_condition_is_left_out_with_its_command():
    assert without_commands((*RECOVER, MOUNT, STATUS)) == (MOUNT,)
    assert without((*RECOVER, MOUNT, STATUS), needs_inventory) == (MOUNT, STATUS)


def test_a_stored_condition_still_belongs_to_its_command():
    stored = remedy_text((MOUNT, *RECOVER, STATUS))
    assert with_their_conditions(map(read_suggestion, stored.splitlines())) == [(MOUNT,), RECOVER, (STATUS,)]


def test_short_advice_has_all_that_precedes_the_first_command():
    steps = (MOUNT, *RECOVER, STATUS)
    assert up_to_first_command(steps) == steps[:3]
    assert up_to_first_command((MOUNT, manual_step("wait"))) == (MOUNT,)
