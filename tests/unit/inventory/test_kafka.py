"""The KRaft controllers in the entry of Kafka."""

from __future__ import annotations

import pytest

from zkprov.inventory.kafka import broker_access
from zkprov.model.inventory.kafka import ControllerAccess, Login
from zkprov.model.security.tls_mode import ClientFiles

BROKERS = ("k1:9092",)


@pytest.mark.parametrize("given", [["1@c1:9093", "2@[::1]:9093"], "1@c1:9093, 2@[::1]:9093,"])
def test_controllers_are_written_like_the_voters_of_kafka(given: object) -> None:
    access = broker_access({"controllers": given, "tls": {"ca": "/ca"}}, "kafka", BROKERS)
    assert access.controllers == ControllerAccess({1: "c1:9093", 2: "[::1]:9093"})


def test_controllers_have_their_own_credentials() -> None:
    system = {"controllers": "1@c1:9093", "controller_tls": {"ca": "/ca"}}
    access = broker_access(system | {"controller_sasl": {"user": "u", "password_file": "/p"}}, "kafka", BROKERS)
    assert access.controllers == ControllerAccess({1: "c1:9093"}, ClientFiles("/ca", "", ""), Login("u", "/p"))
    assert access.tls is None and access.login is None


@pytest.mark.parametrize(
    ("system", "brokers", "why"),
    [
        ({"controllers": ["c1:9093"]}, BROKERS, "write 'c1:9093' as ID@HOST:PORT"),
        ({"controllers": ["1@c1"]}, BROKERS, "as ID@HOST:PORT"),
        ({"controllers": {"1": "c1:9093"}}, BROKERS, "not a list"),
        ({"controllers": "1@c1:9093,1@c2:9093"}, BROKERS, "the id 1 is in it twice"),
        ({"controllers": "1@c1:9093"}, (), "controllers need preset: kafka, and its brokers"),
        ({"controller_tls": {"ca": "/ca"}}, BROKERS, "need controllers"),
        (
            {"controllers": "1@c1:9093", "controller_sasl": {"user": "u"}},
            BROKERS,
            "controller_sasl needs password_file",
        ),
    ],
)
def test_a_wrong_entry_is_explained(system: dict[str, object], brokers: tuple[str, ...], why: str) -> None:
    with pytest.raises(ValueError, match=why):
        broker_access(system, "kafka", brokers)
