"""What `backup restore` plans, and what it refuses before any server stops."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest

from tests.unit.facts_made import FakeSurvey, disk_of, ensemble, healthy, inventory, members, outage
from tests.unit.operations.recover.test_plan import lost
from tests.unit.operations.recover.test_unfinished import BEGUN
from zkprov.model.backup import Backup, BackupContent
from zkprov.model.disk_facts import History
from zkprov.model.errors import BadInput
from zkprov.model.facts import Identity, Outcome
from zkprov.model.ledger_entries import Retired
from zkprov.model.recovery import Recovery
from zkprov.model.server import Role
from zkprov.operations.recover.plan import joins_of
from zkprov.operations.recover.steps import UnfinishedRecovery
from zkprov.operations.restore.plan import RestoreRequest, plan_restore, why_outdated
from zkprov.plan.plan import Refusal

NAME = "20260301T000000Z-4f1c2a"
OURS, OTHER = Identity("/zkprov/ensemble", 5, 1000), Identity("/zkprov/ensemble", 5, 9000)
BACKUP = Backup(NAME, 50_000_000, zxid=0x200000009, ensemble="kafka-zk", host="zk2", release="3.9.5", data=True)
CONTENT = BackupContent(BACKUP, members=members((1, 2, 3), version=0x100000000), identity=OURS, epoch=2)
NAMES = [f"zk{n}" for n in range(1, 6)]


def saved(**changed: Any) -> BackupContent:
    return msgspec.structs.replace(CONTENT, **changed)


def planned(now: FakeSurvey, content: BackupContent = CONTENT, hosts: int = 3, **asked: Any) -> Recovery | Refusal:
    usual = {
        "histories": {"zk1": OURS},
        "releases": dict.fromkeys(NAMES, "3.9.5"),
        "free": dict.fromkeys(NAMES, 10**10),
    }
    return plan_restore(now.health(), inventory(hosts), RestoreRequest(content, **(usual | asked)))


def accepted(made: Recovery | Refusal) -> Recovery:
    assert isinstance(made, Recovery), made
    return made


def refused(made: Recovery | Refusal, words: str) -> Refusal:
    assert isinstance(made, Refusal) and words in made.headline, made
    return made


def test_all_of_todays_members_are_cleared_and_the_lowest_voter_starts() -> None:
    made = accepted(planned(healthy(5), hosts=5))
    assert (made.host, made.others, made.hosts) == ("zk1", tuple(NAMES[1:]), tuple(NAMES))
    assert made.restore and made.restore.served
    assert made.notes == ("all writes after 1970-01-01 00:00:00 UTC (zxid 0x200000009) are lost",)


def test_an_observer_stays_one_whatever_the_inventory_says() -> None:
    made = accepted(planned(ensemble(members((2, 3), observers=(1,)), 3)))
    assert made.host == "zk2"
    assert inventory(3).hosts[0].role is Role.PARTICIPANT
    assert joins_of(made, inventory(3), wait=False) == (("zk3",), ("zk1",), ())


def test_the_epoch_is_the_highest_on_any_disk() -> None:
    now = lost(1, 2, 3, of=3)
    now = now.having(2, disk=disk_of(2, now.live, active=False, history=History(accepted=41, current=7)))
    made = accepted(planned(now))
    assert made.restore and (made.restore.epoch, made.restore.served) == (41, False)


def test_without_any_configuration_the_members_are_those_of_the_backup() -> None:
    empty = lost(wiped=(1, 2, 3), of=3)
    made = accepted(planned(empty, histories={}))
    assert made.others == ("zk2", "zk3")
    assert "only its name shows that the backup is of this ensemble" in made.notes
    refused(planned(empty, hosts=4), "cannot determine today's members")


def test_an_unreachable_member_must_be_confirmed_as_dead() -> None:
    now = healthy(3, leader=2).down(1)
    ways = refused(planned(now), "could come back").next
    assert ways[-1][0] == f"zkprov backup restore {NAME} --dead zk1=WHY"
    made = accepted(planned(now, dead={"1": "burnt"}))
    assert (made.host, made.hosts, [gone.host for gone in made.gone]) == ("zk2", ("zk2", "zk3"), ["zk1"])
    with pytest.raises(BadInput, match="zk2 is not among"):
        planned(now, dead={"zk1": "burnt", "zk2": "burnt"})


def test_a_server_that_answers_cannot_be_confirmed_as_dead() -> None:
    now = healthy(3).having(1, disk=Outcome.TIMEOUT)
    refused(planned(now, dead={"zk1": "burnt"}), "zkprov cannot stop")


def test_a_former_member_must_be_cleared_confirmed_or_in_the_ledger() -> None:
    of_four = saved(members=members((1, 2, 3, 4), version=0x100000000))
    assert "server 4 is not in the inventory" in refused(planned(healthy(3), of_four), "could come back").evidence[0]
    assert accepted(planned(healthy(3), of_four, dead={"4": "scrapped"})).gone
    cleared = accepted(planned(healthy(3).spare("zk4"), of_four, hosts=4))
    assert "zk4" in cleared.hosts and "zk4" not in cleared.others
    removed = Retired(4, "zk4", None, 0, fate="destroyed")
    known = accepted(planned(healthy(3).ledger((1, 2, 3), retired=(removed,)), of_four))
    assert known.restore and known.restore.retired == (removed,)


def test_removed_servers_that_are_a_quorum_of_their_own_are_refused() -> None:
    theirs = members((1, 4, 5), version=0x100000000)
    removed = tuple(Retired(n, f"zk{n}", None, 0, last_list=theirs) for n in (4, 5))
    refused(planned(healthy(3).ledger((1, 2, 3), retired=removed)), "second leader")


def test_two_leaders_are_refused() -> None:
    refused(planned(outage(), hosts=7), "more than one leader")


@pytest.mark.parametrize(
    "asked",
    [
        {"content": saved(identity=OTHER)},
        {"content": saved(backup=msgspec.structs.replace(BACKUP, ensemble="other")), "histories": {}},
    ],
)
def test_a_backup_of_another_ensemble_must_be_accepted(asked: dict[str, Any]) -> None:
    ways = refused(planned(healthy(3), **asked), "another ensemble").next
    assert ways[-1][0].endswith("--accept other-history")
    accepted(planned(healthy(3), **asked, other_history=True))


def test_a_renamed_ensemble_is_recognized_by_its_history() -> None:
    accepted(planned(healthy(3), saved(backup=msgspec.structs.replace(BACKUP, ensemble="former-name"))))


def test_a_damaged_backup_is_refused() -> None:
    assert refused(planned(healthy(3), saved(damaged=("log.1 is missing",))), "damaged").exit_code == 4


@pytest.mark.parametrize(
    ("written", "installed", "compressed", "is_read"),
    [
        ("3.6.4", "3.9.5", False, True),
        ("3.9.5", "3.9.3", False, True),
        ("3.9.5", "3.8.6", False, True),
        ("3.9.5", "3.5.10", False, False),
        ("3.6.4", "3.5.10", True, False),
        ("3.4.14", "3.4.14", False, False),
    ],
)
def test_the_installed_release_must_read_the_backup(
    written: str, installed: str, compressed: bool, is_read: bool
) -> None:
    content = saved(backup=msgspec.structs.replace(BACKUP, release=written), compressed=compressed)
    made = planned(healthy(3), content, releases={"zk1": installed})
    assert isinstance(made, Recovery) == is_read, made


def test_the_first_server_needs_more_disk_space_than_the_others() -> None:
    free = dict.fromkeys(NAMES, 200_000_000)
    evidence = refused(planned(healthy(3), free=free), "disk space").evidence
    assert evidence == ("zk1: needs 250 MB for its data; 200 MB are free",)


def test_a_restore_is_outdated_if_the_ensemble_has_changed() -> None:
    while_down = accepted(planned(lost(1, 2, 3, of=3)))
    assert not why_outdated(while_down, lost(1, 2, 3, of=3).health())
    assert "serves again" in why_outdated(while_down, healthy(3).health())
    serving = accepted(planned(healthy(3, leader=2).down(1), dead={"zk1": "burnt"}))
    assert not why_outdated(serving, lost(2, 3, of=3).health())
    assert "members are now" in why_outdated(serving, healthy(4).health())
    assert "zk1 was confirmed as dead" in why_outdated(serving, healthy(3).health())


def test_the_record_of_an_older_recovery_still_opens() -> None:
    stored = msgspec.to_builtins(BEGUN)
    del stored["moving"], stored["moved"], stored["recovery"]["restore"]
    assert msgspec.json.decode(msgspec.json.encode(stored), type=UnfinishedRecovery) == BEGUN
