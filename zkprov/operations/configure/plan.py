"""Compares each host with the templates and variables, and orders the restarts that this needs."""

from __future__ import annotations

from collections.abc import Sequence
from enum import StrEnum

import msgspec

from zkprov.checks.changes.leader_handover import leader_in
from zkprov.checks.cluster.server_reports import leads, member_at, reports_mode
from zkprov.checks.cluster.topology import ServerStanding, Topology
from zkprov.checks.health import Condition, Health
from zkprov.model.cluster.server import Server
from zkprov.model.config.java_properties import entry
from zkprov.model.config.zoo_cfg import SUPER_DIGEST
from zkprov.model.errors import BadInput
from zkprov.model.exit_codes import ExitCode
from zkprov.model.host.installed import Installed
from zkprov.model.inventory.adopted_settings import may_be_adopted
from zkprov.model.inventory.hosts import SUPER_PASSWORD, InventoryHost
from zkprov.model.release.release import Release
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.model.survey.facts import Fact, ServerFacts
from zkprov.operations.configure.diff import (
    MY_ID,
    RELEASE,
    RESTART_RUNS_IT,
    ZOO_CFG,
    FileDrift,
    WantedFiles,
    drift_of,
    settings_in,
)
from zkprov.plan.plan import Refusal
from zkprov.plan.refusals import AGAIN


class Place(StrEnum):
    """What a host is to the ensemble."""

    OBSERVER = "observer"
    FOLLOWER = "follower"
    VOTER = "voter"  # it does not report whether it leads
    LEADER = "leader"
    NO_MEMBER = "no member"


ORDER = (Place.OBSERVER, Place.FOLLOWER, Place.VOTER, Place.LEADER, Place.NO_MEMBER)
"""The order of restarts. The restart of a leader costs an election, so it comes last."""


NEVER_LAID = frozenset({RELEASE, MY_ID})
"""What `zkprov restart` does not write: `zkprov upgrade` changes releases, and an operator must look at a wrong id."""


class ComparedHost(msgspec.Struct, frozen=True):
    """One host with the files that it should have, and those that it has.

    `wanted`: None if no file may be written there; `refused` then names the rules
    `digest_unknown`: whether its zoo.cfg has a super user's digest that zkprov cannot write without the password
    """

    host: InventoryHost
    member: Server | None
    facts: ServerFacts | None
    there: Fact[Installed]
    wanted: WantedFiles | None
    refused: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    digest_unknown: bool = False


class HostDrift(msgspec.Struct, frozen=True):
    """How one host differs.

    `order`: the number of its restart, from 1; None if it needs none
    `unread`: why some files are unknown
    `digest_unknown`: whether a new zoo.cfg would lose the super user's digest, because the password is not given
    """

    host: str
    id: int | None
    place: Place
    order: int | None
    files: tuple[FileDrift, ...]
    bare: bool = False
    refused: tuple[str, ...] = ()
    unread: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    digest_unknown: bool = False

    @property
    def restart(self) -> bool:
        return self.order is not None

    @property
    def laid(self) -> tuple[str, ...]:
        """The files that a restart writes."""
        return tuple(f.file for f in self.files if f.file not in NEVER_LAID)

    @property
    def remaining(self) -> tuple[FileDrift, ...]:
        """The differences that remain after `zkprov restart --config`."""
        return tuple(f for f in self.files if f.file in NEVER_LAID and f.note != RESTART_RUNS_IT)

    @property
    def helped(self) -> bool:
        """Whether `zkprov restart --config` corrects any difference."""
        return self.restart and len(self.remaining) < len(self.files)


class Drift(msgspec.Struct, frozen=True):
    """How the hosts differ: members in the order of their restarts, then the other hosts.

    `condition`, `headline`, `spare`: the state of the ensemble, as in `zkprov status`
    `beside`: members that are not in the inventory
    """

    ensemble: str
    condition: Condition
    headline: str
    spare: int
    leader: int | None
    hosts: tuple[HostDrift, ...]
    beside: tuple[int, ...] = ()

    @property
    def differs(self) -> bool:
        return any(h.files for h in self.hosts)

    @property
    def unread(self) -> bool:
        """Whether some files are unknown. Then there may be more differences than were found."""
        return any(h.unread for h in self.hosts)

    @property
    def refused(self) -> bool:
        return any(h.refused for h in self.hosts)

    @property
    def restarts(self) -> tuple[HostDrift, ...]:
        return tuple(h for h in self.hosts if h.restart)


def files_to_write(drift: Drift) -> dict[str, tuple[str, ...]] | Refusal:
    """Host → the files that its restart must write, or none if a restart is enough; or a refusal."""
    ways = (
        Suggestion("zkprov plan configure --diff", "shows what differs"),
        Suggestion("zkprov restart --config", AGAIN),
    )
    refused = tuple(f"{h.host}: {why}" for h in drift.hosts for why in h.refused)
    if refused:
        headline = "a generated configuration file breaks a rule."
        return Refusal(refused[0].split(": ")[1], headline, refused, ways)
    unread = tuple(f"{h.host}: {why}" for h in drift.hosts for why in h.unread if h.place is not Place.NO_MEMBER)
    if unread:
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            "some files of a host could not be read.",
            unread,
            ways,
            exit_code=ExitCode.NOT_HEALTHY,
        )
    if losing := [h.host for h in drift.restarts if h.digest_unknown and ZOO_CFG in h.laid]:
        evidence = (f"{', '.join(losing)}: zoo.cfg has {SUPER_DIGEST}, and its password is not given",)
        give = ("", f"set {SUPER_PASSWORD}, or the digest in zkprov_settings")
        return Refusal(
            Rule.NONE,
            "a new zoo.cfg would lose the super user.",
            evidence,
            (give, ways[1]),
            exit_code=ExitCode.WRONG_USAGE,
        )
    found = {h.host: h.laid for h in drift.restarts if h.helped}
    return _not_by_restart(drift) if drift.restarts and not found else found


def remaining_differences(drift: Drift) -> tuple[str, ...]:
    """What still differs after `zkprov restart --config`, though it matters to the server; a line for each host."""
    return tuple(f"{h.host}: {'; '.join(map(str, h.remaining))}" for h in drift.restarts if h.remaining)


def _not_by_restart(drift: Drift) -> Refusal:
    """The refusal if servers need a restart, but only for what `zkprov restart` does not change."""
    remaining = [f for h in drift.restarts for f in h.remaining]
    ways = []
    releases = {(s.there or "", s.wanted or "") for f in remaining if f.file == RELEASE for s in f.settings}
    if releases:
        commands = {f"zkprov {'downgrade' if _is_older(new, old) else 'upgrade'} --to {new}" for old, new in releases}
        ways += [(command, "changes the release") for command in sorted(commands)]
        ways += [("", "or correct zkprov_release in the inventory")]
    if any(f.file == MY_ID for f in remaining):
        ways.append(Suggestion("zkprov check", "says how to correct the id"))
    return Refusal(
        Rule.NONE,
        "a restart does not correct what differs.",
        remaining_differences(drift),
        tuple(ways),
        exit_code=ExitCode.NOT_HEALTHY,
    )


def _is_older(release: str, than: str) -> bool:
    one = Release.read(release)
    other = Release.read(than)
    return one is not None and other is not None and one < other


def member_on(topology: Topology, host: InventoryHost) -> Server | None:
    """The member on a host: by what its server answers, otherwise by the address in the inventory.

    The configuration may have a name where the inventory has an address.
    """
    live = topology.live
    facts = topology.survey.by_name(host.name)
    if live is None:
        return None
    answers = facts is not None and topology.standing.get(facts.name) is ServerStanding.MEMBER
    found = member_at(live, facts) if answers and facts is not None else None
    return found or next((s for s in live.servers if host.is_server(s)), None)


def with_present_digest(seen: ComparedHost) -> ComparedHost:
    """The host with the super user's digest among its wanted files, if an adoption may have written it.

    Without the password, zkprov's templates have none. A certificate or SASL may have replaced that super user.
    """
    host = seen.host
    wanted = seen.wanted
    there = seen.there.value
    if wanted is None or there is None or not may_be_adopted(host) or host.super_dn or host.client_sasl:
        return seen
    try:
        present = settings_in(there.files.get(ZOO_CFG, "")).get(SUPER_DIGEST)
    except BadInput:
        return seen
    if present is None or SUPER_DIGEST in settings_in(wanted.files[ZOO_CFG]):
        return seen
    files = {**wanted.files, ZOO_CFG: f"{wanted.files[ZOO_CFG]}\n{entry(SUPER_DIGEST, present)}\n"}
    return msgspec.structs.replace(seen, wanted=msgspec.structs.replace(wanted, files=files), digest_unknown=True)


def configure_plan(health: Health, seen: Sequence[ComparedHost], *, hosts: Sequence[InventoryHost]) -> Drift:
    """Compare the hosts in `seen`. `hosts`: all hosts of the inventory.

    Only the live configuration says who is a member, never the inventory (R10).
    """
    live = health.topology.live
    rows = sorted(
        (_row(with_present_digest(s)) for s in seen),
        key=lambda r: (ORDER.index(r.place), r.id is None, r.id or 0, r.host),
    )
    numbered: list[HostDrift] = []
    count = 0
    for row in rows:
        restart = row.place is not Place.NO_MEMBER and any(f.restart for f in row.files)
        count += restart
        numbered.append(msgspec.structs.replace(row, order=count if restart else None))
    return Drift(
        health.topology.survey.ensemble,
        health.condition,
        health.headline,
        health.spare,
        leader_in(health),
        tuple(numbered),
        tuple(sorted((live.ids if live else set()) - {m.id for h in hosts if (m := member_on(health.topology, h))})),
    )


def _row(seen: ComparedHost) -> HostDrift:
    there = seen.there.value
    running = seen.facts.srvr.value.release if seen.facts and seen.facts.srvr.value else ""
    bare = there is not None and seen.member is None and not there.files and not there.unread
    known = there is not None and seen.wanted is not None and not bare
    files = drift_of(seen.wanted, there, running=running) if known and seen.wanted and there else ()
    return HostDrift(
        seen.host.name,
        seen.member.id if seen.member else seen.host.id,
        _place(seen),
        None,
        files,
        bare,
        seen.refused,
        tuple(_why_unread(seen)),
        (*seen.notes, *(_notes(seen, there) if there and not bare else ())),
        seen.digest_unknown,
    )


def _place(seen: ComparedHost) -> Place:
    if seen.member is None:
        return Place.NO_MEMBER
    if not seen.member.votes:
        return Place.OBSERVER
    if seen.facts is None or not reports_mode(seen.facts):
        return Place.VOTER
    return Place.LEADER if leads(seen.facts) else Place.FOLLOWER


def _why_unread(seen: ComparedHost) -> list[str]:
    there = seen.there.value
    if there is None:
        return [seen.there.detail or str(seen.there.outcome)]
    unit = there.unit.problem if there.unit and seen.wanted and seen.wanted.unit is not None else ""
    return [f"{name}: {why}" for name, why in there.unread.items()] + ([f"unit: {unit}"] if unit else [])


def _notes(seen: ComparedHost, there: Installed) -> list[str]:
    notes = []
    if seen.member is not None and seen.host.id not in (None, seen.member.id):
        notes.append(f"zkprov_id is {seen.host.id}, but the server has id {seen.member.id}, which counts (R10)")
    if seen.digest_unknown:
        notes.append(f"the super user's digest is not compared, because {SUPER_PASSWORD} is not set")
    if there.unit is not None and there.unit.manual_drop_ins:
        notes.append(f"manual changes of the unit are kept: {', '.join(there.unit.manual_drop_ins)}")
    if there.unit is not None and there.unit.stale:
        notes.append("systemd has not read the changed unit yet: systemctl daemon-reload")
    if seen.facts is not None and seen.member is not None and not seen.facts.serving:
        notes.append("its server does not answer")
    return notes
