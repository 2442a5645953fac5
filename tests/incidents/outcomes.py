"""The table of `docs/reference/measurements.md`, written by a whole run of `test_ways_out.py`: `make outcomes`."""

from __future__ import annotations

import json
import os
import sys
from pathlib import Path
from typing import Any

from zkprov.lab.shapes.registry import SHAPES

BEGIN = "<!-- outcomes: "
END = "<!-- /outcomes -->"
FILE = "ZKPROV_OUTCOMES"
HEAD = (
    "| scenario | incident | seen after (s) | healed in (s) | writes on the kept side | only on the other | on no disk |",
    "|---|---|---|---|---|---|---|",
)


def keep(**row: Any) -> None:
    """A row for the table, where one is wanted: a line of JSON in the file that `ZKPROV_OUTCOMES` names."""
    if path := os.environ.get(FILE):
        with Path(path).open("a") as file:
            file.write(json.dumps(row) + "\n")


def table(rows: list[dict[str, Any]]) -> str:
    rows = sorted(rows, key=lambda row: list(SHAPES).index(row["shape"]))
    lines = [
        f"| `{r['shape']}` | {r['named']} | {r['seen_s']:.1f} | {r['healed_s']:.1f} | {r['there']} | {r['letters']} | {r['gone']} |"
        for r in rows
    ]
    return "\n".join((*HEAD, *lines))


def write(rows: list[dict[str, Any]], page: Path) -> None:
    text = page.read_text()
    begin = text.index("\n", text.index(BEGIN)) + 1
    end = text.index(END)
    page.write_text(f"{text[:begin]}\n{table(rows)}\n\n{text[end:]}")


if __name__ == "__main__":
    lines = Path(sys.argv[1]).read_text().splitlines()
    write([json.loads(line) for line in lines], Path(sys.argv[2]))
