"""Plans in files. A truncated, edited or newer one is refused with exit 2."""

from __future__ import annotations

import json
import os
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.support.plans import plan
from zkprov.engine.journal.plan_file import load_plan, save_plan
from zkprov.model.errors import BadInput
from zkprov.model.limits import PLAN_FILE
from zkprov.plan.plan import FORMAT, Options


@pytest.fixture
def path(tmp_path: Path) -> Path:
    save_plan(plan(), tmp_path / "plan.json")
    return tmp_path / "plan.json"


def refused(path: Path, *words: str) -> None:
    with pytest.raises(BadInput) as caught:
        load_plan(path)
    told = f"{caught.value} {caught.value.remedy}"
    assert caught.value.exit_code == 2 and str(path) in told and caught.value.remedy
    assert all(word in told for word in words), told


def test_saved_plan_is_read_back(path: Path) -> None:
    assert load_plan(path) == plan()


def test_saving_leaves_nothing_else(path: Path) -> None:
    save_plan(plan("other"), path)
    assert load_plan(path) == plan("other") and os.listdir(path.parent) == [path.name]


@given(cut=st.integers(1, 10_000))
def test_truncated_file_is_refused(tmp_path_factory: pytest.TempPathFactory, cut: int) -> None:
    path = tmp_path_factory.mktemp("plan") / "plan.json"
    save_plan(plan(), path)
    data = path.read_bytes().rstrip()
    path.write_bytes(data[: -min(cut, len(data))])
    refused(path, "zkprov plan COMMAND --out FILE")


@given(at=st.integers(0, 10_000), byte=st.integers(0, 255))
def test_no_changed_byte_gives_another_plan(tmp_path_factory: pytest.TempPathFactory, at: int, byte: int) -> None:
    """The same plan, or none: no edit makes another plan of it."""
    path = tmp_path_factory.mktemp("plan") / "plan.json"
    save_plan(plan(), path)
    data = bytearray(path.read_bytes())
    data[at % len(data)] = byte
    path.write_bytes(data)
    try:
        assert load_plan(path) == plan()
    except BadInput as problem:
        assert problem.remedy and str(path) in str(problem)


@pytest.mark.parametrize("key, value", [("id", "other"), ("leader", 2), ("steps", []), ("inventory_digest", "x")])
def test_edited_plan_is_refused(path: Path, key: str, value: object) -> None:
    document = json.loads(path.read_text())
    document["plan"][key] = value
    path.write_text(json.dumps(document))
    refused(path, "edited")


def test_reformatted_file_is_the_same_plan(path: Path) -> None:
    path.write_text(json.dumps(json.loads(path.read_text()), indent=7))
    assert load_plan(path) == plan()


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_a_byte_order_mark_and_windows_line_ends_are_the_same_plan(path: Path, encoding: str) -> None:
    options = Options(overrides={"R4": "später", "R2": "now"}, step_timeout_s=61)
    made = plan(options=options, names={10: "zk10", 2: "zk2"})
    save_plan(made, path)
    path.write_text(path.read_text("utf-8"), encoding=encoding, newline="\r\n")
    assert load_plan(path) == made


def test_utf_16_and_sorted_keys_are_refused_with_their_cause(path: Path) -> None:
    text = path.read_text()
    path.write_text(text, encoding="utf-16")
    refused(path, "UTF-8")
    path.write_text(json.dumps(json.loads(text), sort_keys=True))
    refused(path, "reformatted")


def test_a_newer_format_names_the_zkprov_that_is_needed(path: Path) -> None:
    document = json.loads(path.read_text())
    path.write_text(json.dumps({**document, "format": FORMAT + 1, "plan": {**document["plan"], "zkprov": "9.9.9"}}))
    refused(path, f"format {FORMAT + 1}", "zkprov 9.9.9")


@pytest.mark.parametrize("text", ["", "null", "[]", "{}", '{"plan": 1}', "[" * 100_000, "\x00\xff", '{"format": "x"}'])
def test_file_that_is_not_a_plan_is_refused(path: Path, text: str) -> None:
    path.write_bytes(text.encode("latin-1"))
    refused(path, "not a plan")


def test_oversized_file_is_refused(path: Path) -> None:
    path.write_bytes(b" " * (PLAN_FILE.most + 1))
    refused(path, "too large")
    refused(Path("/dev/zero"), "it is a device")


def test_folder_and_missing_file_are_refused(path: Path) -> None:
    refused(path.parent, "cannot be read")
    refused(path.with_name("other.json"), "cannot be read")


def test_saving_to_a_missing_folder_is_refused(tmp_path: Path) -> None:
    with pytest.raises(BadInput, match=r"cannot be written: No such file"):
        save_plan(plan(), tmp_path / "none" / "plan.json")
