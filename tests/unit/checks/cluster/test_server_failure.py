"""What a failure in a server's log means, and what to do."""

from itertools import pairwise

import pytest
from msgspec.structs import replace

from zkprov.checks.cluster.server_failure import evidence_of, is_hopeless, suggest_for_failure, suggest_moving_data
from zkprov.model.host.server_failure import FailureKind, ServerFailure
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.suggestion import remedy_text
from zkprov.remote.read.failure_kinds import FAILURE_KINDS

HOST = InventoryHost("zk2", "10.0.0.2", data_dir="/data/zk", data_log_dir="/log/zk")


def test_a_damaged_log_is_replaced_by_the_data_of_the_others():
    abort, _, aside, back = remedy_text(
        suggest_for_failure(ServerFailure("CRC", FailureKind.LOG), HOST, has_quorum=True)
    ).splitlines()
    assert abort == "zkprov abort"
    assert aside.startswith(
        "mv /data/zk/version-2 /data/zk/version-2.damaged && mv /log/zk/version-2 /log/zk/version-2.damaged    on zk2"
    )
    assert back.startswith("zkprov replace-node zk2 --same-host    ")


@pytest.mark.parametrize(
    ("layout", "command"),
    [
        ({"unit": "zk"}, "systemctl stop zk"),
        ({"unit": "zk", "container_name": "zoo"}, "systemctl stop zk"),
        ({"container_name": "zoo", "compose_files": ("/srv/compose.yml",)}, "docker stop zoo"),
        ({"start_command": "/opt/start"}, ""),
    ],
)
def test_the_service_is_stopped_before_data_is_moved(layout, command):
    host = replace(HOST, connection="ssh", **layout)
    failure = ServerFailure("CRC", FailureKind.LOG)
    after_start = [suggest_for_failure(failure, host, has_quorum=has_quorum) for has_quorum in (False, True)]
    for steps in (*after_start, suggest_moving_data(host)):
        (stop,) = (before for before, step in pairwise(steps) if step.text.startswith("mv "))
        assert stop.text == command and "nothing starts it" in stop.purpose


def test_without_a_quorum_nothing_is_advised_that_needs_one():
    assert "replace-node" not in remedy_text(
        suggest_for_failure(ServerFailure("CRC", FailureKind.LOG), HOST, has_quorum=False)
    )


@pytest.mark.parametrize("while_loading", [False, True])
def test_a_large_length_means_damage_only_in_its_own_files(while_loading):
    failure = ServerFailure("Unreasonable length", FailureKind.TOO_LARGE, while_loading=while_loading)
    remedy = remedy_text(suggest_for_failure(failure, HOST, has_quorum=True))
    assert "-Djute.maxbuffer" in remedy.splitlines()[0] and ("mv " in remedy) is while_loading


@pytest.mark.parametrize("kind", [kind for kind in FailureKind if kind])
def test_each_known_kind_has_a_meaning_and_a_remedy(kind):
    failure = ServerFailure("an error", kind, ("/log/zk/version-2/log.1",))
    assert len(evidence_of(failure, HOST)) == 2 and remedy_text(suggest_for_failure(failure, HOST, has_quorum=True))


def test_hosts_report_only_known_kinds():
    reported = {kind for kind, _ in FAILURE_KINDS} - {"log-header"} | {"empty-log", ""}
    assert reported == set(FailureKind)


@pytest.mark.parametrize(
    ("kind", "times", "is_recent", "hopeless"),
    [
        (FailureKind.MEMORY, 1, True, True),
        (FailureKind.MEMORY, 1, False, False),
        (FailureKind.TOO_LARGE, 1, True, False),
        (FailureKind.TOO_LARGE, 3, True, True),
        (FailureKind.OTHER, 9, True, False),
    ],
)
def test_a_wait_ends_early_only_for_a_certain_failure(kind, times, is_recent, hopeless):
    assert is_hopeless(ServerFailure("", kind, times=times, is_recent=is_recent)) is hopeless
