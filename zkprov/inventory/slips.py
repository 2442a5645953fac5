"""Finds the slips after which Ansible reads a valid inventory, but not the one that was meant.

Ansible warns of only some of them, and mostly without a line. No message quotes a value, which may be a password.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Iterator, Sequence
from difflib import get_close_matches
from itertools import pairwise
from pathlib import Path

from zkprov.inventory.entries import Entry
from zkprov.inventory.findings import Finding
from zkprov.inventory.host_variables import VARIABLES
from zkprov.inventory.odd_blanks import host_owners
from zkprov.inventory.source_files import SourceFile
from zkprov.inventory.variable_names import SECRETS, is_read
from zkprov.model.config.setting_mistakes import is_setting
from zkprov.model.text.printable import printable

SETTINGS = "zkprov_settings"
_SECTIONS = ("hosts", "vars", "children")
_OF_ONE_HOST = ("ansible_host", "zkprov_address", "zkprov_id")
_ONLY_WORD = {"forceSync": "no", "leaderServes": "no", "skipACL": "yes"}
"""Setting → the only value with which ZooKeeper leaves its default."""
_MERGE = "<<"
_INDENT = "correct its indentation"
_TEMPLATE = re.compile(r"\{[{%][^}\n]{1,1000}")
_VALUE = re.compile(r"(=|:(?![0-9a-z]+\])).*", re.DOTALL)  # the colon of a range such as zk[1:3] begins none

Names = Iterable[str]


class Slips:
    """Collects the slips of an inventory's files, which must be added in Ansible's order.

    A slip's `owners` are the hosts and groups whose variables it changes. It has `mentioned` the groups whose
    members it changes.
    """

    def __init__(self, files: Sequence[SourceFile], *, merges_dictionaries: bool) -> None:
        self.found: list[Finding] = []
        self._in_templates = {
            word for file in files for template in _TEMPLATE.findall(file.text) for word in re.findall(r"\w+", template)
        }
        self._merges_dictionaries = merges_dictionaries
        self._file = Path()
        self._level = Path()
        self._earlier: dict[tuple[Path, str, str], tuple[Path, Entry]] = {}

    def add_yaml(self, file: SourceFile, entries: Sequence[Entry]) -> None:
        self._begin(file)
        if file.owner:
            self._check_variables(entries, (file.owner,))
        else:
            self._check_groups(entries, "all")

    def add_ini(self, file: SourceFile, sections: Iterable[tuple[str, Entry]]) -> None:
        self._begin(file)
        former = "all"
        for group, section in sections:
            if section.key == "vars":
                self._check_ini_variables(section.inner, group)
            elif section.key == "hosts":
                self._check_ini_hosts(section.inner, group, former)
            former = group

    def _begin(self, file: SourceFile) -> None:
        """The files of one folder are one level. Another level overrides on purpose."""
        self._file = file.path
        self._level = file.path if file.is_named else file.path.parent

    def _report(self, entry: Entry, problem: str, remedy: str, owners: Names = (), *, mentioned: Names = ()) -> None:
        place = f"{self._file}:{entry.line}"
        self.found.append(Finding(problem, place, remedy, tuple(owners), tuple(mentioned), allows_looking=True))

    # -- groups and hosts in YAML

    def _check_groups(self, groups: Sequence[Entry], parent: str) -> None:
        self._check_twice(groups, parent)
        former = parent
        for group in groups:
            if group.key == _MERGE:
                continue
            is_group = not group.text and (not group.inner or any(key in _SECTIONS for key in group.keys))
            is_part = group.key in _SECTIONS or is_read(group.key) or any(key in _OF_ONE_HOST for key in group.keys)
            if is_group or not is_part:
                self._check_group(group)
                former = group.key
            elif not group.is_reused:
                problem = f"Ansible reads {_name(group)} as a group, and skips its content"
                mentioned = [] if group.key == "vars" or is_read(group.key) else [former]
                self._report(group, problem, _INDENT, _owners(group, former), mentioned=mentioned)

    def _check_group(self, group: Entry) -> None:
        self._check_twice([entry for entry in group.inner if entry.key in _SECTIONS], group.key)
        for entry in group.inner:
            if entry.key == "vars":
                self._check_variables(_inner_of(entry), (group.key,))
            elif entry.key == "hosts":
                self._check_hosts(entry.inner, group.key)
            elif entry.key == "children":
                self._check_groups(entry.inner, group.key)
            elif entry.key != _MERGE and not entry.is_reused:
                self._check_skipped(entry, group.key)

    def _check_skipped(self, entry: Entry, group: str) -> None:
        """An entry of a group that is none of its sections. A mere note, such as `description: …`, is harmless."""
        owners = [group] if is_setting(entry.key) else list(_owners(entry, group))
        has_only_names = not any(part.text for part in entry.walk())
        has_hosts = any(part.key in ("hosts", *_OF_ONE_HOST) for part in entry.walk())
        mentioned = [group, entry.key] if has_only_names or has_hosts else []
        problem = f"Ansible skips {_name(entry)}, because a group has only hosts, vars and children"
        if owners or mentioned:
            self._report(entry, problem, "correct its name or its indentation", owners, mentioned=mentioned)

    def _check_hosts(self, hosts: Sequence[Entry], group: str) -> None:
        for first, second in _pairs(hosts):
            owners = [] if first == second else _owners(first, group)
            self._report_twice(first, second, owners, mentioned=[group])
        for host in hosts:
            if host.key in _SECTIONS or host.key in VARIABLES or (host.text and is_read(host.key)):
                problem = f"Ansible reads {_name(host)} as the name of a host"
                self._report(host, problem, _INDENT, _owners(host, group))
                # even a status would be wrong, with a server that does not exist
                self.found.append(Finding(problem, f"{self._file}:{host.line}", _INDENT, mentioned=(group,)))
            elif host.key != _MERGE:
                self._check_host(host, group)

    def _check_host(self, host: Entry, group: str) -> None:
        self._check_variables(host.inner, host_owners(host.key, group), is_whole=":" not in host.key)
        self._check_other_value(host, group)
        for entry in host.inner:
            if not entry.text and _differs_in_number(entry.key, host.key):
                problem = f"Ansible reads {_name(entry)} as a variable of {_name(host)}, not as a host"
                self._report(entry, problem, _INDENT, mentioned=[group])

    def _check_twice(self, entries: Sequence[Entry], above: str) -> None:
        """Of two groups or sections with one name, YAML keeps the second."""
        for first, second in _pairs(entries):
            if first != second and first.inner:
                has_members = any(part.key in ("hosts", "children") for part in first.walk())
                names = [part.key for part in first.walk()]
                if first.key in _SECTIONS:
                    names.append(above)
                self._report_twice(first, second, _owners(first, above), mentioned=names if has_members else [])

    def _report_twice(self, first: Entry, second: Entry, owners: Names, *, mentioned: Names = ()) -> None:
        problem = f"{_name(second)} is also in line {first.line}, and Ansible keeps only one"
        self._report(second, problem, "rename one of them, or join them", owners, mentioned=mentioned)

    def _check_other_value(self, host: Entry, group: str) -> None:
        """A host may be in several groups, but it has only one address and one id."""
        for entry in host.inner:
            if entry.key in _OF_ONE_HOST:
                key = (self._file, host.key, entry.key)
                _, first = self._earlier.setdefault(key, (self._file, entry))
                if first != entry:
                    problem = f"{_name(host)} has another {entry.key} in line {first.line}, and Ansible keeps only one"
                    self._report(entry, problem, "give each host its own name", host_owners(host.key, group))

    # -- variables

    def _check_variables(self, variables: Sequence[Entry], owners: Sequence[str], *, is_whole: bool = True) -> None:
        """`is_whole`: False for variables that a merge key adds, and for those of a range of hosts."""
        ours = [entry for entry in variables if is_read(entry.key)]
        for entries in (ours, *(part.inner for entry in ours for part in entry.walk())):
            for first, second in _pairs(entries):
                if first != second:
                    self._report_twice(first, second, owners)

        for before, entry in pairwise([Entry("", 0), *variables]):
            name = _name(entry)
            if name != entry.key and is_read(name):
                self._report(entry, f"{name} is not set, because no `: ` follows it", f"write `{name}: VALUE`", owners)
            elif entry.key in (_MERGE, "-"):
                self._check_variables(entry.inner, owners, is_whole=False)
            elif entry.key == SETTINGS:
                self._check_settings(entry, owners, is_whole=is_whole)
            elif not entry.is_reused and entry.key not in self._in_templates:
                self._check_unused(entry, before, owners)

    def _check_unused(self, entry: Entry, before: Entry, owners: Sequence[str]) -> None:
        """A variable that neither zkprov nor a template reads. Usually it belongs to one of Ansible's roles."""
        # a line that has lost its indentation directly follows the others
        if before.key == SETTINGS and is_setting(entry.key) and entry.key not in before.keys:
            problem = f"the setting {entry.key} is outside {SETTINGS}, so it has no effect"
            self._report(entry, problem, f"move it into {SETTINGS}", owners)
        elif entry.key in (*_SECTIONS, "all") and any(_owners(entry, owners[0])):
            problem = f"Ansible reads {entry.key} as one variable, and sets none of those in it"
            self._report(entry, problem, f"remove the line, or {_INDENT}", owners)

    def _check_settings(self, settings: Entry, owners: Sequence[str], *, is_whole: bool) -> None:
        for entry in settings.inner:
            if is_read(entry.key):
                problem = f"{_name(entry)} is inside {SETTINGS}, so it would be a line of zoo.cfg"
                self._report(entry, problem, _INDENT, owners)
            elif entry.text == _ONLY_WORD.get(entry.key) and not entry.is_quoted:
                problem = f"YAML turns the value of {entry.key} into true or false, but ZooKeeper knows only yes and no"
                self._report(entry, problem, "put the value in quotes", owners)
        if is_whole:
            self._check_other_file(settings, owners[0])

    def _check_other_file(self, settings: Entry, owner: str) -> None:
        """Of two files in one folder, the later one replaces all settings."""
        file, first = self._earlier.setdefault((self._level, owner, SETTINGS), (self._file, settings))
        loses_some = not set(first.keys) <= set(settings.keys) and not settings.text and _MERGE not in settings.keys
        if file != self._file and loses_some and not self._merges_dictionaries:
            problem = f"this {SETTINGS} replaces all settings of {file}:{first.line}"
            self._report(settings, problem, "write all settings in one place", [owner])

    # -- INI

    def _check_ini_hosts(self, hosts: Sequence[Entry], group: str, former: str) -> None:
        # several lines may each add other variables to a host
        for first, second in _pairs(hosts):
            if first.keys == second.keys:
                owners = [] if first == second else _owners(first, group)
                self._report_twice(first, second, owners, mentioned=[group])
        for host in hosts:
            if "=" in host.key and is_read(_name(host)):
                problem = f"Ansible reads the line of {_name(host)} as the name of a host"
                self._report(host, problem, "write it below [GROUP:vars]", [former if "vars" in group else group])
            else:
                self._check_variables(host.inner, host_owners(host.key, group), is_whole=":" not in host.key)
                self._check_other_value(host, group)

    def _check_ini_variables(self, variables: Sequence[Entry], group: str) -> None:
        self._check_variables(variables, (group,))
        for entry in variables:
            host, *rest = entry.key.split() or [""]
            if is_read(entry.key) and not rest:
                self._check_ini_value(entry, group)
            elif rest and is_read(rest[0]):
                problem = f"Ansible reads this line as a variable, because it is below [{group}:vars]"
                self._report(entry, problem, f"move it below [{group}]", [host], mentioned=[group])

    def _check_ini_value(self, entry: Entry, group: str) -> None:
        # a group may have several sections with variables
        _, first = self._earlier.setdefault((self._file, f"[{group}:vars]", entry.key), (self._file, entry))
        if first != entry:
            self._report_twice(first, entry, [group])
        if _has_comment(entry):
            problem = f"Ansible reads the comment as a part of the value of {_name(entry)}"
            self._report(entry, problem, "move the comment to a line of its own", [group])


def _name(entry: Entry) -> str:
    """The key without a value that a missing blank has joined to it."""
    return printable(_VALUE.sub("", entry.key)[:80])


def _differs_in_number(name: str, other: str) -> bool:
    return name != other and re.split(r"\d+", name) == re.split(r"\d+", other)


def _inner_of(section: Entry) -> list[Entry]:
    """Ansible takes a text in place of a dictionary for its only key."""
    return [Entry(section.text, section.line)] if section.text else section.inner


def _pairs(entries: Iterable[Entry]) -> Iterator[tuple[Entry, Entry]]:
    """Each entry whose key came before, after the last such entry."""
    last: dict[str, Entry] = {}
    for entry in entries:
        if entry.key in last and entry.key not in (_MERGE, "-"):
            yield last[entry.key], entry
        last[entry.key] = entry


def _owners(entry: Entry, above: str) -> Iterator[str]:
    """The hosts and groups for which the entry has variables that zkprov reads. `above`: the group around it."""
    if is_read(entry.key):
        yield above
        return
    is_section = entry.key == _MERGE or bool(get_close_matches(entry.key.lower(), _SECTIONS, 1, 0.8))
    for inner in entry.inner:
        yield from _owners(inner, above if is_section else entry.key)


def _has_comment(variable: Entry) -> bool:
    """Whether a comment is part of a value in INI. Ansible drops it only after a literal of Python, such as a number."""
    may_be_meant = variable.key in SECRETS or variable.key.endswith("_command") or variable.text.startswith(("[", "{"))
    if may_be_meant or not re.search(r"\s[#;]", re.sub(r"""'[^']*'|"[^"]*\"""", "x", variable.text)):
        return False
    try:
        ast.literal_eval(variable.text)
    except (ValueError, SyntaxError, MemoryError, RecursionError):
        return True
    return False
