"""Each finding of the gates `sasl` and `sasl passwords`, and that a correct ensemble has none."""

from __future__ import annotations

from typing import Any

import pytest

from tests.support.surveys import SETTINGS, FakeSurvey, disk_of, healthy, host, server
from zkprov.checks.security.sasl import NO_SASL, joiner_sasl, sasl
from zkprov.checks.security.sasl_passwords import sasl_passwords
from zkprov.checks.verdict import GateResult, Purpose, Verdict
from zkprov.model.config.jaas import NAME, jaas
from zkprov.model.config.secrets import Seal
from zkprov.model.host.installed import Installed
from zkprov.model.security.sasl import CLIENTS, PROVIDER, QUORUM, SUPER_USER
from zkprov.model.suggestion import remedy_text
from zkprov.model.survey.facts import Fact, FactOutcome

ON = {**QUORUM, "fips-mode": "false"}
KNOWN = {**CLIENTS, SUPER_USER: "zkprov", "fips-mode": "false"}


def three(settings: dict[str, str], odd: dict[str, str] | None = None) -> FakeSurvey:
    """Three members; 2 has what is odd."""
    made = healthy(3)
    for i in (1, 2, 3):
        own = {**SETTINGS, **(settings if odd is None or i != 2 else odd)}
        made = made.having(i, disk=disk_of(i, made.live, settings=own))
    return made


def joins(made: FakeSurvey, server_id: int = 4, **wish: Any) -> GateResult:
    return joiner_sasl(made.topology, host(server_id, **wish), server(server_id))


def members(made: FakeSurvey) -> GateResult:
    return sasl(made.topology, Purpose.CHANGE)


def test_nobody_and_everybody() -> None:
    assert (members(healthy(3)).summary, joins(healthy(3)).summary) == (NO_SASL, NO_SASL)
    assert members(three(ON)).summary == "quorum SASL on 3 servers"
    assert joins(three(ON), quorum_sasl=True).verdict is Verdict.PASS
    both = joins(three(ON | KNOWN), quorum_sasl=True, client_sasl=True)
    assert (both.verdict, both.summary, both.warnings) == (Verdict.PASS, "quorum and client SASL on 4 servers", ())


@pytest.mark.parametrize(
    ("there", "wish", "words"),
    [
        (ON, {}, "zk4: quorum SASL is disabled, but enabled on zk1, zk2, zk3"),
        ({}, {"quorum_sasl": True}, "zk4: quorum SASL is enabled, but disabled on zk1"),
        (KNOWN, {}, "zk4: clients cannot authenticate with SASL, but can on zk1"),
        ({}, {"client_sasl": True}, "zk4: clients can authenticate with SASL, but cannot on zk1"),
        (KNOWN, {"client_sasl": True, "sasl_user": "other"}, "zk4: superUser is other, but zkprov on zk1"),
        (KNOWN, {"client_sasl": True, "enforce_auth": True}, "zk4: enforce.auth.enabled is true, but false on zk1"),
    ],
)
def test_a_joiner_of_another_kind(there: dict[str, str], wish: dict[str, Any], words: str) -> None:
    if "fips-mode" not in there:
        there = {**there, "fips-mode": "false"}
    told = joins(three(there), **wish)
    assert told.stops and words in told.summary, told.summary
    assert "for the whole group" in remedy_text(told.next)


def test_fips_mode_comes_first() -> None:
    """Also by default; whatever else is wrong."""
    for odd in ({**ON, "fips-mode": "true"}, {k: v for k, v in ON.items() if k != "fips-mode"}):
        told = joins(three(ON, {**odd, "quorum.auth.serverRequireSasl": "false"}), quorum_sasl=True)
        assert told.stops and [e.server for e in told.evidence] == ["zk2"] and "fips-mode is" in told.summary
        assert (
            remedy_text(told.next)
            == "set fips-mode=false in zoo.cfg of zk2; then restart them one at a time, the leader last"
        )
    joiner = joins(three(ON), quorum_sasl=True, settings={"fips-mode": "true"})
    assert joiner.stops and joiner.summary.startswith("zk4: fips-mode is true")


def test_kerberos_and_rolls_hold_nobody_up_who_does_not_come_in() -> None:
    kerberos = members(three({**QUORUM}))
    assert (kerberos.verdict, kerberos.warnings) == (Verdict.PASS, ())
    differ = members(three(ON, {**ON, "fips-mode": "true"}))
    assert differ.verdict is Verdict.PASS and "fips-mode is true" in str(differ.warnings[0])
    first = {**ON, "quorum.auth.learnerRequireSasl": "false", "quorum.auth.serverRequireSasl": "false"}
    second = {**ON, "quorum.auth.serverRequireSasl": "false"}
    rolling = members(three(first, second))
    assert rolling.verdict is Verdict.PASS and "quorum SASL is enabled, but not required by servers" in str(
        rolling.warnings[0]
    )
    assert members(three(first, ON)).stops, "one that asks does not hear those that do not say"
    assert members(three(ON, {})).stops
    assert members(three(KNOWN, {**KNOWN, SUPER_USER: "x"})).verdict is Verdict.PASS


def test_a_small_id_would_not_be_called_back() -> None:
    made = healthy(5)
    for i in range(1, 6):
        made = made.having(i, disk=disk_of(i, made.live, settings={**SETTINGS, **ON}))
    topology = made.topology
    told = joiner_sasl(topology, host(3, quorum_sasl=True), server(3))
    assert told.stops and "its id 3 is smaller than that of zk4, zk5" in told.summary
    assert remedy_text(told.next) == "set zkprov_id of zk3 to 6 or more"
    assert not joiner_sasl(topology, host(6, quorum_sasl=True), server(6)).stops
    assert not joiner_sasl(healthy(5).topology, host(3), server(3)).stops, "without SASL ids may be any"


def installed(seal: Seal, text: str | None) -> Fact[Installed]:
    return Fact("installed", FactOutcome.OK, Installed({} if text is None else {NAME: seal.text(NAME, text)}))


def test_passwords_that_others_do_not_know() -> None:
    seal = Seal(b"k")
    theirs = jaas(("zookeeper", "one"), {"zkprov": "z"})

    def told(ours: str, *there: str | None) -> GateResult:
        found = {f"zk{i}": installed(seal, t) for i, t in enumerate(there, 1)}
        return sasl_passwords("zk4", seal.text(NAME, ours), found)

    same = told(theirs, theirs, theirs)
    assert same.verdict is Verdict.PASS and same.summary == "zk4 and 2 members accept each other's passwords"
    wrong = told(jaas(("zookeeper", "two"), {"zkprov": "z"}), theirs, theirs)
    assert [str(e) for e in wrong.evidence] == [
        "zk4: its password for other servers (user zookeeper) differs from the one on zk1, zk2"
    ]
    stranger = told(jaas(("zk", "one"), {}), theirs)
    assert "zk4: its user for other servers (zk) is unknown to zk1" in stranger.summary
    assert "does not know the user zookeeper, which is used by zk1" in stranger.summary
    assert "zkprov_quorum_sasl_password" in remedy_text(stranger.next) and stranger.stops
    more = told(jaas(("zookeeper", "one"), {"zkprov": "z", "kafka": "k"}), theirs)
    assert more.verdict is Verdict.PASS and "has other SASL users or passwords for clients: kafka" in str(more.warnings)
    foreign = told(theirs, None, "Server { x required; };", theirs)
    assert foreign.verdict is Verdict.PASS and len(foreign.warnings) == 2
    closed = sasl_passwords(
        "zk4", seal.text(NAME, theirs), {"zk1": Fact("installed", FactOutcome.TIMEOUT, detail="slow")}
    )
    assert closed.verdict is Verdict.UNKNOWN and closed.stops and closed.summary == "zk1: installed: slow"


def test_the_release_in_which_an_observer_would_not_come_back() -> None:
    made = healthy(3, observers=(2,))
    for i in (1, 2, 3):
        made = made.having(i, disk=disk_of(i, made.live, settings={**SETTINGS, **ON})).reading(i, release="3.9.3")
    told = members(made)
    assert told.verdict is Verdict.PASS and "ZOOKEEPER-4886" in str(told.warnings[0])


KERBEROS = {
    "authProvider.1": PROVIDER,
    "quorum.auth.enableSasl": "true",
    "quorum.auth.learnerRequireSasl": "true",
    "quorum.auth.serverRequireSasl": "true",
    "quorum.auth.kerberos.servicePrincipal": "zookeeper/_HOST",
    "sessionRequireClientSASLAuth": "true",
    SUPER_USER: "operator",
}
OWN_JAAS = ("-Djava.security.auth.login.config=/etc/zookeeper/server.jaas",)


@pytest.mark.parametrize("fips", [{}, {"fips-mode": "true"}, {"fips-mode": "false"}])
def test_fips_mode_is_no_finding_with_kerberos(fips: dict[str, str]) -> None:
    result = joins(three(KERBEROS, KERBEROS | fips), settings=KERBEROS, jvm_flags=OWN_JAAS)
    assert (result.verdict, result.warnings) == (Verdict.PASS, ())


@pytest.mark.parametrize("flags", [(), OWN_JAAS])
@pytest.mark.parametrize("lacking", sorted(KERBEROS.keys() - {"quorum.auth.kerberos.servicePrincipal"}))
def test_a_joiner_among_kerberos_members_is_told_the_line(lacking: str, flags: tuple[str, ...]) -> None:
    settings = {key: value for key, value in KERBEROS.items() if key != lacking}
    result = joins(three(KERBEROS), settings=settings, jvm_flags=flags)
    advice = remedy_text(result.next) or str(result.warnings)
    assert "_sasl" not in advice and "fips" not in advice
    if result.stops:
        assert advice.startswith("in zkprov_settings, set ") and f"{lacking}: {KERBEROS[lacking]}" in advice
    else:
        assert lacking == "quorum.auth.serverRequireSasl"


def test_a_joiner_with_digest_md5_is_refused_among_kerberos_members() -> None:
    result = joins(three(KERBEROS), quorum_sasl=True, client_sasl=True)
    assert result.stops and "can use only Kerberos" in result.summary
    assert "in zkprov_settings, set quorum.auth.enableSasl: true" in remedy_text(
        result.next
    ) and "fips" not in remedy_text(result.next)
