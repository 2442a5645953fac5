"""Compares the files of one host with those that it should have, by their meaning, not their text. Secrets come sealed."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from enum import StrEnum

import msgspec

from zkprov.model.config import jaas
from zkprov.model.config.line_diff import line_diff
from zkprov.model.config.secrets import ANOTHER, shown, shown_beside, unsealed
from zkprov.model.config.zoo_cfg import BOOLEANS, scan_zoo_cfg
from zkprov.model.disclosure import HIDDEN, names_password
from zkprov.model.errors import BadInput
from zkprov.model.host.installed import Installed
from zkprov.model.release.release import Release

ZOO_CFG = "zoo.cfg"
FLAGS = "jvm_flags"
LOGBACK = "logback.xml"
MY_ID = "myid"
JAAS = jaas.NAME
LOG4J = "log4j.properties"
_OWN_FLAG = "-XX:IgnoreUnrecognizedVMOptions"
"""zkprov adds it to the flags that a new server takes from the members. It is no reason for a restart."""
OF_START = frozenset({FLAGS, LOGBACK, LOG4J})
"""The files that count only if the command that starts the server names them."""
UNIT = "unit"
RELEASE = "release"
RESTART_RUNS_IT = "a restart is enough"
"""The note of a release that is installed and chosen, but that the server does not run yet."""
# ZooKeeper writes these itself. They belong to the membership (R10).
_ITS_OWN = ("dynamicConfigFile", "version")
# systemd applies these after `daemon-reload`, without a restart of the server.
_OF_SYSTEMD = frozenset(
    {"Restart", "RestartSec", "RestartForceExitStatus", "TimeoutStopSec", "SuccessExitStatus", "SyslogIdentifier"}
)


class Kind(StrEnum):
    MISSING = "missing"
    DIFFERS = "differs"


class SettingDrift(msgspec.Struct, frozen=True):
    """One setting that differs.

    `there`, `wanted`: its values; None if it is not set
    `secret`: whether they are hidden, because they are not known to be harmless
    """

    key: str
    there: str | None = None
    wanted: str | None = None
    secret: bool = False

    @property
    def extra(self) -> bool:
        """Whether it is set on the host only."""
        return self.wanted is None

    def __str__(self) -> str:
        if self.secret:
            what = "not set" if self.there is None else "set manually" if self.extra else "differs"
            return f"{self.key} {what}, {'a secret' if names_password(self.key) else 'value hidden'}"
        if self.there is None:
            return f"{self.key} not set → {self.wanted}"
        if self.extra:
            return f"{self.key}{'=' if self.there else ''}{self.there} set manually"
        return f"{self.key} {self.there} → {self.wanted}" if self.there else f"{self.key} → {self.wanted}"


class FileDrift(msgspec.Struct, frozen=True):
    """How one file differs, or the unit, or the release.

    `restart`: whether the change needs a restart of the server
    `diff`: lines of a unified diff, with secrets hidden. zoo.cfg and jvm_flags are sorted by setting
    """

    file: str
    kind: Kind
    restart: bool
    settings: tuple[SettingDrift, ...] = ()
    diff: tuple[str, ...] = ()
    note: str = ""

    def __str__(self) -> str:
        settings = f" ({', '.join(str(s) for s in self.settings)})" if self.settings else ""
        return f"{self.file} {self.kind}{settings}{f' [{self.note}]' if self.note else ''}"


class WantedFiles(msgspec.Struct, frozen=True):
    """The files that templates and variables give to one host, sealed like those on the host.

    `unit`: None if zkprov does not write it
    `release`: empty if the inventory names none
    `stands_in`: files that may be missing, because zkprov replaces them when it starts the server
    """

    files: dict[str, str]
    unit: str | None = None
    release: str = ""
    stands_in: frozenset[str] = frozenset()


def drift_of(wanted: WantedFiles, there: Installed, *, running: str = "") -> tuple[FileDrift, ...]:
    """All differences, zoo.cfg first. Files that could not be read (`there.unread`) are left out.

    `running`: the release that the server reports; empty if it reports none
    """
    return tuple(_drifts(wanted, there, running))


def _drifts(wanted: WantedFiles, there: Installed, running: str) -> Iterator[FileDrift]:
    for name in (ZOO_CFG, FLAGS, JAAS, LOGBACK, LOG4J, MY_ID):
        if name not in wanted.files or name in there.unread:
            continue
        want = wanted.files[name]
        found = there.files.get(name)
        if found is not None:
            yield from _compared(name, want, found, flags_of_process=there.flags_of_process)
        elif name not in wanted.stands_in and (name != FLAGS or flags_in(want)):
            yield FileDrift(name, Kind.MISSING, True, diff=_by_text(name, "", want))
    if wanted.unit is not None and there.unit is not None and not there.unit.problem:
        if not there.unit.path:
            yield FileDrift(UNIT, Kind.MISSING, True, diff=_by_text(UNIT, "", wanted.unit))
        elif there.unit.text is not None:
            yield from _unit(wanted.unit, there.unit.text)
    yield from _release(wanted, there, running)


def _compared(name: str, want: str, found: str, *, flags_of_process: bool) -> Iterator[FileDrift]:
    if name == ZOO_CFG:
        yield from _zoo_cfg(want, found)
    elif name == FLAGS:
        there = flags_in(found)
        wanted = flags_in(want)
        if _OWN_FLAG not in wanted:
            there.pop(_OWN_FLAG, None)
        differ = tuple(_differences(there, wanted))
        note = (
            "there is no such file; compared with the flags that the server was started with"
            if flags_of_process
            else ""
        )
        if differ:
            sorted_ = ("\n".join(sorted(_lines(text))) for text in (found, want))
            yield FileDrift(name, Kind.DIFFERS, True, differ, _by_text(name, *sorted_), note)
    elif name in (LOGBACK, LOG4J):
        if _lines(want) != _lines(found):
            scans = re.search(r"<configuration\b[^<>]*\bscan\s*=\s*[\"']true[\"']", found) is not None
            note = "the server reads it again without a restart" if scans else ""
            yield FileDrift(name, Kind.DIFFERS, not scans, (), _by_text(name, found, want), note)
    elif name == JAAS:
        if differ := tuple(_differences(_users(found), _users(want))):
            yield FileDrift(name, Kind.DIFFERS, True, differ, _by_setting(name, _users(found), _users(want)))
    elif want.strip() != found.strip():
        yield FileDrift(name, Kind.DIFFERS, True, (SettingDrift(MY_ID, found.strip()[:40], want.strip()),))


def _users(text: str) -> dict[str, str]:
    """`Server.user_kafka` → its sealed password. The names mark all of them as secrets."""
    found = {}
    for section, entries in jaas.sections_of(text).items():
        for entry in entries:
            found[f"{section}.module"] = entry.module
            found |= {f"{section}.{key}{' (password)' * (key != 'username')}": v for key, v in entry.options.items()}
    return found


def _zoo_cfg(want: str, found: str) -> Iterator[FileDrift]:
    try:
        before = settings_in(found)
    except BadInput as bad:
        yield FileDrift(ZOO_CFG, Kind.DIFFERS, True, note=f"{bad.place}: {bad.problem}")
        return
    after = settings_in(want)
    if differ := tuple(_differences(before, after)):
        yield FileDrift(ZOO_CFG, Kind.DIFFERS, True, differ, _by_setting(ZOO_CFG, before, after))


def settings_in(text: str) -> dict[str, str]:
    """The settings of a zoo.cfg, without the membership. Raises BadInput."""
    found = scan_zoo_cfg(text, ZOO_CFG).settings
    return {k: v.lower() if k in BOOLEANS else v for k, v in found.items() if k not in _ITS_OWN}


def flags_in(text: str) -> dict[str, str]:
    """Flag → value, such as `-Xmx` → `512m`. Of equal flags the last one counts, as in Java's argument files."""
    found: dict[str, str] = {}
    for line in text.splitlines():
        flag = line.strip()
        if not flag or flag.startswith("#"):
            continue
        if switch := re.fullmatch(r"-XX:([+-])(\w+)", flag):
            found[f"-XX:{switch[2]}"] = "on" if switch[1] == "+" else "off"
        elif sized := re.fullmatch(r"(-X(?:mx|ms|mn|ss))(\w+)", flag):
            found[sized[1]] = sized[2]
        else:
            key, equals, value = flag.partition("=")
            found[key] = value if equals else ""
    return found


def _differences(there: Mapping[str, str], wanted: Mapping[str, str]) -> Iterator[SettingDrift]:
    """The differences in the order of `wanted`. Settings on the host only come last."""
    for key in (*wanted, *(k for k in there if k not in wanted)):
        before = there.get(key)
        after = wanted.get(key)
        if before == after:
            continue
        public = [None if value is None else unsealed(value) for value in (before, after)]
        if names_password(key) or HIDDEN in public or public[0] == public[1]:
            hidden = [None if value is None else HIDDEN for value in (before, after)]
            yield SettingDrift(unsealed(key), hidden[0], hidden[1], True)
        else:
            yield SettingDrift(unsealed(key), public[0], public[1])


def _by_setting(name: str, there: Mapping[str, str], wanted: Mapping[str, str]) -> tuple[str, ...]:
    """A diff of settings, each with its own line; a secret that changes is seen to change."""

    def line(key: str, value: str, hidden: str) -> str:
        return f"{unsealed(key)}={hidden if names_password(key) else unsealed(value).replace(HIDDEN, hidden)}"

    before = tuple(line(key, there[key], HIDDEN) for key in sorted(there))
    after = tuple(
        line(key, wanted[key], HIDDEN if there.get(key) == wanted[key] else ANOTHER) for key in sorted(wanted)
    )
    return tuple(_diff(name, before, after))


def _by_text(name: str, there: str, wanted: str) -> tuple[str, ...]:
    before = shown(name, there)
    after = shown_beside(name, wanted, there)
    return tuple(_diff(name, tuple(before.splitlines()), tuple(after.splitlines())))


def _diff(name: str, before: tuple[str, ...], after: tuple[str, ...]) -> list[str]:
    return line_diff(before, after, f"now/{name}", f"wanted/{name}")


def _lines(text: str) -> list[str]:
    return [line.strip() for line in text.splitlines() if line.strip()]


def _unit(want: str, found: str) -> Iterator[FileDrift]:
    before = unit_settings(found)
    after = unit_settings(want)
    differ = tuple(_differences(before, after))
    if differ:
        names = (d.key.partition(".") for d in differ)
        restart = any(section == "Service" and key not in _OF_SYSTEMD for section, _, key in names)
        brief = tuple(msgspec.structs.replace(d, there=_brief(d.there), wanted=_brief(d.wanted)) for d in differ)
        yield FileDrift(UNIT, Kind.DIFFERS, restart, brief, _by_text(UNIT, found, want))


def unit_settings(text: str) -> dict[str, str]:
    """`Service.ExecStart` → its value. Values of the same name are joined."""
    found: dict[str, str] = {}
    section = ""
    for line in re.sub(r"\\\r?\n", " ", text).splitlines():
        written = line.strip()
        if not written or written[0] in "#;":
            continue
        if written[0] == "[":
            section = written.strip("[]")
            continue
        key, _, value = written.partition("=")
        name = f"{section}.{key.strip()}"
        value = " ".join(value.split())
        found[name] = f"{found[name]}; {value}" if name in found else value
    return found


def _brief(value: str | None) -> str | None:
    """The value, cut off if it is long. The diff has all of it."""
    if value is None:
        return None
    return value if len(value) <= 60 else value[:59] + "…"


def _release(wanted: WantedFiles, there: Installed, running: str) -> Iterator[FileDrift]:
    want = wanted.release or there.current
    if not want:
        return
    differ = []
    if there.current and there.current != want:
        differ.append(SettingDrift("current", there.current, want))
    if running and Release.read(running) != Release.read(want):
        differ.append(SettingDrift("running", running, want))
    if differ:
        laid = not there.releases or want in there.releases
        note = "" if laid else f"{want} is not installed yet"
        if there.current == want and laid:
            note = RESTART_RUNS_IT
        yield FileDrift(RELEASE, Kind.DIFFERS, True, tuple(differ), note=note)
