"""A running joiner is compared with the running voters: what stops it, what is only noted, and what is no difference."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import pytest
from msgspec.structs import replace

from tests.support.surveys import SETTINGS, disk_of, healthy, host
from zkprov.checks.cluster.profiles import Profile, running_profile
from zkprov.checks.gates.likeness import NewServer, runs_like_members
from zkprov.checks.verdict import GateResult, Verdict
from zkprov.model.cluster.server import ClientAddress, Server, ServerAddress
from zkprov.model.config.jvm_flags import IGNORE_UNKNOWN, flags_of
from zkprov.model.host.jvm import Jvm
from zkprov.model.suggestion import remedy_text
from zkprov.model.survey.facts import Conf
from zkprov.model.survey.traits import asked_by
from zkprov.operations.likeness.unit_flags import flags_for_unit
from zkprov.remote.read.jvm import suitable

MEMORY_KB = 8 << 20
LINE = Server(1, (ServerAddress("192.0.2.1", 2888, 3888),), client=ClientAddress(2181))
USUAL = ("-Xmx1g", "0.0.0.0:2181", "192.0.2.1:3888")


def profile(words: Sequence[str]) -> Profile:
    """Each word is a flag, a socket, a line of `conf` after `conf:`, a release, or a line of zoo.cfg. Later ones count."""
    flags = [word for word in (*USUAL, *words) if word.startswith("-")]
    others = [word for word in (*USUAL, *words) if word not in flags]
    pairs = [word.partition("=")[::2] for word in others if "=" in word]
    conf = {key.removeprefix("conf:"): value for key, value in pairs if key.startswith("conf:")}
    lines = {key: value for key, value in pairs if not key.startswith("conf:")}
    sockets = {int(port): at for at, _, port in (word.rpartition(":") for word in others if "=" not in word) if at}

    made = healthy(3)
    disk = disk_of(1, made.live, settings=SETTINGS | lines, flags=flags_of(flags))
    made = made.having(1, disk=disk, conf=Conf(conf))
    for release in (word for word in others if word.startswith("3.")):
        made = made.reading(1, release=release)
    listeners = tuple((address, port) for port, address in sockets.items())
    jvm = Jvm(tuple(suitable(flags)), MEMORY_KB, listeners=listeners, first_random_port=32768)
    return running_profile(made.health().topology.members[0], jvm, LINE)


def judged(
    members: str, joiner: str, variables: Mapping[str, object] | None = None, *, is_running: bool = False
) -> GateResult:
    """`members`: the words of all three, or of each between `|`."""
    each = members.split("|") if "|" in members else [members] * 3
    voters = {f"zk{number}": profile(words.split()) for number, words in enumerate(each, 1)}
    asked = asked_by(replace(host(4), **(variables or {})), MEMORY_KB)
    return runs_like_members(NewServer("zk4", profile(joiner.split()), asked, is_running=is_running), voters)


@pytest.mark.guard
@pytest.mark.parametrize(
    ("members", "joiner", "variable", "allowing"),
    [
        ("", "-Xmx512M", "zkprov_heap: 512m", {"heap": "512m"}),
        ("-Xmx2g||", "-Xmx512M", "zkprov_heap: 512m", {"jvm_flags": ("-Xmx512m",)}),
        ("conf:tickTime=3000", "tickTime=2000", "zkprov_settings", {"settings": {"tickTime": "2000"}}),
        ("maxClientCnxns=0", "maxClientCnxns=0 conf:maxClientCnxns=60", "zkprov_settings", {"settings": {"maxClientCnxns": "60"}}),
        ("tickTime=2000", "tickTime=2000 maxSessionTimeout=60000", "zkprov_settings", {"settings": {"maxSessionTimeout": "60000"}}),
        ("", "autopurge.purgeInterval=7", "zkprov_settings", {"settings": {"autopurge.purgeInterval": "7"}}),
        ("", "-Dzookeeper.skipACL=yes", "zkprov_settings", {"settings": {"skipACL": "yes"}}),
        ("never.seen=1", "never.seen=2", "zkprov_settings", {"settings": {"never.seen": "2"}}),
        ("-Dsun.net.inetaddr.ttl=5", "-Dsun.net.inetaddr.ttl=-1", "zkprov_jvm_flags", {"jvm_flags": ("-Dsun.net.inetaddr.ttl=-1",)}),
        ("192.0.2.1:2181", "", "zkprov_client_host", {"client_host": "0.0.0.0"}),
        ("", "127.0.0.1:2181", "zkprov_client_host", {"client_host": "127.0.0.1"}),
        ("", ":::8080", "zkprov_admin_address", {"admin_address": "0.0.0.0"}),
        (":::8080", "", "zkprov_admin_port", {"admin_port": 0}),
        ("127.0.0.1:8080", "", "zkprov_admin_port", {"admin_port": 0}),
        ("", ":::9999", "zkprov_jvm_flags", {"jvm_flags": ("-Dcom.sun.management.jmxremote.port=9999",)}),
    ],
)  # fmt: skip
def test_a_difference_that_matters_stops_it_until_the_named_variable_allows_it(
    members: str, joiner: str, variable: str, allowing: Mapping[str, object]
) -> None:
    gate = judged(members, joiner)
    assert gate.verdict is Verdict.FAIL and len(gate.evidence) == 1
    assert variable in remedy_text(gate.next)
    assert judged(members, joiner, allowing).verdict is Verdict.PASS


@pytest.mark.parametrize(
    ("members", "joiner", "variables"),
    [
        ("", "3.8.6", {"release": "3.8.6"}),
        ("-Djute.maxbuffer=4194304", "-Djute.maxbuffer=9", {"jvm_flags": ("-Djute.maxbuffer=9",)}),
        ("3.8.4|3.8.4|3.8.5", "3.9.3", {}),
        ("-Djute.maxbuffer=4194304|-Djute.maxbuffer=4194304|-Djute.maxbuffer=8388608", "", {}),
        ("", "-Xmx512M", {"heap": "2g"}),
        ("-Djdk.tls.ephemeralDHKeySize=2048", "", {}),
    ],
)
def test_the_inventory_does_not_excuse_it(members: str, joiner: str, variables: Mapping[str, object]) -> None:
    assert judged(members, joiner, variables).verdict is Verdict.FAIL


@pytest.mark.parametrize(
    ("members", "joiner"),
    [
        ("-Xmx1024m", "-XX:MaxHeapSize=1000m"),
        ("dataDir=/a -Dzookeeper.log.dir=/a -XX:HeapDumpPath=/a", "dataDir=/b -Dzookeeper.log.dir=/b"),
        ("192.0.2.1:2181 0.0.0.0:2888", "192.0.2.4:2181"),
        ("", "127.0.0.1:8080 127.0.0.1:9999 :::40123"),
        (":::8080", "127.0.0.1:8080"),
        (":::9991", ":::9994"),
        ("", f"-XX:+ExitOnOutOfMemoryError {IGNORE_UNKNOWN} observer.election.DelayMs=0 db.autocreate=false"),
        ("tickTime=2000 conf:maxSessionTimeout=40000", "tickTime=2000"),
        ("snapCount=100000 maxClientCnxns=60", ""),
        ("maxClientCnxns=1|maxClientCnxns=1|maxClientCnxns=2", "maxClientCnxns=3"),
        ("-Xmx4g|-Xmx4g|", ""),
        ("192.0.2.1:2181|192.0.2.2:2181|", ""),
    ],
)
def test_no_false_alarm(members: str, joiner: str) -> None:
    gate = judged(members, joiner)
    assert gate.verdict is Verdict.PASS and not gate.warnings


@pytest.mark.parametrize(
    ("members", "joiner", "word"), [("-XX:+UseZGC", "", "-XX:UseZGC"), ("", "-Xmx2g", "2048m"), (":::7071", "", "7071")]
)
def test_tuning_and_monitoring_are_only_noted(members: str, joiner: str, word: str) -> None:
    gate = judged(members, joiner, is_running=True)
    assert gate.verdict is Verdict.PASS and word in gate.warnings[0].what


@pytest.mark.parametrize(
    ("members", "unit", "added"),
    [
        ("-Xss1m", "-Xss1m", ""),
        ("", "-Xmx512M", "-Xmx1024m"),
        ("-Xss1m -Xss2m", "", "-Xss2m"),
        ("", "-Xmx2g", ""),
        ("-Xmx7g", "", ""),
        ("-Djute.maxbuffer=4194304 -Dzookeeper.plugin.pin=c4nary", "", "-Djute.maxbuffer=4194304"),
        ("-XX:+UseZGC", "", f"{IGNORE_UNKNOWN} -XX:+UseZGC"),
        ("-XX:+UseZGC -Xss1m", "-XX:+UseG1GC", "-Xss1m"),
    ],
)
def test_the_unit_of_the_operator_gets_what_it_lacks_and_can_start_with(members: str, unit: str, added: str) -> None:
    jvm = Jvm(tuple(suitable(members.split())))
    new = NewServer("zk4", profile(unit.split()))
    assert flags_for_unit(new, {"zk1": profile(members.split())}, [jvm], MEMORY_KB) == tuple(added.split())


def test_a_unit_with_a_collector_that_the_inventory_allows_gets_no_second_one() -> None:
    asked = asked_by(replace(host(4), jvm_flags=("-XX:+UseZGC",)), MEMORY_KB)
    new = NewServer("zk4", profile(["-XX:+UseZGC"]), asked)
    assert not flags_for_unit(new, {"zk1": profile(["-XX:+UseG1GC"])}, [Jvm(("-XX:+UseG1GC",))], MEMORY_KB)


def test_a_running_joiner_whose_flags_are_not_seen_does_not_pass() -> None:
    own = profile(())._replace(unseen="its process is not visible")
    assert runs_like_members(NewServer("zk4", own, is_running=True), {"zk1": profile(())}).verdict is Verdict.UNKNOWN
