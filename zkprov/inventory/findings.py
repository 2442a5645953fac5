"""Decides which faults in an inventory's files stop the commands for one ensemble.

An inventory is often shared with other teams, whose files must not block `status` or `heal`.
"""

from __future__ import annotations

import contextlib
import functools
import re
import sys
from collections.abc import Collection, Iterable, Mapping, Sequence

import msgspec

from zkprov.inventory.source_files import YAML_SUFFIXES, Kind, SourceFile
from zkprov.model.errors import BadInput

IGNORE_IT = "if it is no inventory, add it to inventory_ignore_patterns in ansible.cfg"
_DOCUMENT = re.compile(r"(?i)(readme|license|changelog|notes|todo)\b")
_COMMENT = re.compile(r"(?m)^[ \t]*[#;].*")
_OUR_VARIABLE = re.compile(r"\bzkprov_\w{1,100}[\"']?[ \t]*[=:]")
_SECTION = re.compile(r"(?m)^[ \t]*\[([\w.-]+)(?::\w+)?\]?[^\S\n]*(?:[#;].*)?$")
_KEY = re.compile(r"(?m)(?:^|[{,])[^\S\n]*[\"']?([\w.-]+)[\"']?[^\S\n]*:")
_LIST = re.compile(r"\s*(---\s+)?- ")
_INVENTORY_KEYS = frozenset({"hosts", "children", "vars", "plugin"})


class Finding(msgspec.Struct, frozen=True):
    """A file that Ansible has skipped or misread.

    `owners`: the groups and hosts that the fault changes. `mentioned`: the groups that a skipped file mentions.
    `is_ours`: a skipped file has variables of zkprov. `skipped`: its path; empty for a file that was misread.
    """

    problem: str
    place: str
    remedy: str
    owners: tuple[str, ...] = ()
    mentioned: tuple[str, ...] = ()
    is_ours: bool = False
    skipped: str = ""

    @property
    def error(self) -> BadInput:
        return BadInput(self.problem, place=self.place, remedy=self.remedy)


def misread(fault: BadInput, owners: Iterable[str]) -> Finding:
    return Finding(fault.problem, fault.place, fault.remedy, owners=tuple(owners))


def skipped(file: SourceFile, fault: BadInput, groups: Collection[str]) -> Finding:
    """The finding for a file in a folder that Ansible cannot read. `groups`: those of the other files."""
    text = _without_comments(file)
    if file.is_dynamic:
        names = {*re.findall(r"[\w-]+", text), file.path.name.partition(".")[0]}
    else:
        names = {*_SECTION.findall(text), *_KEY.findall(text)}
    return Finding(
        problem=fault.problem,
        place=fault.place,
        remedy=f"{fault.remedy}\n{IGNORE_IT}",  # a text, because findings are stored in the cache
        mentioned=tuple(group for group in groups if group in names),
        is_ours="zkprov_" in text,
        skipped=str(file.path),
    )


def looks_like_inventory(file: SourceFile) -> bool:
    """False for an empty file, a README, a certificate, an archive or a playbook."""
    if file.kind is Kind.UNREAD:
        return file.status.st_size > 0 and file.path.suffix in (".ini", ".toml", *YAML_SUFFIXES)
    if file.is_dynamic or file.is_vaulted:
        return True
    text = _without_comments(file)
    if _DOCUMENT.match(file.path.name) or _LIST.match(text):
        return False
    if file.path.suffix == ".ini" or file.path.stem in ("hosts", "inventory"):
        return bool(text.strip())
    has_groups = _SECTION.search(text) or _INVENTORY_KEYS.intersection(_KEY.findall(text))
    return bool(has_groups or _OUR_VARIABLE.search(text))


def blocking(
    findings: Sequence[Finding], group: str, groups: Mapping[str, Sequence[str]], children: Mapping[str, Sequence[str]]
) -> Finding | None:
    """The first finding that may change the hosts of the ensemble `group`, or their variables."""
    if not findings:
        return None
    parts = _with_subgroups(group, children)
    hosts = set(groups[group])
    owners = hosts | parts | {name for name, members in groups.items() if hosts.intersection(members)}
    for finding in findings:
        if finding.is_ours or parts.intersection(finding.mentioned) or owners.intersection(finding.owners):
            return finding
    return None


def _with_subgroups(group: str, children: Mapping[str, Sequence[str]]) -> set[str]:
    groups = {group}
    unvisited = [group]
    while unvisited:
        new = set(children.get(unvisited.pop(), ())) - groups
        groups |= new
        unvisited.extend(new)
    return groups


def possible_cause(findings: Sequence[Finding], group: str | None) -> Finding | None:
    """The finding that may be the reason why the ensemble is missing. `group`: None if none was named."""
    own = [finding for finding in findings if finding.is_ours or group in finding.owners]
    others = [finding for finding in findings if finding.skipped or group is None]
    return next(iter(own + others), None)


def warn_of_skipped(findings: Sequence[Finding]) -> None:
    if paths := [finding.skipped for finding in findings if finding.skipped]:
        more = f" and {len(paths) - 1} more" if len(paths) > 1 else ""
        _warn_once(f"Ansible cannot read {paths[0]}{more}; skipped")


@functools.cache
def _warn_once(text: str) -> None:
    with contextlib.suppress(OSError):
        print("warning:", "".join(filter(str.isprintable, text)), file=sys.stderr, flush=True)


def _without_comments(file: SourceFile) -> str:
    return _COMMENT.sub("", file.text.removeprefix("\ufeff"))
