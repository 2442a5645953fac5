"""Compares the files of one host with those that it should have, by their meaning, not their text. Secrets come sealed."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from enum import StrEnum

import msgspec

from zkprov.model.config import jaas
from zkprov.model.config.jvm_flags import IGNORE_UNKNOWN
from zkprov.model.config.line_diff import line_diff
from zkprov.model.config.secrets import ANOTHER, shown, shown_beside, unsealed
from zkprov.model.config.zoo_cfg import BOOLEANS, scan_zoo_cfg
from zkprov.model.disclosure import HIDDEN, names_password
from zkprov.model.errors import BadInput
from zkprov.model.host.disk_facts import Disk
from zkprov.model.host.installed import JAVA_DROP_IN, Installed
from zkprov.model.inventory.adopted_settings import have_same_effect
from zkprov.model.release.release import Release

ZOO_CFG = "zoo.cfg"
FLAGS = "jvm_flags"
LOGBACK = "logback.xml"
MY_ID = "myid"
JAAS = jaas.NAME
LOG4J = "log4j.properties"
OF_START = frozenset({FLAGS, LOGBACK, LOG4J})
"""The files that count only if the command that starts the server names them."""
UNIT = "unit"
RELEASE = "release"
STORES = "store"
RESTART_RUNS_IT = "a restart is enough"
"""The note of a release or of stores that are in place, but that the server has not loaded yet."""
# ZooKeeper writes these itself. They belong to the membership (R10).
_ITS_OWN = ("dynamicConfigFile", "version")
# systemd applies these after `daemon-reload`, without a restart of the server.
_OF_SYSTEMD = frozenset(
    {"Restart", "RestartSec", "RestartForceExitStatus", "TimeoutStopSec", "SuccessExitStatus", "SyslogIdentifier"}
)
_IGNORED_BY_SYSTEMD = re.compile(r"(?m)^# needs a newer systemd: (\w+)=")
"""How the unit's template leaves a setting out. A unit on a host may keep it, because it has no effect."""
_RELOADS_ITSELF = re.compile(r"<configuration\b[^<>]*\bscan\s*=\s*[\"']true[\"']")
"""Matches a logback.xml that the server watches for changes."""
_LONGEST_VALUE = 60
CUT = "…"
"""Ends a value of a unit that was too long."""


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
            return self._text_without_values()
        if self.there is None:
            return f"{self.key} not set → {self.wanted}"
        if self.extra:
            setting = f"{self.key}={self.there}" if self.there else self.key
            return f"{setting} set manually"
        present = f"{self.key} {self.there}" if self.there else self.key
        return f"{present} → {self.wanted}"

    def _text_without_values(self) -> str:
        if self.there is None:
            difference = "not set"
        elif self.extra:
            difference = "set manually"
        else:
            difference = "differs"
        why_hidden = "a secret" if names_password(self.key) else "value hidden"
        return f"{self.key} {difference}, {why_hidden}"


class FileDrift(msgspec.Struct, frozen=True):
    """How one file differs, or the unit, the release or the stores.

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
        text = f"{self.file} {self.kind}"
        if self.settings:
            text += f" ({', '.join(map(str, self.settings))})"
        if self.note:
            text += f" [{self.note}]"
        return text


class WantedFiles(msgspec.Struct, frozen=True):
    """The files that templates and variables give to one host, sealed like those on the host.

    `unit`: None if zkprov does not write it
    `release`: empty if the inventory names none
    `optional`: files that may be missing, because the server does not read them
    `given`: for an adopted member, the settings that it has from the operator's flags
    `unit_flags`: the flags that a new `JAVA_DROP_IN` replaces, and those that it gives; None if the server gets none
    """

    files: dict[str, str]
    unit: str | None = None
    release: str = ""
    optional: frozenset[str] = frozenset()
    given: Mapping[str, str] | None = None
    unit_flags: tuple[str, str] | None = None


def drift_of(wanted: WantedFiles, there: Installed, *, running: str = "") -> tuple[FileDrift, ...]:
    """All differences, zoo.cfg first. Files that could not be read (`there.unread`) are left out.

    `running`: the release that the server reports; empty if it reports none
    """
    return tuple(_drifts(wanted, there, running))


def _drifts(wanted: WantedFiles, there: Installed, running: str) -> Iterator[FileDrift]:
    for name in (ZOO_CFG, FLAGS, JAAS, LOGBACK, LOG4J, MY_ID):
        if name not in wanted.files or name in there.unread:
            continue
        if name == ZOO_CFG and name in there.files:
            yield from _zoo_cfg_drift(there.files[name], wanted.files[name], wanted.given)
        elif name in there.files:
            yield from _file_drift(name, wanted.files[name], there)
        elif _must_exist(name, wanted):
            yield _missing(name, wanted.files[name])

    unit = there.unit
    if wanted.unit is not None and unit is not None and not unit.problem:
        if not unit.path:
            yield _missing(UNIT, wanted.unit)
        elif unit.text is not None:
            yield from _unit_drift(unit.text, wanted.unit)
    if wanted.unit_flags:
        yield from _flags_drift(JAVA_DROP_IN, *wanted.unit_flags, flags_of_process=False)
    yield from _release_drift(wanted, there, running)


def _must_exist(name: str, wanted: WantedFiles) -> bool:
    if name in wanted.optional:
        return False
    return name != FLAGS or bool(flags_in(wanted.files[name]))


def _missing(name: str, wanted: str) -> FileDrift:
    return FileDrift(name, Kind.MISSING, restart=True, diff=_text_diff(name, there="", wanted=wanted))


def _file_drift(name: str, wanted: str, installed: Installed) -> Iterator[FileDrift]:
    there = installed.files[name]
    if name == FLAGS:
        yield from _flags_drift(FLAGS, there, wanted, flags_of_process=installed.flags_of_process)
    elif name in (LOGBACK, LOG4J):
        yield from _logging_drift(name, there, wanted)
    elif name == JAAS:
        yield from _settings_drift(JAAS, _jaas_settings(there), _jaas_settings(wanted))
    elif there.strip() != wanted.strip():
        other_id = SettingDrift(MY_ID, there.strip()[:40], wanted.strip())
        yield FileDrift(name, Kind.DIFFERS, restart=True, settings=(other_id,))


def _zoo_cfg_drift(there: str, wanted: str, given: Mapping[str, str] | None) -> Iterator[FileDrift]:
    try:
        present = settings_in(there)
    except BadInput as error:
        yield FileDrift(ZOO_CFG, Kind.DIFFERS, restart=True, note=f"{error.place}: {error.problem}")
        return
    new = settings_in(wanted)
    if given is None or not have_same_effect(present, new, given):
        yield from _settings_drift(ZOO_CFG, present, new)


def _settings_drift(name: str, there: Mapping[str, str], wanted: Mapping[str, str]) -> Iterator[FileDrift]:
    if settings := tuple(_differences(there, wanted)):
        yield FileDrift(name, Kind.DIFFERS, restart=True, settings=settings, diff=_settings_diff(name, there, wanted))


def _flags_drift(name: str, there: str, wanted: str, *, flags_of_process: bool) -> Iterator[FileDrift]:
    present_flags = flags_in(there.replace(IGNORE_UNKNOWN, ""))
    wanted_flags = flags_in(wanted.replace(IGNORE_UNKNOWN, ""))
    settings = tuple(_differences(present_flags, wanted_flags))
    if not settings:
        return

    note = ""
    if flags_of_process:
        note = "there is no such file; compared with the flags that the server was started with"
    diff = _text_diff(name, _with_sorted_lines(there), _with_sorted_lines(wanted))
    yield FileDrift(name, Kind.DIFFERS, restart=True, settings=settings, diff=diff, note=note)


def _logging_drift(name: str, there: str, wanted: str) -> Iterator[FileDrift]:
    if _lines(there) == _lines(wanted):
        return
    reloads = _RELOADS_ITSELF.search(there) is not None
    note = "the server reads it again without a restart" if reloads else ""
    yield FileDrift(name, Kind.DIFFERS, restart=not reloads, diff=_text_diff(name, there, wanted), note=note)


def _jaas_settings(text: str) -> dict[str, str]:
    """`Server.user_kafka (password)` → its sealed value. That suffix marks each option but `username` as a secret."""
    settings = {}
    for section, entries in jaas.sections_of(text).items():
        for entry in entries:
            settings[f"{section}.module"] = entry.module
            for option, value in entry.options.items():
                suffix = "" if option == "username" else " (password)"
                settings[f"{section}.{option}{suffix}"] = value
    return settings


def settings_in(text: str) -> dict[str, str]:
    """The settings of a zoo.cfg, without the membership. Raises BadInput."""
    settings = {}
    for key, value in scan_zoo_cfg(text, ZOO_CFG).settings.items():
        if key not in _ITS_OWN:
            settings[key] = value.lower() if key in BOOLEANS else value
    return settings


def flags_in(text: str) -> dict[str, str]:
    """Flag → value, such as `-Xmx` → `512m`. Of equal flags the last one counts, as in Java's argument files."""
    flags: dict[str, str] = {}
    for line in text.splitlines():
        flag = line.strip()
        if not flag or flag.startswith("#"):
            continue
        if switch := re.fullmatch(r"-XX:([+-])(\w+)", flag):
            flags[f"-XX:{switch[2]}"] = "on" if switch[1] == "+" else "off"
        elif sized := re.fullmatch(r"(-X(?:mx|ms|mn|ss))(\w+)", flag):
            flags[sized[1]] = sized[2]
        else:
            key, _, value = flag.partition("=")
            flags[key] = value
    return flags


def _differences(there: Mapping[str, str], wanted: Mapping[str, str]) -> Iterator[SettingDrift]:
    """The differences in the order of `wanted`. Settings on the host only come last."""
    for key in dict.fromkeys((*wanted, *there)):
        if there.get(key) == wanted.get(key):
            continue
        before = unsealed(there[key]) if key in there else None
        after = unsealed(wanted[key]) if key in wanted else None
        # values that look equal now differ in a hidden part
        is_secret = names_password(key) or HIDDEN in (before, after) or before == after
        if is_secret:
            before = None if before is None else HIDDEN
            after = None if after is None else HIDDEN
        yield SettingDrift(unsealed(key), there=before, wanted=after, secret=is_secret)


def _settings_diff(name: str, there: Mapping[str, str], wanted: Mapping[str, str]) -> tuple[str, ...]:
    """A diff with a line for each setting. A secret that changes gets another placeholder, so that the change shows."""
    before = [_setting_line(key, there[key], HIDDEN) for key in sorted(there)]
    after = []
    for key in sorted(wanted):
        placeholder = HIDDEN if there.get(key) == wanted[key] else ANOTHER
        after.append(_setting_line(key, wanted[key], placeholder))
    return _unified_diff(name, before, after)


def _setting_line(key: str, value: str, placeholder: str) -> str:
    public = placeholder if names_password(key) else unsealed(value).replace(HIDDEN, placeholder)
    return f"{unsealed(key)}={public}"


def _text_diff(name: str, there: str, wanted: str) -> tuple[str, ...]:
    before = shown(name, there)
    after = shown_beside(name, wanted, there)
    return _unified_diff(name, before.splitlines(), after.splitlines())


def _unified_diff(name: str, before: list[str], after: list[str]) -> tuple[str, ...]:
    return tuple(line_diff(before, after, f"now/{name}", f"wanted/{name}"))


def _lines(text: str) -> list[str]:
    return [line.strip() for line in text.splitlines() if line.strip()]


def _with_sorted_lines(text: str) -> str:
    return "\n".join(sorted(_lines(text)))


def _unit_drift(there: str, wanted: str) -> Iterator[FileDrift]:
    ignored = {f"Service.{key}" for key in _IGNORED_BY_SYSTEMD.findall(wanted)}
    present = {key: value for key, value in unit_settings(there).items() if key not in ignored}
    settings = tuple(_differences(present, unit_settings(wanted)))
    if not settings:
        return
    yield FileDrift(
        UNIT,
        Kind.DIFFERS,
        restart=any(map(_unit_setting_needs_restart, settings)),
        settings=tuple(map(_with_short_values, settings)),
        diff=_text_diff(UNIT, there, wanted),
    )


def _unit_setting_needs_restart(setting: SettingDrift) -> bool:
    section, _, key = setting.key.partition(".")
    return section == "Service" and key not in _OF_SYSTEMD


def unit_settings(text: str) -> dict[str, str]:
    """`Service.ExecStart` → its value. Values of the same name are joined."""
    settings: dict[str, str] = {}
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
        settings[name] = f"{settings[name]}; {value}" if name in settings else value
    return settings


def _with_short_values(setting: SettingDrift) -> SettingDrift:
    """The setting with long values cut off. The diff has them in full."""

    def shortened(value: str | None) -> str | None:
        if value is None or len(value) <= _LONGEST_VALUE:
            return value
        return value[: _LONGEST_VALUE - 1] + CUT

    return msgspec.structs.replace(setting, there=shortened(setting.there), wanted=shortened(setting.wanted))


def stores_drift(disk: Disk | None) -> tuple[FileDrift, ...]:
    """The key and trust stores that have changed since the server has loaded them."""
    paths = disk.stores.outdated_with(disk.effective) if disk else ()
    settings = tuple(SettingDrift(path, there="as at the start", wanted="as on disk") for path in paths)
    return (FileDrift(STORES, Kind.DIFFERS, restart=True, settings=settings, note=RESTART_RUNS_IT),) if paths else ()


def _release_drift(wanted: WantedFiles, there: Installed, running: str) -> Iterator[FileDrift]:
    release = wanted.release or there.current
    if not release:
        return
    settings = []
    if there.current and there.current != release:
        settings.append(SettingDrift("current", there.current, release))
    if running and Release.read(running) != Release.read(release):
        settings.append(SettingDrift("running", running, release))
    if not settings:
        return

    note = ""
    if there.releases and release not in there.releases:
        note = f"{release} is not installed yet"
    elif there.current == release:
        note = RESTART_RUNS_IT
    yield FileDrift(RELEASE, Kind.DIFFERS, restart=True, settings=tuple(settings), note=note)
