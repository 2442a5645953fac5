"""A rule of the lint: only `engine/run/doors/` stops a server, starts one, or changes the configuration."""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Iterator
from pathlib import Path

ACT = re.compile(
    r"(\bservice\.(start|start_as_before|start_with|stop|stop_observer|restart|recreate)"
    r"|\bnew_server\.configure_and_start"
    r"|[Rr]econfigurer(\(.*\))?\.(join|leave|replace))$"
)
MAY_ACT = ("engine/run/doors/", "hosts/", "lab/")
"""The doors, the code that carries out their acts, and labs, which break their own servers on purpose."""


def acts_in(source: str) -> Iterator[tuple[int, str]]:
    """The line and the text of each act, also of one that is only passed on to be called later."""
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Attribute) and ACT.search(text := ast.unparse(node)):
            yield node.lineno, text


def main() -> int:
    root = Path(__file__).parents[1] / "zkprov"
    files = [path for path in sorted(root.rglob("*.py")) if not path.relative_to(root).as_posix().startswith(MAY_ACT)]
    acts = [(path, *act) for path in files for act in acts_in(path.read_text())]
    for path, line, text in acts:
        print(f"{path.relative_to(root.parent)}:{line}: call stop_server, start_server or reconfigure, not {text}")
    return 1 if acts else 0


if __name__ == "__main__":
    sys.exit(main())
