"""What a request for approval shows, that only this runs, and which answers in the ledger count."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from pathlib import Path

import msgspec
import pytest
from click.testing import CliRunner
from kazoo.security import ACL, OPEN_ACL_UNSAFE, READ_ACL_UNSAFE, Id

from tests.support.guarded_tree import SUPER, Client, Ensemble
from tests.support.receivers import hook_fixture  # noqa: F401
from tests.unit.ensemble.ledger.test_protection import ROOT_USER, ledger, ours
from tests.unit.plan.test_time_window import ADD, ROLL, rolling
from tests.unit.project.test_hidden_values import PIN, inventory_with
from tests.unit.runbooks.test_resumed import Stand, opens
from tests.unit.runbooks.test_runs import PASS, WINDOW, outcomes, steps
from zkprov.cli import zkprov as command
from zkprov.engine.journal.plan_file import load_plan, save_plan
from zkprov.ensemble.ledger.approvals import KEPT_S, ApprovalDocument, path_of
from zkprov.model.approval import Approval, ApprovalRequest
from zkprov.model.errors import NotAllowed, NotHealthyError, StaleError
from zkprov.model.security.acls import ALL
from zkprov.plan.difference import Difference
from zkprov.plan.forecast import Forecast
from zkprov.plan.plan import Plan
from zkprov.plan.run_state import State as RunState
from zkprov.plan.step_kinds import StepKind
from zkprov.runbooks.approval_request import request_heading, request_lines, substance_of
from zkprov.runbooks.notification import message_of
from zkprov.runbooks.record import Outcome, State
from zkprov.runbooks.runner import RunbookRunner
from zkprov.runbooks.select_run import digest_of
from zkprov.runbooks.shared_request import LedgerAccess, ledger_access
from zkprov.system.subprocesses import ProgramResult

GO = "{name: go, approve: {within: 10m}}"
RESTART = "{name: roll, restart: {config: true}}"


def setting(value: str) -> Plan:
    difference = Difference("~", "zoo.cfg tickTime", "2000", value)
    return msgspec.structs.replace(ROLL, id=f"ab{value}", differences=(difference,))


class Office(Stand):
    """A runbook whose changes have the plan `self.plan` (None: nothing to do), on an ensemble with ACLs."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self.clock.at = opens(0)
        self.plan: Plan | None = setting("3000")
        self.applied: list[str] = []
        self.asked: list[ApprovalRequest] = []
        self.ensemble = Ensemble()
        self.operator = self.ensemble.client(SUPER, ROOT_USER)
        self.session = self.operator
        self.is_down = False
        self.plan_after_change: Plan | None = None

    def runner(self, text: str, **more: bool) -> RunbookRunner:
        made = super().runner(text, **more)
        made.run_zkprov = self._run_zkprov  # type: ignore[method-assign]
        made.open_ledger = self._open_ledger
        return made

    def _run_zkprov(self, words: list[str]) -> ProgramResult:
        if words[0] == "apply":
            plan = load_plan(Path(words[-1]))
            self.applied.append(plan.id)
            self.began(plan, 1, state=RunState.DONE)
            self.plan = self.plan_after_change or self.plan
            return ProgramResult(0)
        if self.plan is None:
            return ProgramResult(0)
        save_plan(self.plan, Path(words[words.index("--out") + 1]))
        return ProgramResult(10)

    @contextlib.contextmanager
    def _open_ledger(self) -> Iterator[LedgerAccess]:
        if self.is_down:
            raise NotHealthyError("no member of the ensemble could be read")
        opened = ledger(self.session)
        opened.restrict_acls(ours(self.session))
        yield LedgerAccess(opened.approvals, ours(self.session))

    @property
    def request(self) -> ApprovalRequest:
        request = self.records.all()[0].open_request
        assert request is not None
        return request

    def at_each_request(self, *acts) -> None:
        """Each act is called once, while the next request waits."""

        def act(_clock) -> None:
            if self.request not in self.asked and len(self.asked) < len(acts):
                self.asked.append(self.request)
                acts[len(self.asked) - 1]()

        self.clock.at_each_wait.append(act)

    def answer(self, who: str = "ann", *, yes: bool = True, client: Client | None = None) -> None:
        approvals = ledger(client or self.operator).approvals
        [entry] = approvals.all()
        approvals.answer(entry, self.approval(entry.request, who, yes=yes))
        self.ensemble.nodes[path_of(entry.request.id)].stat.mtime = int(self.clock.at * 1000)

    def approval(self, request: ApprovalRequest, who: str = "ann", *, yes: bool = True) -> Approval:
        return Approval(request.run, request.step, who, self.clock.at, yes, request=request.id)

    def approve_and_change(self) -> None:
        self.answer()
        self.plan = setting("4000")

    @property
    def znodes(self) -> list[str]:
        return [path for path in self.ensemble.nodes if "approval" in path]

    @property
    def text(self) -> str:
        return "\n".join(self.said)


@pytest.fixture
def office(tmp_path):
    made = Office(tmp_path)
    yield made
    made.records.journal.close()


class TestRequest:
    def test_names_the_steps_and_shows_the_plan(self, office, hook):
        office.at_each_request(office.answer)
        ended = office.go(
            steps(GO, RESTART, "{name: later, approve: {within: 1s}}", PASS, top=f"notify: {{webhook: '{hook.url}'}}\n")
        )
        notified = "\n".join(message_of(hook.requests[0].body).summary.lines)
        for text in (office.text, notified):
            assert "roll: restart" in text and "~ zoo.cfg tickTime: 2000 → 3000" in text and "restart zk2" in text
            assert (
                "takes    about" in text
                and "to see that the ensemble is stable" in text
                and "weakest  the ensemble tolerates" in text
            )
            assert f"zkprov runbook approve --request {office.asked[0].id} -E kafka" in text
        assert "r: run roll?" in office.text and "after the approval step later" in office.text
        assert [step.name for step in office.asked[0].steps] == ["roll"]
        assert office.applied == ["ab3000"] and ended.steps[0].approved_by == "ann" and not office.znodes

    def test_says_which_change_cannot_be_planned_yet(self, office):
        office.at_each_request(office.answer)
        ended = office.go(steps(GO, RESTART, "{name: grow, add: {hosts: [zk4]}}"))
        assert "zkprov add-node -- zk4" in office.text and "It cannot be planned until roll has run." in office.text
        assert ended.state is State.DONE and len(office.asked) == 1

    def test_shows_open_conditions_and_leaves_out_steps_that_are_skipped(self, office):
        never = "{name: never, restart: {}, when: {step: first, outcome: failed}}"
        maybe = "{name: maybe, restart: {}, when: {step: go, outcome: done}}"
        office.go(steps("{name: first, wait: {for: 1s}}", GO, never, maybe))
        assert "It runs only if go ends with: done." in office.text and "never" not in office.text

    def test_the_request_has_no_command_and_no_receiver(self, office):
        stored = []
        office.at_each_request(lambda: stored.append(office.ensemble.nodes[office.znodes[0]].data))
        office.go(steps(GO, "probe: {command: [echo, hunter2]}", "notify: {command: [echo, hunter2]}"))
        assert b"probe" in stored[0] and b"hunter2" not in stored[0]

    def test_what_a_client_wrote_is_printed_as_text(self):
        request = ApprovalRequest("1", "1", "r\x1b[2J", "e", "go", "me\nnext rm", "sure?\x07", 0.0, again="\x1b")
        assert all(line.isprintable() for line in (*request_heading(request), *request_lines(request)))


class TestChangedPlan:
    @pytest.mark.programs
    @pytest.mark.parametrize(
        "change", [[RESTART], ["{name: p, plan: {kind: restart}}", "{name: roll, apply: {plan: p}}"]]
    )
    def test_another_plan_needs_another_approval(self, office, tmp_path, change):
        once = f"{{name: once, probe: {{command: [mkdir, {tmp_path}/once]}}}}"
        office.at_each_request(office.approve_and_change, lambda: office.answer("bob"))
        ended = office.go(steps(GO, once, *change))
        first, second = office.asked
        assert second.id != first.id and second.again == "the plan of roll is not the one that ann approved"
        assert [step.name for step in second.steps] == ["roll"] and "2000 → 4000" in "".join(second.steps[0].lines)
        assert ended.state is State.DONE and office.applied == ["ab4000"] and ended.steps[0].approved_by == "bob"

    @pytest.mark.programs
    def test_a_second_refusal_fails_at_the_approval_and_retry_asks_again(self, office):
        text = steps(GO, PASS, RESTART)
        office.at_each_request(office.approve_and_change, lambda: office.answer("bob", yes=False), office.answer)
        ended = office.go(text)
        assert (ended.exit_code, ended.shown_position, outcomes(ended)) == (3, 1, ["failed", "done", "pending"])
        assert not office.applied
        assert office.go(text, retry=True).state is State.DONE and office.applied == ["ab4000"]

    def test_a_step_that_had_nothing_to_do_asks_for_its_later_plan(self, office):
        office.plan = None
        office.at_each_request(office.approve_and_change)
        assert office.go(steps(GO, RESTART)).exit_code == 4
        assert "It has nothing to do now." in office.text and not office.applied

    def test_an_answer_to_an_earlier_request_does_not_count(self, office):
        def repeat_first_answer():
            first, second = office.asked
            office.records.approve(office.approval(first))
            approvals = ledger(office.operator).approvals
            approvals.answer(approvals.read(second.id), office.approval(first))

        office.at_each_request(office.approve_and_change, repeat_first_answer)
        assert office.go(steps(GO, RESTART)).exit_code == 4 and not office.applied

    def test_an_answer_in_advance_counts_only_for_the_first_request(self, office):
        def answer_without_request():
            office.records.approve(Approval(office.request.run, "go", "ann", office.clock.at, True))
            office.plan = setting("4000")

        office.at_each_request(answer_without_request)
        ended = office.go(steps(GO, RESTART))
        assert ended.exit_code == 4 and ended.steps[0].request.again and not office.applied

    def test_an_approval_without_a_recorded_request_covers_no_plan(self, office):
        text = steps(GO, RESTART)
        book = office.book(text)
        record = office.record(book).with_step(0, outcome=Outcome.DONE, approved_by="ann")
        stored = msgspec.json.encode(msgspec.structs.replace(record, digest=digest_of(book)))
        office.records.journal.keep("runbook", record.id, stored.replace(b',"request":null', b""))
        office.at_each_request(lambda: office.answer("bob", yes=False))
        assert office.go(text).exit_code == 3 and not office.applied
        assert office.asked[0].again == "the plan of roll is not the one that ann approved"

    def test_the_order_and_the_waits_are_no_substance(self):
        other_leader = rolling(
            (StepKind.BACKUP, 1), (StepKind.RESTART, 3), (StepKind.RESTART, 2), (StepKind.RESTART, 1)
        )
        later = msgspec.structs.replace(other_leader, id="b", leader=1, made_at=9.0, base=ROLL.base.at_version(7))
        assert substance_of(later) == substance_of(ROLL)

    def test_servers_releases_and_hooks_are_substance(self):
        plans = [
            ROLL,
            ADD,
            setting("3000"),
            setting("4000"),
            msgspec.structs.replace(ROLL, steps=ROLL.steps[:-1]),
            msgspec.structs.replace(ROLL, templates_digest="edited"),
            msgspec.structs.replace(ROLL, waived=(("zk1", "next-start"),)),
            msgspec.structs.replace(ROLL, waived=(("zk2", "next-start"),)),
            ROLL.with_step(msgspec.structs.replace(ROLL.steps[1], release="3.9.5")),
            ROLL.with_step(msgspec.structs.replace(ROLL.steps[1], reboots=True)),
            msgspec.structs.replace(ROLL, forecast=Forecast(9.0, 0.0, 0, 1, (2,), 2)),
            msgspec.structs.replace(ROLL, forecast=Forecast(9.0, 0.0, 0, 0, (2,), 1)),
        ]
        assert len(set(map(substance_of, plans))) == len(plans)


class TestEditedInventory:
    @pytest.mark.parametrize(
        "variables",
        [
            lambda value: {"zkprov_settings": {PIN: value}},
            lambda value: {"zkprov_archive": f"https://{value}.example/zk.tgz"},
        ],
    )
    @pytest.mark.parametrize(("later", "applied"), [("a", ["ab3000"]), ("b", [])])
    def test_only_an_edit_asks_again(self, office, variables, later, applied):
        def plan_with(value: str) -> None:
            digest = inventory_with(**variables(value)).stored_digest
            office.plan = msgspec.structs.replace(office.plan, inventory_digest=digest)

        plan_with("a")
        office.at_each_request(lambda: (office.answer(), plan_with(later)))
        ended = office.go(steps(GO, RESTART))
        assert office.applied == applied and bool(ended.steps[0].request.again) == (not applied)


class TestConditions:
    PROBE = "{name: look, probe: {command: ['true']}}"
    FAILING_PROBE = "{name: look, probe: {command: ['false']}, on_failure: continue}"
    SECOND = "{name: second, approve: {within: 10m}, when: {step: look, outcome: failed}}"
    FIX = "{name: fix, restart: {}, when: {step: look, outcome: failed}}"

    @pytest.mark.programs
    @pytest.mark.parametrize("skipped", [SECOND, FIX])
    def test_the_request_shows_the_plan_behind_a_step_that_may_be_skipped(self, office, skipped):
        office.at_each_request(office.answer)
        assert office.go(steps(GO, self.PROBE, skipped, RESTART)).state is State.DONE
        roll = office.asked[0].steps[-1]
        assert roll.name == "roll" and "2000 → 3000" in "".join(roll.lines) and "not covered" not in office.text

    @pytest.mark.programs
    @pytest.mark.parametrize("skipped", [SECOND, FIX])
    def test_a_skipped_step_lets_no_other_plan_run(self, office, skipped):
        office.at_each_request(office.approve_and_change, lambda: office.answer("bob"))
        ended = office.go(steps(GO, self.PROBE, skipped, RESTART))
        [roll] = office.asked[-1].steps
        assert "2000 → 4000" in "".join(roll.lines) and not roll.after
        assert office.applied == ["ab4000"] and ended.steps[0].approved_by == "bob"

    @pytest.mark.programs
    def test_a_conditional_approval_that_runs_decides(self, office):
        office.at_each_request(office.approve_and_change, lambda: office.answer("bob"))
        ended = office.go(steps(GO, self.FAILING_PROBE, self.SECOND, RESTART))
        assert [request.step for request in office.asked] == ["go", "second"]
        assert ended.state is State.DONE and office.applied == ["ab4000"]

    @pytest.mark.programs
    def test_a_change_behind_one_that_has_run_needs_no_second_approval(self, office):
        office.plan_after_change = setting("4000")
        office.at_each_request(office.answer)
        assert office.go(steps(GO, self.FAILING_PROBE, self.FIX, RESTART)).state is State.DONE
        assert office.applied == ["ab3000", "ab4000"] and "If fix runs, you approve" in office.text

    @pytest.mark.programs
    def test_a_runbook_whose_only_approval_is_skipped_runs(self, office):
        assert office.go(steps(self.PROBE, self.SECOND, RESTART)).state is State.DONE
        assert office.applied == ["ab3000"]

    def test_asking_again_removes_the_answer_that_an_older_zkprov_would_use(self, office):
        office.at_each_request(office.approve_and_change)
        ended = office.go(steps(GO, RESTART))
        assert office.records.approval(ended.id, "go") is None


class TestLedger:
    LONG = steps("{name: go, approve: {within: 12h}}", RESTART, top=WINDOW)

    def test_an_answer_between_two_windows_counts(self, office):
        assert office.go(self.LONG).state is State.RESTING
        office.answer()
        office.clock.at = opens(1)
        assert office.go(self.LONG).state is State.DONE and not office.znodes

    def test_an_answer_after_the_time_limit_does_not_count(self, office):
        office.go(self.LONG)
        office.clock.at = opens(1) - 60
        office.answer()
        office.clock.at = opens(1)
        assert office.go(self.LONG).exit_code == 4 and not office.applied and not office.znodes

    def test_a_refusal_counts_before_an_approval_on_this_machine(self, office):
        office.go(self.LONG)
        office.records.approve(office.approval(office.request, "me"))
        office.answer("bob", yes=False)
        office.clock.at = opens(1)
        assert office.go(self.LONG).why == "go: refused by bob"

    def test_the_first_answer_stays(self, office):
        office.go(self.LONG)
        approvals = ledger(office.operator).approvals
        [seen] = approvals.all()
        office.answer("bob", yes=False)
        with pytest.raises(StaleError, match="already refused by bob"):
            approvals.answer(seen, office.approval(seen.request))

    def open_next_window_without_ledger(self, office, *, down_s: float) -> None:
        office.clock.at = opens(1)
        office.is_down = True
        office.clock.at_each_wait.append(lambda clock: setattr(office, "is_down", clock.at < opens(1) + down_s))

    def test_a_failed_read_after_the_time_limit_loses_no_approval(self, office):
        office.go(self.LONG)
        office.answer()
        self.open_next_window_without_ledger(office, down_s=45)
        assert office.go(self.LONG).state is State.DONE

    def test_a_ledger_that_stays_unreadable_is_named_as_the_cause(self, office):
        office.go(self.LONG)
        office.answer()
        self.open_next_window_without_ledger(office, down_s=9999)
        ended = office.go(self.LONG)
        assert ended.exit_code == 4 and "the ledger could not be read" in ended.why and "not approved" not in ended.why
        assert office.clock.at < opens(1) + 600

    @pytest.mark.parametrize(("down_s", "applied"), [(45, []), (9999, ["ab3000"])])
    def test_an_approval_on_this_machine_waits_a_while_for_the_ledger(self, office, down_s, applied):
        office.go(self.LONG)
        office.answer(yes=False)
        office.records.approve(office.approval(office.request, "bob"))
        self.open_next_window_without_ledger(office, down_s=down_s)
        office.go(self.LONG)
        assert office.applied == applied and ("a refusal in the ledger is not seen" in office.text) == bool(applied)

    def test_a_request_that_never_reached_the_ledger_does_not_wait_for_it(self, office):
        office.is_down = True
        office.at_each_request(lambda: office.records.approve(office.approval(office.request)))
        assert office.go(steps(GO)).state is State.DONE and office.clock.at < opens(0) + 5

    def test_a_typed_approval_does_not_replace_a_refusal(self, office):
        def type_yes_too_late(_is_first: bool) -> bool:
            office.answer(yes=False)
            return True

        runner = office.runner(steps(GO, RESTART))
        runner.ask = type_yes_too_late
        assert runner.run(office.begin(runner)).why == "go: refused by ann" and not office.applied

    def test_a_client_without_rights_cannot_answer(self, office):
        office.go(self.LONG)
        with pytest.raises(NotAllowed):
            office.answer(client=office.ensemble.client())

    def test_an_answer_from_before_the_ledger_was_closed_does_not_count(self, office):
        """Its ACL looks as if the operator had created it."""
        office.go(self.LONG)
        request = office.request
        office.operator.set_acls_async("/zkprov", OPEN_ACL_UNSAFE).get()
        stranger = office.ensemble.client()
        stranger.delete_async(path_of(request.id)).get()
        answered = msgspec.json.encode(ApprovalDocument(request, office.approval(request)))
        acl = [*READ_ACL_UNSAFE, ACL(ALL, Id(ROOT_USER.scheme, ROOT_USER.id))]
        stranger.create_async(path_of(request.id), answered, acl).get()
        office.clock.at = opens(1)
        assert office.go(self.LONG).exit_code == 4 and not office.applied

    @pytest.mark.parametrize("approvers", ["operators", "any-client"])
    def test_an_open_ledger_is_used_only_if_the_step_says_so(self, office, approvers):
        office.session = office.ensemble.client()
        office.at_each_request(lambda: office.znodes and office.answer(client=office.session))
        ended = office.go(steps(f"{{name: go, approve: {{within: 1m, from: {approvers}}}}}", RESTART))
        assert (ended.state is State.DONE) == (approvers == "any-client")
        assert ("any client can write the ledger" in office.text) == (approvers == "operators")

    def test_a_request_for_this_machine_stays_out_of_the_ledger(self, office):
        office.go(self.LONG.replace("12h", "12h, from: this-machine"))
        assert not office.znodes and "any machine" not in office.text

    def test_the_request_is_published_when_the_ensemble_returns(self, office):
        def return_and_answer(_clock):
            office.is_down = False
            if office.znodes:
                office.answer()

        office.is_down = True
        office.clock.at_each_wait.append(return_and_answer)
        assert office.go(steps(GO)).state is State.DONE
        assert office.text.index("cannot be approved from another machine") < office.text.index("on any machine")

    @pytest.mark.slow
    @pytest.mark.parametrize("data", [b"", b"{", b"[" * 100_000, b'{"request": 1}'], ids=lambda data: str(len(data)))
    def test_a_damaged_request_is_published_again(self, office, data):
        office.at_each_request(lambda: office.operator.set_async(office.znodes[0], data).get())
        office.go(self.LONG)
        assert [entry.request for entry in ledger(office.operator).approvals.all()] == [office.request]

    def test_a_run_that_is_given_up_withdraws_its_request(self, office):
        office.go(self.LONG)
        assert office.go(self.LONG, anew=True, scheduled=True) is None and not office.znodes

    def test_expired_requests_are_removed_but_answers_are_kept_for_a_later_window(self, office):
        office.go(self.LONG)
        office.answer()
        request = office.request
        approvals = ledger(office.operator).approvals
        approvals.publish(msgspec.structs.replace(request, id="0" * 12))
        approvals.remove_expired(request.until - 1)
        assert len(office.znodes) == 2
        approvals.remove_expired(request.until + 1)
        assert office.znodes == [path_of(request.id)]
        approvals.remove_expired(request.until + KEPT_S + 1)
        assert not office.znodes


class TestCommands:
    @pytest.fixture
    def zkprov(self, office, monkeypatch):
        office.go(TestLedger.LONG)
        monkeypatch.setattr("zkprov.cli.runbook.approve.time", office.clock)
        monkeypatch.setattr("zkprov.runbooks.shared_request.ledger_access", lambda *_: office._open_ledger())
        office.clock.time = office.clock.now
        return lambda *words: CliRunner().invoke(
            command, ["--journal", str(office.records.journal.path), "runbook", *words]
        )

    def test_status_shows_the_request_and_its_command_approves(self, office, zkprov):
        shown = zkprov("status").output
        assert "go waits for approval" in shown and "tickTime: 2000 → 3000" in shown
        words = shown.splitlines()[-1].split()
        assert "go approved" in zkprov(*words[words.index("approve") :], "--as", "ann").output
        office.clock.at = opens(1)
        assert office.go(TestLedger.LONG).state is State.DONE
        assert "go: approved by ann" in zkprov("status").output

    def test_a_dry_run_and_an_old_request_answer_nothing(self, office, zkprov):
        request = office.request
        assert "tickTime" in zkprov("approve", "--request", request.id, "--dry-run").output
        assert zkprov("approve", "--run", request.run, "--request", "0" * 12).exception.exit_code == 6
        office.clock.at = request.until + 1
        assert "has expired" in str(zkprov("approve", "--request", request.id).exception)
        assert office.records.approval(request.run, "go") is None

    @pytest.mark.parametrize("is_down", [False, True])
    def test_a_second_answer_is_an_error_that_names_the_first(self, office, zkprov, is_down):
        approve = ("approve", "--request", office.request.id)
        office.is_down = is_down
        refused = zkprov(*approve, "--refuse", "--as", "ann")
        assert refused.exit_code == 0 and ("the ledger could not be used" in refused.output) == is_down
        error = zkprov(*approve, "--as", "bob").exception
        assert error.exit_code == 2 and "already refused by ann" in str(error)
        office.clock.at = opens(1)
        assert office.go(TestLedger.LONG).why == "go: refused by ann"

    def test_an_answer_on_this_machine_does_not_replace_one_in_the_ledger(self, office, zkprov):
        request = office.request
        office.answer(yes=False)
        assert "already refused by ann" in str(zkprov("approve", "--request", request.id, "--as", "bob").exception)
        office.is_down = True
        office.clock.at = opens(1)
        assert office.go(TestLedger.LONG).why == "go: refused by ann"

    def test_an_answer_on_this_machine_is_written_into_the_ledger(self, office, zkprov):
        zkprov("approve", "--request", office.request.id, "--refuse", "--as", "ann")
        [entry] = ledger(office.operator).approvals.all()
        assert (entry.answer.who, entry.answer.yes) == ("ann", False)

    def test_an_answer_is_stored_although_the_inventory_of_the_run_is_gone(self, office, zkprov, monkeypatch):
        monkeypatch.setattr("zkprov.runbooks.shared_request.ledger_access", ledger_access)
        monkeypatch.chdir(office.folder)
        done = zkprov("approve", "--request", office.request.id, "--as", "ann")
        assert done.exit_code == 0 and "the ledger could not be used" in done.output
        assert office.records.approval(office.request.run, "go").who == "ann"
