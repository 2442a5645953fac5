"""Checks rendered files by what ZooKeeper would read, so that no template causes a wrong configuration."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

import msgspec

from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role, Server
from zkprov.model.cluster.server_ids import EXTENDED_TYPES, HIGHEST_WITH_TTL, has_extended_types
from zkprov.model.config.dynamic_config import parse_members
from zkprov.model.config.jaas import NAME as JAAS
from zkprov.model.config.java_properties import BYTE_ORDER_MARKS, given_twice
from zkprov.model.config.jvm_flags import flags_of
from zkprov.model.config.starting import start_problems
from zkprov.model.config.zoo_cfg import ZooCfg, parse_zoo_cfg
from zkprov.model.disclosure import names_password, public_value
from zkprov.model.errors import BadInput
from zkprov.model.host.disk_facts import Disk
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.release.release import Release
from zkprov.model.rules import Rule
from zkprov.model.security.sasl import CLIENTS, FIPS, QUORUM, SUPER_USER
from zkprov.model.security.tls_mode import TlsMode

SASL_SETTINGS = frozenset({*QUORUM, *CLIENTS, SUPER_USER, FIPS})
ZOO_CFG = "zoo.cfg"
DYNAMIC = "zoo.cfg.dynamic"
KNOWN = frozenset({ZOO_CFG, DYNAMIC, "myid", "jvm_flags", "logback.xml", "log4j.properties", JAAS})


class Violation(msgspec.Struct, frozen=True):
    """A fault in rendered text.

    `rule`: the rule that it breaks, such as `R5`, or `files` for a broken file
    `place`: file:line
    """

    rule: str
    place: str
    reason: str

    def __str__(self) -> str:
        return f"{self.rule}: {self.place}: {self.reason}"


def joiner_list(live: Members, server: Server) -> Members:
    """The configuration with which a joiner starts (R5)."""
    return live.with_server(server.with_role(Role.OBSERVER)).at_version(0)


def check_rendered_files(
    files: Mapping[str, str],
    *,
    wish: Members,
    server_id: int,
    host: InventoryHost,
    release: Release,
    live: Disk | None = None,
    joiner: bool = True,
) -> tuple[Violation, ...]:
    """All faults in `files` (name → text); empty if they may be installed.

    A broken file is a fault, never an exception.

    `wish`: the configuration that is meant for a new server
    `live`: the disk of a server that has a configuration, and must keep it
    `joiner`: whether the server joins a running ensemble (R5); False for first servers and members
    """
    listed = live if live is not None and live.acting is not None and live.acting.members.servers else None
    expected = _Expected(wish, server_id, host, release, listed, joiner and listed is None)
    return tuple(_violations(files, expected))


class _Expected(msgspec.Struct, frozen=True):
    """What the files must say."""

    wish: Members
    server_id: int
    host: InventoryHost
    release: Release
    live: Disk | None
    joiner: bool


def _violations(files: Mapping[str, str], expected: _Expected) -> Iterator[Violation]:
    server_id = expected.server_id
    host = expected.host
    live = expected.live
    own = expected.wish.get(server_id)
    if expected.joiner and (own is None or own.votes):
        yield Violation(
            Rule.EMPTY_JOINER,
            DYNAMIC,
            f"a joiner must be an observer in its own configuration; server {server_id} is {own.role if own else 'not in it'}",
        )
    for name in sorted(files.keys() - KNOWN):
        yield Violation(
            Rule.EMPTY_JOINER if "initialize" in name else "files", name, "no template may create this file"
        )
    if files.get("myid", "").strip() != str(server_id) or not re.fullmatch(r"[0-9]+\n?", files.get("myid", "")):
        yield Violation("files", "myid", f"must contain only {server_id}")
    if ZOO_CFG not in files:
        yield Violation("files", ZOO_CFG, "missing")
        return
    if files[ZOO_CFG].startswith(BYTE_ORDER_MARKS):
        yield Violation("files", f"{ZOO_CFG}:1", "starts with a byte order mark, which hides the first setting")
    try:
        cfg = parse_zoo_cfg(files[ZOO_CFG], ZOO_CFG)
    except BadInput as bad:
        yield Violation(Rule.LIVE_CONFIG, bad.place, bad.problem)
        return
    yield from _starts(files, cfg, expected)
    yield from _settings(cfg, host, expected.release, live)
    yield from _lists(files, cfg, expected)
    yield from _client(cfg, host, own, live)
    yield from _flags(files.get("jvm_flags", ""))
    yield from _sasl(files, host)


def _sasl(files: Mapping[str, str], host: InventoryHost) -> Iterator[Violation]:
    """Check the SASL files. A server without passwords does not start, or accepts no login."""
    if not host.has_sasl:
        return
    if not files.get(JAAS):
        yield Violation("files", JAAS, "missing, but SASL is enabled")
    missing = [f for f in host.flags[len(host.jvm_flags) :] if f not in files.get("jvm_flags", "").split()]
    for flag in missing if not host.start_command else []:
        yield Violation("files", "jvm_flags", f"{flag} is missing: the template must write all of host.flags")


def _starts(files: Mapping[str, str], cfg: ZooCfg, expected: _Expected) -> Iterator[Violation]:
    """Check whether the server starts with these files.

    Uses the intended configuration, because a wrong one is a fault of its own.
    """
    members = expected.live.acting.members if expected.live is not None and expected.live.acting else expected.wish
    flags = flags_of(files.get("jvm_flags", "").splitlines()).settings
    for problem in start_problems(cfg, members, expected.server_id, flags):
        if problem.stops(expected.release):
            yield Violation("files", problem.place, problem.reason)
    is_observer = expected.server_id in expected.wish.observers
    if not is_observer and expected.server_id > HIGHEST_WITH_TTL and has_extended_types({**flags, **cfg.settings}):
        what = f"with {EXTENDED_TYPES}, a server cannot lead if its id is above {HIGHEST_WITH_TTL}"
        yield Violation("files", "myid", what)


def _settings(cfg: ZooCfg, host: InventoryHost, release: Release, live: Disk | None) -> Iterator[Violation]:
    for earlier, later in given_twice(cfg.lines):
        yield Violation(
            "files", f"{ZOO_CFG}:{later.number}", f"{later.key} is there twice, first in line {earlier.number}"
        )
    dynamic = live is None or "dynamicConfigFile" in live.settings
    kept = {} if live is None or dynamic else live.settings
    path = "this is the path in the inventory"
    rules = [  # setting, its value, ZooKeeper's default, rule, reason
        ("dataDir", host.data_dir, "", Rule.EMPTY_JOINER, path),
        ("dataLogDir", host.data_log_dir or host.data_dir, host.data_dir, Rule.EMPTY_JOINER, path),
        ("standaloneEnabled", "false", "true", Rule.ONE_QUORUM, "a server that may run alone can be a second leader"),
        (
            "reconfigEnabled",
            "true",
            "false",
            Rule.DYNAMIC_CONFIG,
            "this must not change between static and dynamic configuration",
        ),
    ]
    if release.has_autocreate:
        rules.append(("db.autocreate", "false", "true", Rule.EMPTY_JOINER, "an empty server must not vote"))
    for key, value, default, rule, why in rules:
        wanted = value if dynamic or key not in ("standaloneEnabled", "reconfigEnabled") else kept.get(key, default)
        found = cfg.settings.get(key, default)
        if found.lower() != wanted.lower() if wanted in ("true", "false") else found != wanted:
            yield _wrong_value(cfg, key, rule, wanted, found, why)
    for key, wanted in host.posture_settings.items():
        if (found := cfg.settings.get(key, "")) != wanted:
            yield _wrong_value(cfg, key, "files", wanted, found, _why(key, host))
    for key, rule in (("version", Rule.LIVE_CONFIG), ("oraclePath", Rule.ONE_QUORUM)):
        if key in cfg.settings:
            yield Violation(rule, f"{ZOO_CFG}:{cfg.line_of(key)}", f"{key} must not be set: it influences elections")


def _wrong_value(cfg: ZooCfg, key: str, rule: str, wanted: str, found: str, why: str) -> Violation:
    text = f"{key} must be {wanted}, not {public_value(key, found) or 'unset'}: {why}"
    return Violation(rule, f"{ZOO_CFG}:{cfg.line_of(key) or 1}", text)


def _why(setting: str, host: InventoryHost) -> str:
    if setting in SASL_SETTINGS:
        on = [f"zkprov_{s}" for s in ("quorum_sasl", "client_sasl") if getattr(host, s)]
        return f"because of {' and '.join(on)}"
    return f"zkprov_posture is {host.posture}"


def _lists(files: Mapping[str, str], cfg: ZooCfg, expected: _Expected) -> Iterator[Violation]:
    live = expected.live
    pointer = cfg.dynamic_config_file
    place = f"{ZOO_CFG}:{cfg.line_of('dynamicConfigFile') or cfg.list_line or 1}"
    wanted = live.settings.get("dynamicConfigFile") if live else f"{expected.host.config_dir}/{DYNAMIC}"
    if pointer != wanted:
        yield Violation(
            Rule.LIVE_CONFIG, place, f"dynamicConfigFile must be {wanted or 'unset'}, not {pointer or 'unset'}"
        )
    if live is not None and live.acting is not None:
        if DYNAMIC in files:
            yield Violation(
                Rule.LIVE_CONFIG,
                DYNAMIC,
                "a server that has a configuration keeps it, so this file must not be written again",
            )
        if wanted is None and (cfg.static is None or not cfg.static.same_list(live.acting.as_written)):
            yield Violation(
                Rule.LIVE_CONFIG,
                place,
                f"the server lines must stay as they are in {live.acting.source}: {live.acting.members}",
            )
        return
    if cfg.static is not None:
        yield Violation(Rule.LIVE_CONFIG, place, "server lines belong into the dynamic file, not into zoo.cfg")
    try:
        found = parse_members(files.get(DYNAMIC, ""), DYNAMIC, 0)
    except BadInput as bad:
        yield Violation(Rule.LIVE_CONFIG, bad.place, bad.problem)
        return
    if not found.same_list(expected.wish):
        difference = _difference(expected.wish, found)
        yield Violation(Rule.LIVE_CONFIG, DYNAMIC, f"the members must be {expected.wish}, not {found}: {difference}")


def _difference(wish: Members, found: Members) -> str:
    for server_id in sorted(wish.ids | found.ids):
        wanted = wish.get(server_id)
        given = found.get(server_id)
        if wanted is None or given is None or wanted.canonical != given.canonical:
            return f"server.{server_id} must be {wanted.value if wanted else 'absent'}, not {given.value if given else 'absent'}"
    return "groups or weights differ"


def _client(cfg: ZooCfg, host: InventoryHost, own: Server | None, live: Disk | None) -> Iterator[Violation]:
    port = cfg.settings.get("clientPort")
    place = f"{ZOO_CFG}:{cfg.line_of('clientPort') or 1}"
    kept = live.acting.members.get(own.id) if live and live.acting and own else own
    if kept is not None and kept.client is not None:
        if port is not None and port != str(kept.client.port):
            yield Violation("files", place, f"clientPort must be {kept.client.port}, as in the server line, not {port}")
        if live is None and kept.client.port != host.client_port:
            yield Violation("files", DYNAMIC, f"the client port must be {host.client_port}, as in the inventory")
        return
    wanted = None if host.posture is TlsMode.TLS_ONLY else str(host.client_port)
    wanted = live.settings.get("clientPort") if live else wanted
    if port != wanted:
        yield Violation("files", place, f"clientPort must be {wanted or 'unset'}, not {port or 'unset'}")


def _flags(text: str) -> Iterator[Violation]:
    for number, flag in enumerate(text.splitlines(), 1):
        key = re.match(r"-D([^=\s]+)=", flag)
        if key and names_password(key[1]):
            yield Violation(
                "files", f"jvm_flags:{number}", f"-D{key[1]}: all users of the host can see this secret with `ps`"
            )
        elif flag and not flag.startswith("-"):
            yield Violation("files", f"jvm_flags:{number}", "not a JVM flag: it does not begin with -")
