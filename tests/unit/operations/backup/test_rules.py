"""Which server's data is saved, what a plan says about its backup, and how a loaded backup is judged."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest

from tests.support.fake_ensemble import fake_ensemble
from tests.support.plans import PROVENANCE
from tests.support.surveys import ZXID, FakeSurvey, disk_of, ensemble, healthy, inventory, members, outage
from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.backups import Check, check_loaded_backup, data_source, named_source, newest_first, passed
from zkprov.checks.changes.stop_or_remove import member_named
from zkprov.checks.health import check_health
from zkprov.checks.verdict import Purpose
from zkprov.inventory.host_variables import host_of
from zkprov.model.errors import BadInput, NotHealthyError
from zkprov.model.host.backup import Backup, LoadResult, ServerFigures, name_of
from zkprov.model.host.disk_facts import History
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.operations.backup import result as backup_result
from zkprov.operations.backup.manage import FoundBackups, choose_parts, create
from zkprov.operations.remove_node.plan import RemoveRequest, excused_leavers, plan_remove
from zkprov.plan.gate_requirements import excused_ids
from zkprov.plan.plan import Options, Plan
from zkprov.plan.step_kinds import StepKind
from zkprov.reports.backups import created, show

HOSTS = frozenset(f"zk{i}" for i in range(1, 8))


def source(
    made: FakeSurvey, leaving: frozenset[int] = frozenset(), hosts: frozenset[str] = HOSTS, planned: str = ""
) -> str:
    found = data_source(made.health(), hosts, leaving, planned)
    return found.name if found else ""


class TestWhoseData:
    def test_saves_the_most_recent_follower_that_stays(self) -> None:
        five = ensemble(members((1, 2, 3, 4, 5)), 5)
        assert source(five) == "zk1"
        assert source(five, frozenset({1})) == "zk2"
        assert source(five.down(1)) == "zk2"
        behind = five.reading(1, zxid=ZXID - 5).reading(2, zxid=ZXID - 7)
        assert source(behind) == "zk3"

    def test_saves_the_planned_server_while_it_is_suitable(self) -> None:
        five = ensemble(members((1, 2, 3, 4, 5)), 5).reading(2, zxid=ZXID - 7)
        assert source(five, planned="zk2") == "zk2"
        assert source(five, planned="zk9") == source(five, planned="zk5") == "zk1", "it leads, or is nobody"
        assert source(five, frozenset({2}), planned="zk2") == source(five.down(2), planned="zk2") == "zk1"

    def test_skips_a_member_without_a_snapshot(self) -> None:
        of = members((1, 2, 3))
        three = ensemble(of, 3).having(1, disk=disk_of(1, of, history=History(logs=(1,))))
        assert source(three) == "zk2"

    def test_prefers_a_voter_to_an_observer(self) -> None:
        assert source(healthy(2, observers=(3,)), frozenset({1})) == "zk3", "the leader has enough to do"
        assert source(healthy(3, observers=(4,))) == "zk1"

    def test_saves_the_leader_if_there_is_no_other_server(self) -> None:
        assert source(healthy(1)) == "zk1"
        # one that leaves has the data too
        assert source(healthy(2), frozenset({1})) == "zk2"

    def test_skips_servers_that_are_unlisted_or_do_not_serve(self) -> None:
        assert source(healthy(3), hosts=frozenset({"zk3"})) == "zk3"
        assert source(healthy(3), hosts=frozenset()) == ""
        assert source(healthy(3).down(1, 2, 3)) == ""

    def test_the_operator_names_a_server_by_name_or_id(self) -> None:
        topology = healthy(3).health().topology
        for wanted in ("zk2", "2"):
            found = named_source(topology, wanted)
            assert found is not None and found.name == "zk2"
        assert named_source(topology, "zk9") is None and named_source(topology, "9") is None


def plan(made: FakeSurvey, *names: str, without: str = "", backup: bool = True) -> Plan:
    request = RemoveRequest(PROVENANCE, Options(settle_s=0.0, backup=backup), names)
    silent = excused_leavers([member_named(made.health().topology, n) for n in names])
    listed = inventory(9)
    listed = msgspec.structs.replace(listed, hosts=tuple(h for h in listed.hosts if h.name != without))
    found = plan_remove(check_health(made.health().topology.survey, Purpose.CHANGE, excused=silent), listed, request)
    assert isinstance(found, Plan), found
    return found


class TestPlans:
    def test_the_backup_comes_first_and_changes_nothing(self) -> None:
        made = plan(healthy(5), "zk1", "zk2")
        first, *rest = made.steps
        assert (first.kind, first.server, first.host) == (StepKind.BACKUP, 3, "zk3")
        assert first.before == first.after and first.before.same_list(made.base) and first.spare_after == 2
        assert first.title == "back up all configs, and the data from zk3" and first.name == "backup 3"
        assert [s.number for s in made.steps] == list(range(1, len(made.steps) + 1))
        bare = plan(healthy(5), "zk1", "zk2", backup=False)
        assert [s.title for s in rest] == [s.title for s in bare.steps]
        assert made.hosts == bare.hosts, "what it acts on is taken by no run"

    @pytest.mark.parametrize("unwell", ["down", "behind"])
    def test_a_leaver_may_be_unhealthy_during_the_backup(self, unwell: str) -> None:
        made = healthy(5).down(2) if unwell == "down" else healthy(5).reading(2, zxid=1)
        assert excused_ids(plan(made, "zk2"), 1) == {2} == excused_ids(plan(made, "zk2"), 2)

    def test_only_the_first_of_several_leavers_may_be_unhealthy(self) -> None:
        made = plan(healthy(5), "zk1", "zk2")
        assert excused_ids(made, 1) == excused_ids(made, 2) == {1}

    def test_a_member_without_a_backup_is_named(self) -> None:
        made = plan(healthy(5), "zk1", without="zk3")
        assert "no backup of zk3: it is not in the inventory" in made.notes
        assert made.steps[0].server == 2


class TestByHand:
    ensemble = fake_ensemble(inventory(9))

    def test_during_a_split_the_operator_must_name_the_source(self) -> None:
        refused = create(self.ensemble, outage().health(), "op@host")
        assert isinstance(refused, Blocker) and (refused.rule, refused.exit_code) == ("R8", 3)
        assert "--data-of SERVER" in refused.next[1].text

    @pytest.mark.parametrize("wanted", ["zk77", "77"])
    def test_an_unknown_source_is_rejected(self, wanted: str) -> None:
        with pytest.raises(BadInput, match="no server"):
            create(self.ensemble, healthy(3).health(), "op@host", wanted)

    def test_the_newest_backup_is_the_last_one_made_regardless_of_clocks(self) -> None:
        def part(name: str, host: int, number: int, **more: Any) -> Backup:
            return Backup(name, host=f"zk{host}", number=number, **more)

        # the clock was set back after b; c has its data on another host than b, and both have a part on zk1
        c = [part("2026-c", 1, 3), part("2026-c", 2, 1, data=True)]
        b = [part("2027-b", 1, 2), part("2027-b", 3, 1, data=True)]
        a = [part("2025-a", 1, 1, data=True), part("2025-unnumbered", 1, 0, data=True)]
        apart = part("2026-d", 4, 9)
        order = [p.name for p in newest_first([*a, *b, *c, apart])]
        assert order == ["2026-d", "2026-c", "2026-c", "2027-b", "2027-b", "2025-a", "2025-unnumbered"]
        assert choose_parts(FoundBackups(newest_first([*a, *b, *c])), self.ensemble, None, ()) == (c[1], c[0])

    def test_simultaneous_backups_are_ordered_by_name(self) -> None:
        made = [Backup(n, host=h, number=i) for n, h, i in (("a", "1", 1), ("b", "1", 2), ("a", "2", 2), ("b", "2", 1))]
        assert [p.name for p in newest_first(made)] == ["b", "b", "a", "a"]

    def test_chooses_the_named_backup_or_the_newest_with_data(self) -> None:
        new = [Backup("20270101T000000Z-a", host=f"zk{i}", data=i == 2) for i in (1, 2)]
        newest = Backup("20270102T000000Z-b", host="zk1")
        found = FoundBackups((newest, *new))
        assert choose_parts(found, self.ensemble, None, ()) == tuple(new), "the newest that has data"
        assert choose_parts(found, self.ensemble, newest.name, ()) == (newest,)
        assert choose_parts(found, self.ensemble, None, ("zk2",)) == (new[1],)
        with pytest.raises(NotHealthyError, match="no backup with data") as none:
            choose_parts(found, self.ensemble, None, ("zk1",))
        assert none.value.remedy == "zkprov backup create"
        with pytest.raises(BadInput, match="no backup '2020'"):
            choose_parts(found, self.ensemble, "2020", ())
        with pytest.raises(BadInput, match="no host 'zk77'"):
            choose_parts(found, self.ensemble, None, ("zk77",))


SAVED = Backup(
    "20261128T235508Z-4f1c2a",
    data=True,
    count=9,
    zxid=0x100000180,
    snapshot=0x100000005,
    looks=(ServerFigures(0x10000017F, 12), ServerFigures(0x100000181, 12)),
    digests={str(0x100000080): 11, str(0x100000100): 22},
)
SOUND = LoadResult(0x100000180, 12, "3.9.5", 0, {str(0x100000080): 11, str(0x100000100): 22}, 0.7)


def checks(loaded: LoadResult = SOUND, saved: Backup = SAVED, **changed: Any) -> dict[str, Check]:
    found = check_loaded_backup(saved, msgspec.structs.replace(loaded, **changed))
    assert passed(found) is all(c.ok is not False for c in found)
    return {c.what: c for c in found}


class TestLoaded:
    def test_an_intact_backup_passes_all_checks(self) -> None:
        found = checks()
        assert [(c.what, c.ok) for c in found.values()] == [
            (w, True) for w in ("checksums", "loads", "zxid", "znodes", "digest")
        ]
        assert found["digest"].said == "equal to the server's at 0x100000080 and 0x100000100"

    @pytest.mark.parametrize(
        ("changed", "what", "said"),
        [
            ({"damaged": ("data/myid is missing",)}, "checksums", "data/myid is missing"),
            ({"said": "CRC check failed"}, "loads", "does not start with it: CRC check failed"),
            ({"zxid": 0x10000017A}, "zxid", "reaches 0x10000017a, but 0x100000180 was saved"),
            ({"nodes": 11}, "znodes", "11, but the server had 12 at 0x10000017f and 0x100000181"),
            ({"digests": {str(0x100000100): 23}}, "digest", "differs from the server's at 0x100000100"),
            ({"mismatches": 3}, "digest", "3 transactions did not result in the digest that the log has for them"),
        ],
    )
    def test_each_kind_of_damage_fails_its_check(self, changed: dict[str, Any], what: str, said: str) -> None:
        found = checks(**changed)
        assert found[what].ok is False and said in found[what].said

    @pytest.mark.parametrize(("reported", "ok"), [(0x100000180, True), (0x100000181, False), (0x200000000, True)])
    def test_it_must_have_the_writes_that_the_server_had_before(self, reported: int, ok: bool) -> None:
        saved = msgspec.structs.replace(SAVED, looks=(ServerFigures(reported, 12),) * 2)
        assert checks(saved=saved)["zxid"].ok is ok

    def test_transactions_that_are_logged_twice_are_no_damage(self) -> None:
        """At the second time they find a tree that holds later ones, and what the log says of it cannot be."""
        twice = {"mismatches": 3, "twice": 4, "once": SOUND}
        found = checks(**twice)["digest"]
        assert found.ok and found.said.startswith(
            "equal to the server's at 0x100000080 and 0x100000100; 4 transactions are in the log twice"
        )
        apart = checks(saved=msgspec.structs.replace(SAVED, digests={}), **twice)["digest"]
        assert apart.ok is None and "no common zxid to compare; 4 transactions are in the log twice" in apart.said
        # one that was read at the second time only: what the log without them gives is the right one
        assert checks(**twice, digests={str(0x100000080): 33, str(0x100000100): 22})["digest"].ok is False
        assert checks(**{**twice, "once": msgspec.structs.replace(SOUND, digests={str(0x100000100): 22})})["digest"].ok

    @pytest.mark.parametrize(
        ("once", "said"),
        [
            ({"mismatches": 1}, "the same without the 4 that are in the log twice"),
            ({"said": "CRC check failed"}, "without the 4 that are in the log twice: CRC check failed"),
            ({"nodes": 13}, "the 4 that are in the log twice change the data"),
            ({"digests": {str(0x100000100): 23}}, "change the data at 0x100000100"),
        ],
    )
    def test_damage_is_found_despite_transactions_logged_twice(self, once: dict[str, Any], said: str) -> None:
        found = checks(mismatches=3, twice=4, once=msgspec.structs.replace(SOUND, **once))["digest"]
        assert found.ok is False and said in found.said

    @pytest.mark.parametrize(
        ("saved", "changed", "what", "said"),
        [
            (
                {"looks": (ServerFigures(1, 12), ServerFigures(2, 13))},
                {},
                "znodes",
                "12; not comparable, because the server had 12 and 13",
            ),
            ({"looks": ()}, {}, "znodes", "12; the server did not report its number"),
            ({"digests": {}}, {}, "digest", "no common zxid to compare; ZooKeeper counted no mismatch"),
            ({}, {"digests": {}, "mismatches": None}, "digest", "this release has none"),
        ],
    )
    def test_an_impossible_comparison_is_reported_as_unknown(
        self, saved: dict[str, Any], changed: dict[str, Any], what: str, said: str
    ) -> None:
        found = checks(saved=msgspec.structs.replace(SAVED, **saved), **changed)
        assert found[what].ok is None and said in found[what].said
        assert passed(tuple(found.values()))


def test_a_name_sorts_by_time() -> None:
    assert name_of(1_800_000_000.7, "4f1c2a") == "20270115T080000Z-4f1c2a"


class TestInventory:
    def host(self, **variables: object) -> InventoryHost:
        return host_of("zk1", {f"zkprov_{name}": value for name, value in variables.items()}, "inventory.yml")

    def test_backups_are_next_to_the_data_by_default(self) -> None:
        host = self.host(data_dir="/data/zk")
        assert (host.backups, host.backup_keep) == ("/data/zk.backups", 5)
        host = self.host(backup_dir="/backup/zk", backup_keep="9")
        assert (host.backups, host.backup_keep) == ("/backup/zk", 9)

    @pytest.mark.parametrize(
        ("variables", "said"),
        [
            (
                {"backup_dir": "/var/lib/zookeeper/backups"},
                "is inside /var/lib/zookeeper, and would be moved aside with it",
            ),
            ({"backup_dir": "/etc/zookeeper"}, "is inside /etc/zookeeper"),
            ({"backup_dir": "backups"}, "zkprov_backup_dir: not an absolute path"),
            ({"backup_keep": 0}, "zkprov_backup_keep: 0 is not between 1 and 1000"),
            ({"backup_keep": "many"}, "zkprov_backup_keep: not a whole number"),
        ],
    )
    def test_invalid_backup_settings_are_rejected(self, variables: dict[str, object], said: str) -> None:
        with pytest.raises(BadInput, match=said):
            self.host(**variables)


@pytest.mark.parametrize("data", [True, False])
def test_a_new_backup_without_data_is_incomplete(data: bool, capsys: pytest.CaptureFixture[str]) -> None:
    document = created(
        "kafka", backup_result.MadeBackup("a", (Backup("a", host="zk1"), Backup("a", host="zk2", data=data)))
    )
    assert document.ok is data
    show(document, lambda steps: tuple(step.with_options(i="a.yml") for step in steps))
    said = capsys.readouterr().out
    assert ("INCOMPLETE" in said) is ("zkprov backup create --data-of SERVER -i a.yml" in said) is not data
