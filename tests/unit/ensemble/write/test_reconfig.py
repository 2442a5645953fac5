"""What is sent to ZooKeeper for a change of the configuration, and what each kind of answer means."""

import threading

import pytest
from kazoo import exceptions
from kazoo.handlers.threading import SequentialThreadingHandler

from tests.support.surveys import members, server
from zkprov.ensemble.write import reconfig
from zkprov.ensemble.write.reconfig import Answer, Outcome
from zkprov.model.cluster.members import Members, Seat

VERSION = 0x10000001A
THREE = members((1, 2, 3), version=VERSION)
GROUPS = Members(THREE.servers, VERSION, groups=((1, (1, 2)), (2, (3,))))


class Leader:
    """A client, its reply and the clock in one. It answers each reconfig after `takes_s`, with `error` if there is one."""

    def __init__(self, error=None, *, takes_s=0.0, write_error=exceptions.BadVersionError):
        self._error = error
        self._takes_s = takes_s
        self._write_error = write_error
        self.waited_s = 0.0
        self.requests = []
        self.writes = []

    def reconfig_async(self, joining, leaving, complete, from_config):
        self.requests.append((joining, leaving, complete, from_config))
        return self

    def set_async(self, path, value, version):
        self.writes.append((path, value, version))
        result = SequentialThreadingHandler().async_result()
        if self._write_error:
            result.set_exception(self._write_error())
        else:
            result.set()
        return result

    def monotonic(self):
        return 1000 + self.waited_s

    def ready(self):
        return self.waited_s >= self._takes_s

    def wait(self, seconds):
        self.waited_s += seconds

    def get(self, block):
        if self._error:
            raise self._error


CHANGES = {
    "join": lambda leader, **more: reconfig.join(leader, server(4), THREE, **more),
    "join without a client part": lambda leader, **more: reconfig.join(leader, server(4, client=False), THREE, **more),
    "join a group": lambda leader, **more: reconfig.join(leader, server(4), GROUPS, seat=Seat(2), **more),
    "leave": lambda leader, **more: reconfig.leave(leader, 2, THREE, **more),
    "leave a group": lambda leader, **more: reconfig.leave(leader, 2, GROUPS, **more),
    "replace": lambda leader, **more: reconfig.replace(leader, THREE, THREE.without(2), 2, **more),
}


def complete(config):
    return None, None, "\n".join(config.lines)


@pytest.mark.parametrize(
    ("change", "sent"),
    [
        ("join", (server(4).line, None, None)),
        ("join without a client part", complete(THREE.with_server(server(4, client=False)))),
        ("join a group", complete(GROUPS.with_server(server(4), Seat(2)))),
        ("leave", (None, "2", None)),
        ("leave a group", complete(GROUPS.without(2))),
    ],
)
def test_a_change_names_the_version_that_was_checked(change, sent):
    leader = Leader(takes_s=1)
    assert CHANGES[change](leader, clock=leader) == Outcome(Answer.APPLIED)
    assert leader.requests == [(*sent, VERSION)]
    assert leader.waited_s == pytest.approx(1, abs=0.05)


@pytest.mark.parametrize("change", CHANGES)
def test_without_an_answer_the_outcome_is_unknown_and_the_request_is_not_repeated(change):
    leader = Leader(takes_s=60)
    assert CHANGES[change](leader, clock=leader, stop=threading.Event()).answer is Answer.UNKNOWN
    assert leader.waited_s == pytest.approx(30, abs=0.05)
    assert len(leader.requests) == 1


@pytest.mark.parametrize("change", CHANGES)
def test_a_signal_ends_the_wait_for_the_answer(change):
    leader = Leader(takes_s=60)
    stop = threading.Event()
    stop.set()
    assert CHANGES[change](leader, clock=leader, stop=stop).answer is Answer.UNKNOWN
    assert leader.waited_s == 0


@pytest.mark.parametrize(
    "error",
    [
        exceptions.ConnectionLoss,
        exceptions.ConnectionClosedError,
        exceptions.SessionExpiredError,
        exceptions.OperationTimeoutError,
    ],
)
def test_after_a_lost_connection_the_outcome_is_unknown(error):
    assert CHANGES["join"](Leader(error())) == Outcome(Answer.UNKNOWN, error.__name__)


@pytest.mark.parametrize(
    ("error", "why"),
    [
        (exceptions.BadVersionError(), reconfig.REFUSALS["BadVersionError"] + " (BadVersionError)"),
        (exceptions.NoNodeError(), "ZooKeeper refused (NoNodeError)"),
        (RuntimeError("Unknown error code: -123"), reconfig.DISABLED),
        (RuntimeError("Unknown error code: -99"), "ZooKeeper refused: Unknown error code: -99"),
    ],
)
def test_a_refusal_names_its_reason(error, why):
    assert CHANGES["join"](Leader(error)) == Outcome(Answer.REFUSED, why)


def test_a_static_configuration_is_never_changed():
    leader = Leader()
    with pytest.raises(ValueError, match="known version"):
        reconfig.leave(leader, 2, THREE.at_version(0))
    assert not leader.requests


@pytest.mark.parametrize(
    ("after", "why"),
    [
        (THREE.without(2).without(3), r"would change: \[2, 3\]"),
        (THREE.with_server(server(4)), r"would change: \[4\]"),
        (THREE.at_version(VERSION + 1), "nothing would change for 2"),
    ],
)
def test_a_complete_configuration_changes_exactly_the_named_server(after, why):
    leader = Leader()
    with pytest.raises(ValueError, match=why):
        reconfig.replace(leader, THREE, after, 2)
    assert not leader.requests


@pytest.mark.parametrize("has_client_part", [True, False])
def test_the_test_of_rights_can_change_nothing(has_client_part):
    leader = Leader(exceptions.BadVersionError(), takes_s=1)
    member = server(1, client=has_client_part)
    assert reconfig.why_no_reconfig(leader, member, leader) == ""
    ways = (member.line, None, None) if has_client_part else (None, None, member.line)
    assert leader.requests == [(*ways, reconfig.NEVER_A_VERSION)]
    assert leader.writes == [("/zookeeper/config", b"", 2**31 - 1)]


@pytest.mark.parametrize(
    ("error", "write_error", "why"),
    [
        (RuntimeError("Unknown error code: -123"), exceptions.BadVersionError, reconfig.DISABLED),
        (exceptions.BadVersionError(), exceptions.NoAuthError, reconfig.NO_RIGHT),
        (exceptions.ConnectionLoss(), exceptions.BadVersionError, ""),
        (exceptions.BadVersionError(), None, "cannot check the right to reconfig"),
    ],
)
def test_the_test_of_rights_says_why_a_reconfig_would_be_refused(error, write_error, why):
    assert reconfig.why_no_reconfig(Leader(error, write_error=write_error), server(1)) == why
