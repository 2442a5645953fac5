"""`make pictures` makes the pictures of the docs from real servers: the terminal and the HTML report of one `add-node`,
`status` with a dead member, and the live page during a split.

The terminal is an SVG with text only. Each word has its own position and width, so the columns line up in any font.
"""

from __future__ import annotations

import contextlib
import getpass
import io
import re
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping
from itertools import groupby
from pathlib import Path
from xml.sax.saxutils import escape

import pexpect  # type: ignore[import-untyped]
import pyte
from pyte.screens import Char

from tests.real.driver import wait_for
from tests.support.browser import browser
from tools.docs_generator.screens import ROOT, environment_of, public_names, renamed, type_line

FOLDER = ROOT / "docs" / "pictures"
LAB = "zkprov lab up --name kafka_zk --servers 4 --znodes 20000 --load 100"
COMMAND = "zkprov add-node zk5"
STATUS = "zkprov status"

COLUMNS = 80
ROWS = 200
CELL_WIDTH = 8.4
CELL_HEIGHT = 19
MARGIN = 18
TITLE_HEIGHT = 32
FONTS = "ui-monospace, SFMono-Regular, Menlo, Consolas, 'DejaVu Sans Mono', 'Liberation Mono', monospace"
COLOURS = {
    "default": "#d7dce2",
    "red": "#ff7b72",
    "green": "#56d364",
    "brown": "#e3b341",  # pyte's name for yellow
    "blue": "#79c0ff",
    "magenta": "#d2a8ff",
    "cyan": "#56d4dd",
}
REPORT_BYTES = 200_000


def terminal_svg(screen: pyte.Screen, title: str = COMMAND) -> str:
    """The screen down to its last line with text, in a window."""
    rows = max(number for number, line in enumerate(screen.display, 1) if line.strip())
    width = round(screen.columns * CELL_WIDTH + 2 * MARGIN)
    height = TITLE_HEIGHT + rows * CELL_HEIGHT + MARGIN
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}">',
        f"<title>{escape(title)}</title>",
        f'<rect width="{width}" height="{height}" rx="8" fill="#14181f"/>',
        *(f'<circle cx="{MARGIN + 5 + 18 * number}" cy="17" r="5" fill="#3d444d"/>' for number in range(3)),
        f'<g font-family="{FONTS}" font-size="14" fill="{COLOURS["default"]}">',
    ]
    for row in range(rows):
        cells = [screen.buffer[row][column] for column in range(screen.columns)]
        parts += _words(cells, TITLE_HEIGHT + (row + 1) * CELL_HEIGHT)
    return "\n".join([*parts, "</g>", "</svg>", ""])


def _words(cells: list[Char], y: int) -> Iterator[str]:
    column = 0
    runs = groupby(cells, key=lambda cell: (cell.data == " ", cell.fg, cell.bold))
    for (is_blank, colour, is_bold), run in runs:
        word = "".join(cell.data for cell in run)
        if not is_blank:
            place = f'x="{MARGIN + column * CELL_WIDTH:.1f}" y="{y}" textLength="{len(word) * CELL_WIDTH:.1f}"'
            fill = "" if colour == "default" else f' fill="{COLOURS[colour]}"'
            weight = ' font-weight="bold"' if is_bold else ""
            yield f"<text {place}{fill}{weight}>{escape(word)}</text>"
        column += len(word)


def private_words(text: str, home: str) -> list[str]:
    """The folders and names of this machine that the text has."""
    paths = [path for path in (home, str(ROOT), f"{Path.home()}/") if path in text]
    names = [f"{getpass.getuser()}@", f"@{socket.gethostname()}"]
    return paths + [name for name in names if name in text and name not in ("ops@", "@admin")]


# -- commands, the browser and files


def _run_in_terminal(command: str, home: str, names: Mapping[str, str]) -> pyte.Screen:
    """The screen after `command`, whose question is answered with yes."""
    environment = environment_of(home) | {"TERM": "xterm", "COLUMNS": str(COLUMNS)}
    del environment["NO_COLOR"]
    environment.pop("COLORTERM", None)
    printed = io.StringIO()
    with pexpect.spawn(
        "/bin/sh", ["-c", command], env=environment, cwd=home, encoding="utf-8", timeout=300, dimensions=(50, COLUMNS)
    ) as shell:
        shell.logfile_read = printed
        if shell.expect([r"\[y/N\]: ", pexpect.EOF]) == 0:
            shell.sendline("y")
            shell.expect(pexpect.EOF)
    if shell.exitstatus != 0:
        sys.exit(f"{command}: exit code {shell.exitstatus}\n{printed.getvalue()}")
    screen = pyte.Screen(COLUMNS, ROWS)
    prompt = f"\x1b[32m$\x1b[0m \x1b[1m{command}\x1b[0m\r\n"
    pyte.Stream(screen).feed(prompt + renamed(printed.getvalue(), names))
    return screen


def _report_png(page: Path) -> bytes:
    """The summary and the timeline, which end at the first heading."""
    with browser(page.parent) as window:
        window.open(page)
        whole = window.screenshot(page.with_suffix(".png"))
        bottom = window.first("h2").location["y"] - MARGIN
    file = io.BytesIO()
    whole.crop((0, 0, whole.width, bottom)).save(file, "PNG", optimize=True)
    return file.getvalue()


def _make_pictures(home: str) -> dict[str, bytes]:
    names = public_names(home)
    page = Path(home, "report.html")
    try:
        type_line(LAB, home)
        screen = _run_in_terminal(COMMAND, home, names)
        type_line(f"zkprov report last --html {page.name}", home)
        type_line("zkprov lab break kill zk2 --name kafka_zk", home)
        status = _run_in_terminal(STATUS, home, names)
    finally:
        type_line("zkprov lab down --all", home)
    page.write_text(renamed(page.read_text(), names))

    # a path may be broken into two lines
    shown = re.sub(r"\s+", "", "".join(screen.display + status.display) + page.read_text())
    if private := private_words(shown, home):
        sys.exit(f"the pictures would show {', '.join(private)}")
    report = _report_png(page)
    if len(report) > REPORT_BYTES:
        sys.exit(f"the picture of the report has {len(report):,} bytes, more than {REPORT_BYTES:,}")
    terminals = {"add-node.svg": terminal_svg(screen), "status.svg": terminal_svg(status, STATUS)}
    return {name: svg.encode() for name, svg in terminals.items()} | {"report.png": report}


def _live_page_png(home: str) -> bytes:
    """The verdict, the advice and the sides of a split."""
    with socket.create_server(("127.0.0.1", 0)) as reserved:
        port = reserved.getsockname()[1]
    command = [sys.executable, "-m", "zkprov", "status", "--watch", "--listen", str(port)]
    with contextlib.ExitStack() as stack:
        stack.callback(type_line, "zkprov lab down --all", home)
        type_line("zkprov lab break outage --name kafka_zk", home)
        watch = subprocess.Popen(
            command, env=environment_of(home), cwd=home, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True
        )
        stack.enter_context(watch)
        stack.callback(watch.terminate)
        said = watch.stderr.readline() if watch.stderr else ""
        if not said.startswith("serving"):
            sys.exit(f"the watch has not started: {said}")

        window = stack.enter_context(browser(Path(home)))
        window.resize(880, 900)
        window.open(f"http://127.0.0.1:{port}/")
        wait_for(lambda: len(window.texts(".split .server")) == 7, 120, "two sides")
        if private := private_words(" ".join(window.texts("header, .verdict, .lines, #next, .trees")), home):
            sys.exit(f"the picture would show {', '.join(private)}")
        whole = window.screenshot(Path(home, "live.png"))
        bottom = window.first("#gates").location["y"]
    file = io.BytesIO()
    whole.crop((0, 0, whole.width, bottom)).save(file, "PNG", optimize=True)
    return file.getvalue()


def main() -> None:
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the servers are stopped
    with tempfile.TemporaryDirectory() as home:
        pictures = _make_pictures(home)
    with tempfile.TemporaryDirectory() as home:
        pictures["live-page.png"] = _live_page_png(home)
    FOLDER.mkdir(exist_ok=True)
    for name, content in pictures.items():
        (FOLDER / name).write_bytes(content)
        print(f"{(FOLDER / name).relative_to(ROOT)}: {len(content):,} bytes")


if __name__ == "__main__":
    main()
