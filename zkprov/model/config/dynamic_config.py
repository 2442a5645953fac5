"""Reads dynamic configurations as strictly as ZooKeeper does.

Sources (release 3.9.5, and 3.10 for secure client ports): `QuorumPeer.QuorumServer`
(`initializeWithAddressString`, `toString`), `ConfigUtils.getHostAndPort`, `QuorumMaj`,
`QuorumHierarchical`, and `QuorumPeerConfig` (`parseDynamicConfig`, `getVersionFromFilename`,
`writeDynamicConfig`).

ZooKeeper accepts some lines that it never writes. This parser refuses them:

- ids and weights below 0, port 0, a host with blanks, a line without an address, `+5` for a number
- `groupX.1` for `group.1`, and `server.01` next to `server.1`
- a group with a server that has a weight but is no participant; ZooKeeper counts that weight
  towards the group, although the server cannot vote

For all other lines in the tests' tables, a real 3.9.5 server and this parser agreed.
`multiAddress.enabled` is a JVM flag, which this module does not see.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import ClientAddress, Role, Server, ServerAddress
from zkprov.model.cluster.server_ids import id_in
from zkprov.model.config.java_properties import BYTE_ORDER_MARKS, PropertyLine, given_twice, last_wins, scan, trimmed
from zkprov.model.disclosure import public_text
from zkprov.model.errors import InvalidConfig
from zkprov.model.limits import SERVER_LINES

MAX_VERSION = 2**63 - 1
NO_HOST = "localhost"
"""Java turns an empty host name into this, and ZooKeeper prints it."""
_Lines = dict[int, PropertyLine]
FORM = "host:quorumPort:electionPort[:participant|:observer][|…][;[address:]clientPort[;[address:]secureClientPort]]"


class _InvalidValue(ValueError):
    """Why a value is refused. The caller adds the line number. `cause`: see `InvalidConfig`."""

    def __init__(self, why: str, cause: str = "") -> None:
        self.cause = cause or why
        # after a backslash at the end of a line, the quoted value includes the next setting
        super().__init__(public_text(why))


def is_member_key(key: str) -> bool:
    """Whether `key` starts a `server`, `group` or `weight` line, in a dynamic file or in zoo.cfg."""
    return key.startswith(("server.", "group", "weight"))


def parse_server_line(id_text: str, value: str, place: str) -> Server:
    """Parse `server.<id_text>=<value>`. Raises BadInput for what ZooKeeper refuses.

    `value` is what Java properties return: without leading blanks, but with trailing ones, which
    ZooKeeper refuses. `place` is file:line.
    """
    try:
        server_id = _id(id_text)
        parts = _java_split(value, ";")
        if len(parts) > 3:
            raise _InvalidValue(f"more than two `;` in {value!r}; the form is {FORM}", "more than two `;`")
        if not parts or not parts[0]:
            raise _InvalidValue(f"no server address; the form is {FORM}", "no server address")
        address_part, client_part, secure_part = (*parts, "", "")[:3]
        client = _client(client_part) if client_part else None
        secure = _client(secure_part) if secure_part else None
        addresses, role = _addresses_and_role(address_part)
        return Server(server_id, addresses, role=role, client=client, secure=secure)
    except ValueError as error:
        line = "a server line" if id_in(id_text) is None else f"server.{id_text}"
        cause = error.cause if isinstance(error, _InvalidValue) else "invalid host name or port"
        raise InvalidConfig(
            f"server.{id_text}: {error}",
            cause=f"{line}: {cause}",
            place=place,
            remedy=f"ZooKeeper does not start with such a line. Write {FORM}.",
        ) from None


def parse_members(text: str, place: str, version: int | None = None) -> Members:
    """Parse a configuration: a dynamic file, a `.next` file or `/zookeeper/config`.

    `place`: the file or znode
    `version`: None if the text has it in a `version=<hex>` line (0 without one). It is given for a
        dynamic file, whose name has the version. Such a file must not have a `version=` line, as in
        ZooKeeper

    Raises BadInput (with place:line) for what ZooKeeper refuses, for a configuration without
    servers, and for a repeated key. Java uses the last of two equal keys, so a running server may
    have an edited file with repeated keys: `read_members` accepts it.
    """
    lines = scan(text, place)
    for earlier, later in given_twice(lines):
        raise InvalidConfig(
            f"{later.key} is there twice, first in line {earlier.number}",
            cause="a key is there twice",
            place=f"{place}:{later.number}",
            remedy="Keep the correct line; ZooKeeper uses the last one.",
        )
    members = read_members(lines, place, version)
    if not members.servers:
        raise InvalidConfig("no server line", place=place, remedy="A member list has at least one `server.N=` line.")
    return members


def read_members(
    lines: Sequence[PropertyLine], place: str, version: int | None = None, *, others: bool = False
) -> Members:
    """Like `parse_members`, for lines that are already scanned.

    The last of repeated keys counts, and no servers at all is an empty configuration. `others`:
    whether other keys may stand between, as in a static zoo.cfg.
    """
    by_key = last_wins(lines)
    SERVER_LINES.check(sum(map(is_member_key, by_key)), place)

    servers: list[Server] = []
    server_lines: _Lines = {}
    group_lines: _Lines = {}
    weight_lines: _Lines = {}
    for key, line in by_key.items():
        at = f"{place}:{line.number}"
        _check_line_end(key, line, at)
        if key.startswith("server."):
            server = parse_server_line(key.removeprefix("server."), line.value, at)
            _add_line(server_lines, server.id, line, at)
            servers.append(server)
        elif key.startswith("group"):
            _add_line(group_lines, _number_in_key(key, "group", at), line, at)
        elif key.startswith("weight"):
            _add_line(weight_lines, _number_in_key(key, "weight", at), line, at)
        elif key == "version" and version is not None:
            what = "a dynamic file must not contain its version, which is in the file's name"
            raise InvalidConfig(what, place=at, remedy="Remove the line.")
        elif key != "version" and not others:
            raise _foreign_key_error(key, at)

    if version_line := by_key.get("version"):
        version = parse_version(version_line.value, f"{place}:{version_line.number}")
    if servers and not any(server.votes for server in servers):
        first = min(line.number for line in server_lines.values())
        raise InvalidConfig(
            "observers without participants", place=f"{place}:{first}", remedy="A list needs at least one participant."
        )

    plain = Members.of(*servers, version=version or 0)
    if not group_lines and not weight_lines:
        return plain
    return _hierarchical(plain, server_lines, group_lines, weight_lines, place)


def _number_in_key(key: str, kind: str, at: str) -> int:
    """The N of `group.N` or `weight.N`. `kind`: `group` or `weight`."""
    remedy = f"Write {kind}.N=…, N being a number."
    cause = f"a key begins with {kind}, but is not {kind}.N"
    if not key.startswith(f"{kind}."):
        raise InvalidConfig(f"{key}: write {kind}.N", cause=cause, place=at, remedy=remedy)
    try:
        return _id(key.removeprefix(f"{kind}."))
    except _InvalidValue as error:
        raise InvalidConfig(f"{key}: {error}", cause=cause, place=at, remedy=remedy) from None


def _foreign_key_error(key: str, at: str) -> InvalidConfig:
    if key.startswith(BYTE_ORDER_MARKS):
        return InvalidConfig(
            "starts with a byte order mark, which ZooKeeper reads as part of the first key",
            place=at,
            remedy="Save the file without a byte order mark.",
        )
    return InvalidConfig(
        f"{key} does not belong among the server lines",
        cause="the dynamic file has a setting",
        place=at,
        remedy="Only server.N, group.N, weight.N (and version, in `.next`) are allowed here; settings belong into zoo.cfg.",
    )


def _check_line_end(key: str, line: PropertyLine, at: str) -> None:
    """Refuse blanks after the last number of a `server`, `group` or `weight` line.

    ZooKeeper trims the values of settings, and a role, but not these numbers. Release 3.4 trims them too.
    """
    value = trimmed(line.value)
    has_comment = re.search(r"\s(#|//)", value) is not None
    is_numbered = re.fullmatch(r"(server|group|weight)\.[0-9]+", key) is not None
    if not is_numbered or line.value.endswith(value) or has_comment or not value[-1].isdigit():
        return
    written = line.source.rstrip("\r\n")
    raise InvalidConfig(
        f"{written!r:.300} ends with blanks, so ZooKeeper 3.5 and later do not start",
        cause=f"the line {key} ends with blanks",
        place=at,
        remedy="Remove the blanks at the end of each server, group and weight line.",
    )


def _add_line(lines: _Lines, number: int, line: PropertyLine, at: str) -> None:
    if earlier := lines.get(number):
        raise InvalidConfig(
            f"{line.key} and {earlier.key} (line {earlier.number}) have the same id, and ZooKeeper may use either",
            cause=f"{line.key} and {earlier.key} have the same id",
            place=at,
            remedy="Remove one of them.",
        )
    lines[number] = line


def _hierarchical(plain: Members, servers: _Lines, groups: _Lines, weights: _Lines, place: str) -> Members:
    weight: dict[int, int] = {}
    for server_id, line in weights.items():
        try:
            weight[server_id] = _id(line.value, "a weight")
        except _InvalidValue as error:
            at = f"{place}:{line.number}"
            cause = f"{line.key} is not a number"
            raise InvalidConfig(f"{line.key}: {error}", cause=cause, place=at, remedy="Write a number.") from None

    group_of: dict[int, int] = {}
    voters = plain.voters
    for group, line in groups.items():
        at = f"{place}:{line.number}"
        try:
            ids = [_id(part) for part in _java_split(line.value, ":") or [""]]
        except _InvalidValue as error:
            cause = f"{line.key} is not a list of ids such as 1:2:3"
            remedy = f"Write {line.key}=1:2:3."
            raise InvalidConfig(f"{line.key}: {error}", cause=cause, place=at, remedy=remedy) from None
        for server_id in ids:
            if server_id in group_of:
                raise InvalidConfig(f"server {server_id} is in two groups", place=at, remedy="Keep it in one group.")
            group_of[server_id] = group
            if server_id not in voters and weight.get(server_id) != 0:
                raise InvalidConfig(
                    f"{line.key} contains server {server_id}, which is no participant",
                    place=at,
                    remedy=f"Remove server {server_id} from the group, or write weight.{server_id}=0.",
                )
    for server_id in sorted(voters - group_of.keys()):
        raise InvalidConfig(
            f"server {server_id} is in no group",
            place=f"{place}:{servers[server_id].number}",
            remedy="With groups or weights, each participant needs a group.",
        )

    ids_by_group: dict[int, list[int]] = {group: [] for group in sorted(groups)}
    for server_id, group in sorted(group_of.items()):
        ids_by_group[group].append(server_id)
    return Members(
        servers=plain.servers,
        version=plain.version,
        groups=tuple((group, tuple(ids)) for group, ids in ids_by_group.items()),
        weights=tuple(sorted(weight.items())),
    )


def parse_version(text: str, place: str) -> int:
    """Parse a configuration version in hex, as in `version=`. Raises BadInput for other text."""
    if not re.fullmatch(r"[0-9a-fA-F]{1,16}", text) or int(text, 16) > MAX_VERSION:
        raise InvalidConfig(
            f"not a config version in hex: {text!r}",
            cause="the config version is not in hex",
            place=place,
            remedy="Write e.g. version=100000000.",
        )
    return int(text, 16)


def version_from_file_name(name: str) -> int:
    """`zoo.cfg.dynamic.100000000` → 0x100000000; 0 for a name without a version, such as `zoo.cfg.dynamic`.

    ZooKeeper reads hex after the last dot as the version, and uses version 0 for any other text. So
    it does for a mistyped version after `.dynamic.`, which raises BadInput here. A caller that
    wants to know what the server does uses 0.
    """
    base, dot, suffix = name.rpartition(".")
    if dot and re.fullmatch(r"[0-9a-fA-F]+", suffix) and int(suffix, 16) <= MAX_VERSION:
        return int(suffix, 16)
    if base.endswith(".dynamic") or re.fullmatch(r"[+-][0-9a-fA-F]+", suffix):
        raise InvalidConfig(
            f"{suffix!r} at the end of the file name is not a config version in hex, so ZooKeeper reads version 0",
            cause="the name of the dynamic file does not end with a version in hex",
            place=name,
            remedy="Name the file zoo.cfg.dynamic.<version in hex>.",
        )
    return 0


def _id(text: str, what: str = "an id") -> int:
    number = id_in(text)
    if number is None:
        raise _InvalidValue(f"not {what}: {text!r}", f"not {what}")
    return number


def _java_split(text: str, separator: str) -> list[str]:
    """Java's `String.split`: drops empty strings at the end; an empty text gives one empty string."""
    if not text:
        return [""]
    parts = text.split(separator)
    while parts and not parts[-1]:
        parts.pop()
    return parts


def _host_and_ports(text: str) -> list[str]:
    if not text.startswith("["):
        return _java_split(text, ":")
    host, closed, rest = text[1:].partition("]")
    if not closed:
        raise _InvalidValue(f"{text!r} has a `[` without `]`", "a `[` without `]`")
    if not rest.startswith(":") or rest == ":":
        raise _InvalidValue(f"{text!r} has no port after `]`", "no port after `]`")
    return [host, *_java_split(rest[1:], ":")]


def _addresses_and_role(text: str) -> tuple[tuple[ServerAddress, ...], Role]:
    """Parse addresses that are separated by `|`. Each may name the role."""
    parsed = [_address(part) for part in _java_split(text, "|") or [""]]
    addresses = tuple(dict.fromkeys(address for address, _ in parsed))
    roles = {role for _, role in parsed if role is not None}
    if len(roles) > 1:
        raise _InvalidValue("the addresses of one server must have one role")
    return addresses, roles.pop() if roles else Role.PARTICIPANT


def _address(text: str) -> tuple[ServerAddress, Role | None]:
    parts = _host_and_ports(text)
    if not 3 <= len(parts) <= 4:
        hint = " (an IPv6 address needs brackets)" if text.count(":") > 3 and not text.startswith("[") else ""
        cause = f"not host:quorumPort:electionPort[:role]{hint}"
        raise _InvalidValue(f"{text!r} is {cause}", cause)
    address = ServerAddress(parts[0] or NO_HOST, _port(parts[1]), _port(parts[2]))
    if address.quorum_port == address.election_port:
        cause = "quorum port and election port must differ"
        raise _InvalidValue(f"{cause} ({address.quorum_port})", cause)
    if len(parts) == 3:
        return address, None
    role = trimmed(parts[3]).lower()
    if role not in tuple(Role):
        raise _InvalidValue(f"unknown role {parts[3]!r}; a role is participant or observer", "unknown role")
    return address, Role(role)


def _client(text: str) -> ClientAddress:
    parts = _host_and_ports(text)
    if not 1 <= len(parts) <= 2:
        raise _InvalidValue(f"the client part {text!r} is not [address:]port", "the client part is not [address:]port")
    port = _port(parts[-1])
    if len(parts) == 1:
        return ClientAddress(port)
    return ClientAddress(port, parts[0] or NO_HOST)


def _port(text: str) -> int:
    if not re.fullmatch(r"0*[0-9]{1,5}", text):
        comment = "; a comment needs its own line" if re.search(r"\s(#|//)", text) else ""
        raise _InvalidValue(f"not a port: {text!r}{comment}", f"a port is not a number{comment}")
    return int(text)
