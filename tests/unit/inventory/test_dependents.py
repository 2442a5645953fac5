"""`zkprov_dependents`, as people write it."""

from __future__ import annotations

import pytest

from zkprov.inventory.dependents import dependents_of
from zkprov.model.errors import BadInput
from zkprov.model.inventory.dependents import PRESETS
from zkprov.model.inventory.kafka import BrokerAccess, Login
from zkprov.model.security.tls_mode import ClientFiles

BROKERS = ("k1:9092", "k2:9092")


def read(value):
    return dependents_of("hosts.yml", {"zk1": {"zkprov_dependents": value}, "zk2": {"zkprov_dependents": value}})


@pytest.mark.parametrize(
    "value",
    [
        [{"preset": "kafka", "chroot": "/kafka", "brokers": ["k1:9092", "k2:9092"]}],
        {"preset": "Kafka", "chroot": "/kafka/", "brokers": "k1:9092, k2:9092"},
        '[{"preset": "kafka", "chroot": "/kafka", "brokers": ["k1:9092", "k2:9092"]}]',
        '\'[{preset: kafka, chroot: /kafka, members: ["k1:9092", "k2:9092"]}]\'',
    ],
)
def test_all_spellings_of_a_system_mean_the_same(value):
    (kafka,) = read(value)
    assert (kafka.name, kafka.chroot, kafka.expected, kafka.paths) == ("kafka", "/kafka", BROKERS, PRESETS["kafka"])


def test_tls_and_sasl_for_brokers_are_read():
    login = {"user": "zkprov", "mechanism": "plain", "password_file": "/password"}
    (kafka,) = read([{"preset": "kafka", "brokers": BROKERS[0], "tls": {"ca": "/ca"}, "sasl": login}])
    assert kafka.access == BrokerAccess(BROKERS[:1], ClientFiles("/ca"), Login("zkprov", "/password", "PLAIN"))


def test_a_system_is_a_preset_or_has_its_own_paths():
    hbase, own = read(["hbase", {"name": "billing", "paths": {"members": "/billing/nodes/*"}}])
    assert hbase.paths == PRESETS["hbase"]
    assert (own.name, own.paths.members) == ("billing", ("/billing/nodes/*",))


@pytest.mark.parametrize(
    ("value", "told"),
    [
        ("kafak", "there is no preset 'kafak'"),
        ([{"preset": "kafka", "chroot": "kafka"}], "chroot is not a path"),
        ([{"preset": "kafka", "broker": "k1:9092"}], "unknown key 'broker'"),
        ([{"brokers": ["k1:9092"]}], "needs a preset or paths"),
        ([{"paths": {"members": "no/slash"}}], "members is not a path"),
        (["kafka", "kafka"], "kafka is in it twice"),
        ([7], "not a system"),
        ([{"preset": "kafka", "watch": "never"}], "watch must be stop, warn or off"),
        ([{"paths": {"members": "/app/**"}}], "a fixed name must follow"),
        ([{"paths": {"members": "/app/**/*/alive"}}], "a fixed name must follow"),
        ([{"preset": "kafka", "brokers": {"k1": 1}}], "brokers is not a list"),
        ([{"preset": "kafka", "tls": {"ca": "/ca"}}], "need preset: kafka, and its brokers"),
        ([{"preset": "kafka", "brokers": "k1:1", "tls": {"cert": "/c"}}], "tls needs ca"),
        ([{"preset": "kafka", "brokers": "k1:1", "tls": {"ca": "ca"}}], "ca must be an absolute path"),
        ([{"preset": "kafka", "brokers": "k1:1", "tls": {"ca": "/ca", "key": "/k"}}], "both cert and key"),
        ([{"preset": "kafka", "brokers": "k1:1", "sasl": {"user": "u"}}], "sasl needs password_file"),
        ([{"preset": "kafka", "brokers": "k1:1", "sasl": {"password": "x"}}], "unknown key 'password'"),
        ([{"preset": "kafka", "brokers": "k1:1", "sasl": "x"}], "sasl is not a dictionary"),
    ],
)
def test_mistakes_are_named(value, told):
    with pytest.raises(BadInput, match=told) as wrong:
        read(value)
    assert "preset: kafka" in wrong.value.remedy


@pytest.mark.parametrize(("written", "watch"), [(False, "off"), ("OFF", "off"), ("Warn", "warn"), (True, "stop")])
def test_each_system_can_be_switched_off(written, watch):
    assert read([{"preset": "flink", "watch": written}])[0].watch == watch


def test_a_broker_behind_another_address_is_expected_by_its_id():
    [kafka] = read([{"preset": "kafka", "brokers": ["k1:9092", "0@localhost:19092"]}])
    assert (kafka.access.brokers, kafka.access.ids) == (("k1:9092", "localhost:19092"), {"localhost:19092": 0})
    assert kafka.expected == ("k1:9092", "0")


def test_dependents_must_be_equal_on_all_hosts():
    with pytest.raises(BadInput, match="differs between hosts"):
        dependents_of("hosts.yml", {"zk1": {"zkprov_dependents": "kafka"}, "zk2": {"zkprov_dependents": "solr"}})
