"""Playbooks run by the real Ansible on this machine: the operator's files, failures, hooks, and what remains afterwards."""

from __future__ import annotations

import os
import stat
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from unittest.mock import patch

import msgspec
import pytest

from tests.support.dry_plays import dry_run
from tests.support.pace import in_time, paced, patient
from zkprov.hosts.ssh import playbooks as plays_module
from zkprov.hosts.ssh.playbooks import PlayFailed, Plays
from zkprov.model.errors import BadInput, InterruptedRun, NotHealthyError
from zkprov.model.limits import OWN_FOLDER, TooLarge
from zkprov.model.suggestion import Verb

pytestmark = [pytest.mark.matrix(keep=8, of="plays"), pytest.mark.programs]

CANARY = "c4n4ry-7f3a"
HOST = "zk1"


@pytest.fixture
def inventory(tmp_path: Path) -> Path:
    path = tmp_path / "inventory.ini"
    # Ansible's default for temporary files is in the user's home folder, which a service account may lack
    local = f"ansible_connection=local ansible_python_interpreter={sys.executable} ansible_remote_tmp={tmp_path}/tmp"
    path.write_text(f"[zk]\n{HOST} {local}\nzk2\n")
    return path


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    path = tmp_path / "playbooks"
    path.mkdir()
    return path


@pytest.fixture
def events() -> list[dict[str, Any]]:
    return []


@pytest.fixture
def plays(inventory: Path, folder: Path, tmp_path: Path, events: list[dict[str, Any]]) -> Plays:
    return Plays(str(inventory), playbooks=folder, artifacts=tmp_path / "artifacts", on_event=events.append)


def playbook(folder: Path, name: str, tasks: str) -> None:
    indented = "\n".join(f"    {line}" for line in tasks.strip("\n").splitlines())
    (folder / f"{name}.yml").write_text(f"- hosts: all\n  gather_facts: false\n  tasks:\n{indented}\n")


def hook(folder: Path, name: str, script: str) -> Path:
    path = folder / name
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)
    return path


def everything_below(folder: Path) -> str:
    return "\n".join(
        f"{path}\n{path.read_text(errors='replace')}" for path in sorted(folder.rglob("*")) if path.is_file()
    )


def test_a_play_returns_its_changes_and_facts(
    plays: Plays, folder: Path, tmp_path: Path, events: list[dict[str, Any]]
) -> None:
    playbook(
        folder,
        "lay",
        """
- name: Lays it
  ansible.builtin.copy:
    dest: "{{ place }}"
    content: "{{ what }}"
- name: Gives it back
  ansible.builtin.set_fact:
    zkprov_result: {found: "{{ lookup('file', zkprov_files ~ '/a') }}"}
""",
    )
    place = tmp_path / "laid"
    given = {"place": str(place), "what": "one\n"}
    seen = dry_run(plays, "lay", HOST, given, {"a": "of a file"})
    assert (seen.changed, seen.diff[-1], place.exists()) == (1, "+one", False)
    first = plays.play("lay", HOST, given, {"a": b"of a file"})
    assert (first.changed, first.facts, place.read_text()) == (1, {"found": "of a file"}, "one\n")
    assert [(e["task"], e["changed"]) for e in events[-2:]] == [("Lays it", True), ("Gives it back", False)]
    assert {e["host"] for e in events} == {HOST}, "the named host alone"


def test_the_operator_s_file_is_used_instead_of_ours(inventory: Path, folder: Path, tmp_path: Path) -> None:
    (folder / "templates").mkdir()
    (folder / "templates" / "zookeeper.service.j2").write_text("of the operator")
    task = "- ansible.builtin.set_fact: {zkprov_result: {text: \"{{ lookup('template', 'zookeeper.service.j2') }}\"}}"
    playbook(folder, "stop", task)
    plays = Plays(str(inventory), playbooks=folder, artifacts=tmp_path / "artifacts")
    assert plays.play("stop", HOST).facts == {"text": "of the operator"}


def test_a_failed_task_is_named_with_its_reason(plays: Plays, folder: Path, events: list[dict[str, Any]]) -> None:
    playbook(folder, "bad", '- name: Cannot be\n  ansible.builtin.fail:\n    msg: "first\\n  second\\e[31m"')
    with pytest.raises(PlayFailed, match=r"^zk1: bad\.yml, task `Cannot be`: first second") as failed:
        plays.play("bad", HOST)
    assert "\x1b" not in str(failed.value) and "\n" not in str(failed.value)
    assert (failed.value.place, failed.value.task, failed.value.exit_code) == (HOST, "Cannot be", 4)
    assert "ansible-playbook -i" in failed.value.remedy
    assert events[-1]["message"].startswith("first second")


def test_a_module_suggests_commands_as_values(plays: Plays, folder: Path, tmp_path: Path) -> None:
    (tmp_path / "run").write_text("r0 0")
    task = f"- zkprov_service: {{state: stopped, unit: '', config_dir: {tmp_path}, control: {tmp_path}, run: r1}}"
    playbook(folder, "fenced", task)
    with pytest.raises(PlayFailed, match="run r0 is unfinished") as failed:
        plays.play("fenced", HOST)
    assert (failed.value.kind, [step.verb for step in failed.value.next]) == ("busy", [Verb.RESUME, Verb.ABORT])


def test_a_failure_that_the_playbook_handles_is_no_error(plays: Plays, folder: Path) -> None:
    playbook(
        folder,
        "careful",
        """
- block:
    - ansible.builtin.fail:
  rescue:
    - ansible.builtin.set_fact: {zkprov_result: {rescued: true}}
- ansible.builtin.fail:
  ignore_errors: true
""",
    )
    assert plays.play("careful", HOST).facts == {"rescued": True}


def test_an_unreachable_host_is_reported(tmp_path: Path, folder: Path) -> None:
    path = tmp_path / "inventory.ini"
    # a port on which nothing listens: the discard protocol's, on the loopback
    path.write_text(f"{HOST} ansible_host=127.0.0.1 ansible_port=9 ansible_user=nobody\n")
    playbook(folder, "any", "- name: Looks\n  ansible.builtin.command: id")
    with pytest.raises(NotHealthyError, match=r"zk1: any\.yml, task `Looks`: host not reached: .*refused") as failed:
        Plays(str(path), playbooks=folder, artifacts=tmp_path / "artifacts").play("any", HOST)
    assert not isinstance(failed.value, PlayFailed) and "-m ping" in failed.value.remedy


@pytest.mark.matrix(keep=1)
@pytest.mark.parametrize(
    ("name", "text", "expected"),
    [
        ("no yaml", "- hosts: [", r"zk1: odd\.yml: .*YAML"),
        ("no module", "- hosts: all\n  tasks:\n  - no_such_module:\n", r"zk1: odd\.yml: .*no_such_module"),
        ("nobody", "- hosts: nobody\n  tasks: []\n", None),
    ],
    ids=lambda value: value if isinstance(value, str) and " " in value else "",
)
def test_an_invalid_playbook_is_reported(
    plays: Plays, folder: Path, name: str, text: str, expected: str | None
) -> None:
    (folder / "odd.yml").write_text(text)
    if expected is None:
        assert plays.play("odd", HOST).changed == 0
        return
    with pytest.raises(NotHealthyError, match=expected):
        plays.play("odd", HOST)


def test_a_host_that_ansible_does_not_know_is_reported(plays: Plays, folder: Path) -> None:
    playbook(folder, "any", "- ansible.builtin.debug:")
    with pytest.raises(NotHealthyError, match=r"zk9: any\.yml: .*no hosts"):
        plays.play("any", "zk9")


def test_a_missing_playbook_or_folder_is_bad_input(plays: Plays, inventory: Path, tmp_path: Path) -> None:
    with pytest.raises(BadInput, match=r"no playbook nothing\.yml"):
        plays.play("nothing", HOST)
    with pytest.raises(BadInput, match="no such folder of playbooks"):
        Plays(str(inventory), playbooks=tmp_path / "none", artifacts=tmp_path)


def test_a_folder_of_playbooks_that_is_too_large_is_refused(plays: Plays, folder: Path) -> None:
    with (folder / "image.iso").open("wb") as image:
        image.truncate(OWN_FOLDER.most + 1)
    with pytest.raises(TooLarge):
        plays.play("stop", HOST)


def test_a_missing_ansible_is_reported(plays: Plays, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    playbook(folder, "any", "- ansible.builtin.debug:")
    monkeypatch.setitem(sys.modules, "ansible_runner", None)
    with pytest.raises(NotHealthyError, match="ansible-runner cannot be loaded") as failed:
        plays.play("any", HOST)
    assert "pip install" in failed.value.remedy


def processes_with(word: str) -> list[int]:
    found = []
    for entry in Path("/proc").iterdir():
        if entry.name.isdigit():
            try:
                words = (entry / "cmdline").read_bytes().split(b"\0")
            except OSError:
                continue
            if any(w == word.encode() for w in words):
                found.append(int(entry.name))
    return found


def until(true: Callable[[], object]) -> None:
    deadline = time.monotonic() + patient(60)
    while not true():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def test_a_play_is_ended_at_its_time_limit(inventory: Path, folder: Path, tmp_path: Path) -> None:
    playbook(folder, "long", f"- name: Waits\n  ansible.builtin.command: sleep 6{os.getpid()}")
    plays = Plays(str(inventory), playbooks=folder, artifacts=tmp_path / "artifacts", timeout_s=4)
    with pytest.raises(NotHealthyError, match=r"zk1: long\.yml.*: took more than 4 s"):
        plays.play("long", HOST)
    until(lambda: not processes_with(f"6{os.getpid()}"))


def test_a_play_can_be_stopped(inventory: Path, folder: Path, tmp_path: Path) -> None:
    playbook(folder, "long", f"- name: Waits\n  ansible.builtin.command: sleep 7{os.getpid()}")
    stop = threading.Event()
    plays = Plays(str(inventory), playbooks=folder, artifacts=tmp_path / "artifacts", stop=stop)
    raised: list[BaseException] = []

    def play() -> None:
        try:
            plays.play("long", HOST)
        except BaseException as error:
            raised.append(error)

    thread = threading.Thread(target=play)
    thread.start()
    until(lambda: processes_with(f"7{os.getpid()}"))
    stop.set()
    began = time.monotonic()
    thread.join(30)
    assert isinstance(raised[0], InterruptedRun) and "task `Waits`" in str(raised[0])
    assert in_time(time.monotonic() - began, 20), "the play itself would take two hours"
    until(lambda: not processes_with(f"7{os.getpid()}"))


def test_a_play_of_a_zkprov_that_was_killed_is_ended_by_the_next(plays: Plays, folder: Path, tmp_path: Path) -> None:
    playbook(folder, "any", "- ansible.builtin.debug:")
    left = plays.artifacts / ".play-left"
    (left / "files").mkdir(parents=True)
    (left / "lock").touch()
    (left / "files" / "zoo.cfg").write_text(CANARY)
    with subprocess.Popen(["sleep", "1000"], env={plays_module._MARK: left.name}) as orphan:
        plays.play("any", HOST)
        assert orphan.wait(patient(10)) == -9
    assert not left.exists()


def test_no_secret_is_left_on_disk_or_reported(plays: Plays, folder: Path, tmp_path: Path, events: list[Any]) -> None:
    seen = tmp_path / "seen"
    hook(folder, "watch", f"for p in /proc/[0-9]*; do tr '\\0' ' ' <$p/cmdline; done >{seen} 2>/dev/null || true")
    playbook(
        folder,
        "secret",
        f"""
- name: While it runs
  ansible.builtin.command: {folder}/watch
- name: A variable
  ansible.builtin.debug: {{msg: "{{{{ password }}}}"}}
  no_log: true
- name: A file
  ansible.builtin.copy: {{src: "{{{{ zkprov_files }}}}/zoo.cfg", dest: "{tmp_path}/there", mode: "0600"}}
- name: Fails
  ansible.builtin.command: "false {{{{ password }}}}"
  no_log: true
""",
    )
    with (
        pytest.raises(PlayFailed, match="its output is hidden") as failed,
        patch.dict(os.environ, ANSIBLE_DIFF_ALWAYS="1"),
    ):
        plays.play("secret", HOST, {"password": CANARY}, {"zoo.cfg": f"password={CANARY}\n"})
    assert CANARY in (tmp_path / "there").read_text()
    assert CANARY not in seen.read_text() and "ansible-playbook" in seen.read_text()
    assert CANARY not in everything_below(plays.artifacts)
    assert CANARY not in f"{failed.value}{failed.value.remedy}{events}"
    assert not list(plays.artifacts.glob(".play*"))
    (kept,) = plays.artifacts.iterdir()
    assert kept.name == "001-secret-zk1.jsonl" and stat.S_IMODE(kept.stat().st_mode) == 0o600
    lines = [msgspec.json.decode(line) for line in kept.read_bytes().splitlines()]
    assert [line["outcome"] for line in lines] == ["ok", "ok", "ok", "failed"]


def test_an_unwritable_folder_for_records_is_reported(inventory: Path, folder: Path, tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    with pytest.raises(NotHealthyError, match="cannot write"):
        Plays(str(inventory), playbooks=folder, artifacts=tmp_path / "file" / "artifacts").play("stop", HOST)


def test_the_operator_s_ansible_settings_apply(
    plays: Plays, folder: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    home = tmp_path / "home"
    home.mkdir()
    (home / "ansible.cfg").write_text("[defaults]\nvault_password_file = ./password\n")
    (home / "password").write_text("vault word")
    monkeypatch.chdir(home)
    vaulted = subprocess.run(
        [Path(sys.executable).with_name("ansible-vault"), "encrypt_string", "--name", "secret", "hidden"],
        capture_output=True,
        text=True,
        check=True,
    ).stdout
    (tmp_path / "group_vars").mkdir()
    (tmp_path / "group_vars" / "zk.yml").write_text(vaulted)
    playbook(folder, "vault", "- ansible.builtin.set_fact: {zkprov_result: {length: '{{ secret | length }}'}}")
    assert int(plays.play("vault", HOST).facts["length"]) == len("hidden")


def test_a_program_that_a_playbook_starts_here_knows_the_run(plays: Plays, folder: Path, tmp_path: Path) -> None:
    task = f"- {{ansible.builtin.shell: 'echo $ZKPROV_RUN >{tmp_path}/told', delegate_to: localhost}}"
    playbook(folder, "before-stop", task)
    assert plays.hooks("before", "stop", HOST, "r1")
    assert (tmp_path / "told").read_text() == "r1\n"


def test_a_hook_gets_its_host_phase_and_run(plays: Plays, folder: Path, tmp_path: Path) -> None:
    hook(folder, "before-start", f'echo "$ZKPROV_HOST $ZKPROV_PHASE $ZKPROV_RUN" >{tmp_path}/told')
    task = (
        f"- ansible.builtin.copy: {{dest: {tmp_path}/played, content: '{{{{ zkprov_phase }}}} {{{{ zkprov_run }}}}'}}"
    )
    playbook(folder, "after-start", task)
    assert plays.hooks("before", "start", HOST, "r1")
    assert (tmp_path / "told").read_text() == "zk1 start r1\n"
    assert plays.hooks("after", "start", HOST, "r1")
    assert (tmp_path / "played").read_text() == "start r1"
    assert not plays.hooks("before", "stop", HOST, "r1")


def test_only_a_hook_that_exists_is_announced(plays: Plays, folder: Path, events: list) -> None:
    hook(folder, "before-start", "true")
    plays.hooks("before", "start", HOST, "r1")
    plays.hooks("after", "start", HOST, "r1")
    assert events == [{"hook": "before-start", "host": HOST}]


def test_a_hook_gets_the_connect_string(inventory: Path, folder: Path, tmp_path: Path) -> None:
    string = "[2001:db8::1]:2181,zk2:2181"
    hook(folder, "before-remove", f'printf %s "$ZKPROV_CONNECT_STRING" >{tmp_path}/told')
    task = f"- ansible.builtin.copy: {{dest: {tmp_path}/played, content: '{{{{ zkprov_connect_string }}}}'}}"
    playbook(folder, "before-remove", task)
    plays = Plays(str(inventory), playbooks=folder, artifacts=tmp_path / "artifacts", connect_string=string)
    assert plays.hooks("before", "remove", HOST, "r1")
    assert (tmp_path / "told").read_text() == (tmp_path / "played").read_text() == string


@pytest.mark.parametrize("name", ["before_restart", "Before-Restart", "before-restart"])
def test_a_hook_is_found_however_its_name_is_written(plays: Plays, folder: Path, name: str) -> None:
    hook(folder, name, "exit 3")
    with pytest.raises(NotHealthyError, match=f"the hook {name} failed"):
        plays.hooks("before", "restart", HOST, "r1")


def test_a_failed_hook_raises_an_error(plays: Plays, folder: Path) -> None:
    path = hook(folder, "before-start", "echo one; echo 'no change window' >&2; exit 3")
    expected = r"^zk1: the hook before-start failed with exit code 3: no change window$"
    with pytest.raises(NotHealthyError, match=expected) as failed:
        plays.hooks("before", "start", HOST, "r1")
    assert str(path) in failed.value.remedy
    playbook(folder, "after-start", "- ansible.builtin.fail: {msg: not today}")
    with pytest.raises(NotHealthyError, match=r"after-start\.yml, task .*: not today"):
        plays.hooks("after", "start", HOST, "r1")


def test_a_hook_that_cannot_run_or_takes_too_long_is_reported(inventory: Path, folder: Path, tmp_path: Path) -> None:
    hook(folder, "before-start", "").chmod(0o644)
    hook(folder, "before-stop", "sleep 1000")
    plays = Plays(str(inventory), playbooks=folder, artifacts=tmp_path / "artifacts", timeout_s=paced(0.3))
    with pytest.raises(NotHealthyError, match="the hook before-start cannot be run: Permission denied"):
        plays.hooks("before", "start", HOST, "r1")
    with pytest.raises(NotHealthyError, match="the hook before-stop took more than"):
        plays.hooks("before", "stop", HOST, "r1")


def test_without_a_folder_of_their_own_there_are_no_hooks(inventory: Path, tmp_path: Path) -> None:
    assert not Plays(str(inventory), artifacts=tmp_path).hooks("before", "start", HOST, "r1")


def test_plays_run_on_several_hosts_at_once(folder: Path, tmp_path: Path) -> None:
    """Each waits for all of the others, so that none would end if they came one after another; and all write into one folder of records."""
    names = [f"zk{i}" for i in range(1, 5)]
    here = f"ansible_connection=local ansible_python_interpreter={sys.executable}"
    inventory = tmp_path / "four.ini"
    met = tmp_path / "met"
    inventory.write_text("[zk]\n" + "".join(f"{name} {here}\n" for name in names))
    met.mkdir()
    everybody = f"touch {met}/$ME; until [ $(ls {met} | wc -l) = {len(names)} ]; do sleep 0.05; done"
    playbook(
        folder,
        "meet",
        f"""
- shell: "{everybody}"
  environment: {{ME: "{{{{ inventory_hostname }}}}"}}
- set_fact: {{zkprov_result: {{me: "{{{{ inventory_hostname }}}}"}}}}
""",
    )
    artifacts = tmp_path / "artifacts"

    def play(name: str) -> Any:
        plays = Plays(str(inventory), playbooks=folder, artifacts=artifacts, timeout_s=60)
        return plays.play("meet", name).facts["me"]

    with ThreadPoolExecutor(len(names)) as pool:
        assert list(pool.map(play, names)) == names
    kept = sorted(path.name for path in artifacts.iterdir())
    assert [name[:3] for name in kept] == ["001", "002", "003", "004"] and not list(artifacts.glob(".play-*"))


def test_a_play_does_not_remove_the_folder_of_a_running_play(inventory: Path, tmp_path: Path) -> None:
    def work(number: int) -> None:
        plays = Plays(str(inventory), artifacts=tmp_path / "artifacts")
        for turn in range(40):
            with plays._workplace() as mine:
                (mine / "file").write_text(f"{number} {turn}")
                assert (mine / "file").read_text() == f"{number} {turn}"

    with ThreadPoolExecutor(6) as pool:
        list(pool.map(work, range(6)))
    assert not list((tmp_path / "artifacts").iterdir())
