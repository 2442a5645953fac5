"""Settings on a server's command line count where zoo.cfg lacks them, and some of them never count."""

from __future__ import annotations

from tests.support.surveys import disk_of, healthy
from zkprov.model.config.jvm_flags import FROM_FILE, Flags, flags_of
from zkprov.model.disclosure import HIDDEN

WORDS = (
    "java", "-Xmx1g", "-Dzookeeper.ssl.quorum.keyStore.location=/etc/zk/keys.pem", "-Dzookeeper.sslQuorum=true",
    "-Dzookeeper.quorum.auth.enableSasl=true", "-Dzookeeper.ssl.keyStore.password=c4nary", "-Djava.net.preferIPv4Stack=true",
    "-Dzookeeper.client.portUnification=false", "-Dzookeeper.client.portUnification= true", "-Dzookeeper.novalue",
)  # fmt: skip


def test_the_last_counts_and_secrets_are_hidden() -> None:
    found = flags_of(WORDS)
    assert found.settings == {
        "ssl.quorum.keyStore.location": "/etc/zk/keys.pem",
        "ssl.keyStore.password": HIDDEN,
        "client.portUnification": "true",
    }
    assert found.idle == {"sslQuorum": "true", "quorum.auth.enableSasl": "true"}
    assert found.unseen == "" and "c4nary" not in repr(found)
    assert flags_of(["java", "@args"]).unseen == "more are in @args"


def test_settings_that_zookeeper_parses_itself_have_no_effect_as_flags() -> None:
    for key in ("sslQuorum", "secureClientPort", "reconfigEnabled", "tickTime"):
        assert key in FROM_FILE
    # read as system properties first
    assert "multiAddress.enabled" not in FROM_FILE and "db.autocreate" not in FROM_FILE


def test_zoo_cfg_overrides_flags() -> None:
    flags = Flags({"enforce.auth.enabled": "true", "fips-mode": "false"})
    disk = disk_of(1, healthy(3).live, settings={"fips-mode": "true", "tickTime": "2000"}, flags=flags)
    assert disk.effective == {"enforce.auth.enabled": "true", "fips-mode": "true", "tickTime": "2000"}
    assert disk_of(1, healthy(3).live, settings={"a": "b"}, flags=None).effective == {"a": "b"}
