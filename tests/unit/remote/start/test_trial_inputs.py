"""Neither an earlier trial nor the running server proves a start whose inputs have changed."""

from __future__ import annotations

import shutil

import pytest

from tests.unit.remote.start.test_next_start import files, host, obstacles, read, server_port, trials, with_options
from tests.unit.remote.start.test_preparation import close
from zkprov.remote.start import next_start, trial_inputs

__all__ = ["files", "host", "server_port"]

pytestmark = [pytest.mark.usefixtures("server_port"), pytest.mark.programs]
OPTIONS = "-Xlog:gc:file=ROOT/logs/gc-1.log -Dkeys=ROOT/tls/keys.pem -Djava.io.tmpdir=ROOT/var/tmp"
CHANGES = {
    "a variable": lambda host, _: host.write("env", "MORE=-Da=b\nLD_LIBRARY_PATH=/lib"),
    "a lost property": lambda host, _: host.write("env"),
    "a lost file": lambda host, _: (host.root / "tls/keys.pem").unlink(),
    "a lost folder": lambda host, _: shutil.rmtree(host.root / "var/tmp"),
    "lost access": lambda _, monkeypatch: close(monkeypatch, "keys.pem"),
}


@pytest.fixture(autouse=True)
def started_with_these_files(host, files, monkeypatch):
    """A folder counts as newer than the server once it is empty, so that no test depends on the clock."""
    for name in ("logs/gc.log", "tls/keys.pem", "var/tmp/a"):
        host.write(name)
    host.write("release", "JAVA_VERSION=17")
    host.write("env", "MORE=-Da=b")
    host.start(with_options(OPTIONS + " $MORE"), "EnvironmentFile=ROOT/env")
    options = [*OPTIONS.replace("ROOT", str(host.root)).split(), "-Da=b"]

    def any_changed(paths, _):
        return any(str(folder) in paths and not any(folder.iterdir()) for folder in host.root.glob("*/"))

    monkeypatch.setattr(next_start, "any_changed", any_changed)
    monkeypatch.setattr(next_start, "running_options", lambda _: options)
    monkeypatch.setattr(next_start, "variables_of_process", lambda _: {})
    monkeypatch.setattr(next_start, "runs_java", lambda *_: True, raising=False)


@pytest.mark.parametrize(("is_routine", "is_tried"), [(True, True), (True, False), (False, True)])
def test_the_folder_of_a_gc_log_is_checked_each_time(host, is_routine, is_tried):
    assert read(host).passed
    shutil.rmtree(host.root / "logs")
    lost = "files: Java cannot open its log: ROOT/logs does not exist"
    assert obstacles(host, read(host, is_routine=is_routine, is_tried=is_tried)) == [lost]


@pytest.mark.parametrize("is_routine", [True, False])
@pytest.mark.parametrize("change", CHANGES)
def test_a_change_causes_one_trial(host, monkeypatch, change, is_routine):
    assert bool(read(host, is_routine=is_routine).passed) != is_routine
    CHANGES[change](host, monkeypatch)
    assert read(host, is_routine=is_routine).passed
    assert not read(host, is_routine=is_routine).passed


def test_a_server_that_runs_with_another_java_is_no_proof(host, monkeypatch):
    monkeypatch.setattr(next_start, "runs_java", trial_inputs.runs_java)
    assert read(host, is_routine=True).passed


def test_a_new_gc_log_causes_no_trial(host):
    read(host, with_options("-Xlog:gc:ROOT/logs/new.log"))
    host.write("logs/new.log")
    assert not read(host).passed


def test_a_remembered_pass_keeps_its_notes(host):
    notes = read(host, with_options("-agentlib:jdwp"), "ProtectSystem=strict").unknown
    assert len(notes) == 2
    assert read(host).unknown == notes and len(trials(host)) == 1


def test_a_trial_without_a_result_ends_the_trust_in_the_running_server(host):
    host.write("path/java", "#!/bin/sh\necho trial waits ' '")
    assert read(host).obstacles
    assert read(host, is_routine=True).obstacles
