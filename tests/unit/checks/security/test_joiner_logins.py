"""A joiner takes the members' logins or is refused, and must then serve the same clients."""

from __future__ import annotations

from typing import Any

import pytest

from zkprov.checks.security.joiner_logins import Served, lacking_logins, planned_logins, served_logins
from zkprov.checks.verdict import GateResult, Verdict
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server, ServerAddress
from zkprov.model.disclosure import public_value
from zkprov.model.host.jvm import Jvm
from zkprov.model.host.logins import AcceptedLogins, LoginFiles, Mechanism
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.security.sasl import PROVIDER
from zkprov.model.security.tls_mode import TlsMode
from zkprov.model.suggestion import remedy_text
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.operations.add_node.member_defaults import member_logins, with_defaults
from zkprov.remote.read.jvm import describe_flags

JAAS = "-Djava.security.auth.login.config=/etc/krb/zk.jaas"
SETTINGS = {"authProvider.1": PROVIDER, "quorum.auth.enableSasl": "true", "jaasLoginRenew": "3600000"}


def zk4(**fields: Any) -> InventoryHost:
    return InventoryHost("zk4", "10.0.0.4", **fields)


def running(*flags: str) -> Jvm:
    described = describe_flags(list(flags))
    return Jvm(tuple(described["flags"]), logins=tuple(described["logins"]))


def planned(host: InventoryHost, *jvms: Jvm, trial: LoginFiles | None = None, **how: Any) -> GateResult:
    lacking = lacking_logins(host, member_logins([], jvms))
    return planned_logins(host, lacking, trial, **{"has_own_start": False, "gets_new_disk": False, **how})


def test_takes_the_flags_and_settings_for_logins_beside_its_own_flags() -> None:
    host, _ = with_defaults(zk4(jvm_flags=("-Xss2m",)), {}, [SETTINGS] * 2, [running(JAAS, "-Xss1m")] * 2, Jvm())
    assert (host.jvm_flags, host.settings) == ((JAAS, "-Xss2m"), SETTINGS)
    assert not any(lacking_logins(host, member_logins([SETTINGS], [running(JAAS)])))


def test_flags_for_logins_in_the_inventory_do_not_replace_the_other_flags() -> None:
    host, _ = with_defaults(zk4(jvm_flags=(JAAS,)), {}, [], [running(JAAS, "-Xss1m")], Jvm())
    assert host.jvm_flags == ("-Xss1m", JAAS)


def test_a_flag_in_which_the_members_differ_must_be_set() -> None:
    jvms = [running(JAAS), running(JAAS + "2")]
    host, _ = with_defaults(zk4(), {}, [], jvms, Jvm())
    gate = planned(host, *jvms)
    assert gate.stops and "add -Djava.security.auth.login.config to zkprov_jvm_flags of zk4" in remedy_text(gate.next)
    by_own_unit = planned(host, *jvms, has_own_start=True)
    assert by_own_unit.verdict is Verdict.UNKNOWN and not by_own_unit.stops


def test_a_password_in_a_flag_is_named_but_neither_taken_nor_shown() -> None:
    jvm = running("-Dzookeeper.ssl.keyStore.password=c4nary")
    host, _ = with_defaults(zk4(posture=TlsMode.QUORUM), {}, [], [jvm], Jvm())
    gate = planned(host, jvm)
    assert (
        "set ssl.keyStore.password in zkprov_settings" in remedy_text(gate.next)
        and "c4nary" not in f"{gate} {jvm} {host}"
    )
    assert not planned(zk4(posture=TlsMode.QUORUM, settings={"ssl.keyStore.password": "x"}), jvm).is_applicable
    assert not planned(zk4(), jvm).is_applicable, "without TLS, the flag has no effect"


def test_the_variables_for_sasl_replace_the_members_flag_and_provider() -> None:
    members = member_logins([{"authProvider.1": PROVIDER, "allowSaslFailedClients": "false"}], [running(JAAS)])
    assert not any(lacking_logins(zk4(client_sasl=True), members))


def test_the_super_user_is_not_taken_against_the_variable() -> None:
    host, _ = with_defaults(zk4(client_sasl=True, sasl_super=False), {}, [{"superUser": "zkprov"}], [], Jvm())
    assert host.settings == {}
    assert not any(lacking_logins(host, member_logins([{"superUser": "zkprov"}], [])))


def test_settings_without_effect_are_not_demanded() -> None:
    settings = {"quorum.auth.enableSasl": "false", "quorum.auth.serverRequireSasl": "true"}
    assert not any(lacking_logins(zk4(), member_logins([settings | {"requireClientAuthScheme": "sasl"}], [])))


def test_a_provider_that_needs_no_jaas_file_is_taken() -> None:
    settings = {"authProvider.x509": "org.apache.zookeeper.server.auth.X509AuthenticationProvider"}
    host, _ = with_defaults(zk4(), {}, [settings | {"authProvider.1": PROVIDER}], [], Jvm())
    assert host.settings == settings


def test_the_name_of_a_store_replaces_the_flag_for_its_type() -> None:
    members = member_logins([], [running("-Dzookeeper.ssl.keyStore.type=JKS")])
    named = {"secureClientPort": "2281", "ssl.keyStore.location": "/keys.pem"}
    assert not any(lacking_logins(zk4(settings=named), members))
    assert any(lacking_logins(zk4(settings=named | {"ssl.keyStore.location": "/keys"}), members))


def test_a_missing_user_must_be_created_first() -> None:
    gate = planned(zk4(), trial=LoginFiles(unreadable=("/k does not exist",), has_user=False))
    assert gate.stops and "create the user zookeeper" in remedy_text(gate.next)


def test_a_new_disk_must_not_move_a_keytab_aside() -> None:
    trial = LoginFiles(files=(f"{zk4().config_dir}/zk.keytab",))
    assert planned(zk4(), trial=trial, gets_new_disk=True).stops and not planned(zk4(), trial=trial).stops


def test_the_interval_of_renewals_is_no_password() -> None:
    assert public_value("jaasLoginRenew", "3600000") == "3600000"


def serves(mechanism: Mechanism | None, logs_in: bool = False, **ports: bool) -> Served:
    if mechanism is None:
        return Served(Fact("logins", FactOutcome.DENIED, detail="refused"), ports)
    return Served(Fact("logins", FactOutcome.OK, AcceptedLogins(mechanism, logs_in)), ports)


@pytest.mark.parametrize(
    ("joiner", "member", "verdict"),
    [
        (serves(Mechanism.KERBEROS, True), serves(Mechanism.KERBEROS, True), Verdict.PASS),
        (serves(Mechanism.KERBEROS), serves(Mechanism.KERBEROS), Verdict.UNKNOWN),
        (serves(Mechanism.NONE), serves(Mechanism.KERBEROS), Verdict.FAIL),
        (serves(Mechanism.DIGEST_MD5), serves(Mechanism.KERBEROS), Verdict.FAIL),
        (serves(None), serves(Mechanism.KERBEROS, True), Verdict.FAIL),
        (serves(Mechanism.NONE), serves(Mechanism.NONE, True), Verdict.FAIL),
        (serves(Mechanism.KERBEROS), serves(Mechanism.NONE), Verdict.PASS),
        (serves(Mechanism.NONE), serves(None), Verdict.UNKNOWN),
        (serves(Mechanism.NONE), serves(Mechanism.NONE)._replace(allows_failed_logins=True), Verdict.UNKNOWN),
        (serves(Mechanism.NONE, TLS=False), serves(Mechanism.NONE, TLS=True), Verdict.FAIL),
        (serves(Mechanism.NONE), serves(Mechanism.NONE, TLS=True), Verdict.FAIL),
        (serves(Mechanism.NONE, TLS=False), serves(Mechanism.NONE, TLS=False), Verdict.UNKNOWN),
    ],
)
def test_a_running_joiner_accepts_what_the_members_accept(joiner: Served, member: Served, verdict: Verdict) -> None:
    gate = served_logins("zk4", joiner, {"zk1": member, "zk2": member})
    assert (gate.verdict, gate.stops) == (verdict, verdict is Verdict.FAIL)


@pytest.mark.parametrize(
    ("learner", "verdict"),
    [("zookeeper/zk4@EXAMPLE.COM", Verdict.FAIL), ("zookeeper/zk1@EXAMPLE.COM", Verdict.PASS), ("", Verdict.PASS)],
)
def test_members_accept_only_the_principal_of_a_host_in_their_server_lines(learner: str, verdict: Verdict) -> None:
    live = Members.of(Server(1, (ServerAddress("zk1", 2888, 3888),)))
    assert planned(zk4(jvm_flags=(JAAS,)), trial=LoginFiles(learner=learner), live=live).verdict is verdict
