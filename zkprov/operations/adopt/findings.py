"""Finds what an existing ensemble lacks before zkprov can change it, and the lines of zoo.cfg that add it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

import msgspec

from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.cluster.server_reports import is_standalone, reported_release
from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gates.configuration import reverted
from zkprov.checks.health import Health
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import WILDCARDS
from zkprov.model.config.dynamic_config import is_list_key
from zkprov.model.config.zoo_cfg import POINTER, RULES, SUPER_DIGEST
from zkprov.model.disclosure import HIDDEN
from zkprov.model.host.disk_facts import Disk
from zkprov.model.host.layout import Layout
from zkprov.model.inventory.adopted_settings import ADMIN_ENABLED, LISTEN_ON_ALL, OPENED, WHITELIST
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.release.release import Release
from zkprov.model.survey.facts import Outcome, ServerFacts, Survey
from zkprov.model.survey.own_line import means_itself

WORDS = ("srvr", "mntr", "conf", "cons")
"""The four-letter words that a survey uses."""
DEFAULT_ADMIN_PORT = "8080"
STAYS_CLOSED = "the server has no AdminServer now, and the new jars would open one"
REASONS = {
    "reconfigEnabled": "R12: changes of members need it",
    "standaloneEnabled": "R1: a standalone server can become a second leader",
    "db.autocreate": "R5: an empty server must not vote",
    WHITELIST: "R8: zkprov checks every server",
    ADMIN_ENABLED: "R8: some checks need the AdminServer",
    SUPER_DIGEST: "zkprov has no right to change members yet",
    LISTEN_ON_ALL: "the server listens on all interfaces now",
}
OWN_LINE = "the other servers get this line, and connect to this address"


class MemberGaps(msgspec.Struct, frozen=True):
    """What one member lacks.

    `settings`: key → value to write to its zoo.cfg, with secrets hidden
    `why`: what else a restart fixes
    """

    id: int
    host: str
    settings: dict[str, str] = {}
    why: tuple[str, ...] = ()

    @property
    def restart(self) -> bool:
        return bool(self.settings or self.why)


class AdoptionGaps(msgspec.Struct, frozen=True):
    """What the ensemble lacks.

    `static`: whether the configuration is static
    `ledger`: whether the ledger is missing
    `right`: why zkprov could not change the members after the adoption either; empty if it could
    `other_password`: whether that is because the members have the digest of another password
    `behind`: members that do not serve, or do not have the configuration of the others on disk
    """

    members: tuple[MemberGaps, ...] = ()
    static: bool = False
    ledger: bool = False
    right: str = ""
    other_password: bool = False
    behind: frozenset[int] = frozenset()
    notes: tuple[str, ...] = ()

    @property
    def restarts(self) -> tuple[MemberGaps, ...]:
        return tuple(m for m in self.members if m.restart)

    @property
    def lines(self) -> tuple[str, ...]:
        """What is missing and on which hosts, in words."""
        found: dict[str, list[str]] = defaultdict(list)
        for member in self.members:
            for key, value in member.settings.items():
                why = OWN_LINE if is_list_key(key) else REASONS.get(key, "")
                why = STAYS_CLOSED if (key, value) == (ADMIN_ENABLED, "false") else why
                reason = f" ({why})" if why else ""
                found[f"{key}={value} in zoo.cfg{reason}"].append(member.host)
            for why in member.why:
                found[why].append(member.host)
        said = [f"{what}: {', '.join(hosts)}" for what, hosts in found.items()]
        return (*said, *(["the ledger (/zkprov)"] if self.ledger else []))


def members_behind(topology: Topology) -> frozenset[int]:
    """The members to restart first: they do not serve, or have the live members on disk without the version.

    A member without the version was not restarted with `reconfigEnabled`, or another program has
    rewritten its zoo.cfg.
    """
    live = topology.live
    if live is None:
        return frozenset()
    return frozenset(
        s.id for s in live.servers if (f := topology.member(s.id)) is None or not f.serving or _reverted(f, live)
    )


def _reverted(facts: ServerFacts, live: Members) -> bool:
    disk = facts.disk.value
    return (
        disk is not None and disk.acting is not None and reverted(disk, live) and disk.acting.members.same_servers(live)
    )


def find_gaps(
    health: Health,
    inventory: Inventory,
    *,
    no_right: str = "",
    with_password: bool = False,
    layouts: Mapping[str, Layout] | None = None,
) -> AdoptionGaps:
    """What the ensemble lacks.

    `no_right`: why zkprov cannot change the members now; empty if it can
    `with_password`: whether the super user's password is known
    `layouts`: host → how its server is started, for members whose jars the adoption may change
    """
    topology = health.topology
    live = health.topology.live
    if live is None:
        return AdoptionGaps()
    late = members_behind(topology)
    static = not live.version
    members = []
    notes = list[str]()
    right = "" if with_password else no_right
    disks = {f.name: d for f in topology.members if (d := f.disk.value) is not None}
    # a digest that an earlier attempt wrote is not active until the members restart
    known = all(SUPER_DIGEST in d.settings and not (static and d.reconfig_enabled) for d in disks.values())
    other_password = bool(no_right) and with_password and known
    if other_password:
        right = f"the given password does not match {SUPER_DIGEST} in zoo.cfg of {', '.join(disks)}"
    for server in live.servers:
        facts = topology.member(server.id)
        host = inventory.host(facts.name) if facts is not None else None
        disk = facts.disk.value if facts is not None else None
        if facts is None or disk is None or host is None:
            members.append(MemberGaps(server.id, facts.name if facts is not None else str(server.id)))
            continue
        settings = missing_settings(server.id, host, disk, reported_release(facts), _words(facts, disk))
        if layouts and host.name in layouts and _would_open_admin_server(host, disk, layouts[host.name]):
            settings[ADMIN_ENABLED] = "false"
        if no_right and with_password and SUPER_DIGEST not in disk.settings:
            settings[SUPER_DIGEST] = HIDDEN
        why = tuple(_reasons(server.id, facts, disk, static, late))
        members.append(MemberGaps(server.id, host.name, settings, why))
        admin = (
            host.admin_port is not None and facts.zabstate.value is None and _has_admin(disk, reported_release(facts))
        )
        # no line in zoo.cfg can fix this; a standalone server never answers that command
        if admin and facts.serving and not is_standalone(facts):
            what = f"its AdminServer does not answer ({facts.zabstate})"
            notes.append(f"{host.name}: {what}; check zkprov_admin_port and zkprov_admin_address")
    notes += _overridden_flags(members, disks)
    seen = {f.name for f in topology.members}
    if without := ", ".join(h.name for h in inventory.hosts if h.admin_port is None and h.name in seen):
        notes.append(f"digests are not compared, because there is no AdminServer (zkprov_admin_port: 0): {without}")
    return AdoptionGaps(tuple(members), static, ledger_in(topology) is None, right, other_password, late, tuple(notes))


def _overridden_flags(members: Sequence[MemberGaps], disks: Mapping[str, Disk]) -> Iterator[str]:
    """Notes about JVM flags that the new lines of zoo.cfg override."""
    for key in (SUPER_DIGEST, WHITELIST):
        flags = {m.host: disks[m.host].flags for m in members if key in m.settings}
        if hosts := ", ".join(name for name, seen in flags.items() if seen is not None and key in seen.settings):
            yield f"{hosts}: the flag -Dzookeeper.{key} no longer counts, because zoo.cfg overrides it"
        elif flags and key == SUPER_DIGEST:
            # a flag with a secret never leaves its host
            yield "only if you have set a superDigest as a JVM flag: the new one in zoo.cfg replaces it"
        elif any(seen is None or seen.unseen for seen in flags.values()):
            yield f"only if you have set {key} as a JVM flag: the new one in zoo.cfg replaces it"


def known_settings(
    wished: Mapping[int, Mapping[str, str]], hosts: Mapping[int, str], survey: Survey, inventory: Inventory
) -> dict[int, dict[str, str]]:
    """Id → the settings that an adoption writes, with values from the inventory or the member's zoo.cfg, or fixed ones.

    `wished`: id → the settings that a plan names; its values are not used
    `hosts`: id → host

    Raises ValueError for a setting that no adoption writes.
    """
    found: dict[int, dict[str, str]] = {}
    for server_id, names in wished.items():
        host = inventory.host(hosts.get(server_id, ""))
        facts = survey.by_name(host.name) if host is not None else None
        disk = facts.disk.value if facts is not None else None
        if host is None:
            raise ValueError(f"it writes zoo.cfg of server {server_id}, which it does not restart")
        known = {
            **RULES,
            WHITELIST: _whitelist(_allowed_words(disk) if disk is not None else ()),
            SUPER_DIGEST: HIDDEN,
            ADMIN_ENABLED: "true" if host.admin_port else "false",
            "admin.serverPort": str(host.admin_port or ""),
            "admin.serverAddress": host.admin_address or "",
            LISTEN_ON_ALL: "true",
            **(_line(server_id, disk) if disk is not None else {}),
        }
        if not all(known.get(name) for name in names):
            raise ValueError("it writes settings into zoo.cfg that no adoption writes")
        found[server_id] = {name: known[name] for name in names}
    return found


def missing_settings(
    server_id: int, host: InventoryHost, disk: Disk, release: Release | None, whitelist: Mapping[str, str]
) -> dict[str, str]:
    """The lines that a member's zoo.cfg lacks, except for the super user's digest. `whitelist`: that line, if it is needed."""
    return {
        **_required_settings(disk, release),
        **whitelist,
        **_admin(host, disk, release),
        **_own_line(server_id, disk),
    }


def missing_whitelist(disk: Disk) -> dict[str, str]:
    """A whitelist, if the next start would close a word that a survey uses."""
    allowed = {word.strip() for word in disk.effective.get(WHITELIST, "").split(",")} | {"srvr"}
    return {} if "*" in allowed or allowed.issuperset(WORDS) else {WHITELIST: _whitelist(_allowed_words(disk))}


def _required_settings(disk: Disk, release: Release | None) -> dict[str, str]:
    """The settings that the rules need. An unknown release gets all of them; releases ignore unknown settings."""
    old = release is not None and not release.has_autocreate
    return {
        key: value
        for key, value in RULES.items()
        if disk.settings.get(key, "").strip().lower() != value and not (key == "db.autocreate" and old)
    }


def _own_line(server_id: int, disk: Disk) -> dict[str, str]:
    """The server's own line with its real address, if the file has 0.0.0.0 or loopback.

    A `reconfig` sends this line to all members.
    """
    written = disk.acting.as_written if disk.acting is not None else None
    own = written.get(server_id) if written is not None else None
    if written is None or own is None or not means_itself(own, written):
        return {}
    listens = own.address.host in WILDCARDS and disk.settings.get(LISTEN_ON_ALL, "").lower() != "true"
    return _line(server_id, disk) | ({LISTEN_ON_ALL: "true"} if listens else {})


def _line(server_id: int, disk: Disk) -> dict[str, str]:
    own = disk.acting.members.get(server_id) if disk.acting is not None else None
    return {f"server.{server_id}": own.value} if own is not None else {}


def _allowed_words(disk: Disk) -> tuple[str, ...]:
    return tuple(w.strip() for w in disk.settings.get(WHITELIST, "").split(",") if w.strip())


def _whitelist(allowed: Sequence[str]) -> str:
    return ", ".join((*allowed, *(w for w in OPENED if w not in allowed)))


def _words(facts: ServerFacts, disk: Disk) -> dict[str, str]:
    """A whitelist with the words that are closed now. A JVM flag may have opened others, if zoo.cfg has no whitelist.

    Without one, 3.4 answers all words, but the release that follows it only `srvr`.
    """
    allowed = _allowed_words(disk)
    release = reported_release(facts)
    if release is not None and not release.has_reconfig and WHITELIST not in disk.effective:
        return {WHITELIST: _whitelist(())}
    if disk.written_since and disk.flags is not None and (needed := missing_whitelist(disk)):
        # also if the server still answers them, because another program has written the file since its start
        return needed
    closed = [w for w in WORDS if getattr(facts, w).outcome is Outcome.CLOSED]
    return {} if "*" in allowed or set(closed) <= set(allowed) else {WHITELIST: _whitelist(allowed)}


def _has_admin(disk: Disk, release: Release | None) -> bool:
    default = "true" if release is None or release.has_admin_by_default else "false"
    return disk.effective.get(ADMIN_ENABLED, default).strip().lower() != "false"


def _admin(host: InventoryHost, disk: Disk, release: Release | None) -> dict[str, str]:
    if host.admin_port is None or _has_admin(disk, release):
        return {}
    at = {"admin.serverAddress": host.admin_address} if host.admin_address else {}
    return {ADMIN_ENABLED: "true", "admin.serverPort": str(host.admin_port), **at}


def _would_open_admin_server(host: InventoryHost, disk: Disk, layout: Layout) -> bool:
    """Whether Apache's jars would open a port that is closed now. Debian's jars, and those of 3.4, have no AdminServer."""
    port = disk.effective.get("admin.serverPort", DEFAULT_ADMIN_PORT).strip()
    is_closed = bool(layout.ports) and port not in map(str, layout.ports)
    return not layout.switches and host.admin_port is None and is_closed and _has_admin(disk, None)


def _reasons(server_id: int, facts: ServerFacts, disk: Disk, static: bool, late: frozenset[int]) -> Iterator[str]:
    if static:
        where = "its own file" if POINTER in disk.settings else "zoo.cfg"
        yield f"the configuration in {where} is static (R12)"
    elif server_id in late and not facts.serving:
        alone = ", because it started without reconfigEnabled, which others have"
        yield "the server does not serve" + (alone if not disk.reconfig_enabled else "")
    elif server_id in late:
        yield f"zoo.cfg lacks {POINTER}: the server was not restarted, or another program wrote the file (R10)"
    allowed = _allowed_words(disk)
    closed = [w for w in WORDS if w in allowed and getattr(facts, w).outcome is Outcome.CLOSED]
    if closed:
        yield f"{', '.join(closed)} allowed in zoo.cfg, but closed until a restart"
