"""Checks rendered files by what ZooKeeper would read, so that no template causes a wrong configuration."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple

import msgspec

from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import WILDCARDS, Role, Server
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

SASL_SETTINGS = frozenset({*QUORUM, *CLIENTS, SUPER_USER, FIPS})
ZOO_CFG = "zoo.cfg"
DYNAMIC = "zoo.cfg.dynamic"
KNOWN = frozenset({ZOO_CFG, DYNAMIC, "myid", "jvm_flags", "logback.xml", "log4j.properties", JAAS})


class Violation(msgspec.Struct, frozen=True):
    """A fault in rendered text.

    `rule`: the rule that it breaks, such as `R5`, or `files` for a broken file
    `place`: file:line
    """

    rule: Rule
    place: str
    reason: str

    def __str__(self) -> str:
        return f"{self.rule}: {self.place}: {self.reason}"


def joiner_config(live: Members, server: Server) -> Members:
    """The configuration with which a joiner starts (R5)."""
    return live.with_server(server.with_role(Role.OBSERVER)).at_version(0)


def check_rendered_files(  # noqa: PLR0913 - keywords, one for each field of `_Expected`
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
    has_config = live is not None and live.start_config is not None and bool(live.start_config.members.servers)
    expected = _Expected(
        wish=wish,
        server_id=server_id,
        host=host,
        release=release,
        live=live if has_config else None,
        joiner=joiner and not has_config,
    )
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
        broken = Rule.EMPTY_JOINER if "initialize" in name else Rule.FILES
        yield Violation(broken, name, "no template may create this file")
    my_id = files.get("myid", "")
    if my_id.strip() != str(server_id) or not re.fullmatch(r"[0-9]+\n?", my_id):
        yield Violation(Rule.FILES, "myid", f"must contain only {server_id}")
    if ZOO_CFG not in files:
        yield Violation(Rule.FILES, ZOO_CFG, "missing")
        return
    if files[ZOO_CFG].startswith(BYTE_ORDER_MARKS):
        yield Violation(Rule.FILES, f"{ZOO_CFG}:1", "starts with a byte order mark, which hides the first setting")
    try:
        cfg = parse_zoo_cfg(files[ZOO_CFG], ZOO_CFG)
    except BadInput as error:
        yield Violation(Rule.LIVE_CONFIG, error.place, error.problem)
        return
    yield from _check_start(files, cfg, expected)
    yield from _check_settings(cfg, host, expected.release, live)
    yield from _check_members(files, cfg, expected)
    yield from _check_client_port(cfg, host, own, live)
    yield from _check_jvm_flags(files.get("jvm_flags", ""))
    yield from _check_sasl(files, host)


def _check_sasl(files: Mapping[str, str], host: InventoryHost) -> Iterator[Violation]:
    """Check the SASL files. A server without passwords does not start, or accepts no login."""
    if not host.has_sasl:
        return
    if not files.get(JAAS):
        yield Violation(Rule.FILES, JAAS, "missing, but SASL is enabled")
    if host.start_command:
        return
    rendered = files.get("jvm_flags", "").split()
    for flag in host.flags[len(host.jvm_flags) :]:
        if flag not in rendered:
            yield Violation(Rule.FILES, "jvm_flags", f"{flag} is missing: the template must write all of host.flags")


def _check_start(files: Mapping[str, str], cfg: ZooCfg, expected: _Expected) -> Iterator[Violation]:
    """Check whether the server starts with these files.

    Uses the intended configuration, because a wrong one is a fault of its own.
    """
    members = (
        expected.live.start_config.members
        if expected.live is not None and expected.live.start_config
        else expected.wish
    )
    flags = flags_of(files.get("jvm_flags", "").splitlines()).settings
    for problem in start_problems(cfg, members, expected.server_id, flags):
        if problem.stops(expected.release):
            yield Violation(Rule.FILES, problem.place, problem.reason)
    is_observer = expected.server_id in expected.wish.observers
    if not is_observer and expected.server_id > HIGHEST_WITH_TTL and has_extended_types({**flags, **cfg.settings}):
        what = f"with {EXTENDED_TYPES}, a server cannot lead if its id is above {HIGHEST_WITH_TTL}"
        yield Violation(Rule.FILES, "myid", what)


def _check_settings(cfg: ZooCfg, host: InventoryHost, release: Release, live: Disk | None) -> Iterator[Violation]:
    for earlier, later in given_twice(cfg.lines):
        yield Violation(
            Rule.FILES, f"{ZOO_CFG}:{later.number}", f"{later.key} is there twice, first in line {earlier.number}"
        )
    for required in _required_settings(host, release, live):
        actual = cfg.settings.get(required.key, required.default)
        is_boolean = required.value in ("true", "false")
        if (actual.lower() if is_boolean else actual) != required.value:
            yield _wrong_value(cfg, required, actual)
    for key, value in host.posture_settings.items():
        actual = cfg.settings.get(key, "")
        if actual != value:
            yield _wrong_value(
                cfg, _Required(key, value, default="", rule=Rule.FILES, why=_why_required(key, host)), actual
            )
    for key, rule in (("version", Rule.LIVE_CONFIG), ("oraclePath", Rule.ONE_QUORUM)):
        if key in cfg.settings:
            yield Violation(rule, f"{ZOO_CFG}:{cfg.line_of(key)}", f"{key} must not be set: it influences elections")


class _Required(NamedTuple):
    """A setting that must have this value. `default`: ZooKeeper's, if zoo.cfg lacks the setting."""

    key: str
    value: str
    default: str
    rule: Rule
    why: str


def _required_settings(host: InventoryHost, release: Release, live: Disk | None) -> Iterator[_Required]:
    in_inventory = "this is the path in the inventory"
    yield _Required("dataDir", host.data_dir, default="", rule=Rule.EMPTY_JOINER, why=in_inventory)
    log_dir = host.data_log_dir or host.data_dir
    yield _Required("dataLogDir", log_dir, default=host.data_dir, rule=Rule.EMPTY_JOINER, why=in_inventory)

    standalone = "false"
    reconfig = "true"
    if live is not None and "dynamicConfigFile" not in live.settings:
        # a server with a static configuration keeps what it has
        standalone = live.settings.get("standaloneEnabled", "true")
        reconfig = live.settings.get("reconfigEnabled", "false")
    why = "a server that may run alone can be a second leader"
    yield _Required("standaloneEnabled", standalone, default="true", rule=Rule.ONE_QUORUM, why=why)
    why = "this must not change between static and dynamic configuration"
    yield _Required("reconfigEnabled", reconfig, default="false", rule=Rule.DYNAMIC_CONFIG, why=why)

    if release.has_autocreate:
        why = "an empty server must not vote"
        yield _Required("db.autocreate", "false", default="true", rule=Rule.EMPTY_JOINER, why=why)


def _wrong_value(cfg: ZooCfg, required: _Required, actual: str) -> Violation:
    shown = public_value(required.key, actual) or "unset"
    text = f"{required.key} must be {required.value}, not {shown}: {required.why}"
    return Violation(required.rule, _line_in_zoo_cfg(cfg, required.key), text)


def _line_in_zoo_cfg(cfg: ZooCfg, key: str) -> str:
    """The place of a setting; the first line if it is missing."""
    return f"{ZOO_CFG}:{cfg.line_of(key) or 1}"


def _why_required(setting: str, host: InventoryHost) -> str:
    if setting in SASL_SETTINGS:
        variables = {"zkprov_quorum_sasl": host.quorum_sasl, "zkprov_client_sasl": host.client_sasl}
        enabled = [variable for variable, is_set in variables.items() if is_set]
        return f"because of {' and '.join(enabled)}"
    return f"zkprov_posture is {host.posture}"


def _check_members(files: Mapping[str, str], cfg: ZooCfg, expected: _Expected) -> Iterator[Violation]:
    live = expected.live
    pointer = cfg.dynamic_config_file
    place = f"{ZOO_CFG}:{cfg.line_of('dynamicConfigFile') or cfg.list_line or 1}"
    wanted = live.settings.get("dynamicConfigFile") if live else f"{expected.host.config_dir}/{DYNAMIC}"
    if pointer != wanted:
        yield Violation(
            Rule.LIVE_CONFIG, place, f"dynamicConfigFile must be {wanted or 'unset'}, not {pointer or 'unset'}"
        )
    if live is not None and live.start_config is not None:
        if DYNAMIC in files:
            yield Violation(
                Rule.LIVE_CONFIG,
                DYNAMIC,
                "a server that has a configuration keeps it, so this file must not be written again",
            )
        if wanted is None and (cfg.static is None or not cfg.static.same_list(live.start_config.as_written)):
            yield Violation(
                Rule.LIVE_CONFIG,
                place,
                f"the server lines must stay as they are in {live.start_config.source}: {live.start_config.members}",
            )
        return
    if cfg.static is not None:
        yield Violation(Rule.LIVE_CONFIG, place, "server lines belong into the dynamic file, not into zoo.cfg")
    try:
        actual = parse_members(files.get(DYNAMIC, ""), DYNAMIC, 0)
    except BadInput as error:
        yield Violation(Rule.LIVE_CONFIG, error.place, error.problem)
        return
    if not actual.same_list(expected.wish):
        difference = _difference(expected.wish, actual)
        yield Violation(Rule.LIVE_CONFIG, DYNAMIC, f"the members must be {expected.wish}, not {actual}: {difference}")


def _difference(wish: Members, actual: Members) -> str:
    for server_id in sorted(wish.ids | actual.ids):
        wanted = wish.get(server_id)
        rendered = actual.get(server_id)
        if wanted is None or rendered is None or wanted.canonical != rendered.canonical:
            wanted_line = wanted.value if wanted else "absent"
            rendered_line = rendered.value if rendered else "absent"
            return f"server.{server_id} must be {wanted_line}, not {rendered_line}"
    return "groups or weights differ"


def _check_client_port(cfg: ZooCfg, host: InventoryHost, own: Server | None, live: Disk | None) -> Iterator[Violation]:
    port = cfg.settings.get("clientPort")
    place = _line_in_zoo_cfg(cfg, "clientPort")
    kept = live.start_config.members.get(own.id) if live and live.start_config and own else own
    if kept is not None and kept.client is not None:
        if port is not None and port != str(kept.client.port):
            yield Violation(
                Rule.FILES, place, f"clientPort must be {kept.client.port}, as in the server line, not {port}"
            )
        if live is None and kept.client.port != host.listening_port:
            yield Violation(Rule.FILES, DYNAMIC, f"the client port must be {host.listening_port}, as in the inventory")
        return
    listed = host.client_part
    wanted = str(listed.port) if listed else None
    if live is not None:
        wanted = live.settings.get("clientPort")
    if port != wanted:
        yield Violation(Rule.FILES, place, f"clientPort must be {wanted or 'unset'}, not {port or 'unset'}")
    elif live is None and listed and listed.host not in (None, *WILDCARDS, cfg.settings.get("clientPortAddress")):
        yield Violation(Rule.FILES, place, f"clientPortAddress must be {listed.host}")


def _check_jvm_flags(text: str) -> Iterator[Violation]:
    for number, flag in enumerate(text.splitlines(), 1):
        key = re.match(r"-D([^=\s]+)=", flag)
        if key and names_password(key[1]):
            yield Violation(
                Rule.FILES, f"jvm_flags:{number}", f"-D{key[1]}: all users of the host can see this secret with `ps`"
            )
        elif flag and not flag.startswith("-"):
            yield Violation(Rule.FILES, f"jvm_flags:{number}", "not a JVM flag: it does not begin with -")
