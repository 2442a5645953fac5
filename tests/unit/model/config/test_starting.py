"""Whether a server starts with its files: each reason that `QuorumPeerConfig` has, with its line and the releases that have it."""

from __future__ import annotations

import pytest

from zkprov.model.cluster.members import Members
from zkprov.model.config.starting import StartProblem, start_problems
from zkprov.model.config.zoo_cfg import parse_zoo_cfg
from zkprov.model.release.release import Release

BASE = "dataDir=/d\ninitLimit=10\nsyncLimit=5\nserver.1=a:1:2;2181\nserver.2=b:1:2\nserver.3=c:1:2\n"
PROMETHEUS = "metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider"


def problems(text: str, my_id: int | None = 1, **more: object) -> tuple[StartProblem, ...]:
    cfg = parse_zoo_cfg(text, "z")
    return start_problems(cfg, cfg.static or Members(()), my_id, **more)


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("standaloneEnabled=no", "standaloneEnabled must be true or false, not 'no'"),
        ("syncEnabled=no", "syncEnabled must be true or false, not 'no' (3.7 and newer)"),
        ("tickTime=2s", "tickTime must be a number, not '2s'"),
        ("tickTime=2000 # ms", "tickTime must be a number, not '2000 # ms'; a comment needs its own line"),
        ("syncLimit=5 // ticks", "syncLimit must be a number, not '5 // ticks'; a comment needs its own line"),
        ("tickTime=2000\u00a0", "tickTime must be a number, not '2000\\xa0'"),
        ("tickTime=0", "tickTime must not be 0"),
        ("maxClientCnxns=2147483648", "maxClientCnxns must be a smaller number, not '2147483648'"),
        ("maxSessionTimeout=100", "the minimum session timeout (6000 ms) is longer than the maximum (100 ms)"),
        ("tickTime=200000000", "the minimum session timeout (400000000 ms) is longer than the maximum (-294967296 ms)"),
        ("autopurge.purgeInterval=24h", "autopurge.purgeInterval must be a number, not '24h' (before 3.10)"),
        ("electionAlg=1", "electionAlg must be 3 (3.6 and newer)"),
        ("peerType=voter", "peerType must be participant or observer, not 'voter'"),
        ("secureClientPort=70000", "secureClientPort is not a port: 70000"),
        ("clientPort=2182", "clientPort is 2182, but server.1 has 2181"),
        ("clientPort=0", "clientPort is 0, but server.1 has 2181 (3.9 and newer)"),
        ("clientPortAddress=10.0.0.1", "clientPortAddress is set, but clientPort is not"),
        (
            "clientPort=2181\nclientPortAddress=10.0.0.1",
            "clientPortAddress is 10.0.0.1, but server.1 has 2181",
        ),
        ("quorum.auth.learnerRequireSasl=true", "quorum.auth.learnerRequireSasl needs quorum.auth.enableSasl=true"),
        (
            "metricsProvider.className=org.apache.zookeeper.Metrics",
            "has no metrics class 'org.apache.zookeeper.Metrics'",
        ),
        ("server.2=b:1:2;2181;2281", "server.2 has a secure client port (before 3.10)"),
        ("server.2=b:1:2|c:1:2", "server.2 has several addresses (before 3.6)"),
        ("initLimit=0", "initLimit must not be 0"),
    ],
)
def test_an_invalid_line_is_reported_with_its_place(line: str, said: str) -> None:
    (found,) = problems(BASE + line + "\n")
    assert said in str(found)
    assert found.place in ("z:7", "z:8", "z:4")


@pytest.mark.parametrize(
    "line",
    [
        "clientPort=2181",
        "clientPort=2181\nclientPortAddress=0.0.0.0",
        "autopurge.purgeInterval=+24",
        "standaloneEnabled=FALSE",
        "metricsProvider.className=com.example.Metrics",
        f"{PROMETHEUS}\nmetricsProvider.httpPort=7000",
        "metricsProvider.httpPort=unused",
        "some.key=24 # hours",
        "secureClientPort=2281",
    ],
)
def test_a_harmless_line_is_no_problem(line: str) -> None:
    assert problems(BASE + line + "\n") == ()


@pytest.mark.parametrize(
    ("ports", "stopped"),
    [
        ([], ["3.10.0"]),
        (["httpPort=0"], []),
        (["httpsPort=7443"], []),
        (["httpsPort=-1"], ["3.10.0"]),
        (["httpPort=-1", "httpsPort=7443"], ["3.9.5"]),
        (["httpPort=7000", "httpsPort=x"], ["3.10.0"]),
        (["httpPort=7000 # metrics"], ["3.9.5", "3.10.0"]),
        (["httpPort=70000"], ["3.9.5", "3.10.0"]),
    ],
)
def test_prometheus_needs_a_port_that_its_release_accepts(ports: list[str], stopped: list[str]) -> None:
    found = problems(BASE + "\nmetricsProvider.".join([PROMETHEUS, *ports]))
    releases = map(Release.parse, ("3.5.10", "3.9.5", "3.10.0"))
    assert [str(release) for release in releases if any(x.stops(release) for x in found)] == stopped


def test_no_secret_is_shown() -> None:
    (found,) = problems(BASE + "tickTime=2000\\\nssl.keyStore.password=hunter2\n")
    assert "tickTime must be a number" in found.reason
    assert "hunter2" not in found.reason


def test_missing_settings_and_files_are_reported() -> None:
    bare = "server.1=a:1:2\nserver.2=b:1:2\n"
    missing = ["dataDir is missing", "initLimit is missing", "syncLimit is missing", "the file myid is missing"]
    assert [x.reason for x in problems(bare, None)] == missing
    assert problems(bare, None, partial=True) == ()
    assert problems("dataDir=/d\n", None) == ()  # a server that runs alone needs none of them
    (found,) = problems("dataDir=/d\nstandaloneEnabled=false\n", None)[:1]
    assert "no server line of a participant" in found.reason


def test_a_myid_without_a_server_line_is_reported() -> None:
    (found,) = problems(BASE, 4)
    assert str(found) == "z:4: myid is 4, but the server lines are for {1,2,3}"


def test_observers_beside_one_participant_need_standalone_disabled() -> None:
    text = "dataDir=/d\ninitLimit=1\nsyncLimit=1\nserver.1=a:1:2\nserver.2=b:1:2:observer\n"
    (found,) = problems(text)
    assert found.reason == "one participant and observers need standaloneEnabled=false"
    assert problems(text + "standaloneEnabled=false\n") == ()


def test_an_authentication_scheme_of_secure_clients_needs_its_class() -> None:
    text = BASE + "secureClientPort=2281\nssl.authProvider=own\n"
    (found,) = problems(text)
    assert found.reason == "ssl.authProvider is own, but authProvider.own is not set"
    assert problems(text, flags={"authProvider.own": "com.example.Own"}) == ()


def test_a_problem_stops_only_the_releases_in_its_range() -> None:
    since = StartProblem("z:1", "x", Release(3, 7, 0))
    before = StartProblem("z:1", "x", before=Release(3, 9, 0))
    told = [(x.stops(Release(3, 6, 4)), x.stops(Release(3, 7, 2)), x.stops(Release(3, 9, 5))) for x in (since, before)]
    assert told == [(False, True, True), (True, True, False)]
    assert not since.stops(None)
    assert not before.stops(None)
    assert StartProblem("z:1", "x").stops(None)
