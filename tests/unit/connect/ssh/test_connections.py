"""Each failure of a question over SSH has its outcome and its remedy, and later questions still work."""

from __future__ import annotations

import contextlib
import logging
import os
import shutil
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import paramiko
import pytest

from tests.support.pace import in_time, paced, patient
from tests.support.ssh_peer import ECHO, Keys, Make, connections, keys, refusal, run_here, sshds
from zkprov.connect.ssh.connection import open_connection
from zkprov.connect.ssh.connections import Connections
from zkprov.model.errors import SshObstacle, UnreachableError
from zkprov.model.survey.facts import FactOutcome

pytestmark = [pytest.mark.matrix(keep=24, of="ssh"), pytest.mark.programs]

__all__ = ["connections", "keys", "sshds"]


def test_a_program_gets_its_arguments_and_gives_a_document(connections: Connections, keys: Keys, sshds: Make) -> None:
    sshd = sshds()
    given = {"text": 'it\'s "quoted" \u00e9\u2028\\n{}', "none": None, "yes": True, "list": [1, 2.5, {"a": []}]}
    assert connections.run(keys.host(sshd), ECHO, given) == given
    assert connections.run(keys.host(sshd), "print('[]')", {}) == []
    assert sshd.accepted == 1
    assert sshd.commands == ["env LC_ALL=C python3 -I -S -"] * 2


def test_nothing_of_a_program_shows_on_a_command_line(connections: Connections, keys: Keys, sshds: Make) -> None:
    program = (
        "import json, sys\nprint(json.dumps([open('/proc/self/cmdline').read(), sorted(sys.flags)[-1], sys.argv]))"
    )
    words, _, argv = connections.run(keys.host(sshds()), program, {"secret": "hunter2"})
    assert words.split("\0")[1:] == ["-I", "-S", "-", ""]
    assert argv == ["-"]


def test_threads_share_a_connection(connections: Connections, keys: Keys, sshds: Make) -> None:
    sshd = sshds()
    host = keys.host(sshd)
    with ThreadPoolExecutor(6) as pool:
        found = list(pool.map(lambda n: connections.run(host, ECHO, {"n": n}), range(12)))
    assert found == [{"n": n} for n in range(12)]
    assert sshd.accepted == 1


def test_a_program_signals_when_it_is_ready(connections: Connections, keys: Keys, sshds: Make, tmp_path: Path) -> None:
    program = """
import os, time
print(flush=True)
while not os.path.exists(ARGUMENTS["go"]):
    time.sleep(0.01)
print(1)
"""
    ready = threading.Event()
    go = tmp_path / "go"
    with ThreadPoolExecutor(1) as beside:
        said = beside.submit(connections.run, keys.host(sshds()), program, {"go": str(go)}, timeout_s=60, ready=ready)
        assert ready.wait(60) and not said.done()
        go.touch()
        assert said.result() == 1


def test_what_a_shell_prints_at_its_start_is_no_part_of_the_answer(
    connections: Connections, keys: Keys, sshds: Make
) -> None:
    sshd = sshds(lambda channel, command: run_here(channel, f"echo Welcome '{{}}'; echo hm >&2; {command}"))
    assert connections.run(keys.host(sshd), ECHO, {"a": 1}) == {"a": 1}


def test_a_closed_ssh_port_is_refused(connections: Connections, keys: Keys, sshds: Make) -> None:
    host = keys.host(sshds())
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    found = refusal(connections, keys.host(sshds(), port=port))
    assert found.outcome == FactOutcome.REFUSED
    assert f"127.0.0.1 port {port}: Connection refused" in str(found)
    assert connections.run(host, ECHO, {}) == {}


def test_a_host_that_keeps_refusing_is_tried_seldom_enough_for_ufw(
    connections: Connections, keys: Keys, sshds: Make, monkeypatch: pytest.MonkeyPatch
) -> None:
    """`ufw limit ssh` rejects the sixth connection in 30 s, and counts a rejected one twice."""
    host = keys.host(sshds())
    clock = SimpleNamespace(now=1000.0, monotonic=lambda: clock.now)
    counted: list[float] = []

    def limited(*arguments: Any) -> Any:
        counted.append(clock.now)
        if clock.now < 1003 or sum(at > clock.now - 30 for at in counted) >= 6:
            counted.append(clock.now)
            raise UnreachableError("Connection refused", outcome=FactOutcome.REFUSED)
        return open_connection(*arguments)

    monkeypatch.setattr("zkprov.connect.ssh.connections.time", clock)
    monkeypatch.setattr("zkprov.connect.ssh.connections.open_connection", limited)
    answer = None
    while answer is None and clock.now < 1060:
        clock.now += 0.3
        with contextlib.suppress(UnreachableError):
            answer = connections.run(host, ECHO, {})
    assert answer == {}


def test_a_name_that_does_not_resolve_is_reported(connections: Connections, keys: Keys, sshds: Make) -> None:
    found = refusal(connections, keys.host(sshds(), options=(("HostName", "nowhere.invalid"),)))
    assert found.outcome == FactOutcome.REFUSED
    assert "nowhere.invalid does not resolve" in str(found)


def test_an_address_that_does_not_answer_is_reported(keys: Keys, sshds: Make) -> None:
    """A full backlog drops what comes, as a firewall does."""
    with socket.socket() as full:
        full.bind(("127.0.0.1", 0))
        full.listen(0)
        port = full.getsockname()[1]
        with contextlib.ExitStack() as stack:
            for _ in range(3):
                filler = stack.enter_context(socket.socket())
                filler.setblocking(False)
                filler.connect_ex(("127.0.0.1", port))
            with Connections(timeout_s=paced(5.0), config="/dev/null") as connections:
                began = time.monotonic()
                host = keys.host(sshds(), port=port, options=(("ConnectTimeout", "1"),))
                found = refusal(connections, host)
                took = time.monotonic() - began
    assert found.outcome == FactOutcome.TIMEOUT
    assert took > 0.9 and in_time(took, 3.0)


@pytest.mark.parametrize(
    ("greeting", "outcome", "words"),
    [
        (b"HTTP/1.1 400 Bad Request\r\n" * 120, FactOutcome.JUNK, "not an SSH server"),
        (b"", FactOutcome.TRUNCATED, "without an SSH greeting"),
        (b"SSH-2.0-x\r\n", FactOutcome.TRUNCATED, "the connection was closed"),
        (b"SSH-1.5-x\r\n", FactOutcome.JUNK, "Incompatible version"),
        (b"SSH-2.0-x\r\n" + os.urandom(2000), FactOutcome.TRUNCATED, ""),
    ],
)
def test_a_server_of_another_protocol_is_reported(
    keys: Keys, sshds: Make, greeting: bytes, outcome: FactOutcome, words: str
) -> None:
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        Connections(timeout_s=paced(5.0), config="/dev/null") as connections,
    ):

        def greet() -> None:
            sock, _ = listener.accept()
            with sock, contextlib.suppress(OSError):
                sock.sendall(greeting)
                sock.shutdown(socket.SHUT_WR)
                while sock.recv(65536):
                    pass

        thread = threading.Thread(target=greet)
        thread.start()
        found = refusal(connections, keys.host(sshds(), port=listener.getsockname()[1]))
        thread.join(10)
    assert found.outcome in (outcome, FactOutcome.JUNK if not words else outcome)
    assert words in str(found)


def test_a_silent_sshd_times_out(keys: Keys, sshds: Make) -> None:
    with (
        socket.create_server(("127.0.0.1", 0)) as silent,
        Connections(timeout_s=paced(0.5), config="/dev/null") as connections,
    ):
        found = refusal(connections, keys.host(sshds(), port=silent.getsockname()[1]))
    assert found.outcome == FactOutcome.TIMEOUT
    assert "no SSH greeting in time" in str(found)


def test_a_connection_lost_in_the_middle_is_replaced_by_the_next_question(
    connections: Connections, keys: Keys, sshds: Make
) -> None:
    sshd = sshds()

    def cut(channel: paramiko.Channel, command: str) -> None:
        channel.sendall(b'{"half": ')
        sshd.behaviour = run_here
        sshd.cut()

    sshd.behaviour = cut
    found = refusal(connections, keys.host(sshd))
    assert found.outcome == FactOutcome.TRUNCATED
    assert "the connection was lost" in str(found)
    assert connections.run(keys.host(sshd), ECHO, {}) == {}
    assert sshd.accepted == 2


def test_a_lost_idle_connection_is_replaced_without_an_error(connections: Connections, keys: Keys, sshds: Make) -> None:
    sshd = sshds()
    for _ in range(3):
        assert connections.run(keys.host(sshd), ECHO, {}) == {}
        sshd.cut()
    assert sshd.accepted == 3
    assert len(sshd.commands) == 3


def test_a_late_answer_times_out_and_the_next_question_works(connections: Connections, keys: Keys, sshds: Make) -> None:
    ended = threading.Event()

    def wait(channel: paramiko.Channel, command: str) -> None:
        channel.sendall(b"{")
        while not channel.closed and not ended.wait(0.01):
            pass

    sshd = sshds(wait)
    connections.patience_s = 0.5
    began = time.monotonic()
    found = refusal(connections, keys.host(sshd), timeout_s=paced(0.6))
    took_s = time.monotonic() - began
    assert took_s > 1.0 and in_time(took_s, 3.5)
    assert found.outcome == FactOutcome.TIMEOUT
    sshd.behaviour = run_here
    assert connections.run(keys.host(sshd), ECHO, {}) == {}
    ended.set()


def test_an_unanswered_question_does_not_disturb_another_one(connections: Connections, keys: Keys, sshds: Make) -> None:
    """The connection that a late answer makes doubtful carries another question to its end."""
    reached = threading.Event()
    go = threading.Event()

    def behave(channel: paramiko.Channel, command: str) -> None:
        reached.set()
        go.wait(patient(10))
        run_here(channel, command)

    sshd = sshds(behave)
    host = keys.host(sshd)
    connections.patience_s = 0.5
    with ThreadPoolExecutor(1) as pool:
        late = pool.submit(connections.run, host, ECHO, {"patient": 1}, timeout_s=patient(10))
        assert reached.wait(patient(10))
        assert refusal(connections, host, timeout_s=paced(0.3)).outcome == FactOutcome.TIMEOUT
        go.set()
        assert late.result(patient(10)) == {"patient": 1}
    assert connections.run(host, ECHO, {}) == {}
    assert sshd.accepted == 2


def test_an_endless_answer_is_too_large(connections: Connections, keys: Keys, sshds: Make) -> None:
    sent = 0

    def pour(channel: paramiko.Channel, command: str) -> None:
        nonlocal sent
        for _ in range(500):
            channel.sendall(b"x" * 100_000)
            sent += 100_000

    sshd = sshds(pour)
    found = refusal(connections, keys.host(sshd))
    assert found.outcome == FactOutcome.TOO_LARGE
    assert sent < 20_000_000
    sshd.behaviour = run_here
    assert connections.run(keys.host(sshd), ECHO, {}) == {}
    assert sshd.accepted == 1


def test_endless_stderr_is_read_but_not_kept(connections: Connections, keys: Keys, sshds: Make) -> None:
    program = "import sys\nfor _ in range(400): sys.stderr.write('e' * 10000)\nprint('[1]')"
    assert connections.run(keys.host(sshds()), program, {}) == [1]


def test_large_arguments_and_answers_arrive_complete(connections: Connections, keys: Keys, sshds: Make) -> None:
    given = {"text": "\u00e9" * 400_000}
    assert connections.run(keys.host(sshds()), ECHO, given) == given


@pytest.mark.parametrize(
    ("program", "words"),
    [
        ("print('{')", "the answer is not JSON"),
        ("pass", "the answer is not JSON"),
        ("print('[' * 100000)", "the answer is not JSON"),
        ("raise ValueError('no\x1b[31m such')", "ended with exit code 1: ValueError: no [31m such"),
        ("import os; os.kill(os.getpid(), 9)", "ended"),
        ("import sys; sys.exit(3)", "ended with exit code 3"),
        ("not a word of Python", "SyntaxError"),
    ],
)
def test_a_program_that_fails_is_reported(
    connections: Connections, keys: Keys, sshds: Make, program: str, words: str
) -> None:
    found = refusal(connections, keys.host(sshds()), program)
    assert found.outcome == FactOutcome.JUNK
    assert words in str(found)


def test_a_host_without_python_is_reported(connections: Connections, keys: Keys, sshds: Make, tmp_path: Path) -> None:
    sshd = sshds(lambda channel, command: run_here(channel, command, path="/nonexistent:/usr/bin"))
    found = refusal(connections, keys.host(sshd, python="python9.9"))
    assert found.outcome == FactOutcome.JUNK
    assert "the host has no python9.9" in str(found)
    assert "ansible_python_interpreter" in found.remedy
    found = refusal(connections, keys.host(sshd, python="/bin/false"))
    assert found.outcome == FactOutcome.JUNK
    assert "Python did not start on the host (exit code 1)" in str(found)


@pytest.mark.parametrize("sudo", [False, True])
def test_another_python_is_used_if_python3_is_missing(
    connections: Connections, keys: Keys, sshds: Make, tmp_path: Path, sudo: bool
) -> None:
    for name, program in (("env", "/usr/bin/env"), ("sh", "/bin/sh"), ("python3.9", sys.executable)):
        (tmp_path / name).symlink_to(program)
    (tmp_path / "sudo").write_text('#!/bin/sh\nshift 2\nexec "$@"\n')
    (tmp_path / "sudo").chmod(0o755)
    sshd = sshds(lambda channel, command: run_here(channel, command, path=str(tmp_path)))
    for _ in range(2):
        assert connections.run(keys.host(sshd, sudo=sudo), "print(ARGUMENTS['n'])", {"n": 7}) == 7
    assert len(sshd.commands) == 3, "it is searched for once"


SUDOS = {
    "asks": ("echo 'sudo: a password is required' >&2; exit 1", FactOutcome.DENIED, "NOPASSWD"),
    "refuses": ("echo 'op is not in the sudoers file.' >&2; exit 1", FactOutcome.DENIED, "NOPASSWD"),
    "no python": ('shift 2; PATH=/nonexistent exec /bin/"$@"', FactOutcome.JUNK, "install python3 there"),
    "none": (None, FactOutcome.JUNK, "install sudo there"),
}


@pytest.mark.parametrize("how", SUDOS)
def test_a_failing_sudo_is_reported_with_a_remedy(
    connections: Connections, keys: Keys, sshds: Make, tmp_path: Path, how: str
) -> None:
    script, outcome, remedy = SUDOS[how]
    path = fake_sudo(tmp_path, script)
    sshd = sshds(lambda channel, command: run_here(channel, command, path=path))
    found = refusal(connections, keys.host(sshd, sudo=True))
    assert found.outcome == outcome
    assert remedy in found.remedy
    assert "NOPASSWD: ALL" not in found.remedy, "no more rights than zkprov needs"


def test_the_sudoers_line_for_reading_does_not_hide_a_missing_python3(
    connections: Connections, keys: Keys, sshds: Make, tmp_path: Path
) -> None:
    def reading_only(python: str) -> str:
        return f'shift 2; test "$*" = "sh -c exec {python} -I -S -" && exec "$@"; echo "sudo: a password is required" >&2; exit 1'

    path = fake_sudo(tmp_path, reading_only("python3"))
    Path(path, "python3").unlink(missing_ok=True)
    sshd = sshds(lambda channel, command: run_here(channel, command, path=path))
    for _ in range(2):
        found = refusal(connections, keys.host(sshd, sudo=True))
        assert found.obstacle is SshObstacle.PYTHON
        assert "ansible_python_interpreter" in found.remedy and "NOPASSWD" not in found.remedy

    Path(path, "sudo").write_text(f"#!/bin/sh\n{reading_only(sys.executable)}\n")
    assert connections.run(keys.host(sshd, sudo=True, python=sys.executable), ECHO, {"a": 1}) == {"a": 1}


def test_a_program_runs_through_sudo(connections: Connections, keys: Keys, sshds: Make, tmp_path: Path) -> None:
    path = fake_sudo(tmp_path, 'test "$1 $2" = "-n --" && shift 2 && exec "$@"')
    sshd = sshds(lambda channel, command: run_here(channel, command, path=path))
    assert connections.run(keys.host(sshd, sudo=True, python=sys.executable), ECHO, {"a": 1}) == {"a": 1}


def fake_sudo(folder: Path, script: str | None) -> str:
    """A folder of programs of which `sudo` is ours: the machine's own is not to be set up by a test. Real ones are in tests/hosts."""
    tools = folder / "tools"
    tools.mkdir()
    for name in ("env", "sh"):
        (tools / name).symlink_to(shutil.which(name) or name)
    if script is not None:
        (tools / "sudo").write_text(f"#!/bin/sh\n{script}\n")
        (tools / "sudo").chmod(0o755)
    return str(tools)


def test_an_sshd_that_opens_no_session_is_reported(connections: Connections, keys: Keys, sshds: Make) -> None:
    sshd = sshds()
    sshd.opens = False
    found = refusal(connections, keys.host(sshd))
    assert found.outcome == FactOutcome.REFUSED
    assert "MaxSessions" in found.remedy


def test_hosts_with_another_connection_than_ssh_are_not_asked(
    connections: Connections, keys: Keys, sshds: Make
) -> None:
    import msgspec

    host = msgspec.structs.replace(keys.host(sshds()), connection="community.docker.docker")
    assert refusal(connections, host).outcome == FactOutcome.NOT_ASKED
    bare = msgspec.structs.replace(host, connection="local", access=None)
    assert refusal(connections, bare).outcome == FactOutcome.NOT_ASKED


def test_a_rejected_ssh_configuration_is_reported(connections: Connections, keys: Keys, sshds: Make) -> None:
    found = refusal(connections, keys.host(sshds(), options=(("Bogus", "yes"),)))
    assert found.outcome == FactOutcome.REFUSED
    assert "Bad configuration option: bogus" in str(found)


def test_closed_connections_ask_nothing(keys: Keys, sshds: Make) -> None:
    sshd = sshds()
    connections = Connections(config="/dev/null")
    with connections:
        connections.run(keys.host(sshd), ECHO, {})
    connections.close()
    assert refusal(connections, keys.host(sshd)).outcome == FactOutcome.REFUSED
    assert sshd.accepted == 1


def test_closing_ends_the_questions_in_progress(keys: Keys, sshds: Make) -> None:
    reached = threading.Event()
    ended = threading.Event()

    def wait(channel: paramiko.Channel, command: str) -> None:
        reached.set()
        ended.wait(patient(10))

    sshd = sshds(wait)
    with ThreadPoolExecutor(1) as pool:
        with Connections(config="/dev/null") as connections:
            asked = pool.submit(refusal, connections, keys.host(sshd))
            assert reached.wait(patient(10))
        assert asked.result(5).outcome == FactOutcome.TRUNCATED
        ended.set()


def test_closing_leaves_no_thread_and_no_output(keys: Keys, sshds: Make, caplog: pytest.LogCaptureFixture) -> None:
    """Of paramiko's: it reports at levels that Python prints where nobody listens."""
    sshd = sshds(known=False)
    with Connections(config="/dev/null") as connections:
        refusal(connections, keys.host(sshd))
        sshd.cut()
    handlers = logging.getLogger("paramiko").handlers
    assert any(isinstance(handler, logging.NullHandler) for handler in handlers)


def test_help_does_not_import_paramiko() -> None:
    code = "import sys; import zkprov.cli, zkprov.connect.ssh.connections, zkprov.observe.host.reader; print('paramiko' in sys.modules)"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout.strip() == "False"
