"""`ExecStartPre` turns an obstacle into a note only if it may correct that very fault."""

from __future__ import annotations

import os
from types import SimpleNamespace

import pytest

from tests.unit.remote.start.test_next_start import files, host, obstacles, read, server_port, with_options
from zkprov.remote.start import next_start

pytestmark = pytest.mark.programs

__all__ = ["files", "host", "server_port"]

SLEEP = "ExecStartPre=/bin/sleep 1"
CHOWN = "ExecStartPre=+/bin/chown -R zk ROOT"
SCRIPT = "ExecStartPre=/usr/local/bin/prepare"
REMOVED = "trial: ROOT/path/java fails: Unrecognized VM option 'Removed'"
running = pytest.mark.usefixtures("server_port")


def close(monkeypatch, ending: str) -> None:
    monkeypatch.setattr("zkprov.remote.start.access.is_allowed", lambda path, *_: not path.endswith(ending))


def outcome(facts) -> str:
    if facts.obstacles:
        return "obstacle"
    return "note" if any("unless ExecStartPre corrects that" in note for note in facts.unknown) else "pass"


@running
@pytest.mark.parametrize("closed", ["nothing", "secret.conf", "keys.pem", ".jar", "version-2"])
def test_a_closed_file_excuses_no_other_failure(host, monkeypatch, closed):
    host.write("etc/zk.service.d/secret.conf", "[Service]\nEnvironment=A=1")
    host.write("keys.pem")
    close(monkeypatch, closed)
    (obstacle,) = obstacles(host, read(host, with_options("-XX:+Removed -Dkeys=ROOT/keys.pem"), CHOWN))
    assert obstacle.startswith(REMOVED)


@running
@pytest.mark.parametrize(
    ("closed", "why"), [("keys.pem", "ROOT/zk/keys.pem (Permission denied)"), (".jar", "NoClassDefFoundError: a")]
)
@pytest.mark.parametrize(
    ("line", "expected"),
    [
        (CHOWN, "note"),
        (CHOWN + "/data", "obstacle"),
        (CHOWN + "/z", "obstacle"),
        ("ExecStartPre=/bin/sh -c 'chmod -R a+r ROOT/zk/*; true'", "note"),
        ("ExecStartPre=/bin/sh -c 'chmod -R a+r ROOT/data/*'", "obstacle"),
        ("ExecStartPre=/bin/sh -c 'chown -R zk $(cat /folders)'", "note"),
        ("Environment=ZK=ROOT/zk\nExecStartPre=/bin/chgrp -R zk ${ZK}", "note"),
        ("WorkingDirectory=ROOT/zk\nExecStartPre=/bin/chown -R zk .", "note"),
        (SCRIPT, "obstacle"),
    ],
)
def test_a_chown_must_reach_the_file_at_which_the_trial_fails(host, monkeypatch, closed, why, line, expected):
    host.write("zk/keys.pem")
    host.write("path/java", f"#!/bin/sh\necho 'trial fails {why}'")
    close(monkeypatch, closed)
    assert outcome(read(host, with_options("-Dkeys=ROOT/zk/keys.pem"), line)) == expected


@running
def test_a_chown_must_reach_the_closed_data(host, monkeypatch):
    close(monkeypatch, "log.11")
    assert outcome(read(host, with_options(""), CHOWN + "/data")) == "note"
    assert outcome(read(host, with_options(""), CHOWN + "/logs")) == "obstacle"


@running
def test_a_chown_does_not_excuse_a_read_only_disk(host, monkeypatch):
    disk = SimpleNamespace(f_flag=os.ST_RDONLY)
    monkeypatch.setattr(os, "statvfs", lambda _: disk)
    facts = read(host, with_options(""), CHOWN)
    assert obstacles(host, facts) == ["data: ROOT/data/version-2 is on a read-only file system"]


@pytest.mark.parametrize(("line", "expected"), [(SLEEP, "obstacle"), (CHOWN, "obstacle"), (SCRIPT, "note")])
def test_a_script_may_correct_any_failure_of_a_server_that_is_down(host, monkeypatch, line, expected):
    monkeypatch.setattr(next_start, "account_of_unit", lambda _: next_start.account_of_user(""))
    assert outcome(read(host, with_options("-XX:+Removed"), line)) == expected


@running
@pytest.mark.parametrize(
    ("line", "expected"),
    [
        (SLEEP, "obstacle"),
        (CHOWN, "obstacle"),
        ("ExecStartPre=/bin/mkdir -p ROOT/other", "obstacle"),
        ("ExecStartPre=/bin/mkdir -p /var/log/zk-gone/", "note"),
        (SLEEP + " ; /bin/mkdir /var/log/zk-gone", "note"),
        (SCRIPT, "note"),
        ("LogsDirectory=%N-gone", "pass"),
    ],
)
def test_the_folder_of_a_gc_log_must_exist_or_be_made(host, line, expected):
    host.write("release", "JAVA_VERSION=17")
    assert outcome(read(host, with_options("-Xlog:gc:file=/var/log/zk-gone/gc.log"), line)) == expected


@running
@pytest.mark.parametrize(("version", "notes"), [("1.8.0", 0), ("", 1)])
def test_java_8_starts_without_that_folder(host, version, notes):
    host.write("release", f"JAVA_VERSION={version}")
    facts = read(host, with_options("-Xloggc:ROOT/gone/gc.log"))
    assert (facts.obstacles, len(facts.unknown)) == ((), notes)


@running
@pytest.mark.parametrize("option", ["@ROOT/gone", "-agentpath:ROOT/gone", "-javaagent:ROOT/closed.jar"])
@pytest.mark.parametrize(("line", "expected"), [(SLEEP, "obstacle"), (SCRIPT, "note")])
def test_the_files_of_java_are_checked_despite_a_command(host, monkeypatch, option, line, expected):
    host.write("closed.jar")
    close(monkeypatch, "closed.jar")
    assert outcome(read(host, with_options(option), line)) == expected


@pytest.mark.parametrize("key", ["EnvironmentFile", "WorkingDirectory"])
def test_a_command_cannot_make_what_it_needs_itself(host, key):
    facts = read(host, with_options(""), SCRIPT, f"{key}=ROOT/gone")
    assert obstacles(host, facts) == ["files: ROOT/gone does not exist"]
