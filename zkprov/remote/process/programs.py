"""Runs other programs on the host."""

import subprocess

from ..problem import Problem, disk_problem, result_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable, Dict, List, Optional


def run_program(
    words: "List[str]", timeout_s: float, environment: "Optional[Dict[str, str]]" = None
) -> "subprocess.CompletedProcess[bytes]":
    return subprocess.run(
        words,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        timeout=timeout_s,
        check=False,
        env=environment,
    )


def answer_of(act: "Callable[[], Any]") -> "Dict[str, Any]":
    """`result_of` for programs that run commands on the host."""

    def checked_act() -> "Any":
        try:
            return act()
        except subprocess.TimeoutExpired as error:
            raise Problem("unhealthy", "{} took too long".format(" ".join(error.cmd)[:80])) from None

    return result_of(checked_act, disk_problem)
