"""The system properties in which voters, or a joiner and the voters, differ."""

from __future__ import annotations

from collections.abc import Sequence

import pytest

from tests.support.surveys import SETTINGS, FakeSurvey, disk_of, healthy
from zkprov.checks.cluster.likeness import shared_by
from zkprov.checks.cluster.profiles import Profile, of_running_voters
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.likeness import NewServer, runs_like_members
from zkprov.checks.health import Condition
from zkprov.checks.verdict import GateResult, Purpose, Verdict
from zkprov.model.config.jvm_flags import flags_of
from zkprov.model.config.system_properties import common_properties
from zkprov.model.host.jvm import Jvm
from zkprov.model.suggestion import remedy_text

TTL = "zookeeper.extendedTypesEnabled"
TTL_FLAG = f"-D{TTL}=true"


def voters_with(*words: Sequence[str]) -> FakeSurvey:
    """Each word is a flag, or else a line of zoo.cfg."""
    made = healthy(len(words))
    for number, own in enumerate(words, 1):
        lines = dict(word.split("=", 1) for word in own if not word.startswith(("-", "@")))
        made = made.having(number, disk=disk_of(number, made.live, settings=SETTINGS | lines, flags=flags_of(own)))
    return made


def same_config(made: FakeSurvey) -> GateResult:
    return made.health(Purpose.LOOK).gate(Gate.SAME_CONFIG)


def test_check_warns_of_a_voter_without_the_flag_of_the_others() -> None:
    made = voters_with([TTL_FLAG], ["extendedTypesEnabled=true"], [])
    assert list(map(str, same_config(made).warnings)) == [
        f"the voters differ in {TTL}, and each may become the leader: true on zk1, zk2; not set on zk3"
    ]
    assert made.health(Purpose.LOOK).condition is Condition.SAFE


@pytest.mark.parametrize(
    "word",
    ["-Djute.maxbuffer=4194304", "-Dreadonlymode.enabled=true", "digest.enabled=false", "skipACL=yes",
     "-Dzookeeper.DigestAuthenticationProvider.superDigest=super:c4nary", "-Dzookeeper.plugin.pin=c4nary",
     "plugin.pin=c4nary", "fips-mode=false"],
)  # fmt: skip
def test_each_kind_of_property_is_compared_and_no_secret_is_shown(word: str) -> None:
    (warning,) = same_config(voters_with([word], [], [])).warnings
    assert word.removeprefix("-D").partition("=")[0] in warning.what and "c4nary" not in warning.what


@pytest.mark.parametrize(
    "word",
    [
        # the start scripts
        "-Dzookeeper.log.dir=.", "-Dzookeeper.log.file=zk1.log", "-Dzookeeper.root.logger=INFO,CONSOLE",
        "-Dzookeeper.jmx.log4j.disable=true", "-Dzookeeper.datadir.autocreate=false",
        # one host
        "-Dzookeeper.admin.serverPort=9", "ssl.keyStore.location=keys.p12", "ssl.keyStore.password=x", "plugin.file=/a",
        "nio.numWorkerThreads=4",
        # zkprov's own servers
        "db.autocreate=true", "observer.election.DelayMs=0", "4lw.commands.whitelist=*", "admin.enableServer=true",
        # the defaults
        f"-D{TTL}=false", "-Djute.maxbuffer=0xfffff", "forceSync=yes", "snapCount=100000", "digest.enabled=TRUE",
        "fips-mode=true",
        # without effect, and no property
        "-Dzookeeper.tickTime=1", "jute.maxbuffer=9", "metricsProvider.httpPort=7001", "-Dapp=x",
    ],
)  # fmt: skip
def test_check_gives_no_false_alarm(word: str) -> None:
    assert not same_config(voters_with([word], [], [])).warnings


def test_a_default_is_that_of_the_release() -> None:
    made = voters_with(["fips-mode=false"], [], [])
    for number in (2, 3):
        made = made.reading(number, release="3.8.6")
    assert not same_config(made).warnings


def test_a_line_of_zoo_cfg_replaces_a_flag() -> None:
    assert not same_config(voters_with([TTL_FLAG, "extendedTypesEnabled=false"], [], [])).warnings


def test_an_unknown_property_with_a_value_for_each_host_is_no_difference() -> None:
    assert not same_config(voters_with(["rack=a"], ["rack=b"], ["rack=c"])).warnings
    assert same_config(voters_with(["snapCount=1"], ["snapCount=2"], ["snapCount=3"])).warnings


def test_flags_that_were_not_read_are_named_and_not_taken_for_missing() -> None:
    gate = same_config(voters_with([TTL_FLAG], [TTL_FLAG], ["@/etc/flags"]))
    assert not gate.warnings
    assert gate.summary.endswith("; not all Java flags of zk3 are compared: more are in @/etc/flags")


def judged(made: FakeSurvey, *flags: str, unseen: str = "", changing: Sequence[str] = ()) -> GateResult:
    own = Profile(common_properties(flags_of(flags).properties, SETTINGS), unseen=unseen)
    voters = of_running_voters(made.health().topology, {})
    return runs_like_members(NewServer("zk4", own, later=set(changing)), voters)


def test_a_joiner_needs_what_the_voters_share() -> None:
    made = voters_with(*[[TTL_FLAG, "-Djute.maxbuffer=1048575"]] * 3)
    assert not judged(made, TTL_FLAG).is_applicable
    assert judged(made).stops and judged(made).lines == (f"zk4: {TTL} is not set, but true on the members",)
    assert "extendedTypesEnabled in zkprov_settings" in remedy_text(judged(made, f"-D{TTL}=false").next)
    assert not judged(made, changing=[TTL]).stops


def test_a_password_of_the_voters_is_named_but_not_shown() -> None:
    gate = judged(voters_with(*[["plugin.password=c4nary"]] * 3))
    assert (
        gate.stops
        and "plugin.password in zkprov_settings, vaulted" in remedy_text(gate.next)
        and "c4nary" not in repr(gate)
    )


def test_what_cannot_be_read_is_unknown() -> None:
    by_own_unit = judged(voters_with(*[[TTL_FLAG]] * 3), unseen="its own unit decides that")
    assert by_own_unit.verdict is Verdict.UNKNOWN and f"must have {TTL}=true" in by_own_unit.summary
    partly_read = voters_with([TTL_FLAG], [TTL_FLAG], ["@flags"])
    assert judged(partly_read).stops
    assert judged(partly_read, TTL_FLAG).verdict is Verdict.UNKNOWN and "zk3" in judged(partly_read, TTL_FLAG).summary


def test_a_joiner_needs_nothing_that_the_voters_do_not_share() -> None:
    assert judged(voters_with([TTL_FLAG], [TTL_FLAG], [])).verdict is Verdict.PASS


def test_the_real_value_of_a_hidden_flag_decides() -> None:
    topology = voters_with(*[["-Dzookeeper.pin=x", "-Dzookeeper.file=x", "-Dzookeeper.own=x"]] * 3).health().topology
    values = {"zookeeper.pin": "1234", "zookeeper.file": "/a"}
    jvms = {name: Jvm(properties=values | {"zookeeper.own": name}) for name in ("zk1", "zk2", "zk3")}
    shared = shared_by(of_running_voters(topology, jvms))
    assert shared["zookeeper.pin"] == "1234" and not shared.keys() & {"zookeeper.file", "zookeeper.own"}
