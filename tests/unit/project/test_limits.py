"""No code reads a file without a limit, and docs/limits.md has the limits of the code."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import click
import pytest

from zkprov.cli import zkprov
from zkprov.cli.options.duration_types import Duration
from zkprov.connect.ssh import config as ssh_config
from zkprov.ensemble.ledger import store as ledger
from zkprov.model import limits
from zkprov.model import limits as answer_size
from zkprov.model.limits import Limit
from zkprov.model.text import durations
from zkprov.observe import dependents, discovery, http_response, kafka, live_tree, znode_patterns, znode_stats, znodes
from zkprov.observe.host import files
from zkprov.remote.backup import files as backup_files
from zkprov.remote.backup import folder as backup_folder
from zkprov.remote.files import safe_files
from zkprov.remote.read import server_setup
from zkprov.remote.shell import trace as shell_trace
from zkprov.runbooks import document, yaml_reader
from zkprov.storage import snapshot
from zkprov.system.notify import sender

ROOT = Path(__file__).resolve().parents[3]


def constant_of(path: str, name: str) -> int:
    """A number in a module that only Ansible can import."""
    (value,) = re.findall(rf"^{name} = ([\d_]+)$", (ROOT / path).read_text(), re.MULTILINE)
    return int(value)


# These limits belong to a format, to a protocol, or to a program for hosts, and are defined there.
DEFINED_ELSEWHERE = [
    Limit("the steps of a runbook", document.MOST_STEPS, "steps"),
    Limit("a value of a runbook with its parameters filled in", yaml_reader.LONGEST, "characters"),
    Limit("the jump hosts before a host", ssh_config.MAX_JUMPS, "hosts"),
    Limit("a duration", int(durations.LONGEST_S // 86400), "days"),
    Limit("`zoo.cfg`, a dynamic file or a key store", files.MAX_BYTES),
    Limit("a JAAS file, or another file that `discover` reads", server_setup.MOST),
    Limit("a start script", shell_trace.LARGEST_SCRIPT),
    Limit("a file that a step copies, compares or edits", safe_files.LARGEST_FILE),
    Limit("the archive of a release, packed or unpacked", constant_of("playbooks/library/zkprov_release.py", "MOST")),
    Limit("the manifest of a backup", backup_folder.LARGEST_MANIFEST),
    Limit("a transaction in a log, or a znode in a backup", backup_files.LARGEST_RECORD),
    Limit("a znode of a snapshot that `salvage` reads", snapshot.MOST),
    Limit("an answer of a server, an AdminServer or a host", answer_size.MAX_ANSWER),
    Limit("the headers of an AdminServer's answer", http_response.MAX_HEAD),
    Limit("an answer of a Kafka broker", kafka.MAX_ANSWER),
    Limit("the servers that only an answer names", discovery.MAX_NAMED, "servers"),
    Limit("the children of `/`, and of a folder of the ledger", znodes.MAX_ENTRIES, "znodes"),
    Limit("the plan in `/zkprov/run`", ledger.MAX_RUN_BYTES),
    Limit("the members of a dependent system, in a run", dependents.MOST_IN_RUN.members, "members"),
    Limit("the folders of a dependent system, in a run", dependents.MOST_IN_RUN.folders, "folders"),
    Limit("the members of a dependent system, in `status` and `check`", dependents.MOST_IN_SURVEY.members, "members"),
    Limit("the folders of a dependent system, in `status` and `check`", dependents.MOST_IN_SURVEY.folders, "folders"),
    Limit("the children of a dependent system's znode", znode_patterns.MOST_CHILDREN, "znodes"),
    Limit("the data of a dependent system's znode", znode_patterns.MOST_DATA),
    Limit("the children of `/` that are searched for dependent systems", dependents.MOST_ROOTS, "znodes"),
    Limit("a list of children that `check --trees` compares", znode_stats.MOST_BYTES),
    Limit("the running ensemble as the kept side of `salvage`", live_tree.MOST, "znodes"),
    Limit("the notifications that wait", sender.MOST, "notifications"),
    Limit("the time that a notification waits", sender.KEPT_DAYS, "days"),
]


def test_the_table_has_each_limit_of_the_code_once() -> None:
    declared = [value for value in vars(limits).values() if isinstance(value, Limit)]
    page = (ROOT / "docs/limits.md").read_text()
    rows = re.findall(r"^\| ([^|]+) \| (\d[^|]*) \| [^|]+ \|$", page, re.MULTILINE)
    assert sorted(rows) == sorted((limit.what, str(limit)) for limit in (*declared, *DEFINED_ELSEWHERE))


# Reads without a limit ----------------------------------------------------------------------------------------------

WHOLE_FILE = {"read_text", "read_bytes", "readall", "readlines"}
WHOLE_WITHOUT_SIZE = {"read", "readline"}
LOADERS = {"json.load", "tomllib.load", "pickle.load", "sqlite3.connect"}
NOT_FILES = re.compile(r"lab|self|files|.+\.layout|[A-Z_]\w+\(.*\)")
"""Objects with their own method `read`."""
ALLOWED = {
    ("zkprov/engine/journal/database.py", "sqlite3.connect"): "the one place that opens databases",
    ("zkprov/resources.py", "read_text"): "files that come with zkprov",
    ("zkprov/observe/http_response.py", "readline"): "asyncio limits a line to 64 KiB",
    ("zkprov/hosts/local/processes.py", "readall"): "the kernel limits a command line",
    ("zkprov/inventory/render_values/action_plugins/zkprov_values.py", "read_text"): "zkprov has just written it",
    ("zkprov/inventory/render_values/known_connections.py", "json.load"): "zkprov itself sends it",
    ("playbooks/action_plugins/zkprov_files.py", "read_bytes"): "it checks the size first, and cannot import zkprov",
}


def unlimited_reads(node: ast.AST) -> Iterator[tuple[int, str]]:
    """Line and name of each call that reads all of a file. Programs for hosts may read `/proc` like that."""
    if isinstance(node, ast.With) and re.match(r"open\(f?'/proc/", ast.unparse(node.items[0].context_expr)):
        return
    if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute):
        owner = ast.unparse(node.func.value)
        method = node.func.attr
        without_size = method in WHOLE_WITHOUT_SIZE and not node.args and not NOT_FILES.fullmatch(owner)
        if without_size or (method in WHOLE_FILE and owner != "limited_read"):
            yield node.lineno, method
        elif f"{owner}.{method}" in LOADERS:
            yield node.lineno, f"{owner}.{method}"
    for child in ast.iter_child_nodes(node):
        yield from unlimited_reads(child)


@pytest.mark.parametrize(
    "code",
    ["Path(name).read_text()", "with open(name) as f: f.read()", "sys.stdin.readline()", "json.load(f)", "sqlite3.connect(p)"],
)  # fmt: skip
def test_a_read_without_a_limit_is_found(code: str) -> None:
    assert list(unlimited_reads(ast.parse(code)))


@pytest.mark.slow
def test_no_code_reads_a_file_without_a_limit() -> None:
    found: dict[tuple[str, str], int] = {}
    package = list(ROOT.glob("zkprov/**/*.py"))
    playbooks = list(ROOT.glob("playbooks/*/*.py"))
    assert package and playbooks
    for path in (*package, *playbooks):
        text = path.read_text()
        if re.search(r"\.(read|load\(|connect\()", text):
            found |= {(str(path.relative_to(ROOT)), call): line for line, call in unlimited_reads(ast.parse(text))}
    unlimited = [f"{file}:{line}: {call}" for (file, call), line in found.items() if (file, call) not in ALLOWED]
    assert not unlimited, "use zkprov.limited_read; on hosts, safe_files.read_whole"
    assert ALLOWED.keys() <= found.keys(), "remove what is no longer needed from ALLOWED"


def parameters(command: click.Command) -> Iterator[click.Parameter]:
    yield from command.params
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield from parameters(command.get_command(context, name) or click.Command(name))


def test_no_option_accepts_nan_or_infinity() -> None:
    numbers = [one for one in parameters(zkprov) if isinstance(one.type, click.types.FloatParamType | Duration)]
    assert numbers
    for one in numbers:
        for value in ("nan", "inf"):
            with pytest.raises(click.BadParameter):
                one.type.convert(value, one, None)
