"""`make screens` copies the screens in the documentation from real runs.

A screen is a block of commands below a comment that names its scene: `<!-- screen: outage -->`. The commands run in an
ensemble of real servers. Screens of one page with the same scene share that ensemble, in their order.

Below a command, the page has its whole output. If the page has a line `[…]` there, only the lines that it already shows
stay, and those that are no longer printed are reported. A line can also end with `[…]`. An output that differs only in
ids, times and other volatile values is not changed, so that one output never has the values of two runs.
"""

from __future__ import annotations

import argparse
import os
import re
import signal
import socket
import sys
import tempfile
from collections.abc import Mapping, Sequence
from difflib import SequenceMatcher, unified_diff
from pathlib import Path
from typing import NamedTuple

import pexpect  # type: ignore[import-untyped]

from zkprov.reports.text import LOG_WIDTH
from zkprov.system.user_folders import cache_home
from zkprov.terminal.activity import LOG_MARK

_EDIT_INVENTORY = " && sed -i '{}' .local/state/zkprov/labs/kafka_zk/inventory.yml"
_GROW_TO_FIVE = (
    "import sys, yaml; inventory = yaml.safe_load(open(sys.argv[1])); group = inventory['all']['children']['kafka_zk']; "
    "group['hosts'] = dict(list(group['hosts'].items())[:5]); yaml.safe_dump(inventory, open(sys.argv[1], 'w'))"
)
SCENES = {
    "tour": ":",  # the page itself starts the lab
    "three": "zkprov lab up --name kafka_zk",
    "new-setting": "zkprov lab up --name kafka_zk"
    + _EDIT_INVENTORY.format("s/maxClientCnxns: .*/maxClientCnxns: 200/"),
    "new-inventory": "zkprov lab up --name kafka_zk --release 3.8.6 --also 3.9.7"
    + _EDIT_INVENTORY.format("s/maxClientCnxns: .*/maxClientCnxns: 200/; s/zkprov_release: .*/zkprov_release: 3.9.7/")
    + f' && python -c "{_GROW_TO_FIVE}" .local/state/zkprov/labs/kafka_zk/inventory.yml',
    "static": "zkprov lab up --name kafka_zk --static",
    "two-releases": "zkprov lab up --name kafka_zk --release 3.8.6 --also 3.9.7",
    # the run is interrupted while it waits after the first server
    "interrupted": "zkprov lab up --name kafka_zk && touch events"
    " && { zkprov restart --yes --settle 10s --events events & }"
    " && until grep -q step.done events || ! kill -0 $!; do sleep 0.2; done; kill $!; wait",
    "lost": "zkprov lab up --name kafka_zk && zkprov lab break kill 2 && zkprov lab break kill 3"
    " && rm -r $(find ~ -path '*/zk[23]/*' -name version-2) && sleep 5",
    "outage": "zkprov lab break outage",
}
"""Scene → the shell commands that prepare it."""

ROOT = Path(__file__).resolve().parents[2]
SCREEN = re.compile(r"^(<!-- screen: (\S+) -->\n```\w*\n)(\$ .*?)^```$", re.DOTALL | re.MULTILINE)
"""Its groups: the lines above the commands, the scene, and the text of the block."""
LEFT_OUT = "[…]"
_YES_OR_NO = r"\[y/N\]: "
_WITH_DEFAULT = r"\[\w+\]: $"
ALIKE = 0.6
"""Least similarity, from 0 to 1, of a line and its new wording."""
_VOLATILE = re.compile(
    r"\d{4}-\d\d-\d\d[T ][\d:.]+Z?|\d{8}T\d{6}Z|\d\d:\d\d(:\d\d)?"  # times
    r"|\b\d+(\.\d+)? ?(ms|s|min|h|[kMG]?B)\b"  # durations and sizes
    r"|\b0x[0-9a-f]+|\b(?=[a-f]*\d)[0-9a-f]{4,}\b"  # zxids, ids, ports and config versions
    r"|(?<=leader)\W+zk\d"  # any server can win the first election
)


def commands(screen: str) -> list[str]:
    return re.findall(r"^\$ (.*)$", screen, re.MULTILINE)


def renew(screen: str, outputs: Sequence[str]) -> tuple[str, list[str]]:
    """The text of a block with new outputs of its commands, and the lines of the page that are no longer printed."""
    text = ""
    gone = []
    parts = re.split(r"^(?=\$ )", screen, flags=re.MULTILINE)[1:]
    for old_part, output in zip(parts, outputs, strict=True):
        command, *page_lines = old_part.splitlines()
        selection = _select_lines(page_lines, output.strip("\n").splitlines())
        new_part = "\n".join((command, *selection.lines)) + "\n"
        text += old_part if masked(new_part) == masked(old_part) else new_part
        gone += selection.no_longer_printed
    return text, gone


class _Selection(NamedTuple):
    lines: list[str]
    no_longer_printed: list[str]


def _select_lines(page_lines: Sequence[str], printed: Sequence[str]) -> _Selection:
    """Selects the printed lines that the page shows: all of them, or those that resemble the lines of an excerpt."""
    is_excerpt = LEFT_OUT in page_lines
    old_lines = [line for line in page_lines if line not in ("", LEFT_OUT)]
    old_index_of = _match_lines(old_lines, printed)

    lines: list[str] = []
    for index, line in enumerate(printed):
        is_gap_between_shown = not line and index - 1 in old_index_of and index + 1 in old_index_of
        if index in old_index_of:
            lines.append(_cut(line, old_lines[old_index_of[index]]))
        elif not is_excerpt or is_gap_between_shown:
            lines.append(line)
        elif lines[-1:] != [LEFT_OUT]:
            lines.append(LEFT_OUT)

    unmatched = [line for index, line in enumerate(old_lines) if index not in old_index_of.values()]
    return _Selection(lines, no_longer_printed=unmatched if is_excerpt else [])


def _match_lines(old_lines: Sequence[str], printed: Sequence[str]) -> dict[int, int]:
    """Index of a printed line → index of the old line that it replaces. The most similar pairs are matched first."""
    likeness = {
        (old_index, new_index): _likeness(old, new)
        for old_index, old in enumerate(old_lines)
        for new_index, new in enumerate(printed)
    }
    old_index_of: dict[int, int] = {}
    # The sort is stable, so among equally similar pairs the earlier lines win.
    for old_index, new_index in sorted(likeness, key=lambda pair: -likeness[pair]):
        are_both_free = new_index not in old_index_of and old_index not in old_index_of.values()
        if are_both_free and likeness[old_index, new_index] >= ALIKE:
            old_index_of[new_index] = old_index
    return old_index_of


def _likeness(old: str, new: str) -> float:
    return SequenceMatcher(None, masked(old), masked(_cut(new, old)), autojunk=False).ratio()


def _cut(line: str, like: str) -> str:
    """The line, cut off where the page's line is."""
    if like.endswith(LEFT_OUT):
        for gap in re.finditer(r"\s+", line):
            if masked(line[: gap.end()]) == masked(like.removesuffix(LEFT_OUT)):
                return line[: gap.end()] + LEFT_OUT
    return line


def masked(text: str) -> str:
    """The text without what differs from run to run, and without its line breaks."""
    return " ".join(_VOLATILE.sub("#", text).split())


def renamed(text: str, names: Mapping[str, str]) -> str:
    """The text with other names for folders and hosts, also for a path that is broken into two lines."""
    for name, public in names.items():
        text = re.sub(r"\s*".join(map(re.escape, name)), public, text)
    return text


# -- commands and files


def _play(scene: str, lines: Sequence[str]) -> list[str]:
    """What each command prints, in a new home folder. All its labs are removed at the end."""
    with tempfile.TemporaryDirectory() as home:
        try:
            type_line(SCENES[scene], home)
            return [type_line(line, home) for line in lines]
        finally:
            type_line("zkprov lab down --all", home)


def environment_of(home: str) -> dict[str, str]:
    """The environment of the operator `ops` with this home folder, on a terminal without colours."""
    dropped = ("GITHUB_", "GITLAB_", "XDG_", "ZKPROV_")
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(dropped)}
    return inherited | {
        "HOME": home,
        "ZKPROV_CONFIG": os.devnull,
        "XDG_CACHE_HOME": str(cache_home().parent),
        "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
        "PYTHONPATH": str(ROOT),
        "LOGNAME": "ops",
        "TZ": "UTC",
        "TERM": "dumb",
        "NO_COLOR": "1",
        "COLUMNS": str(LOG_WIDTH),
        "LINES": "50",
    }


def public_names(home: str) -> dict[str, str]:
    """Folder or name of this machine → what the documentation shows in its place."""
    return {home: "~", str(cache_home()): "~/.cache/zkprov", str(ROOT): "…", f"@{socket.gethostname()}": "@admin"}


def type_line(line: str, home: str) -> str:
    """What the shell command prints. Ends this program if the command is mistyped, or crashes."""
    code, printed = run_on_terminal(line, home)
    if code in (None, 1, 2):
        sys.exit(f"{line}: exit code {code}\n{printed}")
    return printed


def run_on_terminal(line: str, home: str) -> tuple[int | None, str]:
    """The exit code of the shell command (None after a signal), and what it prints on a terminal.

    Questions are answered with yes, or with their default.
    """
    environment = environment_of(home)
    printed = ""
    with pexpect.spawn("/bin/sh", ["-c", line], env=environment, cwd=home, encoding="utf-8", timeout=600) as shell:
        while True:
            matched = shell.expect([_YES_OR_NO, _WITH_DEFAULT, pexpect.EOF])
            if shell.after is pexpect.EOF:
                break
            printed += shell.before + shell.after
            shell.sendline("y" if matched == 0 else "")
        printed += shell.before
    # this terminal cannot redraw, so it gets the lines of progress that are meant for logs
    kept = (line.rstrip() for line in printed.splitlines() if not line.startswith(LOG_MARK))
    return shell.exitstatus, renamed("\n".join(kept), public_names(home))


class _Screen(NamedTuple):
    """The groups of `SCREEN`."""

    head: str
    scene: str
    text: str


def _replay_scene(page: Path, scene: str, screens: Sequence[_Screen]) -> list[tuple[str, str]]:
    """Runs the commands of the screens in one ensemble. Returns the old and new text of each block that changed."""
    if scene not in SCENES:
        sys.exit(f"{page}: there is no scene {scene}; choose from {', '.join(SCENES)}")
    print(f"{page}: {scene}", flush=True)
    outputs = _play(scene, [line for screen in screens for line in commands(screen.text)])

    replacements = []
    for screen in screens:
        own_outputs = [outputs.pop(0) for _ in commands(screen.text)]
        new_text, gone = renew(screen.text, own_outputs)
        if new_text != screen.text:
            replacements.append((screen.head + screen.text, screen.head + new_text))
        for line in gone:
            print(f"{page}: no longer printed: {line}")
    return replacements


def _renew_page(page: Path, *, check: bool) -> bool:
    """Renews the screens of a page, or with `check` prints the difference. Returns whether the page was out of date."""
    by_scene: dict[str, list[_Screen]] = {}
    for groups in SCREEN.findall(page.read_text()):
        screen = _Screen(*groups)
        by_scene.setdefault(screen.scene, []).append(screen)
    replacements = []
    for scene, screens in by_scene.items():
        replacements += _replay_scene(page, scene, screens)

    before = page.read_text()  # read again, because an author may have edited the page meanwhile
    after = before
    for old, new in replacements:
        after = after.replace(old, new, 1)

    if check:
        old_lines = before.splitlines(keepends=True)
        new_lines = after.splitlines(keepends=True)
        sys.stdout.writelines(unified_diff(old_lines, new_lines, str(page), "a new run", n=1))
    elif after != before:
        page.write_text(after)
    return after != before


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="python -m tools.docs_generator.screens", description="Renew the screens of the pages."
    )
    parser.add_argument("pages", nargs="*", type=Path, metavar="PAGE", help="default: all")
    parser.add_argument("--check", action="store_true", help="change nothing; exit 1 if a page is out of date")
    arguments = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the servers are stopped
    pages = arguments.pages or [Path("README.md"), *sorted(Path("docs").rglob("*.md"))]
    stale = [page for page in pages if _renew_page(page, check=arguments.check)]
    sys.exit(1 if arguments.check and stale else 0)


if __name__ == "__main__":
    main()
