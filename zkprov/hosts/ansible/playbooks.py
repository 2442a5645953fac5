"""Runs playbooks with ansible-runner, each on one host: ours, or the operator's with the same names, and the operator's hooks.

Ansible starts in the current folder, with the operator's ansible.cfg, inventory, vault and connection settings. It gets its input in files
in a private folder, which is removed at the end. The record of a play has one line for each event, without values.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

import msgspec

from zkprov import debug_log
from zkprov.debug_log import Exchange, Shown
from zkprov.hosts.ansible.events import (
    PlaySummary,
    condensed,
    message_of,
    part_of,
    place_of_task,
    read_event,
    unnamed_task,
)
from zkprov.hosts.ansible.plain_values import as_plain_values
from zkprov.hosts.ansible.ssh_args import VARIABLE, ssh_extra_args
from zkprov.hosts.own_files import plain_files
from zkprov.limited_read import read_bytes, read_tail
from zkprov.model.errors import BadInput, InterruptedRun, NotHealthyError
from zkprov.model.inventory.hosts import BECOME_PASSWORD
from zkprov.model.inventory.sources import inventory_options, joined_sources, sources_of
from zkprov.model.limits import LOG_TAIL, SYSTEM_FILE
from zkprov.resources import resource_folder
from zkprov.system.environment import for_others, without_private

TIMEOUT_S = 600.0
# Environment variable of all processes of a play, by which those of an interrupted one are found.
_MARK = "ZKPROV_PLAY"
HOOKS = ("before-", "after-")


class PlayResult(msgspec.Struct, frozen=True):
    """`changed`: how many tasks changed something, or would have. `facts`: the `zkprov_result` of all tasks. `diff`: its lines."""

    changed: int
    facts: dict[str, Any] = {}
    diff: tuple[str, ...] = ()
    seconds: float = 0.0


class PlayFailed(NotHealthyError):
    """A task failed. `kind`: see `remote.problem.Problem`; empty if another module failed."""

    def __init__(self, problem: str, *, place: str, task: str, kind: str = "", remedy: str = "") -> None:
        super().__init__(problem, place=place, remedy=remedy)
        self.task = task
        self.kind = kind


def find_hooks(folder: Path, name: str) -> tuple[Path | None, Path | None]:
    """The playbook and the command with that name, also if written as `before_restart.yaml`. An exact name is preferred."""
    alike = [p for p in sorted(folder.iterdir()) if p.stem.lower().replace("_", "-") == name and p.is_file()]
    alike.sort(key=lambda p: p.name not in (name, f"{name}.yml"))
    playbooks = (p for p in alike if p.suffix.lower() in (".yml", ".yaml"))
    commands = (p for p in alike if not p.suffix and (p.name == name or os.access(p, os.X_OK)))
    return next(playbooks, None), next(commands, None)


class Plays:
    """Runs one play at a time. Several objects can share `artifacts` and run plays at the same time.

    `playbooks`: a folder with files that replace ours of the same name. `artifacts`: the folder for the records of plays
    (`<number>-<name>-<host>.jsonl`). `on_event`: called with each line of a record. `stop`: ends a running play by force.
    """

    def __init__(
        self,
        inventory_path: str,
        *,
        playbooks: Path | None = None,
        artifacts: Path,
        on_event: Callable[[dict[str, Any]], None] | None = None,
        stop: threading.Event | None = None,
        timeout_s: float = TIMEOUT_S,
    ) -> None:
        if playbooks is not None and not playbooks.is_dir():
            raise BadInput(
                "no such folder of playbooks", place=str(playbooks), remedy="give --playbooks an existing folder"
            )
        self.inventory = joined_sources(str(Path(source).absolute()) for source in sources_of(inventory_path))
        self.playbooks = playbooks
        self.artifacts = artifacts
        self.timeout_s = timeout_s
        self._on_event = on_event
        self._stop = stop or threading.Event()
        self._alone = threading.Lock()

    def play(
        self,
        name: str,
        host: str,
        extra: Mapping[str, Any] | None = None,
        files: Mapping[str, str | bytes] | None = None,
        *,
        check: bool = False,
        diff: bool = False,
        hook: str = "",
    ) -> PlayResult:
        """Runs `<name>.yml` on `host`. `extra`: variables that override the inventory. `files`: content of the folder `zkprov_files`.
        `hook`: the name of the file, if it is a hook.

        Raises `PlayFailed` if a task fails, `NotHealthyError` if the host does not answer or the play takes too long or cannot run,
        `InterruptedRun` if it was stopped.
        """
        with self._alone, self._workplace() as work:
            self._lay_project(work / "project")
            playbook = work / "project" / (hook or f"{name}.yml")
            if not playbook.is_file():
                raise BadInput(f"no playbook {name}.yml", place=str(self.playbooks or "playbooks"))
            variables = dict(extra or {})
            if files:
                (work / "files").mkdir(mode=0o700)
                for file, content in files.items():
                    _private(work / "files" / file, content if isinstance(content, bytes) else content.encode())
                variables["zkprov_files"] = str(work / "files")
            (work / "env").mkdir(mode=0o700)
            # a file, because everyone can read a command line; JSON is also YAML
            plain = as_plain_values(msgspec.to_builtins(variables))
            _private(work / "env" / "extravars", msgspec.json.encode(plain))
            return self._run(work, playbook, name, host, check, diff)

    def hooks(self, when: str, phase: str, host: str, run: str) -> bool:
        """Runs the operator's hook `<when>-<phase>`, a playbook (`.yml`) or an executable. `when`: before, after. Returns whether there is
        one.

        An executable gets ZKPROV_HOST, ZKPROV_PHASE and ZKPROV_RUN. Raises `NotHealthyError` if the hook fails.
        """
        if self.playbooks is None:
            return False
        name = f"{when}-{phase}"
        playbook, command = find_hooks(self.playbooks, name)
        if playbook is not None:
            self.play(name, host, {"zkprov_host": host, "zkprov_phase": phase, "zkprov_run": run}, hook=playbook.name)
        if command is not None:
            self._command(command, {"ZKPROV_HOST": host, "ZKPROV_PHASE": phase, "ZKPROV_RUN": run})
        return playbook is not None or command is not None

    def _command(self, command: Path, words: dict[str, str]) -> None:
        place = words["ZKPROV_HOST"]
        started = time.monotonic()
        remedy = f"fix the hook {command}"
        mark = f"{os.getpid()}-{time.monotonic_ns()}"
        try:
            with (
                Exchange(place, f"run the hook {command}", Shown.TWICE) as logged,
                tempfile.TemporaryFile() as said,
                subprocess.Popen(
                    [str(command.absolute())],
                    stdin=subprocess.DEVNULL,
                    stdout=said,
                    stderr=subprocess.STDOUT,
                    env=for_others(os.environ, {**words, _MARK: mark}),
                    start_new_session=True,
                ) as hook,
            ):
                while True:
                    with contextlib.suppress(subprocess.TimeoutExpired):
                        hook.wait(0.1)
                        break
                    if self._stop.is_set() or time.monotonic() - started > self.timeout_s:
                        _end_all(mark)
                        hook.wait()
                        break
                logged.answer(debug_log.exit_text(hook.returncode))
                said.seek(0)
                last = condensed(said.read(100_000).decode(errors="replace").strip().rpartition("\n")[2])
        except OSError as error:
            raise NotHealthyError(
                f"the hook {command.name} cannot be run: {error.strerror}", place=place, remedy=remedy
            ) from None
        if self._stop.is_set():
            raise InterruptedRun(f"interrupted in the hook {command.name}", place=place, remedy="zkprov resume")
        if time.monotonic() - started > self.timeout_s:
            raise NotHealthyError(
                f"the hook {command.name} took more than {self.timeout_s:.0f} s", place=place, remedy=remedy
            )
        if hook.returncode != 0:
            what = f"the hook {command.name} failed with exit code {hook.returncode}"
            raise NotHealthyError(f"{what}{': ' + last if last else ''}", place=place, remedy=remedy)

    @contextlib.contextmanager
    def _workplace(self) -> Iterator[Path]:
        """A temporary folder that only our user can read."""
        try:
            self.artifacts.mkdir(mode=0o700, parents=True, exist_ok=True)
            with _one_at_a_time(self.artifacts):
                _sweep(self.artifacts)
                work = Path(tempfile.mkdtemp(prefix=".play-", dir=self.artifacts))
                # `_sweep` removes folders without this lock
                alive = (work / "lock").open("w")
                fcntl.flock(alive, fcntl.LOCK_EX)
        except OSError as error:
            raise NotHealthyError(
                f"cannot write {self.artifacts}: {error.strerror}", remedy="free disk space, or correct its permissions"
            ) from None
        try:
            with alive:
                yield work
        except OSError as error:
            raise NotHealthyError(
                f"cannot prepare the play: {error.strerror}", place=str(error.filename), remedy="free disk space there"
            ) from None
        finally:
            shutil.rmtree(work, ignore_errors=True)

    def _lay_project(self, project: Path) -> None:
        """Copies our playbooks, then the operator's. They share a folder, because Ansible looks for modules next to the playbook."""
        shutil.copytree(resource_folder("playbooks"), project, ignore=shutil.ignore_patterns("__pycache__"))
        if self.playbooks is None:
            return
        for path in plain_files(self.playbooks):
            target = project / path.relative_to(self.playbooks)
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(path, target)

    def _run(self, work: Path, playbook: Path, name: str, host: str, check: bool, diff: bool) -> PlayResult:
        ansible_runner = _ansible_runner(host)
        began = time.monotonic()
        summary = PlaySummary()
        answers = _answers()
        options = ["--check"] * check + ["--diff"] * diff
        if answers:
            options.append("--ask-become-pass")
        logged = Exchange(host, " ".join(["run the playbook", playbook.name, *["--check"] * check]), Shown.TWICE)
        with logged, self._recording(name, host) as keep:

            def heard(event: dict[str, Any]) -> bool:
                line = read_event(event, summary)
                _log_task(host, event, line, self.playbooks)
                keep(None if line is None else {"play": part_of(name, event), **line})
                return False

            runner = ansible_runner.run(
                private_data_dir=str(work),
                # Ansible starts there, so that relative paths in the operator's settings work
                project_dir=str(Path.cwd()),
                playbook=str(playbook),
                inventory=list(sources_of(self.inventory)),
                limit=host,
                forks=1,
                cmdline=" ".join(options) or None,
                passwords=answers,
                envvars=self._environment(work.name),
                settings={"pexpect_timeout": 0.2},
                event_handler=heard,
                # without it, ansible-runner replaces our signal handlers
                cancel_callback=self._stop.is_set,
                timeout=int(self.timeout_s) or 1,
                fact_cache_type="",
                quiet=True,
                suppress_env_files=True,
            )
            logged.answer(str(runner.status), f"{summary.changed} changed")
            if runner.status in ("canceled", "timeout"):
                _end_all(work.name)
            said = _last_words(work)
        if runner.status == "canceled":
            raise InterruptedRun(
                f"interrupted in {name}.yml, task `{summary.task}`", place=host, remedy="zkprov resume"
            )
        self._judge(runner.status, summary, said, name, host, playbook.name)
        return PlayResult(summary.changed, summary.facts, tuple(summary.diff), round(time.monotonic() - began, 3))

    def _judge(self, status: str, summary: PlaySummary, said: str, name: str, host: str, playbook: str) -> None:
        task = f"{name}.yml, task `{summary.task}`" if summary.task else f"{name}.yml"
        own = self.playbooks is not None and (self.playbooks / playbook).is_file()
        path = (self.playbooks if own and self.playbooks else resource_folder("playbooks")).absolute() / playbook
        hook = f" -e zkprov_host={host} -e zkprov_phase={name.partition('-')[2]}" if name.startswith(HOOKS) else ""
        by_hand = f"to see why, run it manually: ansible-playbook {inventory_options(self.inventory)} -l {host}{hook} {path} -vv"
        if status == "timeout":
            raise NotHealthyError(f"{task}: took more than {self.timeout_s:.0f} s", place=host, remedy=by_hand)
        if status == "successful":
            # the playbook may have ignored or rescued a failure
            return
        if summary.failed is None:
            raise NotHealthyError(f"{task}: {said or 'Ansible failed'}", place=host, remedy=by_hand)
        if summary.unreachable:
            remedy = f"see: ansible {inventory_options(self.inventory)} {host} -m ping"
            raise NotHealthyError(f"{task}: host not reached: {message_of(summary.failed)}", place=host, remedy=remedy)
        given = summary.failed.get("zkprov_problem")
        ours: dict[str, Any] = given if isinstance(given, dict) else {}
        raise PlayFailed(
            f"{task}: {condensed(str(ours.get('text') or message_of(summary.failed)))}",
            place=host,
            task=summary.task,
            kind=str(ours.get("kind", "")),
            remedy=str(ours.get("remedy") or by_hand),
        )

    def _environment(self, mark: str) -> dict[str, str]:
        """Variables for Ansible, in addition to the operator's environment and ansible.cfg."""
        return {
            "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ.get('PATH', os.defpath)}",
            "LC_ALL": "C.UTF-8",
            "ANSIBLE_HOST_KEY_CHECKING": os.environ.get("ANSIBLE_HOST_KEY_CHECKING", "True"),
            "ANSIBLE_PIPELINING": os.environ.get("ANSIBLE_PIPELINING", "True"),
            "ANSIBLE_NOCOLOR": "True",
            VARIABLE: ssh_extra_args(),
            # nobody can answer a question
            **dict.fromkeys(("ANSIBLE_ASK_PASS", "ANSIBLE_BECOME_ASK_PASS", "ANSIBLE_ASK_VAULT_PASS"), "False"),
            "ANSIBLE_INVENTORY_UNPARSED_FAILED": "True",
            "ANSIBLE_LOCALHOST_WARNING": "False",
            "ANSIBLE_DEPRECATION_WARNINGS": "False",
            _MARK: mark,
            **without_private(),
        }

    @contextlib.contextmanager
    def _recording(self, name: str, host: str) -> Iterator[Callable[[dict[str, Any] | None], None]]:
        """Opens the record of one play, with one JSON line for each event."""
        safe = re.sub(r"[^A-Za-z0-9._-]", "_", host)[:100]
        with _one_at_a_time(self.artifacts):
            number = 1 + sum(1 for p in self.artifacts.glob("*.jsonl"))
            descriptor = os.open(
                self.artifacts / f"{number:03d}-{name}-{safe}.jsonl", os.O_CREAT | os.O_APPEND | os.O_WRONLY, 0o600
            )
        with os.fdopen(descriptor, "ab") as file:

            def keep(line: dict[str, Any] | None) -> None:
                if line is not None:
                    file.write(msgspec.json.encode(line) + b"\n")
                    if self._on_event:
                        self._on_event(line)

            yield keep


def _log_task(host: str, event: Mapping[str, Any], line: Mapping[str, Any] | None, playbooks: Path | None) -> None:
    """Logs the start or the end of a task. `line`: what `read_event` has made of the event."""
    is_start = event.get("event") == "playbook_on_task_start"
    if not debug_log.is_on() or not (is_start or line):
        return
    # the name of an operator's task may have a vault value
    task = event["event_data"].get("task") if _is_our_task(event, playbooks) else unnamed_task(event)
    if line is None:
        debug_log.note(host, f"task `{task}` ...")
    else:
        debug_log.note(host, f"task `{task}`", "changed" if line["changed"] else line["outcome"])


def _is_our_task(event: Mapping[str, Any], playbooks: Path | None) -> bool:
    """Whether the task is in a file that comes with zkprov, and that the operator's folder does not replace."""
    file = Path(place_of_task(event).rpartition(":")[0])
    if file.is_absolute() or ".." in file.parts or (playbooks and (playbooks / file).exists()):
        return False
    return (resource_folder("playbooks") / file).is_file()


def has_hook(playbooks: Path | None, name: str) -> bool:
    """Whether the operator's folder has a hook `<when>-<phase>`."""
    return playbooks is not None and any(find_hooks(playbooks, name))


def is_changed(playbooks: Path | None, name: str) -> bool:
    """Whether the playbook `name` may differ from ours, because the operator's folder has it, or has roles or modules."""
    return playbooks is not None and (
        (playbooks / f"{name}.yml").is_file()
        or any((playbooks / part).is_dir() for part in ("roles", "library", "module_utils", "action_plugins"))
    )


def _answers() -> dict[str, str]:
    """Ansible's prompt → the password of `-K`. It is typed on Ansible's terminal, so that no file or environment has it."""
    password = os.environ.get(BECOME_PASSWORD)
    return {r"(BECOME|SUDO) password: $": password} if password else {}


def _last_words(work: Path) -> str:
    """The error message of Ansible itself, if it ended before the first task."""
    lines: list[str] = []
    for path in work.glob("artifacts/*/stdout"):
        lines += read_tail(path, LOG_TAIL).splitlines()
    errors = [line for line in lines if re.match(r"\[?ERROR", line.strip())]
    return condensed(re.sub(r"^\[?ERROR\]?[:!]*\s*", "", errors[0].strip())) if errors else ""


def _ansible_runner(host: str) -> Any:
    try:
        import ansible_runner
    except ImportError as error:
        raise NotHealthyError(
            f"ansible-runner cannot be loaded: {error}", place=host, remedy="pip install ansible-runner ansible-core"
        ) from None
    if not shutil.which(
        "ansible-playbook", path=f"{Path(sys.executable).parent}{os.pathsep}{os.environ.get('PATH', '')}"
    ):
        raise NotHealthyError("no ansible-playbook on this machine", place=host, remedy="pip install ansible-core")
    return ansible_runner


def _private(path: Path, content: bytes) -> None:
    descriptor = os.open(path, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600)
    with os.fdopen(descriptor, "wb") as file:
        file.write(content)


@contextlib.contextmanager
def _one_at_a_time(artifacts: Path) -> Iterator[None]:
    """Locks the folder against plays of all processes."""
    entered = os.open(artifacts, os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(entered, fcntl.LOCK_EX)
        yield
    finally:
        os.close(entered)


def _sweep(artifacts: Path) -> None:
    """Ends the plays of killed zkprov processes, and removes their files, which may have secrets."""
    for work in artifacts.glob(".play-*"):
        with contextlib.suppress(OSError), (work / "lock").open("a") as alive:
            fcntl.flock(alive, fcntl.LOCK_EX | fcntl.LOCK_NB)
            _end_all(work.name)
            shutil.rmtree(work, ignore_errors=True)


def _end_all(mark: str) -> None:
    """Ends all processes of a play. Its workers have their own sessions, and would continue."""
    word = f"{_MARK}={mark}".encode()
    for _ in range(3):
        left = False
        for entry in Path("/proc").iterdir():
            if entry.name.isdigit():
                with contextlib.suppress(OSError):
                    if word in read_bytes(entry / "environ", SYSTEM_FILE).split(b"\0"):
                        os.kill(int(entry.name), signal.SIGKILL)
                        left = True
        if not left:
            return
