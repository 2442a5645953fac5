"""What earlier runs have found out, in `.mutants/`. It is used only while the code that it is about stays the same."""

from __future__ import annotations

from collections.abc import Sequence
from importlib.metadata import version
from pathlib import Path

import msgspec

from tests.mutants.mutant import ROOT, Mutant, digest, source_of

FILE = ROOT / ".mutants" / "memory.json"
HERE = Path(__file__).parent

Arcs = frozenset[tuple[int, int]]
"""Jumps from line to line, as coverage.py records them."""


class Trace(msgspec.Struct):
    """What a test does without a mutant. `arcs`: by file."""

    cpu_s: float
    arcs: dict[str, Arcs]


class Memory(msgspec.Struct):
    """`code`: the digest of the code for which `traces`, `caught_by` and `passed` hold.

    `traces`: by the key of a test
    `caught_by`, `passed`: the keys of tests, by the key of a mutant
    `hints`: the name of the test that once caught a mutant. It is tried first
    """

    code: str = ""
    traces: dict[str, Trace] = {}
    caught_by: dict[str, str] = {}
    passed: dict[str, set[str]] = {}
    hints: dict[str, str] = {}
    mutants: dict[str, list[Mutant]] = {}

    @classmethod
    def load(cls, traced_files: Sequence[str]) -> Memory:
        try:
            memory = msgspec.json.decode(FILE.read_bytes(), type=cls)
        except (FileNotFoundError, msgspec.DecodeError):
            memory = cls()
        code = " ".join([_digest_of_code(), *traced_files])
        return memory if memory.code == code else cls(code, hints=memory.hints, mutants=memory.mutants)

    def save(self) -> None:
        FILE.parent.mkdir(exist_ok=True)
        FILE.write_bytes(msgspec.json.encode(self))

    def mutants_of(self, file: str) -> list[Mutant]:
        makers = [(HERE / name).read_text() for name in ("generate.py", "wording.py")]
        key = digest("".join([source_of(file), version("mutmut"), *makers]))
        if key not in self.mutants:
            from tests.mutants.generate import mutants_of

            self.mutants[key] = mutants_of(file)
        return self.mutants[key]


def _digest_of_code() -> str:
    """Of the product, and of the helpers and text cases of the tests."""
    helpers = [file for file in ROOT.glob("tests/**/*.py") if not file.name.startswith("test_") and file.parent != HERE]
    files = [*ROOT.glob("zkprov/**/*.py"), *helpers, *ROOT.glob("tests/cases/*/*.txt")]
    return digest("".join(file.read_text() for file in sorted(files)))
