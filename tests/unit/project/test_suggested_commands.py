"""A suggested command is built by `shell_command`, and a shell reads each value in it as one word."""

from __future__ import annotations

import ast
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from zkprov.model.text.shell import WITHHELD, is_plain_name, plain_name, shell_command
from zkprov.reports.words import commented

PACKAGE = Path(__file__).resolve().parents[3] / "zkprov"
AWKWARD = ["a b", "a   b", "it's", "$(echo x)", "`echo x`", "a;b", "a|b", "*", "~", "a\\", '"', "#a", "{}", "!!", "ü"]


def words_in_shell(command: str) -> list[str]:
    return subprocess.run(["sh", "-c", command], capture_output=True, text=True, check=True).stdout.splitlines()


@pytest.mark.programs
def test_shell_reads_each_value_as_one_word() -> None:
    command = shell_command("printf '%s\\n' {}", AWKWARD)
    assert words_in_shell(command) == AWKWARD
    assert words_in_shell(commented(command, "prints them")) == AWKWARD, "also as a message shows it"


@pytest.mark.programs
def test_command_within_a_command_is_quoted_twice() -> None:
    """As for `ssh HOST COMMAND`, where a second shell reads it."""
    assert words_in_shell(shell_command("sh -c {}", shell_command("printf '%s\\n' {}", AWKWARD))) == AWKWARD
    assert shell_command("ssh {} {}", "zk1", shell_command("rm {}", "-rf")) == WITHHELD


@pytest.mark.parametrize("value", ["-rf", "", "a\nb", "a\rb", "\x1b[2K", "a\u202eb", [], ["a", "--b"]])
def test_refuses_options_and_control_characters(value: str | list[str]) -> None:
    assert shell_command("rm -r {}", value) == WITHHELD


@pytest.mark.programs
def test_withheld_command_does_nothing() -> None:
    assert words_in_shell(f"{WITHHELD} && echo more") == []


def test_ordinary_values_stay_as_they_are() -> None:
    assert shell_command("mv {} {}.old", "/var/zk", "/var/zk") == "mv /var/zk /var/zk.old"
    assert shell_command("zkprov pause --reason {:text}", "-") == "zkprov pause --reason -"


def test_plain_names() -> None:
    for name in ("zk1", "zk_1.example.org:2181", "[fe80::1%eth0]:2181", "::1"):
        assert plain_name(name) == name
    assert plain_name("$HOST:2181") == "%24HOST:2181"
    for name in (*AWKWARD, "-y", "..", "../a", "a\nb", "\ud800"):
        assert is_plain_name(plain_name(name)), name
        assert plain_name(plain_name(name)) == plain_name(name)


# -- no code goes around it

PROGRAMS = (
    "rm|rmdir|mv|cp|ln|dd|mkdir|chown|chmod|chgrp|setfacl|kill|pkill|killall|fuser|tar|rsync|scp|curl|wget|df|du|ls|echo"
    "|getent|openssl|keytool|runuser|systemctl|journalctl|supervisorctl|docker|ssh-keygen|ssh-keyscan|deleteall"
)
VALUE = r"\x00(?P<value>[^\x01]*)\x01"
WORDS = r"(?:[^\s\x00,;:()`]+ )*[^\s\x00,;()`]*"
"""The words between a program and a value. A comma, a colon or two blanks end a command."""
BY_SHELL = re.compile(rf"(?<![\w./-])(?:(?:{PROGRAMS}) {WORDS}|(?:ssh|sudo) (?:-\S+ )*){VALUE}")
WITH_NAMES = "abort|resume|salvage|discover|recover|retired|heal|-i"
BY_ZKPROV = re.compile(rf"\bzkprov (?:{WITH_NAMES})\b(?:(?!  )[^\n;])*")
FROM_OUTSIDE = re.compile(r"\.(run|where|reason|why|who|file|path|client|address)\b")
"""Fields with text that is not checked when it is read."""
MENTIONED = re.compile(rf'\b(?:{PROGRAMS}|ssh|sudo|shell_command|zkprov (?:{WITH_NAMES}))[ "(]')
"""Finds the files that need to be parsed."""
NOT_SUGGESTED = {
    "connect/ssh/config.py": {"name", "error"},  # names the command that failed
    "connect/ssh/run_program.py": {"flags"},  # constants, for the command that zkprov sends
}


def marked(node: ast.expr) -> str:
    """A text as it is formatted. The code of each value is between `\\x00` and `\\x01`."""

    def filled(template: str, field: str, values: list[ast.expr]) -> str:
        left = iter(values)
        return re.sub(field, lambda _: marked(next(left, ast.Name("?"))), template)

    match node:
        case ast.Constant(str(text)):
            return text
        case ast.JoinedStr(parts):
            return "".join(marked(part.value if isinstance(part, ast.FormattedValue) else part) for part in parts)
        case ast.BinOp(left, ast.Add(), right):
            return marked(left) + marked(right)
        case ast.BinOp(ast.Constant(str(text)), ast.Mod(), right):
            return filled(text, r"%[sdr]", right.elts if isinstance(right, ast.Tuple) else [right])
        case ast.Call(ast.Attribute(ast.Constant(str(text)), "format"), values):
            return filled(text, r"\{[^{}]*\}", values)
        case ast.Call(ast.Attribute(ast.Constant(" "), "join"), [ast.List(words) | ast.Tuple(words)]):
            return " ".join(map(marked, words))
    return f"\x00{ast.unparse(node)}\x01"


def is_constant(template: ast.expr) -> bool:
    match template:
        case ast.BinOp(left, ast.Mult(), _):
            return is_constant(left)
        case ast.BinOp(left, ast.Add(), right) | ast.IfExp(_, left, right):
            return is_constant(left) and is_constant(right)
    return isinstance(template, ast.Constant)


def formatted_manually(code: str, *, is_remote: bool = False) -> Iterator[tuple[int, str]]:
    """The line and the code of each value that gets into a command without `shell_command`.

    Programs for hosts cannot import that function. They name only values of the inventory, with `shlex.quote`.
    """
    for node in ast.walk(ast.parse(code)):
        if (
            isinstance(node, ast.Call)
            and getattr(node.func, "id", "") == "shell_command"
            and not is_constant(node.args[0])
        ):
            yield node.lineno, ast.unparse(node.args[0])
        if not isinstance(node, ast.JoinedStr | ast.BinOp | ast.Call) or not has_text(node):
            continue
        text = marked(node)
        if is_remote:
            text = re.sub(r"\x00shlex\.quote\([^\x01]*\x01", "quoted", text)
        values = [found["value"] for found in BY_SHELL.finditer(text)]
        for command in BY_ZKPROV.findall(text):
            values += filter(FROM_OUTSIDE.search, re.findall(VALUE, command))
        yield from ((node.lineno, value) for value in values)


def has_text(node: ast.expr) -> bool:
    """Whether it may format a text. This only saves time."""
    if isinstance(node, ast.Call):
        return isinstance(node.func, ast.Attribute) and isinstance(node.func.value, ast.Constant)
    return not isinstance(node, ast.BinOp) or isinstance(node.op, ast.Add | ast.Mod)


@pytest.mark.parametrize(
    "code",
    [
        'f"rm -r {folder}"',
        'f"then: systemctl stop {unit}    on zk1"',
        'f"mv {shlex.quote(folder)} /tmp"',
        'f"ssh {host} true"',
        '"chown zk %s" % folder',
        '"kill -9 {}".format(pid)',
        '"rm -r " + folder',
        '" ".join(["rm", "-r", folder])',
        'f"zkprov abort --ledger-only {found.run}"',
        'shell_command(f"cat {file}")',
    ],
)
def test_finds_manual_formatting(code: str) -> None:
    assert list(formatted_manually(code))


def test_no_command_is_formatted_manually() -> None:
    found = set()
    sources = {str(file.relative_to(PACKAGE)): file.read_text() for file in PACKAGE.rglob("*.py")}
    with_commands = {name: code for name, code in sources.items() if MENTIONED.search(code)}
    assert len(with_commands) > 50
    assert NOT_SUGGESTED.keys() <= sources.keys()
    assert any(name.startswith("remote/") for name in with_commands)
    for name, code in with_commands.items():
        for line, value in formatted_manually(code, is_remote=name.startswith("remote/")):
            if value not in NOT_SUGGESTED.get(name, ()):
                found.add(f"{name}:{line}: {value}")
    assert not sorted(found), "build these commands with zkprov.model.text.shell.shell_command"
