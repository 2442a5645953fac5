"""What has become of the tests of a suite, and which of them have passed on the present code.

A tally is a file of JSON lines, to which pytest appends (`tests/conftest.py`). So it survives any interruption.
"""

from __future__ import annotations

import hashlib
import json
import re
import subprocess
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

RANKS = ("passed", "skipped", "failed")
_IMPORTED_TEST = re.compile(rb"^\s*(?:from|import) tests\b.*", re.MULTILINE)


class Tally(NamedTuple):
    """`skipped`: (test, reason). `running`: tests that have begun and not ended. `to_run`: how many pytest has collected."""

    passed: list[str]
    failed: list[str]
    skipped: list[tuple[str, str]]
    running: list[str]
    to_run: int = 0


def _records_in(path: Path) -> Iterator[dict[str, Any]]:
    for line in path.read_text().splitlines():
        # the last line may be unfinished
        with suppress(json.JSONDecodeError):
            yield json.loads(line)


def read_tally(path: Path) -> Tally:
    """A test has failed when any part of it has. It has passed only when its clean-up has ended too."""
    worst: dict[str, str] = {}
    why: dict[str, str] = {}
    running: dict[str, None] = {}
    to_run = 0
    for record in _records_in(path):
        test = record["test"]
        outcome = record["outcome"]
        if outcome == "collected":
            to_run = record["count"]
        elif outcome == "started":
            running[test] = None
        elif outcome == "ended":
            running.pop(test, None)
        else:
            worst[test] = max(worst.get(test, "passed"), outcome, key=RANKS.index)
            why[test] = record["why"] or why.get(test, "")
    return Tally(
        passed=[test for test, outcome in worst.items() if outcome == "passed" and test not in running],
        failed=[test for test, outcome in worst.items() if outcome == "failed"],
        skipped=[(test, why[test]) for test, outcome in worst.items() if outcome == "skipped"],
        running=list(running),
        to_run=to_run,
    )


class Code(NamedTuple):
    """Digests of a checkout. `test_files`: path → digest of each test file that no file imports. `shared`: of all the rest."""

    shared: str
    test_files: Mapping[str, str]

    def is_same_for(self, test: str, other: Code) -> bool:
        file = test.partition("::")[0]
        return self.shared == other.shared and self.test_files.get(file) == other.test_files.get(file)


def code_of(contents: Mapping[str, bytes]) -> Code:
    imports = b"\n".join(line for content in contents.values() for line in _IMPORTED_TEST.findall(content))
    imported = set(re.findall(r"\w+", imports.decode(errors="replace")))
    shared = hashlib.sha256()
    test_files = {}
    for path, content in sorted(contents.items()):
        digest = hashlib.sha256(content).hexdigest()
        if Path(path).match("test_*.py") and Path(path).stem not in imported:
            test_files[path] = digest
        else:
            shared.update(f"{path} {digest}\n".encode())
    return Code(shared.hexdigest(), test_files)


def read_code(root: Path) -> Code:
    """Of the files that git does not ignore, whether they are committed or not."""
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    paths = subprocess.run(command, cwd=root, capture_output=True, text=True, check=True).stdout.split("\0")
    return code_of({path: (root / path).read_bytes() for path in paths if (root / path).is_file()})


def continue_tally(path: Path, code: Code, seed: int) -> list[str]:
    """Leaves only the tests in a tally that have passed with this code and this seed, and returns them."""
    made_with = path.with_suffix(".code")
    passed = []
    with suppress(FileNotFoundError, json.JSONDecodeError):
        earlier_seed, earlier_code = json.loads(made_with.read_text())
        if earlier_seed == seed:
            passed = [test for test in read_tally(path).passed if code.is_same_for(test, Code(*earlier_code))]
    _keep_only(path, passed)
    made_with.write_text(json.dumps([seed, code]))
    return passed


def _keep_only(path: Path, tests: Iterable[str]) -> None:
    kept = set(tests)
    records = [record for record in _records_in(path) if record["test"] in kept] if kept else []
    path.write_text("".join(f"{json.dumps(record)}\n" for record in records))
