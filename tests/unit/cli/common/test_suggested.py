"""Suggested commands get the options that select the ensemble."""

from __future__ import annotations

import contextlib
from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from tests.support.advice import suggested
from tests.support.plans import plan
from tests.support.surveys import healthy
from zkprov.checks.blocker import Blocker
from zkprov.cli import zkprov
from zkprov.cli.common import suggested as completion
from zkprov.cli.common.suggested import as_preview, completed_blocker, remember, typed_target
from zkprov.cli.inspect.status import status
from zkprov.engine.resume.ledger_run import unfinished_run_error
from zkprov.ensemble.ledger.store import RunDocument
from zkprov.ensemble.lock import busy_with
from zkprov.hosts.transport import problem_of
from zkprov.model.errors import BadInput
from zkprov.model.suggestion import Verb, manual_step, step_then, suggestion_lines
from zkprov.model.survey.ledger_entries import LEFT_BEHIND, Retired
from zkprov.plan.refusal import refusal_of
from zkprov.plan.run_state import State
from zkprov.remote.problem import Problem
from zkprov.remote.process.fence import check_free
from zkprov.reports.status.document import status_document
from zkprov.stored.advice import read_suggestion

TARGET = {"inventory": "my hosts.yml", "ensemble": "kafka"}
ADDED = " -i 'my hosts.yml' -E kafka"


def completed(line: str) -> str:
    (shown,) = completion.completed([read_suggestion(line)])
    return shown.line()


def context(**typed: str) -> click.Context:
    made = click.Context(zkprov, info_name="zkprov")
    for option in status.params:
        if option.name in typed:
            remember(made, option, typed[option.name])
    return made


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("zkprov status", f"zkprov status{ADDED}"),
        ("zkprov add-node zk4 --wait    when zk3 is back", f"zkprov add-node zk4 --wait{ADDED}    when zk3 is back"),
        ("zkprov pause --reason 'a, b; c'", f"zkprov pause --reason 'a, b; c'{ADDED}"),
        ("zkprov pause --reason 'a", "zkprov pause --reason 'a"),
        ("zkprov salvage zk5:/data -o dead-letters-B", f"zkprov salvage zk5:/data -o dead-letters-B{ADDED}"),
        ("zkprov runbook run night.yml", f"zkprov runbook run night.yml{ADDED}"),
        ("zkprov restart --only zk1,zk2", f"zkprov restart --only zk1,zk2{ADDED}"),
        ("zkprov history", f"zkprov history{ADDED}"),
        ("zkprov lab up", "zkprov lab up"),
        ("zkprov status -i other.yml", "zkprov status -i other.yml"),
        ("zkprov status, then zkprov resume", "zkprov status, then zkprov resume"),
        ("start the server", "start the server"),
        ("ZKPROV_SUPER_PASSWORD=… zkprov grant    once", f"ZKPROV_SUPER_PASSWORD=… zkprov grant{ADDED}    once"),
        ("zkprov recover --dead zk2='a b'", f"zkprov recover --dead 'zk2=a b'{ADDED}"),
    ],
)
def test_commands_get_the_typed_inventory(text: str, shown: str) -> None:
    with context(**TARGET):
        assert completed(text) == shown


def test_commands_of_a_refusal_get_the_typed_options() -> None:
    ways = (suggested("zkprov status", "shows all servers"), *step_then("stop Puppet there", Verb.ADOPT.command()))
    with context(**TARGET):
        shown = refusal_of(completed_blocker(Blocker("R8", "no", next=ways))).next
    assert shown == (
        (f"zkprov status{ADDED}", "shows all servers"),
        ("", "stop Puppet there"),
        (f"zkprov adopt{ADDED}", "after that"),
    )


def test_commands_get_the_typed_servers() -> None:
    with context(connect="zk1:2281", ca_file="ca.pem"):
        assert completed("zkprov prove") == "zkprov prove --connect zk1:2281 --ca-file ca.pem"
        assert completed("zkprov heal --plan") == "zkprov heal --plan -i INVENTORY"


def test_commands_stay_unchanged_without_typed_options() -> None:
    for outside in (context(), contextlib.nullcontext()):
        with outside:
            assert completed("zkprov status") == "zkprov status" and typed_target() == ""


def test_the_remedy_of_an_error_gets_the_typed_options(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """`-i` after the command adds to the one before it."""

    def fail(*_: object, **__: object) -> None:
        raise BadInput("wrong", remedy=(suggested("zkprov check"), manual_step("or ask")))

    monkeypatch.setattr("zkprov.cli.inspect.status._watcher", fail)
    done = CliRunner().invoke(zkprov, ["-i", "a.yml", "-E", "b", "status", "-i", "c.yml"])
    assert (
        isinstance(done.exception, BadInput) and done.exception.remedy == "zkprov check -i a.yml -i c.yml -E b\nor ask"
    )


def test_commands_for_an_unfinished_run_get_the_typed_options(tmp_path: Path) -> None:
    """Both commands work when pasted."""
    run = RunDocument("abc", State.STOPPED, 2, 0, "you", plan())
    remedies = [unfinished_run_error(run).remedy]
    with pytest.raises(Problem) as busy:
        (tmp_path / "run").write_text("abc 0")
        check_free(str(tmp_path), "another")
    remedies.append(problem_of(busy.value, "zk1").remedy)
    with context(**TARGET):
        for remedy in remedies:
            lines = [completed(line) for line in remedy.splitlines()]
            assert f"zkprov resume{ADDED}" in lines[0] and lines[1] == f"zkprov abort{ADDED}    ends it instead"
        assert completed(busy_with("bob", "/zkprov/lock").next[-1].text) == f"zkprov pause --reason …{ADDED}"


def test_a_held_lock_names_the_option_that_waits() -> None:
    assert "--lock-timeout 10m" in busy_with("bob", "/zkprov/lock").remedy


def test_commands_for_a_disk_that_can_still_vote_get_the_typed_options() -> None:
    left = Retired(6, "zk6", None, 1, "zk6:/var/lib/zookeeper", LEFT_BEHIND)
    following = suggestion_lines(status_document(healthy(3).ledger((1, 2, 3), {}, (left,)).health()).next)
    with context(**TARGET):
        commands = [completed(step) for step in following[-3::2]]
    assert commands == [f"zkprov retired attest 6 --{fate} --reason …{ADDED}" for fate in ("destroyed", "wiped")]


@pytest.mark.parametrize(
    ("typed", "command", "shown"),
    [
        ("plan upgrade --to 3.9.4 --out p", "upgrade --to 3.9.4", "plan upgrade --to 3.9.4 --out p"),
        ("plan add-node zk4 -E kafka", "add-node zk4", "plan add-node zk4 -E kafka"),
        ("plan add-node zk4", "add-node zk4 --yes", "add-node zk4 --yes --dry-run"),
        ("plan add-node zk4", "status", "status"),
        ("add-node zk4 --dry-run", "add-node zk4", "add-node zk4 --dry-run"),
        ("add-node zk4 --dry-run", "add-node zk4 --dry-run", "add-node zk4 --dry-run"),
        ("backup restore --dry-run", "backup restore b1", "backup restore b1 --dry-run"),
        ("backup restore --dry-run", "backup list", "backup list"),
        ("add-node zk4", "add-node zk4", "add-node zk4"),
    ],
)
def test_a_refused_preview_suggests_a_preview(typed: str, command: str, shown: str) -> None:
    with typed_context(typed):
        refused = refusal_of(completed_blocker(Blocker("R8", "no", next=(suggested(f"zkprov {command}", "again"),))))
    assert refused.next == ((f"zkprov {shown}", "again"),)
    typed_context(shown)  # raises for an option that the command lacks


def test_heal_with_plan_is_a_preview(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "zkprov.cli.repair.heal.plan_and_run", lambda *_: click.echo(as_preview(Verb.HEAL.command(keep="A")))
    )
    assert CliRunner().invoke(zkprov, ["heal", "--plan"]).output == "zkprov heal --keep A --dry-run\n"


def typed_context(line: str) -> click.Context:
    ctx = click.Context(zkprov, info_name="zkprov")
    words = line.split()
    while isinstance(ctx.command, click.Group):
        name, command, words = ctx.command.resolve_command(ctx, words)
        assert command is not None
        is_group = isinstance(command, click.Group)
        ctx = click.Context(command, ctx, name) if is_group else command.make_context(name, words, ctx)
    return ctx


@pytest.mark.parametrize("origin", ["-i", "ZKPROV_INVENTORY", "config.toml"])
def test_a_missing_inventory_says_where_its_path_is_from(origin: str, tmp_path: Path) -> None:
    missing = str(tmp_path / "missing")
    config = tmp_path / "config.toml"
    config.write_text(f'inventory = "{missing}"\n')
    config.chmod(0o600)
    environment = {"ZKPROV_CONFIG": str(config), "ZKPROV_INVENTORY": None if origin == "config.toml" else missing}
    typed = ["-i", missing] if origin == "-i" else []
    done = CliRunner().invoke(zkprov, ["status", *typed], env=environment, standalone_mode=False)
    assert isinstance(done.exception, BadInput) and origin in done.exception.remedy
    assert ("comes from" in done.exception.remedy) is (origin != "-i")
