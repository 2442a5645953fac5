"""The help of all commands as values, and the manual page made from it. The documentation uses the same values."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

import click

from zkprov.cli import zkprov
from zkprov.cli.help.examples import examples_of
from zkprov.cli.help.layout import KEEPS_LINES, paragraphs
from zkprov.cli.help.options import OptionGroup, command_groups, option_groups
from zkprov.cli.help.pages import page_of


class Command(NamedTuple):
    """The help of one command.

    `path`: its words after `zkprov`. `text`: paragraphs; one that begins with \\b keeps its lines. `commands`:
    for a group, the name and help of each command. `examples`: what each does, and its command line.
    """

    path: tuple[str, ...]
    usage: str
    text: tuple[str, ...]
    groups: tuple[OptionGroup, ...]
    commands: tuple[tuple[str, str], ...]
    examples: tuple[tuple[str, str], ...] = ()

    @property
    def name(self) -> str:
        return " ".join(("zkprov", *self.path))

    @property
    def options(self) -> tuple[tuple[str, str], ...]:
        """Each option of all groups as it is written, and its help."""
        return tuple(option for group in self.groups for option in group.options)


def commands() -> Iterator[Command]:
    """zkprov itself, then all commands in the order of `--help`. A group precedes its commands."""
    yield from _commands(zkprov, click.Context(zkprov, info_name="zkprov", **zkprov.context_settings), ())


def _commands(command: click.Command, context: click.Context, path: tuple[str, ...]) -> Iterator[Command]:
    summaries = tuple(row for group in command_groups(context) for row in group.options)
    yield Command(
        path=path,
        usage=" ".join((context.command_path, *command.collect_usage_pieces(context))),
        text=paragraphs(command.help),
        groups=option_groups(context),
        commands=summaries,
        examples=examples_of(path),
    )
    for name, _ in summaries:
        assert isinstance(command, click.Group)  # noqa: S101 — only a group has summaries
        if below := command.get_command(context, name):
            yield from _commands(below, click.Context(below, parent=context, info_name=name), (*path, name))


def man_page(version: str) -> str:
    """The page zkprov(1) with all commands, in troff's man macros."""
    root, *others = commands()
    lines = [f'.TH ZKPROV 1 "" "zkprov {_escaped(version)}" "zkprov"']
    lines += [".SH NAME", r"zkprov \- change the membership of Apache ZooKeeper ensembles safely"]
    lines += [".SH SYNOPSIS", f".B {_escaped(root.usage)}"]
    lines += [".SH DESCRIPTION", *_paragraphs(root.text)]
    lines += [".SH OPTIONS", *_options(root.options), *_examples(root)]
    lines.append(".SH COMMANDS")
    for command in others:
        lines += _section_of(command)
    lines.append(".SH ENVIRONMENT")
    for name, text in ENVIRONMENT.items():
        lines += [".TP", f".B {name}", _line(text)]
    lines.append(".SH EXIT STATUS")
    for code, text in EXIT_CODES.items():
        lines += [".TP", f".B {code}", _line(text)]
    lines.append(".SH FILES")
    for file, text in FILES.items():
        lines += [".TP", f".I {_escaped(file)}", _line(text)]
    return "\n".join(lines) + "\n"


def _section_of(command: Command) -> Iterator[str]:
    yield ".SS " + _escaped(" ".join(command.path))
    yield ".B " + _escaped(command.usage)
    yield from _paragraphs(command.text)
    for group in command.groups:
        yield from _heading(group.heading)
        yield from _options(group.options)
    yield from _examples(command)
    yield from (".PP", _line(f"In the manual: zkprov help {page_of(command.path)}"))


def _paragraphs(text: tuple[str, ...]) -> Iterator[str]:
    for paragraph in text:
        yield ".PP"
        if paragraph.startswith(KEEPS_LINES):
            yield from (".nf", *(_line(line) for line in paragraph.lstrip("\b\n").splitlines()), ".fi")
        else:
            yield _line(" ".join(paragraph.split()))


def _heading(text: str) -> tuple[str, str]:
    """A heading within a command. The man macros have no level below `.SS`."""
    return ".PP", f".I {_escaped(text)}:"


def _options(options: tuple[tuple[str, str], ...]) -> Iterator[str]:
    for option, text in options:
        yield from (".TP", f".B {_escaped(option)}", "\n.br\n".join(map(_line, text.splitlines())))


def _examples(command: Command) -> Iterator[str]:
    yield from _heading("Examples")
    for purpose, line in command.examples:
        # troff would print ' and ~ as typographic characters, which a shell does not understand
        typed = _escaped(line).replace("'", r"\(aq").replace("~", r"\(ti")
        yield from (".PP", _line(purpose), ".RS", ".nf", typed, ".fi", ".RE")


def _escaped(text: str) -> str:
    return text.replace("\\", r"\e").replace("-", r"\-").replace("…", "...")


def _line(text: str) -> str:
    """A line of text that troff cannot take for a macro."""
    escaped = _escaped(text)
    return rf"\&{escaped}" if escaped.startswith((".", "'")) else escaped


ENVIRONMENT = {
    "ZKPROV_INVENTORY": "Ansible inventory, or several with commas, if -i is not given. An empty value is an error.",
    "ZKPROV_ENSEMBLE": "Group of the ensemble in the inventory, if -E is not given.",
    "ZKPROV_CONFIG": "Configuration file with defaults; /dev/null for none. See zkprov config --help.",
    "ZKPROV_INVENTORY_TIMEOUT": "Time for Ansible to read an inventory, such as 5m. [default: 60s]",
    "ZKPROV_JOURNAL": "File that records all runs, if --journal is not given. An empty value is an error.",
    "ZKPROV_NOTIFY": "Command, webhook or service for status --watch, notify test, and runbooks with notify: {env: …}.",
    "ZKPROV_SUPER_PASSWORD": "Password of ZooKeeper's super user. It overrides the inventory.",
    "ZKPROV_FORMER_SUPER_PASSWORD": "Former password of the super user, while `zkprov sync` or `zkprov restart` rotates it.",
    "ZKPROV_QUORUM_SASL_PASSWORD": "SASL password between servers.",
    "ZKPROV_SASL_USER": "SASL user name for the servers of --connect, if --sasl-user is not given.",
    "ZKPROV_SASL_PASSWORD": "SASL password of zkprov, also with --connect. It overrides password files.",
    "ZKPROV_BECOME_PASSWORD": "Password of sudo on the hosts, if -K is not given. The inventory overrides both.",
    "ZKPROV_RUNBOOK": "Name of the runbook. zkprov sets it for probes, with ZKPROV_INVENTORY and ZKPROV_ENSEMBLE.",
    "ZKPROV_VERBOSE": "1: log each question, command and answer to stderr, like -v. 2: like -vv.",
    "ZKPROV_TRACEBACK": "Any value: print a traceback if zkprov itself fails.",
    "XDG_STATE_HOME": "Folder for zkprov/, with the journal and labs. [default: ~/.local/state]",
    "XDG_CONFIG_HOME": "Folder for zkprov/config.toml. [default: ~/.config]",
    "XDG_CACHE_HOME": "Folder for zkprov/, with the downloads of labs and the inventory cache. [default: ~/.cache]",
}
"""Environment variables of zkprov. Programs that zkprov starts do not get the passwords."""

EXIT_CODES = {
    0: "Done, or safe, or nothing to do.",
    1: "Failed: an unexpected error.",
    2: "Wrong usage or an invalid file; nothing was changed.",
    3: "Refused by a rule, or the ensemble is unsafe.",
    4: "Not healthy: a check failed, or the time ran out. The failed step was undone; earlier ones stay.",
    5: "Busy or paused: another run holds the lock, or changes are blocked.",
    6: "Plan out of date: the ensemble, the inventory or the templates changed since.",
    7: "Interrupted: a part may be done. Continue with zkprov resume.",
    10: "With --detailed-exitcode: there is something to change.",
}

FILES = {
    "./zkprov.toml, ~/.config/zkprov/config.toml, /etc/zkprov/config.toml": "Defaults; the first that exists is read.",
    "~/.local/state/zkprov/": "The journal of the runs from this machine, and labs.",
    "/var/lib/zkprov/": "On each host: the run that may change it, and whether its server may start.",
}
