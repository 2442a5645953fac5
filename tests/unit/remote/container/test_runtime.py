"""Containers that appear or vanish while podman is asked. The entries of its list are those of podman 4.3."""

from __future__ import annotations

import json
import subprocess

import pytest

from zkprov.remote.container import runtime
from zkprov.remote.container.compose import compose_program
from zkprov.remote.container.compose_definition import has_other_hash, resolved_text
from zkprov.remote.container.stopping import remove_remnant
from zkprov.remote.problem import Problem

NO_LAYER = b'Error: reading information about layer "3567b5": layer not known'


class Podman:
    """`listed`: the answer of `ps`. `failures`: how many times `inspect` fails. `changes`: all other commands."""

    def __init__(self) -> None:
        self.listed = "[]"
        self.failures = 100
        self.changes = []

    def has(self, state: str, *, removes_itself: bool) -> None:
        self.listed = json.dumps([{"Id": "d6", "Names": ["zk"], "State": state, "AutoRemove": removes_itself}])

    def run(self, words, _timeout_s):
        output = ""
        match words:
            case ["podman", "ps", *_]:
                output = self.listed
            case ["podman", "container", "inspect", *_] if self.failures:
                self.failures -= 1
                return subprocess.CompletedProcess(words, 125, b"", NO_LAYER)
            case ["podman", "container", "inspect", *_]:
                output = json.dumps([{"Id": "d6", "Name": "zk"}])
            case _:
                self.changes.append(words)
        return subprocess.CompletedProcess(words, 0, output.encode(), b"")


@pytest.fixture
def podman(monkeypatch: pytest.MonkeyPatch) -> Podman:
    host = Podman()
    monkeypatch.setattr(runtime, "run_program", host.run)
    return host


@pytest.mark.parametrize("state", ["exited", "stopped", "removing"])
def test_a_half_removed_container_counts_as_gone_and_is_removed(podman: Podman, state: str) -> None:
    podman.has(state, removes_itself=True)
    assert runtime.inspect("podman", "container", "zk") is None
    assert podman.changes == []

    remove_remnant("podman", "zk")
    assert podman.changes == [["podman", "rm", "--", "d6"]]


@pytest.mark.parametrize("name", ["zk", "d6"])
@pytest.mark.parametrize(
    ("state", "removes_itself"),
    [("running", True), ("paused", True), ("stopping", True), ("created", True), ("exited", False)],
)
def test_any_other_container_that_cannot_be_read_is_an_error_and_stays(
    podman: Podman, name: str, state: str, removes_itself: bool
) -> None:
    podman.has(state, removes_itself=removes_itself)
    with pytest.raises(Problem, match="layer not known"):
        runtime.inspect("podman", "container", name)

    remove_remnant("podman", name)
    assert podman.changes == []


def test_the_remnant_of_another_container_stays(podman: Podman) -> None:
    podman.has("exited", removes_itself=True)
    remove_remnant("podman", "z")
    assert podman.changes == []


def test_finds_a_container_that_is_created_between_two_questions(podman: Podman) -> None:
    podman.has("running", removes_itself=True)
    podman.failures = 1
    assert runtime.inspect("podman", "container", "zk") == {"Id": "d6", "Name": "zk"}


@pytest.mark.parametrize("listed", ["", "zk", "[1]"])
def test_an_unreadable_list_does_not_make_a_container_seem_gone(podman: Podman, listed: str) -> None:
    podman.listed = listed
    with pytest.raises(Problem, match="podman ps: invalid answer"):
        runtime.inspect("podman", "container", "zk")


@pytest.mark.parametrize(
    ("slow_word", "ask"),
    [
        ("inspect", lambda: runtime.inspect("docker", "image", "zookeeper:3.9")),
        ("version", lambda: compose_program("docker", {})),
        ("--hash", lambda: has_other_hash(["docker", "compose"], {"service": "zk"}, {})),
        ("config", lambda: resolved_text(["docker", "compose"], {"compose_files": ["/none/compose.yml"]})),
    ],
)
def test_a_late_answer_is_taken_for_no_other_answer(monkeypatch: pytest.MonkeyPatch, slow_word: str, ask) -> None:
    def run(words, timeout_s):
        if slow_word in words:
            raise subprocess.TimeoutExpired(words, timeout_s)
        return subprocess.CompletedProcess(words, 0, b"", b"")

    monkeypatch.setattr(runtime, "run_program", run)
    with pytest.raises(Problem, match="did not answer within"):
        ask()
