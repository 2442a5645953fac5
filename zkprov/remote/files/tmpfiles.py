"""Reads the rules by which systemd-tmpfiles deletes files, as tmpfiles.d(5) describes them."""

import os
import re
from fnmatch import fnmatchcase

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Dict, List, Optional, Sequence

RULE_FOLDERS = (
    "/etc/tmpfiles.d",
    "/run/tmpfiles.d",
    "/usr/local/lib/tmpfiles.d",
    "/usr/lib/tmpfiles.d",
    "/lib/tmpfiles.d",
)
"""A file hides those of the same name in the later folders."""
SPECIFIERS = {"%t": "/run", "%S": "/var/lib", "%C": "/var/cache", "%L": "/var/log", "%T": "/tmp", "%V": "/var/tmp"}  # noqa: S108
FIELD = re.compile(r""""[^"]*"|'[^']*'|\S+""")
MAKING_FOLDER = "dDvqQC"
WITH_AGE = MAKING_FOLDER + "exX"
REMOVING_AT_BOOT = "DR"


class TmpfilesRule:
    """One line. `age`: empty if it has none. `file`: the file that has the line."""

    def __init__(self, fields: "Sequence[str]", file: str) -> None:
        self.kind = fields[0][:1]
        self.is_only_for_boot = "!" in fields[0]
        self.path = os.path.normpath(re.sub("%.", lambda found: SPECIFIERS.get(found[0], found[0]), fields[1]))
        self.age = fields[5] if len(fields) > 5 and fields[5] != "-" and self.kind in WITH_AGE else ""
        self.file = file

    def names(self, path: str) -> bool:
        if self.kind in MAKING_FOLDER:
            return path == self.path
        return path.count("/") == self.path.count("/") and fnmatchcase(path, self.path)


def read_rules(folders: "Sequence[str]" = RULE_FOLDERS) -> "List[TmpfilesRule]":
    """Of several rules that make one folder, only the first counts. A file that cannot be read has no rules."""
    files: "Dict[str, str]" = {}
    for folder in folders:
        for name in os.listdir(folder) if os.access(folder + "/", os.R_OK) else ():
            if name.endswith(".conf"):
                files.setdefault(name, folder + "/" + name)

    rules = []
    made = set()
    for name in sorted(files):
        for rule in rules_in(files[name]):
            if rule.kind in MAKING_FOLDER:
                if rule.path in made:
                    continue
                made.add(rule.path)
            rules.append(rule)
    return rules


def rules_in(path: str) -> "List[TmpfilesRule]":
    if not os.path.isfile(path) or not os.access(path, os.R_OK):
        return []
    with open(path, "rb") as file:
        lines = file.read(1_000_000).decode("utf-8", "replace").splitlines()
    split_lines = ([field.strip("\"'") for field in FIELD.findall(line)] for line in lines)
    return [TmpfilesRule(fields, path) for fields in split_lines if len(fields) > 1 and fields[0][:1].isalpha()]


def rule_at_boot(rules: "Sequence[TmpfilesRule]", upwards: "Sequence[str]") -> "Optional[TmpfilesRule]":
    """The rule that empties a folder at each boot. No `x` prevents that. `upwards`: the folder, and those above it."""
    return next((rule for rule in rules if rule.kind in REMOVING_AT_BOOT and any(map(rule.names, upwards))), None)


def rule_by_age(rules: "Sequence[TmpfilesRule]", upwards: "Sequence[str]") -> "Optional[TmpfilesRule]":
    """The rule that decides whether old files in a folder are deleted. A cleaning skips each folder with a rule of its own."""
    for folder in upwards:
        own = [rule for rule in rules if rule.names(folder) and not rule.is_only_for_boot]
        # `X` keeps only the folder itself
        deciding = [rule for rule in own if rule.age] or [rule for rule in own if rule.kind != "X"]
        if deciding:
            return deciding[0]
    return None
