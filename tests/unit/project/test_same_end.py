"""The comparison of two ends names each difference that is not allowed."""

from __future__ import annotations

from dataclasses import replace

import pytest

from tests.support.same_end import Backup, End, HookRun, Started, differences, misplaced_hooks

STARTED = Started("3.9.5", {"snapCount": "5"}, {"logback.xml": "a\n"}, ("-Xmx1g",), frozenset({"new"}))
PATCH = HookRun("after-stop", "zk1", server_runs=False)
END = End(
    members={"zk1": "participant", "zk2": "participant"},
    leader="zk2",
    servers={"zk1": STARTED},
    backups=(Backup("zk1", has_data=True), Backup("zk2", has_data=False)),
    hooks=frozenset({PATCH, HookRun("before-hand-over", "zk2", server_runs=True)}),
    notifications=("ended",),
)


def started(**changes):
    return {"servers": {"zk1": replace(STARTED, **changes)}}


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({"members": {"zk1": "participant"}}, "member of zk2 is missing"),
        ({"members": {**END.members, "zk2": "observer"}}, "member of zk2 is observer, not participant"),
        ({"servers": {}}, "server of zk1 is missing"),
        ({"servers": {"zk1": STARTED, "zk3": STARTED}}, "server of zk3 is surplus"),
        (started(release="3.8.6"), "release of zk1 is 3.8.6, not 3.9.5"),
        (started(settings={}), "setting snapCount of zk1 is missing"),
        (started(files={"logback.xml": "b\n"}), "file logback.xml of zk1 has another text"),
        (started(flags=("-Xmx2g",)), "flags of zk1 is -Xmx2g, not -Xmx1g"),
        (started(passwords=frozenset({"new", "former"})), "password former of zk1 is surplus"),
        ({"backups": END.backups[:1]}, "backup #1 of zk2 is missing"),
        ({"backups": (Backup("zk1", has_data=False), END.backups[1])}, "backup #1 with data is missing"),
        ({"hooks": {PATCH._replace(host="zk2")}}, "hook after-stop beside the stopped server of zk1 is missing"),
        ({"hooks": {PATCH._replace(server_runs=True)}}, "hook after-stop beside the stopped server of zk1 is missing"),
        ({"notifications": ("failed",)}, "notification ended is missing"),
    ],
)
def test_a_difference_is_named(changes, said):
    assert list(map(str, differences(END, replace(END, **changes)))) == [said]


@pytest.mark.parametrize(
    "changes",
    [
        {"leader": "zk1", "hooks": {PATCH}},
        {"hooks": END.hooks | {HookRun("before-retire", "zk1", server_runs=True)}},
        {"backups": (Backup("zk1", has_data=False), Backup("zk2", has_data=True), Backup("zk2", has_data=True))},
        {"notifications": ("failed", "ended", "ended")},
        started(settings={**STARTED.settings, "dynamicConfigFile": "zoo.cfg.dynamic.200000000"}),
    ],
)
def test_an_allowed_difference_is_left_out(changes):
    assert differences(END, replace(END, **changes)) == []


def test_a_hook_must_have_succeeded_in_the_state_that_it_is_meant_for():
    too_late = PATCH._replace(server_runs=True)
    assert misplaced_hooks(End(hooks=frozenset({too_late}))) == [too_late]
    assert misplaced_hooks(End(hooks=frozenset({too_late, PATCH}))) == []
