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

import pexpect  # type: ignore[import-untyped]

from zkprov.lab.home import cache_home
from zkprov.live.activity import LOG_MARK
from zkprov.reports.text import LOG_WIDTH

_EDIT_INVENTORY = " && sed -i '{}' .local/state/zkprov/labs/kafka_zk/inventory.yml"
_REGISTER_BILLING = (
    "import sys, time; from kazoo.client import KazooClient; zk = KazooClient(sys.argv[1]); zk.start(); "
    "[zk.create('/billing/nodes/' + n, ephemeral=True, makepath=True) for n in ('n1', 'n2')]; time.sleep(60)"
)
SCENES = {
    "tour": ":",  # the page itself starts the lab
    "three": "zkprov lab up --name kafka_zk",
    "five": "zkprov lab up --name kafka_zk --servers 5",
    "new-port": "zkprov lab up --name kafka_zk --servers 5"
    + _EDIT_INVENTORY.format("/ zk3:$/,/_client_port/s/_client_port: .*/_client_port: 2182/"),
    "new-setting": "zkprov lab up --name kafka_zk"
    + _EDIT_INVENTORY.format("s/maxClientCnxns: .*/maxClientCnxns: 200/"),
    "billing": "zkprov lab up --name kafka_zk"
    + _EDIT_INVENTORY.format(
        "/zkprov_lab:/{p;s|zkprov_lab.*|zkprov_dependents: "
        "[{name: billing, paths: {members: /billing/nodes/*}, members: [n1, n2]}]|}"
    )
    + f' && setsid -f python -c "{_REGISTER_BILLING}" $(zkprov connect-string) >/dev/null 2>&1 </dev/null; sleep 5',
    "busy": "zkprov lab up --znodes 200000 --load 200 --sessions 300",
    "static": "zkprov lab up --name kafka_zk --static",
    "fleet": "for n in hbase kafka solr; do zkprov lab up --name $n; done; zkprov lab break kill zk1 --name solr",
    "down": "zkprov lab up --name kafka_zk && zkprov lab break kill zk2 --name kafka_zk",
    "restore": "zkprov lab up --name kafka_zk",
    "lost": "zkprov lab up --name kafka_zk && zkprov lab break kill 2 && zkprov lab break kill 3"
    " && rm -r $(find ~ -path '*/zk[23]/*' -name version-2) && sleep 5",
    "outage": "zkprov lab break outage",
    "old-release": "zkprov lab up --name kafka_zk --release 3.8.6 --also 3.9.5",
    # the runbook is made by the page's own commands
    "window": "zkprov lab up --name kafka_zk && sed -n '/^cat >.*<<EOF/,/^EOF/p' $PYTHONPATH/docs/runbooks.md | sh",
}
"""Scene → the shell commands that prepare it."""

ROOT = Path(__file__).resolve().parent.parent
SCREEN = re.compile(r"^(<!-- screen: (\S+) -->\n```\w*\n)(\$ .*?)^```$", re.DOTALL | re.MULTILINE)
"""Its groups: the lines above the commands, the scene, and the text of the block."""
LEFT_OUT = "[…]"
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
    for part, output in zip(re.split(r"^(?=\$ )", screen, flags=re.MULTILINE)[1:], outputs, strict=True):
        command, *before = part.splitlines()
        lines, missing = _choose(before, output.strip("\n").splitlines())
        new = "\n".join((command, *lines)) + "\n"
        text += part if masked(new) == masked(part) else new
        gone += missing
    return text, gone


def _choose(before: Sequence[str], printed: Sequence[str]) -> tuple[list[str], list[str]]:
    """The lines of `printed` for the page, and the lines of `before` that are left out because none is like them."""
    whole = LEFT_OUT not in before
    before = [line for line in before if line not in ("", LEFT_OUT)]
    pairs = [(_likeness(old, new), -i, -j) for i, old in enumerate(before) for j, new in enumerate(printed)]
    shown: dict[int, int] = {}
    for likeness, i, j in sorted(pairs, reverse=True):
        if likeness >= ALIKE and -j not in shown and -i not in shown.values():
            shown[-j] = -i
    lines: list[str] = []
    for j, line in enumerate(printed):
        if j in shown:
            lines.append(_cut(line, before[shown[j]]))
        elif whole or (not line and {j - 1, j + 1} <= shown.keys()):
            lines.append(line)
        elif lines[-1:] != [LEFT_OUT]:
            lines.append(LEFT_OUT)
    return lines, [line for i, line in enumerate(before) if i not in shown.values() and not whole]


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


# -- what runs, reads and writes


def _play(scene: str, lines: Sequence[str]) -> list[str]:
    """What each command prints, in a new home folder. All its labs are removed at the end."""
    with tempfile.TemporaryDirectory() as home:
        try:
            return [type_line(line, home) for line in (SCENES[scene], *lines)][1:]
        finally:
            type_line("zkprov lab down --all", home)


def environment_of(home: str) -> dict[str, str]:
    """The environment of the operator `ops` with this home folder, on a terminal without colours."""
    ours = ("GITHUB_", "GITLAB_", "XDG_", "ZKPROV_")
    return {name: value for name, value in os.environ.items() if not name.startswith(ours)} | {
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
        while (asked := shell.expect([r"\[y/N\]: ", r"\[\w+\]: $", pexpect.EOF])) < 2:
            printed += shell.before + shell.after
            shell.sendline(("y", "")[asked])
        printed += shell.before
    # this terminal cannot redraw, so it gets the lines of progress that are meant for logs
    kept = (line.rstrip() for line in printed.splitlines() if not line.startswith(LOG_MARK))
    return shell.exitstatus, renamed("\n".join(kept), public_names(home))


def _renew_page(page: Path, *, check: bool) -> bool:
    """Whether the page was out of date."""
    screens = SCREEN.findall(page.read_text())
    changed = []
    for scene in dict.fromkeys(scene for _, scene, _ in screens):
        if scene not in SCENES:
            sys.exit(f"{page}: there is no scene {scene}; choose from {', '.join(SCENES)}")
        print(f"{page}: {scene}", flush=True)
        of_scene = [(above, text) for above, of, text in screens if of == scene]
        outputs = _play(scene, [line for _, text in of_scene for line in commands(text)])
        for above, text in of_scene:
            new, gone = renew(text, [outputs.pop(0) for _ in commands(text)])
            changed += [(above + text, above + new)] if new != text else []
            for line in gone:
                print(f"{page}: no longer printed: {line}")
    before = after = page.read_text()  # again, because an author may have edited the page meanwhile
    for old, new in changed:
        after = after.replace(old, new, 1)
    if check:
        sys.stdout.writelines(
            unified_diff(before.splitlines(True), after.splitlines(True), str(page), "a new run", n=1)
        )
    elif after != before:
        page.write_text(after)
    return after != before


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m manual.screens", description="Renew the screens of the pages.")
    parser.add_argument("pages", nargs="*", type=Path, metavar="PAGE", help="default: all")
    parser.add_argument("--check", action="store_true", help="change nothing; exit 1 if a page is out of date")
    given = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the servers are ended
    pages = given.pages or [Path("README.md"), *sorted(Path("docs").glob("*.md"))]
    stale = [page for page in pages if _renew_page(page, check=given.check)]
    sys.exit(1 if given.check and stale else 0)


if __name__ == "__main__":
    main()
