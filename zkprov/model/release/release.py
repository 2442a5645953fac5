"""ZooKeeper releases: what each can do, and what `releases.toml` in this folder says about it."""

from __future__ import annotations

import datetime
import pkgutil
import re
import tomllib
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Any

import msgspec

from zkprov.model.errors import BadInput


class _Since:
    """A property of a release: whether it is this one or a newer one."""

    def __init__(self, *first: int) -> None:
        self._first = first

    def __get__(self, release: Release, kind: type[Release]) -> bool:
        return (release.major, release.minor, release.patch) >= self._first


class Release(msgspec.Struct, frozen=True, order=True):
    """A release such as `3.9.5`.

    The rest of a version (a commit, `-beta`, a vendor's numbers) is dropped, because it makes no
    difference here.
    """

    major: int
    minor: int
    patch: int

    has_admin_server = _Since(3, 5, 0)
    has_reconfig = _Since(3, 5, 0)
    """Dynamic configurations and the `reconfig` command."""
    snapshots_as_new_leader = _Since(3, 5, 0)
    """A server takes a snapshot when it wins an election."""
    needs_snapshot = _Since(3, 5, 5)
    """A server that has transactions, but no snapshot, does not start (ZOOKEEPER-2325)."""
    has_autocreate = _Since(3, 6, 0)
    """`db.autocreate=false` keeps an empty server from voting; 3.5 ignores it."""
    has_digests = _Since(3, 6, 0)
    """Digests of the data: AdminServer `hash`, `zk_digest_mismatches_count`."""
    has_multi_address = _Since(3, 6, 0)
    """Several addresses of one server, separated by `|`."""
    has_oracle = _Since(3, 8, 0)
    """`oraclePath`: a file that lets one of two voters elect itself."""

    @classmethod
    def parse(cls, text: str, place: str = "") -> Release:
        """Parse `3.9.5`, `3.9.5-9f1c…` or `3.5.5.7.1.7.0-551`. Raises BadInput for other text."""
        match = re.match(r"([0-9]{1,4})\.([0-9]{1,4})\.([0-9]{1,4})(?![0-9])", text.strip())
        if not match:
            raise BadInput(f"not a ZooKeeper release: {text[:40]!r}", place=place, remedy="write it like 3.9.5")
        return cls(*(int(number) for number in match.groups()))

    @staticmethod
    @lru_cache(maxsize=256)
    def read(text: str) -> Release | None:
        """Like `parse`, but None for text without a release."""
        try:
            return Release.parse(text)
        except BadInput:
            return None

    @property
    def line(self) -> tuple[int, int]:
        """The release line: (3, 9)."""
        return self.major, self.minor

    @property
    def has_admin_by_default(self) -> bool:
        """Whether the AdminServer runs unless zoo.cfg says otherwise; from 3.10 on it needs `admin.enableServer=true`."""
        return self.has_admin_server and self < Release(3, 10, 0)

    @property
    def has_log4j(self) -> bool:
        """Whether it logs with log4j; 3.8 and newer have Logback."""
        return self < Release(3, 8, 0)

    @property
    def compares_names_in_fips_mode(self) -> bool:
        """Whether quorum TLS checks host names in FIPS mode too (CVE-2026-59969; measured on 3.9.7)."""
        return _reached(self, (Release(3, 8, 7), Release(3, 9, 6)))

    @property
    def known(self) -> bool:
        """Whether `releases.toml` covers this release."""
        own_line = TABLE.line_of(self)
        return own_line is not None and self <= own_line.newest

    @property
    def has_known_line(self) -> bool:
        """Whether `releases.toml` covers this release, or an older patch release of its line."""
        return TABLE.line_of(self) is not None

    @property
    def java(self) -> int:
        """The oldest Java that runs it.

        For an unknown release line, the value of the newest known line.
        """
        return (TABLE.line_of(self) or TABLE.lines[-1]).java

    @property
    def allows_membership_changes(self) -> bool:
        """Whether a server with this release may take part in a change of members.

        zkprov reports the release's known problems (`concerns`) even then.
        """
        own_line = TABLE.line_of(self)
        if own_line is None:
            return self > TABLE.lines[-1].newest
        return own_line.membership is not None and self >= own_line.membership

    @property
    def least_advice(self) -> str:
        """What to run at least, for a release that is too old for such changes."""
        own_line = TABLE.line_of(self)
        oldest_of_all = min(line.membership for line in TABLE.lines if line.membership)
        least = own_line.membership if own_line and own_line.membership else oldest_of_all
        return f"changes of members need {least} or newer (recommended: {TABLE.best})"

    def __str__(self) -> str:
        return f"{self.major}.{self.minor}.{self.patch}"


class Line(msgspec.Struct, frozen=True):
    """One release line.

    `newest`: the last release that was checked
    `membership`: the first release whose members zkprov changes; None if there is none
    `java`: the oldest Java that runs the line
    `checked`: date of the check
    """

    newest: Release
    java: int
    checked: datetime.date
    membership: Release | None = None


class Concern(msgspec.Struct, frozen=True):
    """A known problem of some releases.

    `since`: the first affected release of each line; empty if every release before the fix is
        affected
    `fixed_in`: the first fixed release of each line; empty if there is no fix yet
    `refused`: whether zkprov never installs an affected release
    `unless`: a line in zoo.cfg that avoids the problem
    `accept`: the word with which the operator takes the risk
    `checked`: date of the check
    """

    what: str
    issues: tuple[int, ...]
    checked: datetime.date
    since: tuple[Release, ...] = ()
    fixed_in: tuple[Release, ...] = ()
    refused: bool = False
    unless: str = ""
    accept: str = ""

    def concerns(self, release: Release) -> bool:
        """Whether `release` has this problem."""
        return _is_affected(release, self.since, self.fixed_in)

    def spares(self, settings: Mapping[str, str]) -> bool:
        """Whether these settings of zoo.cfg avoid the problem, whatever the release."""
        key, _, value = self.unless.partition("=")
        return bool(key) and settings.get(key, "").strip().lower() == value

    @property
    def ids(self) -> str:
        return ", ".join(f"ZOOKEEPER-{number}" for number in self.issues)

    def __str__(self) -> str:
        if self.unless:
            way_out = f"fine with {self.unless}"
        elif self.fixed_in:
            way_out = "fixed in " + ", ".join(map(str, self.fixed_in))
        else:
            way_out = "no fix yet"
        return f"{self.what} ({self.ids}; {way_out})"


class Vulnerability(msgspec.Struct, frozen=True):
    """A vulnerability that the ZooKeeper project has published.

    `id`: its CVE number
    `since`, `fixed_in`, `checked`: as in `Concern`
    `debian`: the first version of Debian's package that fixes it in an affected release; empty if none is known
    """

    id: str
    what: str
    fixed_in: tuple[Release, ...]
    checked: datetime.date
    since: tuple[Release, ...] = ()
    debian: str = ""

    def affects(self, release: Release) -> bool:
        """Whether Apache's build of `release` has this vulnerability."""
        return _is_affected(release, self.since, self.fixed_in)

    def is_fixed_by_debian(self, release: Release) -> bool:
        """Whether Debian has a package of `release` with the fix."""
        return Release.read(self.debian) == release


def _is_affected(release: Release, since: Sequence[Release], fixed_in: Sequence[Release]) -> bool:
    return (not since or _reached(release, since)) and not _reached(release, fixed_in)


def _reached(release: Release, firsts: Sequence[Release]) -> bool:
    """Whether `release` has reached one of `firsts`.

    It is one of them or newer in the same line, or its line is newer than all of theirs.
    """
    for first in firsts:
        if first.line == release.line:
            return release >= first
    return bool(firsts) and release > max(firsts)


class OneStep(msgspec.Struct, frozen=True, rename={"start": "from", "end": "to"}):
    """An upgrade in one step: from `start` or newer in its line, to `end` or newer in its line.

    `note`: what the operator must consider.
    """

    start: Release
    end: Release
    note: str = ""

    def covers(self, old: Release, new: Release) -> bool:
        return (self.start.line, self.end.line) == (old.line, new.line) and old >= self.start and new >= self.end


class NewDefault(msgspec.Struct, frozen=True):
    """A default that `release` has changed. `releases.toml` explains the fields."""

    release: Release
    setting: str
    before: str
    after: str
    effect: str
    needs_any: tuple[str, ...] = ()
    needs_all: tuple[str, ...] = ()

    def affects(self, settings: Mapping[str, str]) -> bool:
        """Whether a server with these settings uses the feature, and leaves this setting to ZooKeeper."""
        uses_feature = not self.needs_any or any(_holds(condition, settings) for condition in self.needs_any)
        return self.setting not in settings and uses_feature and all(_holds(c, settings) for c in self.needs_all)


def _holds(condition: str, settings: Mapping[str, str]) -> bool:
    key, equals, wanted = condition.removeprefix("not ").partition("=")
    value = settings.get(key, "").strip().lower()
    is_met = value == wanted.lower() if equals else bool(value)
    return is_met != condition.startswith("not ")


class Table(msgspec.Struct, frozen=True):
    """The content of `releases.toml`, with the oldest line first.

    `best` is the release that zkprov recommends.
    """

    best: Release
    lines: tuple[Line, ...]
    problems: tuple[Concern, ...]
    steps: tuple[OneStep, ...]
    vulnerabilities: tuple[Vulnerability, ...] = ()
    defaults: tuple[NewDefault, ...] = ()

    @property
    def checked(self) -> datetime.date:
        """The last day on which the table was compared with ZooKeeper's advisories."""
        return max(vulnerability.checked for vulnerability in self.vulnerabilities)

    def line_of(self, release: Release) -> Line | None:
        return next((line for line in self.lines if line.newest.line == release.line), None)


def table_of(text: str) -> Table:
    """Parse the table from TOML text. Raises `msgspec.ValidationError` for a wrong entry."""
    return msgspec.convert(_with_releases(tomllib.loads(text)), Table)


def _with_releases(value: Any) -> Any:
    """The value with each text such as `3.9.5` replaced by the fields of a `Release`."""
    if isinstance(value, dict):
        return {key: _with_releases(v) for key, v in value.items()}
    if isinstance(value, list):
        return [_with_releases(v) for v in value]
    if isinstance(value, str) and re.fullmatch(r"[0-9]+\.[0-9]+\.[0-9]+", value):
        return msgspec.structs.asdict(Release.parse(value))
    return value


# Python's import system finds this file wherever the package is installed
TABLE = table_of((pkgutil.get_data(__package__, "releases.toml") or b"").decode())
CONCERNS = TABLE.problems


def concerns(release: Release) -> tuple[Concern, ...]:
    """The known problems of `release` that no setting avoids, without those that every release has."""
    return tuple(
        concern
        for concern in CONCERNS
        if concern.concerns(release) and not concern.unless and (concern.since or concern.fixed_in)
    )


def new_defaults(old: Release, new: Release, settings: Mapping[str, str]) -> list[NewDefault]:
    """The defaults that change what a server with these settings does, if it is upgraded in one step."""
    changes: dict[str, NewDefault] = {}
    for change in TABLE.defaults:
        if old < change.release <= new and change.affects(settings):
            before = changes.get(change.setting, change).before
            changes[change.setting] = msgspec.structs.replace(change, before=before)
    return [change for change in changes.values() if change.before != change.after]


def changing_default(setting: str, release: Release | None) -> str:
    """The default of a setting in a release, or else in the recommended one; empty if no release has changed it."""
    changes = [change for change in TABLE.defaults if change.setting == setting]
    reached = [change for change in changes if change.release <= (release or TABLE.best)]
    if reached:
        return reached[-1].after
    return changes[0].before if changes else ""


def why_refused(release: Release) -> Concern | None:
    """Why no ensemble may get `release`; None if it may."""
    return next((concern for concern in CONCERNS if concern.refused and concern.concerns(release)), None)


def why_bound_to_first_leader(release: Release) -> Concern | None:
    """The problem of a `release` that remembers the static configuration of its first leader; None if it does not.

    If such a server is elected, and that configuration lacks its own line, it commits nothing.
    """
    return next((concern for concern in concerns(release) if 3829 in concern.issues), None)


def vulnerabilities(release: Release) -> tuple[Vulnerability, ...]:
    """The published vulnerabilities of Apache's build of `release`, the newest first."""
    return tuple(vulnerability for vulnerability in TABLE.vulnerabilities if vulnerability.affects(release))


def nearest_secure(release: Release) -> Release:
    """The first newer release of the same line that has no known vulnerability; otherwise the recommended one."""
    fixes = {fix for vulnerability in TABLE.vulnerabilities for fix in vulnerability.fixed_in}
    newer = (fix for fix in fixes if fix.line == release.line and fix > release)
    secure = (fix for fix in newer if not vulnerabilities(fix) and why_refused(fix) is None)
    return min(secure, default=TABLE.best)


def release_in_archive_name(archive: str) -> str:
    """The release in a path or URL such as `…/apache-zookeeper-3.9.5-bin.tar.gz`; empty if the name has none."""
    named = re.search(r"apache-zookeeper-([0-9.]+[0-9])-bin", archive)
    return named[1] if named else ""


class DefinedRelease(msgspec.Struct, frozen=True):
    """`source`: the Compose file or unit that names `image`. `release`: the one in the image; empty if the host lacks the image.

    `failed_log`: the file in which a rollback keeps the log of the container that it replaces; empty if that log remains
    """

    source: str
    image: str
    release: str = ""
    failed_log: str = ""
