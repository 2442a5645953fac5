"""The one policy for retries, with a clock that is set by hand."""

from __future__ import annotations

import threading

import pytest

from tests.unit.test_runbook_runs import Hand
from zkprov.engine.notify import sender as policy
from zkprov.engine.notify.failure import Failure
from zkprov.engine.notify.message import Message, Summary
from zkprov.engine.notify.outbox import Outbox
from zkprov.engine.notify.receiver import Receiver
from zkprov.engine.notify.sender import KEPT_S, MOST, Sender, pause_after

TO, OTHER = Receiver(("page",)), Receiver(("mail",))
DOWN, REFUSED = Failure("down"), Failure("refused", refused=True)


class Scene:
    """`fails`: returns the failure for a receiver and a body. `tried`, `heard`: the bodies."""

    def __init__(self, monkeypatch):
        self.clock, self.outbox, self.stop = Hand(), Outbox(), threading.Event()
        self.warned, self.tried, self.heard = [], [], []
        self.fails = lambda to, body: None
        self.sender = Sender(self.outbox, self.clock, self.warned.append)
        monkeypatch.setattr(policy, "deliver", self.deliver)

    def deliver(self, to, message, *_):
        body = message.body.decode()
        self.tried.append(body)
        failure = self.fails(to, body)
        if failure is None:
            self.heard.append(body)
        return failure

    def add(self, body, to=TO, subject="kafka"):
        self.sender.add(to, Message(body.encode(), Summary(f"title {body}", subject=subject)))

    def send(self, after_s=0.0):
        self.clock.at += after_s
        self.sender.send_due(self.stop)


@pytest.fixture
def scene(monkeypatch):
    return Scene(monkeypatch)


def test_pauses_double_up_to_a_minute():
    assert [pause_after(n, DOWN) for n in (1, 2, 3, 6, 10_000)] == [2, 4, 8, 60, 60]
    assert [pause_after(1, Failure("", pause_s=s)) for s in (1, 90, 86400)] == [2, 90, 300]


def test_an_alert_is_not_replaced_by_its_all_clear(scene):
    scene.fails = lambda *_: DOWN
    scene.add("unsafe")
    scene.send()
    scene.send(1)
    assert scene.tried == ["unsafe"]
    scene.add("safe")
    scene.send()
    assert scene.tried == ["unsafe", "unsafe"], "a new notification is a reason to try at once"
    scene.fails = lambda *_: None
    scene.send(4)
    assert scene.heard == ["unsafe", "safe"]
    assert scene.warned == [f"page: the notification failed; again in {s} s\ndown" for s in (2, 4)]


def test_a_requested_pause_is_kept_even_for_a_new_notification_and_at_exit(scene):
    scene.fails = lambda *_: Failure("429", pause_s=100)
    scene.add("1")
    scene.send()
    scene.add("2")
    scene.send(50)
    scene.sender.finish(scene.stop, 3)
    assert scene.tried == ["1"]
    scene.fails = lambda *_: None
    scene.send(50)
    assert scene.heard == ["1", "2"]


def test_a_refused_notification_holds_up_no_other(scene):
    scene.fails = lambda _, body: None if body == "unsafe" else REFUSED
    scene.add("degraded")
    scene.add("of another", subject="hbase")
    scene.add("unsafe")
    scene.send()
    assert scene.heard == ["unsafe"]
    assert [one.message.body for one in scene.outbox.waiting()] == [b"of another"]
    assert "given up" in scene.warned[0] and "title degraded" in scene.warned[0]


def test_a_receiver_that_is_down_holds_up_no_other(scene):
    scene.fails = lambda to, _: DOWN if to == TO else None
    for body, to in (("1", TO), ("2", TO), ("3", OTHER)):
        scene.add(body, to)
    scene.send()
    assert scene.tried == ["3", "1"]


def test_what_is_given_up_is_reported(scene):
    scene.fails = lambda *_: DOWN
    for number in range(MOST + 2):
        scene.add(str(number))
    scene.send()
    assert scene.tried == ["2"] and len(scene.outbox.waiting()) == MOST
    scene.send(KEPT_S + 1)
    assert not scene.outbox.waiting()
    assert sum("given up" in text for text in scene.warned) == MOST + 2


def test_at_exit_it_tries_again_and_names_what_is_lost(scene):
    scene.fails = lambda *_: DOWN
    scene.add("unsafe")
    scene.sender.finish(scene.stop, 30)
    scene.sender.report_lost()
    assert len(scene.tried) == 4
    assert scene.warned[-2:] == ["page: the notification failed\ndown", "a notification was lost\ntitle unsafe"]
