"""Gives the operator's unit Java flags, whichever script starts Java.

Java reads `_JAVA_OPTIONS` after its command line, so these flags replace those of the script. The drop-in has two parts.
A new server gets the first, with the members' flags, which the operator may edit. `SECTION` follows the inventory.
"""

import os
import re

from ..files.file_changes import make_folders, remove_file
from ..files.records import OURS, write
from ..files.start_paths import flags_drop_in_path
from ..process.java_options import (
    IGNORE_UNKNOWN,
    expanded,
    lacking_flags,
    meaning_of,
    options_in_file,
    options_in_variable,
)
from ..process.systemd import systemctl
from ..secrets.disclosure import passes_password, public_flag
from ..shell.words import UNKNOWN
from ..software.unit_command import start_of_unit, unit_variables
from ..software.unit_files import fragment_of, text_of, unit_settings

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Optional, Sequence

JAVA_DROP_IN = "zookeeper-java.conf"
"""Among the files of a server: the inventory's flags for that drop-in, one on each line."""
VARIABLE = "_JAVA_OPTIONS"
HEAD = """\
# zkprov has added these flags, so that this server runs like the other members. They replace
# those of its start script, such as the heap. You may edit them, or set them elsewhere.
"""
MARK = "# From zkprov_heap and zkprov_jvm_flags. zkprov sync replaces the next two lines.\n"
SECTION = re.compile(r"\n?" + re.escape(MARK) + r".*\n.*\n?")
COLLECTOR = re.compile(r"-XX:\+Use(Serial|Parallel|ParallelOld|ParNew|ConcMarkSweep|G1|Z|Shenandoah)GC")
OF_VARIABLE = re.compile(r"-(X|D|agent|javaagent|verbose|enable|disable|[ed]s?a\b|-[\w-]+=)")
"""Java rejects the options of its launcher there, such as `-server`."""


def variable_in(settings: "Dict[str, List[str]]") -> "List[str]":
    """The flags that a unit has in the variable, with its specifiers."""
    present = ""
    for line in settings.get("Environment", []):
        present = unit_variables(line).get(VARIABLE, present)
    return options_in_variable(present)


def lines_that_add(settings: "Dict[str, List[str]]", flags: "Sequence[str]") -> str:
    """What the unit has in the variable already stays before the new flags."""
    value = " ".join(map(_as_one_option, [*variable_in(settings), *(flag.replace("%", "%%") for flag in flags)]))
    quoted = re.sub(r'(["\\])', r"\\\1", value)
    return f'[Service]\nEnvironment="{VARIABLE}={quoted}"\n'


def _as_one_option(flag: str) -> str:
    quote = '"' if "'" in flag else "'"
    return quote + flag + quote if re.search(r"""[\s"']""", flag) else flag


def options_by(unit: str, settings: "Dict[str, List[str]]") -> "Optional[List[str]]":
    """The options that a unit with these settings gives to Java; None if its scripts do not show them."""
    options = start_of_unit(unit, settings).options
    if any(option.lstrip("-DX:@").startswith(UNKNOWN) for option in options):
        return None
    return [flag for option in options for flag in expanded(option)]


def flags_to_add(asked: "Sequence[str]", own: "Optional[List[str]]", section: str) -> "List[str]":
    """The inventory's flags that the unit lacks, and those without which Java would reject them.

    `own`: the unit's options; None if unknown. `section`: the present one
    """
    added = [flag for flag in lacking_flags(asked, own or []) if OF_VARIABLE.match(flag)]
    if own is None:
        # an agent that the unit has too would start twice
        added = [flag for flag in added if meaning_of(flag)[0] != flag or flag.replace("%", "%%") in section]
    if any(map(COLLECTOR.fullmatch, added)):
        added += [flag.replace("+", "-") for flag in own or [] if COLLECTOR.fullmatch(flag) and flag not in asked]
    sizes = dict(map(meaning_of, [*(own or []), *added]))
    largest, initial = sizes.get("-Xmx"), sizes.get("-Xms")
    is_asked = any(flag.startswith("-Xms") for flag in asked)
    if isinstance(largest, int) and isinstance(initial, int) and initial > largest and not is_asked:
        added += ["-Xms" + flag[len("-Xmx") :] for flag in added if flag.startswith("-Xmx")]
    has_tuning = any(flag.startswith(("-XX:", "-Xlog")) for flag in added)
    return [IGNORE_UNKNOWN, *added] if has_tuning and IGNORE_UNKNOWN in asked else added


def present_text(unit: str) -> str:
    path = flags_drop_in_path(unit)
    return text_of(path) if os.path.exists(path) else ""


def settings_with(unit: str, drop_in: str) -> "Dict[str, List[str]]":
    return unit_settings(unit, texts={flags_drop_in_path(unit): drop_in})


def planned_text(unit: str, asked: "Sequence[str]") -> str:
    """The drop-in for these flags of the inventory; empty if none is needed. zkprov's own unit has them elsewhere."""
    text = present_text(unit)
    own_file = text_of(fragment_of(unit)) if fragment_of(unit) else OURS
    if OURS in own_file:
        return text
    asked = options_in_file("\n".join(asked))
    if "jvm_flags" in own_file:
        asked = [flag for flag in asked if flag.startswith("-Xmx")]
    rest = SECTION.sub("", text)
    settings = settings_with(unit, rest)
    flags = flags_to_add(asked, options_by(unit, settings), "".join(SECTION.findall(text)))
    return f"{rest}\n{MARK}{lines_that_add(settings, flags)}" if flags else rest


def planned_drop_in(unit: str, files: "Dict[str, str]") -> "Dict[str, str]":
    """Path → text, if the drop-in is among the files (name → text) that a step writes."""
    if JAVA_DROP_IN not in files:
        return {}
    return {flags_drop_in_path(unit): planned_text(unit, files[JAVA_DROP_IN].splitlines())}


def compare_unit_flags(unit: str, asked: "Sequence[str]", running: "Optional[List[str]]") -> "Dict[str, Any]":
    """The fields of `UnitFlags`. `running`: the options of the server; None if none runs."""
    text = present_text(unit)
    options = options_in_file("\n".join(asked))
    if MARK not in text and not lacking_flags(options, running or []):
        return {}
    now, then = settings_with(unit, text), settings_with(unit, planned_text(unit, asked))
    before, after = options_by(unit, now), options_by(unit, then)
    if before is None or after is None:
        old, new = ([flag.replace("%%", "%") for flag in variable_in(settings)] for settings in (now, then))
        own = [option for option in running or [] if option not in old]
        before, after = own + old, own + new
    return describe_change(options, before, after)


def describe_change(asked: "Sequence[str]", before: "List[str]", after: "List[str]") -> "Dict[str, Any]":
    """Only the inventory's own values leave the host unhidden."""
    return {
        "old": [public_flag(flag) for flag in lacking_flags(before, after)],
        "new": [flag if flag in asked else public_flag(flag) for flag in lacking_flags(after, before)],
        "given": [flag for flag in asked if not lacking_flags([flag], after)],
    }


def write_drop_in(path: str, text: str) -> None:
    """Removes it if the text is empty. systemd must read its units again."""
    if text:
        folder = os.path.dirname(path)
        make_folders(folder, 0o755)
        # the text repeats what the unit has in the variable, which may come from a private file
        repeats_unit = variable_in(settings_with(os.path.basename(folder)[: -len(".service.d")], ""))
        write(path, text.encode(), 0o600 if repeats_unit or passes_password(text) else 0o644)
    elif os.path.exists(path):
        remove_file(path)


def set_unit_flags(unit: str, of_members: "List[str]", asked: "List[str]") -> None:
    """For a new server."""
    path = flags_drop_in_path(unit)
    if of_members:
        rest = SECTION.sub("", present_text(unit))
        write_drop_in(path, HEAD + lines_that_add(settings_with(unit, rest), of_members))
    write_drop_in(path, planned_text(unit, asked))
    systemctl("daemon-reload")


def remove_unit_flags(unit: str) -> None:
    remove_file(flags_drop_in_path(unit))
    systemctl("daemon-reload")
