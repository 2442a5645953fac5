"""A rule of the lint: no run starts or stops a member, or changes the configuration, before it has asked the guard of that act.

A guard counts if an earlier line of the function reaches it, or if that is so in each caller. Functions are found by
their names, within one package. The rule cannot see whether the answer is obeyed; the simulation's promises test that.
`docs/reference/checks.md` explains the guards. That for moving data runs on the host, within the act.
"""

from __future__ import annotations

import ast
import sys
from collections import defaultdict
from collections.abc import Iterator, Mapping, Set
from pathlib import Path
from typing import NamedTuple

START = frozenset({"start_blocker", "prepare_start", "other_members_blocker"})
STOP = frozenset({"quorum_allows_stop", "prepare_stop"})
RECONFIG = frozenset({"check_one_quorum", "prove_step", "prove_move", "transfer_proofs"})
GUARDS = {
    **dict.fromkeys(("service.start", "service.start_as_before"), START),
    **dict.fromkeys(("service.stop", "service.stop_observer", "service.restart", "service.recreate"), STOP),
    "service.start_with": STOP,
    **dict.fromkeys(("reconfigurer.join", "send_reconfig"), RECONFIG),
    "reconfigurer.leave": frozenset({"why_vote_must_stay"}),
}
EXEMPT = {
    "engine/clean_up.py:_clean_host": "its server is no member",
    "engine/resume/second_voter.py:start_second_voter": "no member serves",
    "engine/run/leader_watch.py:_carry_out": "no member serves",
    "engine/steps/reconfiguration.py:send_reconfig": "each call of it counts as the act",
    "engine/steps/uncommitted_reconfig.py:_restart_joiner": "the leader commits nothing",
    "operations/add_node/steps.py:_clear_earlier_attempt": "its server is no member",
    "operations/add_node/undo.py": "its server has no vote",
    "operations/adopt/conversion/": "there is one server, and the plan announces the outage",
    "operations/adopt/repair/": "the ensemble is unsafe already, so the repair has guards of its own",
    "operations/bootstrap/": "there is no ensemble yet",
    "operations/heal/": "the ensemble is unsafe already, so the repair has guards of its own",
    "operations/rebuild/first_server.py:start_first": "it is the only member, and no other quorum serves",
    "operations/rebuild/run.py:stop_server": "the plan announces that all servers stop",
    "operations/remove_node/steps.py:_stop_for_good": "its server is no member any more",
    "operations/replace_node/new_disk_steps.py:_configure_and_start": "its server has a new disk, and has not joined",
    "operations/replace_node/refill_steps.py:_stop_failing_server": "its server does not serve, and the others are a quorum",
    "operations/restart/new_member_steps.py": "its server is no member yet",
    "operations/set_address/undo.py": "it returns to a state that the proof of its step has covered",
}
"""The beginning of a place → why the guards do not apply there."""


class Function(NamedTuple):
    """`uses`: the line and the text of each name in it, such as `host.service.stop`."""

    file: str
    name: str
    uses: tuple[tuple[int, str], ...]


class Package:
    """`sources`: file → its text."""

    def __init__(self, sources: Mapping[str, str]) -> None:
        self._functions = [function for file, text in sources.items() for function in _functions_in(file, text)]

    def unguarded_acts(self) -> Iterator[str]:
        for function in self._functions:
            if f"{function.file}:{function.name}".startswith(tuple(EXEMPT)):
                continue
            for line, text in function.uses:
                guards = GUARDS.get(".".join(text.split(".")[-2:]))
                if guards and not self._is_guarded(function, line, guards, frozenset()):
                    yield f"{function.file}:{line}: {text} needs one of {', '.join(sorted(guards))} first"

    def _is_guarded(self, function: Function, line: int, guards: Set[str], seen: frozenset[Function]) -> bool:
        if guards & self._reached_by({text for at, text in function.uses if at < line}):
            return True
        others = [other for other in self._functions if other != function and other not in seen]
        calls = [(other, at) for other in others for at, text in other.uses if _called(text) == function.name]
        return bool(calls) and all(self._is_guarded(caller, at, guards, seen | {function}) for caller, at in calls)

    def _reached_by(self, texts: Set[str]) -> set[str]:
        reached: set[str] = set()
        while new := set(map(_called, texts)) - reached:
            reached |= new
            texts = {text for function in self._functions if function.name in new for _, text in function.uses}
        return reached


def _called(text: str) -> str:
    """The function of the package that `name` or `object.name` may mean. A longer chain leads out of the package."""
    return text.split(".", 1)[-1]


def _functions_in(file: str, text: str) -> Iterator[Function]:
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.FunctionDef):
            names = (name for name in ast.walk(node) if isinstance(name, ast.Name | ast.Attribute))
            yield Function(file, node.name, tuple((name.lineno, ast.unparse(name)) for name in names))


def main() -> int:
    root = Path(__file__).parents[1] / "zkprov"
    packages: dict[Path, dict[str, str]] = defaultdict(dict)
    for path in (*root.glob("engine/**/*.py"), *root.glob("operations/**/*.py")):
        packages[path.parent][str(path.relative_to(root))] = path.read_text()
    problems = [problem for sources in packages.values() for problem in Package(sources).unguarded_acts()]
    for problem in problems:
        print(f"zkprov/{problem}")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
