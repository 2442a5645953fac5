"""What `plan add-node` plans for the roles of the inventory, and what `apply` says about the saved file."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from tests.simulation.support.scene import Scene


@pytest.fixture
def scene() -> Scene:
    return Scene("healthy 3", "spare zk4, zk5, zk6, zk7, zk8, zk9")


def expect(scene: Scene, line: str, exit_code: int, *words: str) -> str:
    """Returns what the command has said, in one line."""
    outcome = scene.play(f"zkprov {line}")
    said = " ".join(outcome.text.split())
    assert outcome.exit_code == exit_code and all(word in said for word in words), outcome.text
    return said


def test_a_truncated_edited_or_newer_plan_is_refused(scene: Scene, tmp_path: Path) -> None:
    plan = tmp_path / "saved.json"
    expect(scene, f"plan add-node zk4 --out {plan}", 0)
    text = plan.read_text()
    document = json.loads(text)
    newer = {**document, "format": 99, "plan": {**document["plan"], "zkprov": "9.9.0"}}
    wrong = [
        (text[: len(text) // 2], "not a plan, or it is incomplete"),
        ("", "not a plan, or it is incomplete"),
        (text.replace('"season_s": 900.0', '"season_s": 1.0'), "the plan was edited or reformatted after it was made"),
        (json.dumps(newer), "the plan has format 99", "use zkprov 9.9.0"),
        ("[1, 2]", "not a plan"),
        ("\x00\xff", "not a plan"),
        ("[" * 100_000, "not a plan"),
    ]
    for content, *words in wrong:
        plan.write_text(content)
        expect(scene, f"apply {plan}", 2, plan.name, *words)
        assert scene.acts == []
    expect(scene, f"apply {tmp_path}/none.json", 2, "does not exist")
    expect(scene, f"plan add-node zk4 --out {tmp_path}/nowhere/saved.json", 2, "cannot be written", "--out")


def test_all_missing_adds_every_missing_host(scene: Scene) -> None:
    expect(scene, "plan add-node --all-missing --settle 0 --details", 0, "make zk4 a voter", "make zk9 a voter")
    expect(scene, "plan add-node", 2, "--all-missing")
    expect(scene, "plan add-node zk4 --all-missing", 2, "not both")


def test_a_host_gets_its_role_from_the_inventory(scene: Scene) -> None:
    scene.play("edit zk4 role=observer")
    assert "a voter" not in expect(scene, "plan add-node zk4 --details", 0, "add zk4 as an observer")
    expect(scene, "plan add-node zk4 zk5", 2, "the hosts have different roles", "zk4 will be observer")
    expect(scene, "plan add-node zk4 --role participant --details", 0, "make zk4 a voter")


def test_a_new_plan_follows_a_stale_one(scene: Scene, tmp_path: Path) -> None:
    plan = tmp_path / "saved.json"
    expect(scene, f"plan add-node zk5 --out {plan}", 0)
    scene.play("add zk4")
    expect(scene, f"apply {plan}", 6, "the plan was made for {1,2,3}")
    expect(scene, f"plan add-node zk5 --out {plan}", 0)
    for _ in ("applied", "applied already"):
        text = scene.play(f"zkprov apply {plan} --output json").text
        result = json.loads(text[text.index("{\n") :])["result"]
        assert (result["state"], result["exit_code"]) == ("done", 0)
        assert scene.summary == "done; members {1,2,3,4,5}"
    assert scene.acts == []
