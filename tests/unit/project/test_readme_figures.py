"""The README repeats the headline figures of the measurements."""

import math
import re
from pathlib import Path

ROOT = Path(__file__).parents[3]
DEFAULT_WAITS_S = 30 + 1
"""What the table leaves out of an addition: `--settle`, and the repeated health checks."""


def section(page: str, heading: str) -> str:
    return (ROOT / page).read_text().split(f"# {heading}\n")[1].split("\n#")[0]


def rows_under(heading: str) -> list[dict[str, str]]:
    lines = [line for line in section("docs/reference/measurements.md", heading).splitlines() if line.startswith("|")]
    head, _, *rows = ([cell.strip() for cell in line.strip("|").split("|")] for line in lines)
    return [dict(zip(head, row, strict=True)) for row in rows]


def numbers_in(text: str) -> list[float]:
    return [float(number.replace(",", "")) for number in re.findall(r"\d[\d,]*(?:\.\d+)?", text)]


def figures_citing(anchor: str) -> list[float]:
    (item,) = (item for item in section("README.md", "Figures").split("\n- ") if f"#{anchor})" in item)
    return numbers_in(item)


def test_the_incidents_were_named_within_the_stated_time():
    times = [float(row["seen after (s)"]) for row in rows_under("Incidents")]
    assert figures_citing("incidents") == [len(times), math.ceil(max(times))]


def test_the_replacement_took_the_stated_time():
    assert figures_citing("replacing-a-dead-host") == numbers_in(rows_under("Replacing a dead host")[0]["time"])


def test_the_addition_took_the_stated_time():
    znodes, _, took_s, pause_s, *_ = figures_citing("large-and-busy-ensembles")
    additions = (row for row in rows_under("Large and busy ensembles") if row["change"] == "add a server")
    (row,) = (row for row in additions if numbers_in(row["znodes"]) == [znodes])
    assert took_s == math.ceil(numbers_in(row["time: zkprov"])[0] + DEFAULT_WAITS_S)
    assert [pause_s] == numbers_in(row["longest write pause: zkprov"])


def test_the_restart_paused_writes_for_the_stated_time():
    znodes, _, _, _, pause_s, *_ = figures_citing("large-and-busy-ensembles")
    restarts = (row for row in rows_under("Large and busy ensembles") if row["change"] == "restart all")
    (row,) = (row for row in restarts if numbers_in(row["znodes"]) == [znodes])
    assert pause_s == round(numbers_in(row["longest write pause: zkprov"])[0], 1)


def test_each_figure_is_compared_here():
    assert section("README.md", "Figures").count("\n- ") == 3
