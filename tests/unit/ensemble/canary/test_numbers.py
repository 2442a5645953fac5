"""What the canary decides about its numbers: lost, duplicated, verified or unknown."""

from __future__ import annotations

import pytest

from zkprov.checks.verdict import Verdict
from zkprov.ensemble.canary.numbers import SLOWER_AFTER, Numbers, delay_s, interval_s, number_of
from zkprov.reports.writes import account_text

MEMBERS = ("zk1", "zk2", "zk3")


def written(count: int) -> tuple[Numbers, list[str]]:
    """Numbers that were all acknowledged, and the names of their znodes."""
    numbers = Numbers()
    for _ in range(count):
        numbers.acknowledge(numbers.draw())
    return numbers, [f"{n}-{n + 7:010}" for n in range(1, count + 1)]


def everywhere(names: list[str]) -> dict[str, list[str]]:
    return {member: [*names, "fence-1"] for member in MEMBERS}


def test_every_number_on_every_member_passes_and_may_be_deleted() -> None:
    numbers, names = written(3)
    assert numbers.judge(numbers.unverified, everywhere(names), complete=True) == tuple(sorted(names))
    account = numbers.account()
    assert (account.verdict, account.acknowledged, account.lost, account.unverified) == (Verdict.PASS, 3, 0, 0)
    assert account_text(account) == "0 delayed, 0 lost, 0 duplicated"


def test_a_number_that_one_member_lacks_is_lost() -> None:
    numbers, names = written(8)
    listings = {**everywhere(names), "zk2": names[7:]}
    numbers.judge(numbers.unverified, listings, complete=True)
    account = numbers.account()
    assert (account.verdict, account.lost) == (Verdict.FAIL, 7)
    assert account.reasons == ("zk2 lost write 1, 2, 3, 4, 5 and 2 more",)


def test_a_write_that_was_applied_twice_is_duplicated() -> None:
    numbers, names = written(2)
    numbers.judge(numbers.unverified, everywhere([*names, "2-0000000044"]), complete=True)
    account = numbers.account()
    assert (account.verdict, account.lost, account.duplicated) == (Verdict.FAIL, 0, 1)
    assert account.reasons == ("zk1, zk2, zk3 applied write 2 twice",)


def test_a_write_that_is_applied_after_its_number_was_deleted_is_duplicated() -> None:
    numbers, names = written(1)
    numbers.deleted(numbers.judge(numbers.unverified, everywhere(names), complete=True))
    numbers.judge(frozenset(), everywhere(["1-0000000044"]), complete=True)
    assert numbers.account().duplicated == 1


def test_a_znode_whose_deletion_failed_is_deleted_again() -> None:
    numbers, names = written(2)
    assert numbers.judge(numbers.unverified, everywhere(names), complete=True)
    assert numbers.judge(frozenset(), everywhere(names[:1]), complete=True) == (names[0],)
    assert numbers.account().verdict is Verdict.PASS


def test_a_member_that_was_not_read_makes_it_unknown() -> None:
    numbers, names = written(2)
    assert numbers.judge(numbers.unverified, {"zk1": names, "zk2": names}, complete=False) == ()
    account = numbers.account(["zk3: does not answer"])
    assert (account.verdict, account.unverified) == (Verdict.UNKNOWN, 2)
    assert account_text(account) == "0 delayed, unknown whether any is lost: zk3: does not answer"


def test_a_write_without_an_outcome_makes_it_unknown() -> None:
    numbers, names = written(1)
    numbers.draw()
    numbers.judge(numbers.unverified, everywhere([*names, "2-0000000044"]), complete=True)
    assert numbers.account().reasons == ("the outcome of 1 write is unknown",)
    numbers.acknowledge(2, delayed=True)
    numbers.judge(numbers.unverified, everywhere(["2-0000000044"]), complete=True)
    assert (numbers.account().verdict, numbers.account().delayed) == (Verdict.PASS, 1)


def test_a_canary_that_wrote_nothing_does_not_pass() -> None:
    assert Numbers().account().verdict is Verdict.UNKNOWN


def test_reads_that_go_backwards_fail() -> None:
    numbers, names = written(1)
    for member, changes in (("zk1", 7), ("zk2", 9), ("zk1", 8), ("zk2", 3), ("zk2", 4)):
        numbers.note_read(member, changes)
    numbers.judge(numbers.unverified, everywhere(names), complete=True)
    account = numbers.account()
    assert (account.verdict, account.backwards) == (Verdict.FAIL, 1)
    assert account.reasons == ("zk2: reads went backwards: it showed change 9, and then 3",)
    assert account_text(account) == "0 delayed, 0 lost, 0 duplicated, reads went backwards on 1 member"


def test_waits_double_up_to_a_limit_and_differ() -> None:
    assert [delay_s(n, 1.0) for n in (0, 1, 2, 3, 60)] == [0.05, 0.1, 0.2, 0.4, 2.0]
    assert delay_s(3, 0.0) == pytest.approx(0.2)


def test_it_writes_less_while_many_numbers_cannot_be_verified() -> None:
    assert [interval_s(0.5, SLOWER_AFTER * n - 1) for n in (1, 2, 3)] == [0.5, 1.0, 2.0]


@pytest.mark.parametrize(("name", "number"), [("42-0000000007", 42), ("fence-7", None), ("42", None), ("4x-07", None)])
def test_the_number_is_read_from_the_name_of_a_znode(name: str, number: int | None) -> None:
    assert number_of(name) == number
