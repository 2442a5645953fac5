"""The four-letter words `srvr`, `mntr`, `conf` and `cons`, read to the end and parsed strictly.

kazoo's `command()` truncates answers at 8 KiB. The formats are those of ZooKeeper 3.9.5
(`StatCommand`, `ServerStats`, `MonitorCommand`, `ZooKeeperServer.dumpConf`,
`QuorumZooKeeperServer.dumpConf`, `ServerCnxn.dumpConnectionInfo`); 3.5 to 3.8 print the same.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import TypeVar

from zkprov.connect.dial import Dialer, QuestionFailed, read_all
from zkprov.connect.own_xids import OWN_XIDS
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort
from zkprov.model.config.dynamic_config import parse_members
from zkprov.model.errors import ZkprovError
from zkprov.model.survey.facts import KEEPER, ClientSession, Conf, Fact, FactOutcome, Mode, Srvr
from zkprov.observe.cache import cached

T = TypeVar("T")

NOT_SERVING = "This ZooKeeper instance is not currently serving requests"
OF_KEEPER = re.compile(r"ClickHouse Keeper version|This instance is not currently serving requests")
"""How ClickHouse Keeper begins its answer to `srvr`, with and without a quorum."""
VALUE = re.compile(r"^(zk_[^\t\n]*)\t([^\n]*)\n", re.MULTILINE)
WHOLE = re.compile(r"[0-9]{1,19}")
DOUBLE = re.compile(r"-?[0-9]{1,7}\.[0-9]{1,20}(E1?[0-9])?")
NOT_LISTED = re.compile(r"\A\w{4} is not executed because it is not in the whitelist\.\s*\Z")
_INSTEAD = rb"not currently serving requests\n|not in the whitelist\.\n"
LAST_LINES = {
    word: re.compile(rb"(?:%s)\Z" % b"|".join((*ends, _INSTEAD)))
    for word, ends in {
        "srvr": (rb"\nNode count: [0-9]+\n", rb"\nProposal sizes last/min/max: .*\n"),
        "conf": (rb"\nversion=0", rb"\nversion=[0-9a-f]+\n"),
        "cons": (rb"\)\n\n",),
        "mntr": (),
    }.items()
}
"""How a complete answer ends. A port-forward reports the end of a connection a second late. `mntr` has no end mark."""
MAX_LONG = (1 << 63) - 1


class Incomplete(ValueError):
    """The answer begins like ZooKeeper's, but ends too early."""


class ReadOnly(ValueError):
    """A server without a quorum that serves only readers (`readonlymode.enabled`)."""


def _could_begin_with(text: str, head: str) -> bool:
    """Whether the whole answer may begin with `head`. A truncated answer may be shorter than `head`."""
    return text.startswith(head) or head.startswith(text)


def parse_srvr(text: str) -> Srvr:
    """Raises Incomplete for a truncated answer, ReadOnly, and ValueError for any other text."""
    if not _could_begin_with(text, "Zookeeper version: "):
        raise ValueError(f"not an answer to srvr: {excerpt(text)}")
    complete_lines = text.split("\n")[:-1]  # a line without its end may be truncated
    fields: dict[str, str] = {}
    for line in complete_lines:
        key, colon, value = line.rstrip("\r").partition(":")
        if colon:
            fields.setdefault(key.strip(), value.strip())
    missing = [k for k in ("Zookeeper version", "Connections", "Zxid", "Mode", "Node count") if k not in fields]
    if missing:
        raise Incomplete(f"ends before {missing[0]}")
    if fields["Mode"] == "read-only":
        raise ReadOnly("read-only mode: it has no quorum")
    try:
        mode = Mode(fields["Mode"])
    except ValueError:
        raise ValueError(f"unknown mode: {excerpt(fields['Mode'])}") from None
    return Srvr(
        mode=mode,
        zxid=hexadecimal(fields["Zxid"]),
        release=release_in(fields["Zookeeper version"]),
        connections=decimal(fields["Connections"]),
        znodes=decimal(fields["Node count"]),
    )


def release_in(version: str) -> str:
    """`3.9.5` from `3.9.5-293c895a…, built on …`."""
    return re.split(r"[-,\s]", version, maxsplit=1)[0][:40]


def parse_mntr(text: str) -> dict[str, str]:
    """Keys and values, as the default provider of metrics prints them. Raises Incomplete or ValueError.

    The answer has no end mark, so a cut between two lines is not noticed.
    """
    if not _could_begin_with(text, "zk_version\t"):
        raise ValueError(f"not an answer to mntr: {excerpt(text)}")
    values = {key: value.rstrip("\r") for key, value in VALUE.findall(text)}
    if not text.endswith("\n") or "zk_server_state" not in values:
        raise Incomplete("ends within a line" if values else "ends too early")
    return _in_default_form(values)


def _in_default_form(printed: dict[str, str]) -> dict[str, str]:
    """The provider for Prometheus prints 12 as `12.0` or `1.2E1`. Of a summary, it has `NAME_count` and `NAME_sum`."""
    values = {key: _without_empty_fraction(value) for key, value in printed.items()}
    for name in (key[len("zk_") : -len("_sum")] for key in printed if key.endswith("_sum")):
        count = values.get(f"zk_{name}_count", "")
        total = values[f"zk_{name}_sum"]
        if WHOLE.fullmatch(count) and WHOLE.fullmatch(total):
            average = int(total) / max(int(count), 1)
            values |= {f"zk_cnt_{name}": count, f"zk_sum_{name}": total, f"zk_avg_{name}": str(average)}
    return values


def _without_empty_fraction(value: str) -> str:
    is_whole = DOUBLE.fullmatch(value) and float(value).is_integer()
    return str(int(float(value))) if is_whole else value


def parse_conf(text: str, place: str = "conf") -> Conf:
    """The settings, and the members unless the server is standalone. Raises Incomplete or ValueError."""
    if not _could_begin_with(text, "clientPort="):
        raise ValueError(f"not an answer to conf: {excerpt(text)}")
    before, mark, membership = text.partition("membership: ")
    settings: dict[str, str] = {}
    for line in before.split("\n")[:-1]:
        key, equals, value = line.rstrip("\r").partition("=")
        if equals:
            settings[key.strip()] = value.strip()
    if "serverId" not in settings:
        raise Incomplete("ends before serverId")
    if not mark:
        # a standalone server prints serverId=0 and ends here; a member prints its id and continues
        if settings["serverId"] != "0" or "initLimit" in settings or not before.endswith("\n"):
            raise Incomplete("ends before membership")
        return Conf(settings)
    last = membership.rstrip().rsplit("\n", 1)[-1]
    if not re.fullmatch(r"version=[0-9a-f]+", last):
        raise Incomplete("ends within membership")
    return Conf(settings, membership_of(membership.strip() + "\n", place))


@cached
def membership_of(text: str, place: str) -> Members:
    """The configuration in `text`: lines as in a dynamic file, with `version=`. Raises ValueError."""
    try:
        return parse_members(text, place)
    except ZkprovError as error:
        raise ValueError(str(error)) from None


# " /10.0.0.7:51234[1](queued=0,recved=3,sent=3,sid=0x1000…,lop=PING,est=…,to=10000,…)"; there may
# be a host name before the slash
CONNECTION = re.compile(
    r" [^/\s]*/\[?(?P<host>[0-9A-Fa-f:.]+?)(?:%[^\]:/\s]+)?\]?:(?P<port>\d{1,5})\[[0-9a-f]+\]\((?P<rest>[^)]*)\)?"
)


def parse_cons(text: str) -> tuple[ClientSession, ...]:
    """The connections, also those of four-letter words, but not zkprov's sessions. Raises Incomplete or ValueError."""
    if text[:1] not in ("", " ", "\r", "\n"):
        raise ValueError(f"not an answer to cons: {excerpt(text)}")
    connections: list[ClientSession] = []
    lines = text.split("\n")
    for line in (whole.rstrip("\r") for whole in lines[:-1]):
        if not line or line.startswith(" null["):  # the client disconnected while the list was printed
            continue
        match = CONNECTION.fullmatch(line)
        if not match or not line.endswith(")"):
            raise ValueError(f"not a connection: {excerpt(line)}")
        pairs = [part.partition("=") for part in match["rest"].split(",")]
        fields = {key: value for key, _, value in pairs}
        session = fields.get("sid", "")
        if session and not re.fullmatch(r"0x[0-9a-f]{1,16}", session):
            raise ValueError(f"not a session id: {excerpt(session)}")
        timeout = decimal(fields["to"]) if "to" in fields else 0
        address = HostPort(match["host"], int(match["port"]))
        if hexadecimal(fields.get("lcxid", "0x0")) not in OWN_XIDS:
            connections.append(ClientSession(address, session, timeout, fields.get("lop", "")))
    # the list ends with an empty line
    if lines[-2:] not in (["", ""], ["\r", ""]):
        raise Incomplete("ends before the last line")
    return tuple(connections)


def decimal(text: str) -> int:
    """A Java long. Raises ValueError."""
    if not re.fullmatch(r"-?[0-9]{1,19}", text) or not -MAX_LONG <= int(text) <= MAX_LONG:
        raise ValueError(f"not a number: {excerpt(text)}")
    return int(text)


def hexadecimal(text: str) -> int:
    """A zxid as ZooKeeper prints it (`0x…`). Raises ValueError."""
    if not re.fullmatch(r"0x[0-9a-f]{1,16}", text):
        raise ValueError(f"not a zxid: {excerpt(text)}")
    return int(text, 16)


def excerpt(text: str) -> str:
    """What an unexpected answer looks like, on one line: a known protocol, or its first characters."""
    kinds = (("HTTP/", "an HTTP server"), ("SSH-", "an SSH server"), ("220 ", "a mail or FTP server"))
    for start, kind in kinds:
        if text.startswith(start):
            return kind
    if text[:1] in ("\x15", "\x16") and text[1:2] == "\x03":
        return "a TLS server"
    return ascii(text[:40])


def parse_or_raise(word: str, text: str, parse: Callable[[str], T]) -> T:
    """The parsed answer to `word`. Raises `QuestionFailed` with the outcome that fits."""
    if not text:
        raise QuestionFailed(FactOutcome.TRUNCATED, "closed the connection without an answer")
    if text.strip() == NOT_SERVING:
        raise QuestionFailed(FactOutcome.NOT_SERVING, "not currently serving requests: it has no quorum")
    if OF_KEEPER.match(text):
        raise QuestionFailed(FactOutcome.JUNK, KEEPER)
    if NOT_LISTED.match(text):
        # CLOSED is about the question, which the server does not allow, and not about the connection
        raise QuestionFailed(FactOutcome.CLOSED, f"{word} is not in 4lw.commands.whitelist")
    try:
        return parse(text)
    except Incomplete as error:
        raise QuestionFailed(FactOutcome.TRUNCATED, f"incomplete answer: {error}") from None
    except ReadOnly as error:
        raise QuestionFailed(FactOutcome.NOT_SERVING, str(error)) from None
    except ValueError as error:
        raise QuestionFailed(FactOutcome.JUNK, str(error)[:300]) from None


async def ask(dialer: Dialer, at: HostPort, word: str, parse: Callable[[str], T]) -> Fact[T]:
    """Send `word` to `at` and parse the answer. Returns a fact in every case, by the dialer's deadline."""

    async def question() -> T:
        async with dialer.connect(at) as (reader, writer):
            # exactly four bytes: if the server left one unread, it would reset the connection
            asked = dialer.since()
            writer.write(word.encode("ascii"))
            answer = await read_all(reader, last_lines=LAST_LINES.get(word) if dialer.ends_late(at) else None)
            if word == "srvr":
                dialer.note_response_time(dialer.since() - asked)
        return parse_or_raise(word, answer.decode("utf-8", "replace"), parse)

    return await dialer.fact(f"{word}@{at}", question)
