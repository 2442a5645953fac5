"""Finds regular expressions whose time grows faster than the text: `python -m bench.slow_patterns [FILE…]`.

Each pattern is called the way the code calls it, on texts that repeat one of its own parts and then fail to match.
"""

from __future__ import annotations

import ast
import contextlib
import importlib
import re
import signal
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

PARSER = importlib.import_module("re._parser")
ROOT = Path(__file__).resolve().parents[1]
ANCHORED = ("match", "fullmatch")
SCANNING = ("findall", "finditer", "sub", "subn", "split")
METHODS = (*ANCHORED, "search", *SCANNING)
SHORT = 2_000
LONG = 16_000
"""Lengths of the texts. From one to the other, linear time grows 8 times, and quadratic time 64 times."""
SUSPECT_S = 0.0004
GIVE_UP_S = 0.5
CHARACTERS = "a0 \n.-/=:A_\t\"'\\,$"
ENDINGS = ("\0", "\n\0\n!")


class Use(NamedTuple):
    place: str
    pattern: re.Pattern[Any]
    method: str


class _Names(dict[str, Any]):
    """The globals of a module. A local variable in a pattern stands for a plain word."""

    def __missing__(self, name: str) -> str:
        return "word"


def uses_in(path: Path) -> Iterator[Use | str]:
    """Each use of a pattern in this file; only its place if the pattern cannot be determined."""
    tree = ast.parse(path.read_text())
    names = _Names(re=re)
    relative = path.resolve().relative_to(ROOT)
    is_program = not {"remote", "render_values"}.isdisjoint(relative.parts)
    if relative.parts[0] == "zkprov" and not is_program:
        names.update(vars(importlib.import_module(".".join(relative.with_suffix("").parts))))
    else:
        _add_constants(path, names)
    calls = [n for n in ast.walk(tree) if isinstance(n, ast.Call) and isinstance(n.func, ast.Attribute)]
    for call in calls:
        assert isinstance(call.func, ast.Attribute)
        place = f"{relative}:{call.lineno}"
        method = call.func.attr
        if ast.unparse(call.func.value) == "re" and method in (*METHODS, "compile"):
            flags = [a for a in (*call.args[1:], *(k.value for k in call.keywords)) if ast.unparse(a).startswith("re.")]
            try:
                flag = _value(flags[-1], names) if flags and not isinstance(flags[-1], ast.Call) else 0
                pattern = re.compile(_value(call.args[0], names), flag)
            except (TypeError, AttributeError, ValueError, NameError, re.error):
                yield place
                continue
            if pattern.pattern == "word":
                yield place
            else:
                yield Use(place, pattern, method)
        elif method in METHODS and isinstance(pattern := names[ast.unparse(call.func.value)], re.Pattern):
            yield Use(place, pattern, method)


def _add_constants(path: Path, names: _Names, depth: int = 1) -> None:
    """The own and the imported constants of a program for hosts, which would run if it were imported."""
    tree = ast.parse(path.read_text())
    for node in ast.walk(tree):
        if isinstance(node, ast.ImportFrom) and node.level and node.module and depth:
            package = path.resolve().parents[node.level - 1]
            imported = package.joinpath(*node.module.split(".")).with_suffix(".py")
            if imported.is_file():
                _add_constants(imported, names, depth - 1)
    for node in tree.body:
        if isinstance(node, ast.Assign) and (name := ast.unparse(node.targets[0])).isupper():
            with contextlib.suppress(TypeError, AttributeError, NameError):
                names[name] = _value(node.value, names)


def _value(node: ast.expr, names: _Names) -> Any:
    return eval(compile(ast.Expression(node), "pattern", "eval"), dict(names), names)


def _characters(item: Any) -> list[str]:
    """Some characters that match an item that stands for one character."""
    parsed = PARSER.SubPattern(PARSER.State(), [item])
    one = importlib.import_module("re._compiler").compile(parsed)
    parts = item[1] if str(item[0]) == "IN" else []
    own = [chr(value) for op, value in parts if str(op) == "LITERAL"]
    own += [chr(value[0]) for op, value in parts if str(op) == "RANGE"]
    return [c for c in dict.fromkeys((*CHARACTERS, *own[:4])) if one.fullmatch(c)] or ["x"]


def _walk(items: Any, before: str, pumps: set[tuple[str, str]]) -> list[str]:
    """Texts that match `items`. Adds (text before it, text that it repeats) to `pumps` for each repetition."""
    text = ""
    choices = [""]
    for op, value in items:
        kind = str(op)
        if kind == "LITERAL":
            choices = [chr(value)]
        elif kind in ("IN", "ANY", "NOT_LITERAL"):
            choices = _characters((op, value))
        elif kind == "BRANCH":
            choices = [c for branch in value[1] for c in _walk(branch, before + text, pumps)[:2]]
        elif kind in ("SUBPATTERN", "ASSERT", "ASSERT_NOT", "ATOMIC_GROUP"):
            inner = _walk(value if kind == "ATOMIC_GROUP" else value[-1], before + text, pumps)
            choices = [""] if kind.startswith("ASSERT") else inner
        elif kind.endswith("_REPEAT"):
            inner = _walk(value[2], before + text, pumps)
            if value[1] > 1:
                pumps.update((before + text, one) for one in inner)
                pumps.update(("", before + text + end) for end in ("", inner[0], inner[0] + " "))
            choices = [one * max(value[0], 1) for one in inner]
        else:
            choices = [""]
        if len(items) > 1:
            text += choices[0]
    if len(items) > 1:
        pumps.update(((before, text), ("", before + text[:-1])))
        return [text]
    return choices


def _seconds(use: Use, text: str) -> float:
    subject = text.encode("latin-1", "replace") if isinstance(use.pattern.pattern, bytes) else text
    call = getattr(use.pattern, "findall" if use.method in (*SCANNING, "compile") else use.method)
    began = time.thread_time()
    signal.setitimer(signal.ITIMER_VIRTUAL, GIVE_UP_S)
    with contextlib.suppress(KeyboardInterrupt):
        call(subject)
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)
    return time.thread_time() - began


def slow_text(use: Use) -> str:
    """A description of a text for which the time is not linear; empty if none was found."""
    pumps: set[tuple[str, str]] = set()
    _walk(PARSER.parse(use.pattern.pattern, use.pattern.flags), "", pumps)
    for before, repeated in sorted(pump for pump in pumps if pump[1]):
        for ending in ENDINGS:
            short, long = (before + repeated * (length // len(repeated)) + ending for length in (SHORT, LONG))
            if _seconds(use, short) < SUSPECT_S:
                continue
            short_s, long_s = (min(_seconds(use, text) for _ in range(2)) for text in (short, long))
            if long_s > max(25 * short_s, 0.01) or long_s > 0.8 * GIVE_UP_S:
                return f"{before!r} + {repeated!r} × n: {long_s:.2f} s for {LONG} characters"
    return ""


def main() -> int:
    signal.signal(signal.SIGVTALRM, signal.default_int_handler)
    files = [Path(name) for name in sys.argv[1:]]
    files = files or [p for top in ("zkprov", "playbooks") for p in sorted((ROOT / top).rglob("*.py"))]
    probed = slow = 0
    uses = [use for file in files if not file.is_symlink() and file.stem != "__main__" for use in uses_in(file)]
    called = {use.pattern for use in uses if isinstance(use, Use) and use.method != "compile"}
    for use in uses:
        if isinstance(use, str):
            print(f"{use}: not probed: the pattern is made at run time")
            continue
        if use.method == "compile" and use.pattern in called:
            continue
        probed += 1
        if text := slow_text(use):
            slow += 1
            print(f"{use.place}: {use.method} {use.pattern.pattern!r}\n    {text}", flush=True)
    print(f"{probed} uses of patterns, {slow} of them slow")
    return 1 if slow else 0


if __name__ == "__main__":
    sys.exit(main())
