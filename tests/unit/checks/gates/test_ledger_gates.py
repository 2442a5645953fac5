"""The gates about what zkprov keeps in the ensemble."""

from __future__ import annotations

import shlex

import pytest

from tests.support.gates import (
    PASS,
    of,
    told,
)
from tests.support.surveys import (
    SETTINGS,
    disk_of,
    healthy,
    members,
)
from zkprov.checks.gates.ledger import ledger_read, ledger_rights
from zkprov.checks.verdict import Verdict
from zkprov.model.config.jvm_flags import flags_of
from zkprov.model.config.zoo_cfg import SUPER_DIGEST
from zkprov.model.disclosure import HIDDEN, Withheld
from zkprov.model.suggestion import remedy_text
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.model.survey.ledger_entries import LedgerEntries, LedgerMember
from zkprov.observe.znodes import EnsembleDocument, decode


class TestLedgerRights:
    """It never stops anything: the next change is the cure."""

    def test_a_protected_or_absent_ledger_passes(self) -> None:
        for made in (healthy(3), healthy(3).ledger((1, 2, 3))):
            gate = ledger_rights(made.topology, True)
            assert gate.verdict is PASS and not gate.warnings

    @pytest.mark.parametrize(("digests", "warns"), [("aaa", False), ("aab", True)])
    def test_an_unfinished_rotation_is_a_warning(self, digests: str, warns: bool) -> None:
        made = healthy(3).ledger((1, 2, 3))
        for server_id, digest in enumerate(digests, 1):
            withheld = Withheld({SUPER_DIGEST: f"super:{digest}"})
            disk = disk_of(server_id, made.live, settings=SETTINGS | {SUPER_DIGEST: HIDDEN}, withheld=withheld)
            made = made.having(server_id, disk=disk)
        gate = ledger_rights(made.topology, True)
        assert gate.verdict is PASS and bool(gate.warnings) is warns

    def test_a_password_in_a_flag_is_not_taken_for_another_one(self) -> None:
        made = healthy(3).ledger((1, 2, 3))
        flags = flags_of([f"-Dzookeeper.{SUPER_DIGEST}=super:a"])
        withheld = Withheld({SUPER_DIGEST: "super:a"})
        added = disk_of(3, made.live, settings=SETTINGS | {SUPER_DIGEST: HIDDEN}, withheld=withheld)
        made = made.having(1, disk=disk_of(1, made.live, flags=flags)).having(3, disk=added)
        assert not ledger_rights(made.topology, True).warnings

    def test_a_ledger_that_any_client_can_write_stops_nothing(self) -> None:
        made = healthy(3).ledger((1, 2, 3), open=("/zkprov", "/zkprov/lock"))
        gate = ledger_rights(made.topology, True)
        assert not gate.stops and "any client can write /zkprov, /zkprov/lock" in str(gate.warnings[0])
        alone = ledger_rights(made.topology, False)
        assert not alone.warnings and "no credentials here" in alone.summary, "nobody can mend that"

    @pytest.mark.parametrize(
        "disk",
        [
            disk_of(2, members([1, 2, 3]), settings=SETTINGS | {"skipACL": "yes"}),
            disk_of(2, members([1, 2, 3]), flags=flags_of(["-Dzookeeper.skipACL=yes"])),
            disk_of(2, members([1, 2, 3]), flags=flags_of(["@more.args"])),
            FactOutcome.NOT_ASKED,
        ],
    )
    def test_a_voter_that_ignores_acls_or_may_is_no_pass(self, disk) -> None:
        gate = ledger_rights(healthy(3).ledger((1, 2, 3)).having(2, disk=disk).topology, True)
        assert gate.verdict is Verdict.UNKNOWN and not gate.stops
        assert [fact.server for fact in gate.evidence] == ["zk2"] and "skipACL" in gate.summary

    def test_unread_rights_are_unknown(self) -> None:
        unread = healthy(3).ledger((1, 2, 3), open=None)
        silent = healthy(3)
        for i in (1, 2, 3):
            silent = silent.having(i, ledger=FactOutcome.DENIED)
        for made in (unread, silent):
            assert ledger_rights(made.topology).verdict is Verdict.UNKNOWN


class TestLedger:
    def test_an_absent_ledger_means_no_newcomers(self) -> None:
        assert of(ledger_read, healthy(3)).summary == "no ledger yet, so no voter is a newcomer"

    def test_a_complete_ledger_is_reported_as_read(self) -> None:
        assert of(ledger_read, healthy(3).ledger((1, 2, 3))).summary == "read"

    @pytest.mark.parametrize("how", [FactOutcome.TIMEOUT, FactOutcome.JUNK, FactOutcome.DENIED, FactOutcome.NOT_ASKED])
    def test_an_unread_ledger_stops_a_change(self, how: FactOutcome) -> None:
        """What cannot be read is not taken for an ensemble without newcomers."""
        made = healthy(3)
        for i in (1, 2, 3):
            made = made.having(i, ledger=how)
        assert of(ledger_read, made).stops
        assert of(ledger_read, made.having(1, ledger=LedgerEntries(uuid="6f1d"))).verdict is PASS

    def test_a_ledger_without_its_first_entry_stops_a_change(self) -> None:
        made = healthy(3)
        for i in (1, 2, 3):
            made = made.having(
                i,
                ledger=Fact(
                    "/zkprov", FactOutcome.OK, LedgerEntries(now_ms=5), detail="/zkprov/ensemble: not a ledger entry"
                ),
            )
        assert (
            "/zkprov/ensemble: not a ledger entry" not in of(ledger_read, made).summary or of(ledger_read, made).stops
        )
        assert of(ledger_read, made).stops

    def test_a_ledger_owned_by_another_client_suggests_unpause(self) -> None:
        detail = "/zkprov/ensemble: not allowed to read it"
        ledger = Fact("/zkprov", FactOutcome.OK, LedgerEntries(uuid="6f1d"), detail=detail, has_forbidden_part=True)
        made = healthy(3).having(1, ledger=ledger)
        assert "zkprov unpause" in remedy_text(of(ledger_read, made).next)

    def test_invalid_entry_stops_changes_and_names_the_way_out(self) -> None:
        entries = LedgerEntries(uuid="6f1d", invalid=("/zkprov/retired/6",))
        made = healthy(3).having(
            1, ledger=Fact("/zkprov", FactOutcome.OK, entries, detail="/zkprov/retired/6: invalid entry")
        )
        gate = of(ledger_read, made)
        assert gate.stops and remedy_text(gate.next).startswith("zkprov retired clear 6    ")

    def test_check_warns_of_an_invalid_entry(self) -> None:
        entries = LedgerEntries(uuid="6f1d", invalid=("/zkprov/members/6",), open=())
        made = healthy(3).having(1, ledger=Fact("/zkprov", FactOutcome.OK, entries))
        (warning,) = ledger_rights(made.health().topology).warnings
        assert "deleteall /zkprov/members/6" in str(warning)

    @pytest.mark.parametrize(("invalid", "verb"), [((), "create"), (("/zkprov/ensemble",), "set")])
    def test_without_its_first_entry_the_advice_writes_a_valid_one(self, invalid, verb) -> None:
        entries = LedgerEntries(members={1: LedgerMember(0)}, invalid=invalid)
        made = healthy(3)
        for member in (1, 2, 3):
            made = made.having(member, ledger=Fact("/zkprov", FactOutcome.OK, entries))
        gate = of(ledger_read, made)
        command, path, data = shlex.split(remedy_text(gate.next).partition("zkCli.sh: ")[2])
        assert gate.stops
        assert (command, path) == (verb, "/zkprov/ensemble")
        assert decode(data.encode(), EnsembleDocument, path).uuid

    def test_an_unreadable_entry_is_named(self) -> None:
        made = healthy(3).having(
            1,
            ledger=Fact(
                "/zkprov", FactOutcome.OK, LedgerEntries(uuid="6f1d"), detail="/zkprov/retired/6: not a ledger entry"
            ),
        )
        assert told(of(ledger_read, made)) == "zk1: /zkprov/retired/6: not a ledger entry"
