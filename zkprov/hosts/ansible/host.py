"""A host that is reached over SSH. Ansible's playbooks change it; small programs over an open connection do what must be fast."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from threading import Event
from typing import Any

import msgspec

from zkprov.hosts.ansible.playbooks import PlayFailed, PlayResult, Plays, has_hook, is_changed
from zkprov.hosts.ansible.programs import ProgramRunner, new_server_arguments
from zkprov.hosts.ansible.variables import Interpreter, variables_of
from zkprov.hosts.backup_programs import SLOW_S, backup_program, backup_variables, result_or_raise
from zkprov.hosts.host import (
    checked_label,
    dynamic_file,
    paths_to_move_aside,
    place_aside,
    place_of,
    places_of,
    transaction_log_dir,
)
from zkprov.hosts.private_files import ZOO_CFG, Privacy
from zkprov.hosts.zoo_cfg_edit import CHARSET, dynamic_file_text, with_settings
from zkprov.model.cluster.members import Members
from zkprov.model.errors import BadInput, BusyError, InterruptedRun, NotHealthyError, NotSwitchable, ZkprovError
from zkprov.model.host.boot import Boot
from zkprov.model.host.disk_facts import CONTROL
from zkprov.model.host.layout import Layout
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.release.release import Release
from zkprov.resources import program

_COMMAND_S = 130.0
STOP_MORE_S = 50.0
"""Additional time to end a server by force, and for the connection."""
START_S = 120.0
"""For a unit that systemd starts slowly. A server that starts is not waited for."""


class AnsibleHost:
    """`Host` for all connections except `local`. Its control folder is /var/lib/zkprov/<host>.

    All methods raise `UnreachableError` if the host does not answer. The commands zkprov_start_command, zkprov_stop_command and
    zkprov_is_active_command replace the systemd unit. They run without a shell.
    """

    def __init__(self, host: InventoryHost, connections: ProgramRunner, plays: Plays) -> None:
        self.host = host
        self._connections = connections
        self._plays = plays
        self._paths = {"control": self._control, "zoo_cfg": host.zoo_cfg, "config_dir": host.config_dir}
        # the run and attempt that have the fence; a play gets them too, because it continues if zkprov is killed
        self._holder: tuple[str, int] = ("", 0)
        self._ready_to_stop = False
        self._interpreter = Interpreter(host, connections)
        self._privacy = Privacy(host, self._control, lambda a: connections.run(host, program("private_files"), a))

    @property
    def name(self) -> str:
        return self.host.name

    def fence(self, run: str, attempt: int = 0) -> bool:
        had = bool(self._run_act("fence", run=run, attempt=attempt))
        self._holder = (run, attempt)
        return had

    def unfence(self, run: str, attempt: int = 0) -> None:
        self._run_act("unfence", run=run, attempt=attempt)
        self._holder = ("", 0)

    def fenced_by(self) -> str | None:
        held = self._run_act("fenced_by")
        return str(held) if held else None

    @property
    def fence_file(self) -> str:
        return f"{self._control}/run"

    def install(self) -> None:
        if not self.host.start_command:
            self._run_with_hooks("install")

    def configure(self, files: Mapping[str, str | bytes], run: str, attempt: int = 0) -> None:
        self._holder = (run, attempt)
        self._bring_up(("configure",), files)

    def configure_and_start(self, files: Mapping[str, str | bytes], run: str, attempt: int = 0) -> None:
        between = any(has_hook(self._plays.playbooks, name) for name in ("after-configure", "before-start"))
        # a disabled server is enabled only after its new files were accepted
        if between or self._run_act("disabled"):
            self.configure(files, run, attempt)
            self.enable()
            self.start()
            return
        self._holder = (run, attempt)
        self._bring_up(("configure", "start"), files)

    def write_list(self, path: str, text: str, run: str, attempt: int = 0) -> None:
        self._check_stopped()
        place = dynamic_file(self.host, path)
        folders = self.host.dynamic_file_dirs
        self._run_act("lay_list", path=place, list_folders=folders, text=text, run=run, attempt=attempt)

    def replace_files(self, files: Mapping[str, str], run: str, attempt: int = 0) -> None:
        self._check_stopped()
        self._privacy.close(files, run, attempt)
        self._run_act("lay_files", files=places_of(self.host, files), run=run, attempt=attempt)

    def check_files(self, files: Mapping[str, str], run: str, attempt: int = 0) -> None:
        self._run_act("check_files", files=list(places_of(self.host, files)), run=run, attempt=attempt)

    def edit_zoo_cfg(self, settings: Mapping[str, str], run: str, attempt: int = 0) -> bool:
        before = str(self._run_act("read_zoo_cfg")).encode(CHARSET)
        after = with_settings(before, settings, self.host.zoo_cfg)
        self._privacy.close({ZOO_CFG: after.decode(CHARSET)}, run, attempt)
        if after != before:
            was = hashlib.sha256(before).hexdigest()
            self._run_act("edit_zoo_cfg", text=after.decode(CHARSET), was=was, run=run, attempt=attempt)
        return after != before

    def read_zoo_cfg(self) -> str:
        return str(self._run_act("read_zoo_cfg"))

    def newest_dynamic_file(self) -> tuple[str, str] | None:
        found = self._run_act("newest_dynamic_file", list_folders=self.host.dynamic_file_dirs)
        return (str(found["path"]), str(found["text"])) if found else None

    def write_dynamic_file(self, config: Members, run: str, attempt: int = 0) -> str:
        text = dynamic_file_text(config)
        return str(self._run_act("write_dynamic_file", version=config.version, text=text, run=run, attempt=attempt))

    def logged_transaction(self, zxid: int | None = None) -> tuple[int, int] | None:
        found = self._run_act("logged_transaction", folder=transaction_log_dir(self.host), zxid=zxid)
        return (int(found[0]), int(found[1])) if found else None

    def put_back(self, run: str, attempt: int = 0, *, running: bool = False) -> bool:
        if not running:
            self._check_stopped()
        back = lambda: bool(self._run_act("put_back", run=run, attempt=attempt, running=running))  # noqa: E731
        return self._privacy.put_back(run, attempt, back)

    def has_replaced_files(self, run: str) -> bool:
        return bool(self._run_act("has_former", run=run))

    def drop_replaced_files(self, run: str, attempt: int = 0) -> None:
        self._run_act("drop_former", run=run, attempt=attempt)

    def releases(self) -> tuple[str, ...]:
        self._check_switchable()
        found = [(r, name) for name in self._act_on_releases("releases") if (r := Release.read(name))]
        return tuple(name for release, name in sorted(found) if str(release) == name)

    def install_release(self, release: str, run: str, attempt: int = 0, *, any_unit: bool = False) -> None:
        self._check_switchable()
        if any_unit:
            self._change_layout("make_room", run, attempt)
        least = Release.parse(release).java
        asked: dict[str, Any] = {"release": release, "any_unit": any_unit}
        if self._act_on_releases("has_release", **asked, least_java=least, run=run, attempt=attempt):
            return
        source = self.host.source_of(release)
        if source is None or not source.archive:
            raise BadInput(
                f"no archive is set for {release}",
                place=self.name,
                remedy=f"name it in zkprov_releases, as {release}: {{archive: …, sha512: …}}",
            )
        self._holder = (run, attempt)
        self._run_with_hooks("release", zkprov_release=release)

    def current(self) -> str:
        self._check_switchable()
        return str(self._act_on_releases("current"))

    def switch(self, release: str, run: str, attempt: int = 0) -> None:
        self._check_switchable()
        self._act_on_releases("switch", release=release, run=run, attempt=attempt)

    def _act_on_releases(self, act: str, **more: Any) -> Any:
        return self._run_program("release_actions", act, install_dir=self.host.install_dir, **more)

    def layout(self) -> Layout:
        if self.host.why_no_switch:
            return Layout()
        answer = self._change_layout("look", "", 0)
        try:
            return msgspec.convert(answer, Layout)
        except msgspec.ValidationError:
            raise NotHealthyError(
                "unexpected answer to the question how the server is started", place=self.name
            ) from None

    def note_layout(self, former: str, run: str, attempt: int = 0) -> None:
        self._change_layout("note", run, attempt, release=former)

    def take_layout(self, release: str, run: str, attempt: int = 0) -> None:
        self._change_layout("take", run, attempt, release=release)

    def confirm_layout(self, run: str, attempt: int = 0) -> None:
        self._change_layout("confirm", run, attempt)

    def take_previous_layout(self, release: str, run: str, attempt: int = 0) -> None:
        self._change_layout("take_previous", run, attempt, release=release)

    def leave_layout(self, live: Members, run: str, attempt: int = 0) -> None:
        members = "".join(f"{line}\n" for line in live.lines) if live.version else ""
        self._change_layout("leave", run, attempt, members=members, version=live.version_hex)

    def _change_layout(self, act: str, run: str, attempt: int, **more: Any) -> Any:
        more = {"install_dir": self.host.install_dir, "folder": self.host.own_config_dir, **more}
        return self._run_program("layout", act, run=run, attempt=attempt, **more)

    def _check_switchable(self) -> None:
        if why := self.host.why_no_switch:
            remedy = "switch its release with your own commands, after zkprov ok-to-stop"
            raise NotSwitchable(why, place=self.name, remedy=remedy)

    def _check_stopped(self) -> None:
        """Raises `NotHealthyError` if a server runs according to the operator's command. The program on the host cannot see that."""
        if self.host.is_active_command and self.is_active():
            raise NotHealthyError("a server is running here", place=self.name, remedy="stop it first")

    def start(self) -> None:
        self._bring_up(("start",))

    def _bring_up(self, parts: tuple[str, ...], files: Mapping[str, str | bytes] | None = None) -> None:
        """Runs the playbooks `parts` with the hooks before the first and after the last one, or does the same without Ansible.

        A play takes seconds to begin, during which a member would be down.
        """
        for name in files or ():
            place_of(self.host, name)
        (run, attempt), name = self._holder, "_and_".join(parts)
        self._plays.hooks("before", parts[0], self.name, run)
        if self.host.start_command or any(is_changed(self._plays.playbooks, part) for part in {*parts, name}):
            self._run_playbook(name, files)
        else:
            more = new_server_arguments(self.host, files or {})
            self._run_program("new_server", name, timeout_s=START_S, run=run, attempt=attempt, **more)
        self._plays.hooks("after", parts[-1], self.name, run)

    def before_stop(self) -> bool:
        if self._ready_to_stop or not has_hook(self._plays.playbooks, "before-stop") or not self._runs():
            return False
        ran = self._plays.hooks("before", "stop", self.name, self._holder[0])
        self._ready_to_stop = True
        return ran

    def stop(self, timeout_s: float) -> None:
        # without a running server, no playbook or hook is needed
        if self._is_customized("stop") and not self._runs():
            return
        self.before_stop()
        self._ready_to_stop = False
        if self.host.stop_command or is_changed(self._plays.playbooks, "stop"):
            self._run_playbook("stop", zkprov_stop_timeout=timeout_s)
        else:
            # the same as the playbook, but without the seconds until a play starts, during which clients would wait
            self._stop_unit(timeout_s)
        self._plays.hooks("after", "stop", self.name, self._holder[0])

    def stop_observer(self, server: int, version: int, wait_s: float, timeout_s: float, ready: Event) -> bool:
        if self._is_customized("stop"):
            return False
        observer = {"server": server, "version": version, "wait_s": wait_s}
        return self._stop_unit(timeout_s, wait_s, observer=observer, ready=ready)

    def restart(self, timeout_s: float) -> None:
        if self._is_customized("stop") or self._is_customized("start"):
            self.stop(timeout_s)
            self.start()
            return
        self._stop_unit(timeout_s, starts=True)

    def _is_customized(self, part: str) -> bool:
        """Whether the operator has a command, a hook or a playbook of their own for it."""
        playbooks = self._plays.playbooks
        hooked = any(has_hook(playbooks, f"{when}-{part}") for when in ("before", "after"))
        return hooked or is_changed(playbooks, part) or bool(getattr(self.host, f"{part}_command"))

    def _stop_unit(
        self, patience: float, more_s: float = 0.0, *, starts: bool = False, ready: Event | None = None, **more: Any
    ) -> bool:
        """Stops the server, and starts it again at once if `starts`. Returns whether it was stopped. `more`: for the program."""
        run, attempt = self._holder
        more |= {"patience": patience, "run": run, "attempt": attempt, "starts": starts}
        more |= new_server_arguments(self.host, {})
        limit_s = patience + more_s + STOP_MORE_S + START_S * starts
        return bool(self._run_program("stop_server", "stop", timeout_s=limit_s, ready=ready, **more))

    def _runs(self) -> bool:
        return self.is_active() if self.host.stop_command else not self._run_act("at_rest")

    def is_active(self) -> bool:
        if self.host.is_active_command:
            return bool(self._run_act("succeeds", command=self.host.is_active_command, timeout_s=_COMMAND_S))
        return bool(self._run_act("is_active"))

    def boot(self) -> Boot:
        answer = self._run_boot_program("boot")
        try:
            return msgspec.convert(answer, Boot)
        except msgspec.ValidationError:
            raise NotHealthyError("unexpected answer to the question when it booted", place=self.name) from None

    def note_reboot(self, run: str, attempt: int, server: int) -> bool:
        return bool(self._run_boot_program("note", run=run, attempt=attempt, server=server))

    def reboot(self, boot: str, timeout_s: float) -> None:
        self._plays.timeout_s = max(self._plays.timeout_s, timeout_s)
        self._run_playbook("reboot", zkprov_boot=boot, zkprov_reboot_timeout=int(timeout_s))

    def _run_boot_program(self, act: str, **more: Any) -> Any:
        arguments = {"act": act, **self._paths, **more}
        return result_or_raise(self._connections.run(self.host, program("boot"), arguments), act, self.name)

    def disable(self) -> None:
        self._run_act("disable")

    def enable(self) -> None:
        self._run_act("enable")

    def set_aside(self, label: str) -> str:
        checked_label(label)
        self._check_stopped()
        paths = dict.fromkeys((*paths_to_move_aside(self.host), self.host.own_config_dir))
        within = self._run_act("set_aside", folders=tuple(paths), label=label)
        return place_aside(self.host, label, within or ())

    def exists(self) -> bool:
        """Whether one of the folders has content. The installation creates them empty."""
        folders = (self.host.config_dir, self.host.data_dir, self.host.data_log_dir)
        return bool(self._run_act("exists", folders=folders))

    def mark_disk(self) -> str:
        return str(self._run_act("mark_disk", folders=(self.host.data_dir, self.host.data_log_dir)))

    def has_data(self) -> bool:
        return bool(self._run_act("has_data", folders=(self.host.data_dir, self.host.data_log_dir)))

    def retire(self, label: str, timeout_s: float) -> None:
        """`disable`, `stop` and `set_aside` in one playbook."""
        checked_label(label)
        self._run_with_hooks("retire", zkprov_label=label, zkprov_stop_timeout=timeout_s)

    def _run_with_hooks(
        self, name: str, files: Mapping[str, str | bytes] | None = None, **more: str | float | bool
    ) -> PlayResult:
        """Runs a playbook and its hooks."""
        run = self._holder[0]
        self._plays.hooks("before", name, self.name, run)
        result = self._run_playbook(name, files, **more)
        self._plays.hooks("after", name, self.name, run)
        return result

    def _run_playbook(
        self, name: str, files: Mapping[str, str | bytes] | None = None, **more: str | float | bool
    ) -> PlayResult:
        """Runs a playbook without its hooks."""
        run, attempt = self._holder
        given = {
            **variables_of(self.host, self._control, self._interpreter),
            "zkprov_run": run,
            "zkprov_attempt": attempt,
            **more,
        }
        try:
            return self._plays.play(name, self.name, given, files or {})
        except PlayFailed as failed:
            kinds: dict[str, type[ZkprovError]] = {"busy": BusyError, "interrupted": InterruptedRun}
            if failed.kind not in kinds:
                raise
            raise kinds[failed.kind](failed.problem, place=failed.place, remedy=failed.remedy) from None

    def check_python(self) -> None:
        """Raises `NotHealthyError` if the host has no Python that is new enough for Ansible's modules. Called before a run starts."""
        self._interpreter.check()

    @property
    def _control(self) -> str:
        return f"{CONTROL}/{self.name}"

    def _run_act(self, act: str, *, timeout_s: float | None = None, **more: Any) -> Any:
        return self._run_program("host_actions", act, timeout_s=timeout_s, **more)

    def _run_program(
        self, name: str, act: str, *, timeout_s: float | None = None, ready: Event | None = None, **more: Any
    ) -> Any:
        """The result of `act` of the program `name` on the host. Raises the problem that it reported."""
        arguments = {
            "act": act,
            **self._paths,
            "unit": self.host.unit,
            "user": self.host.user,
            "data_folders": [self.host.data_dir, self.host.data_log_dir],
            **more,
        }
        said = self._connections.run(self.host, program(name), arguments, timeout_s=timeout_s, ready=ready)
        return result_or_raise(said, act, self.name)

    def backup(self, act: str, **given: Any) -> Any:
        """A playbook copies data, which may take long. A program does the rest."""
        if act == "copy" and given["data"]:
            self._holder = (given["run"], 0)
            self._plays.timeout_s = max(self._plays.timeout_s, SLOW_S)
            return self._run_with_hooks("backup", None, **backup_variables(self.host, given)).facts
        # a play that was ended may still be about to copy
        more = {"late": True} if act == "drop" else {}
        text, arguments, timeout_s = backup_program(self.host, act, {**given, **more})
        return result_or_raise(self._connections.run(self.host, text, arguments, timeout_s=timeout_s), act, self.name)
