"""The rolling restarts that switch TLS or SASL between servers, and the edits to which no such series leads."""

from itertools import combinations, product

import pytest

from tests.support.surveys import SETTINGS, disk_of, healthy
from zkprov.checks.health import Condition
from zkprov.checks.security.sasl import sasl
from zkprov.checks.verdict import Purpose
from zkprov.model.config.jvm_flags import Flags
from zkprov.model.release.release import Release
from zkprov.model.security.sasl import CONTEXTS, LEVEL_SETTINGS, QUORUM, SERVICE_PRINCIPAL, is_true, quorum_level
from zkprov.model.suggestion import Verb, remedy_text
from zkprov.operations.configure.diff import FileDrift, Kind, SettingDrift
from zkprov.operations.configure.plan import Drift, HostDrift, Place
from zkprov.operations.restart.cut_off import CIPHERS, PROTOCOL, PROTOCOLS, refuse_cut_off
from zkprov.operations.restart.member_change import MemberChange, member_changes
from zkprov.operations.restart.security_rounds import Round, rounds_of

CFG = ("zoo.cfg",)
TLS = {"sslQuorum": "true"}
DIGEST = {**QUORUM, "fips-mode": "false"}
KERBEROS = {**dict.fromkeys(LEVEL_SETTINGS, "true"), SERVICE_PRINCIPAL: "zookeeper/_HOST"}
LOGIN_FLAG = "-Djava.security.auth.login.config"


def differs(file, *settings):
    return FileDrift(file, Kind.DIFFERS, True, tuple(SettingDrift(*setting) for setting in settings))


def member(number, present, wanted, *drift, **other):
    drift = (differs("zoo.cfg"), *drift) if present != wanted else drift
    made = MemberChange(f"zk{number}", number, True, True, Release(3, 9, 5), present, wanted, drift, Flags(logins=True))
    return made._replace(**other)


def three(present, wanted, *drift, **other):
    return [member(number, present, wanted, *drift, **other) for number in (1, 2, 3)]


def rounds(wanted, *present):
    members = [member(number, settings, wanted) for number, settings in enumerate(present, 1)]
    return rounds_of(members, {change.name: CFG for change in members if change.drift})


def test_other_settings_need_one_round():
    assert rounds({"maxClientCnxns": "100"}, {"maxClientCnxns": "60"}) == (Round({"zk1": CFG}),)


def test_to_tls_the_first_round_already_names_the_certificates():
    assert rounds(TLS, {}, {}) == (
        Round({"zk1": CFG, "zk2": CFG}, ("sslQuorum=false", "portUnification=true")),
        Round({"zk1": (), "zk2": ()}, ("sslQuorum=true",)),
        Round({"zk1": CFG, "zk2": CFG}),
    )


def test_to_plain_text_the_certificates_stay_until_the_last_round():
    assert rounds({}, TLS, TLS) == (
        Round({"zk1": (), "zk2": ()}, ("portUnification=true",)),
        Round({"zk1": (), "zk2": ()}, ("sslQuorum=false",)),
        Round({"zk1": CFG, "zk2": CFG}),
    )


def test_a_change_that_was_aborted_half_way_continues_there():
    both = {"portUnification": "true"}
    found = rounds(TLS, both | TLS, both | {"sslQuorum": "false"})
    assert found == (Round({"zk2": ()}, ("sslQuorum=true",)), Round({"zk1": CFG, "zk2": CFG}))


@pytest.mark.parametrize(
    ("present", "wanted", "count"),
    [
        ({}, DIGEST, 3),
        (DIGEST, {}, 3),
        ({}, TLS | DIGEST, 3),
        (TLS | DIGEST, {}, 3),
        (TLS, DIGEST, 5),
        (DIGEST, TLS, 5),
    ],
)
def test_the_number_of_rounds(present, wanted, count):
    found = rounds(wanted, present, present)
    assert len(found) == len({frozenset(round_.settings) for round_ in found}) == count


def secured(tls, level):
    """The lines `stores` and `logins` stand for the files that TLS and SASL need."""
    settings = dict.fromkeys(LEVEL_SETTINGS[:level], "true")
    if level:
        settings |= {"logins": "true", "fips-mode": "false", **CONTEXTS}
    return settings | ({"stores": "true", **TLS} if tls else {})


def states_on_the_way(state, wanted):
    """The settings of all members after each restart."""
    state = list(state)
    for round_ in rounds(wanted, *state):
        for host, files in round_.files.items():
            index = int(host[2:]) - 1
            state[index] = (wanted if files else state[index]) | dict(line.split("=") for line in round_.settings)
            yield tuple(state)
    assert state == [wanted] * len(state)


def check_connected(state):
    for own in state:
        assert quorum_level(own) == sum(is_true(own, key) for key in LEVEL_SETTINGS), "it would not start"
        assert "logins" in own or not quorum_level(own)
        assert "stores" in own or not (is_true(own, "sslQuorum") or is_true(own, "portUnification"))
    for one, other in combinations(state, 2):
        assert abs(quorum_level(one) - quorum_level(other)) <= 1
        accept_both = is_true(one, "portUnification") and is_true(other, "portUnification")
        assert accept_both or is_true(one, "sslQuorum") == is_true(other, "sslQuorum")


def test_members_stay_connected_in_every_series_and_after_every_abort():
    ends = [secured(tls, level) for tls, level in product((False, True), (0, 3))]
    for present, wanted in product(ends, ends):
        for aborted in states_on_the_way([present] * 3, wanted):
            check_connected(aborted)
            for state in (*states_on_the_way(aborted, wanted), *states_on_the_way(aborted, present)):
                check_connected(state)


def surveyed(state, **disk):
    made = healthy(3)
    for number, settings in enumerate(state, 1):
        made = made.having(number, disk=disk_of(number, made.live, settings=SETTINGS | settings, **disk))
    return made.topology


@pytest.mark.parametrize(("present", "wanted"), [({}, DIGEST), (DIGEST, {}), ({}, KERBEROS), (KERBEROS, {})])
def test_the_gate_passes_in_each_state(present, wanted):
    for state in states_on_the_way([present] * 3, wanted):
        assert not sasl(surveyed(state, flags=Flags(logins=True), written_since=True), Purpose.CHANGE).stops


def test_the_gate_notices_sasl_that_was_added_manually_to_running_servers():
    result = sasl(surveyed([KERBEROS] * 3, written_since=True), Purpose.CHANGE)
    assert result.stops and "remove the lines quorum.auth.*" in remedy_text(result.next)
    assert not sasl(surveyed([KERBEROS] * 3, written_since=False), Purpose.CHANGE).stops


def test_members_that_are_not_restarted_count_for_the_series():
    members = [member(1, secured(False, 2), DIGEST), member(2, secured(False, 1), secured(False, 1), drift=None)]
    assert len(rounds_of(members, {"zk1": CFG})) == 2


def test_a_member_that_is_down_catches_up_in_one_restart():
    members = [member(1, {}, TLS | DIGEST, serves=False), member(2, TLS | DIGEST, TLS | DIGEST)]
    assert rounds_of(members, {"zk1": CFG}) == (Round({"zk1": CFG}),)


def test_wanted_settings_come_from_the_disk_and_the_differences():
    files = (
        differs("zoo.cfg", ("sslQuorum", "true", None), (CIPHERS, None, "A")),
        differs("jvm_flags", (f"-Dzookeeper.{PROTOCOL}", None, "TLSv1.3"), ("-Dzookeeper.sslQuorum", None, "true")),
    )
    drift = Drift("kafka", Condition.SAFE, "", 1, 1, (HostDrift("zk1", 1, Place.FOLLOWER, 1, files),))
    first, second, _ = member_changes(surveyed([TLS] * 3), drift)
    assert first.wanted == SETTINGS | {CIPHERS: "A", PROTOCOL: "TLSv1.3"}
    assert (second.wanted, second.drift) == (second.present, None)


PASSWORD = differs("jaas.conf", ("QuorumLearner.password (password)", "(hidden)", "(hidden)"))
OTHER_FILE = differs("jvm_flags", (LOGIN_FLAG, "/etc/zookeeper/jaas.conf", "/etc/kerberos.jaas"))
ONLY_12 = TLS | {PROTOCOLS: "TLSv1.2"}
ONLY_13 = TLS | {PROTOCOLS: "TLSv1.3"}
OF_12 = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"
OF_13 = "TLS_AES_128_GCM_SHA256"
OLD = Release(3, 8, 4)


@pytest.mark.parametrize(
    ("members", "words"),
    [
        (three(DIGEST, DIGEST, PASSWORD), "could not log in"),
        (three(DIGEST, KERBEROS, OTHER_FILE), "could not log in"),
        (three(DIGEST, DIGEST | {"fips-mode": "true"}), "could not log in"),
        (three(KERBEROS, KERBEROS | {SERVICE_PRINCIPAL: "zk/_HOST"}), "could not log in"),
        ([member(1, DIGEST, DIGEST, PASSWORD), member(2, DIGEST, DIGEST, drift=None)], "could not log in"),
        (three({}, KERBEROS, flags=Flags()), "without a JAAS file"),
        (three(KERBEROS, KERBEROS, differs("jvm_flags", (LOGIN_FLAG, "/a", None))), "without a JAAS file"),
        ([member(1, {}, DIGEST), member(2, {}, {})], "different quorum SASL settings"),
        ([member(1, {}, DIGEST, votes=False), member(2, {}, DIGEST, release=OLD)], "an observer"),
        (three(ONLY_12, ONLY_13), "in common"),
        (three(TLS, TLS | {PROTOCOL: "TLSv1.3"}, release=OLD), "in common"),
        (three(TLS | {CIPHERS: OF_12}, TLS | {CIPHERS: OF_13}), "in common"),
        (three(ONLY_12, TLS | {CIPHERS: OF_13}), "in common"),
        ([member(1, {}, ONLY_12), member(2, {}, ONLY_13)], "in common"),
    ],
)
def test_an_edit_that_cuts_a_member_off_is_refused(members, words):
    refusal = refuse_cut_off(members, Verb.SYNC.command())
    assert refusal is not None and words in refusal.headline


@pytest.mark.parametrize(
    "members",
    [
        three(DIGEST, {}, PASSWORD),
        three({}, DIGEST, PASSWORD),
        three({}, KERBEROS, differs("jvm_flags", (LOGIN_FLAG, None, "/a")), flags=Flags()),
        three(KERBEROS, KERBEROS, OTHER_FILE),
        three(KERBEROS, KERBEROS | {SERVICE_PRINCIPAL: "zookeeper/_HOST@EXAMPLE.ORG"}),
        three(DIGEST, DIGEST, differs("jaas.conf", ("Server.user_kafka (password)", "(hidden)", "(hidden)"))),
        [member(1, DIGEST, DIGEST, PASSWORD), *three(DIGEST, DIGEST)[1:]],
        [member(1, DIGEST, DIGEST, PASSWORD, serves=False), *three(DIGEST, DIGEST, drift=None)[1:]],
        [member(1, {}, DIGEST, votes=False), member(2, {}, DIGEST)],
        three(TLS, ONLY_13),
        three(ONLY_12, TLS | {PROTOCOLS: "TLSv1.3,TLSv1.2"}),
        three(TLS | {CIPHERS: OF_12}, TLS | {CIPHERS: f"{OF_13},{OF_12}"}),
        three({}, ONLY_13),
    ],
)
def test_an_edit_that_keeps_the_members_connected_is_allowed(members):
    assert refuse_cut_off(members, Verb.SYNC.command()) is None
