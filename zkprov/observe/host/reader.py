"""All that zkprov reads of one host.

Imports are late, because a survey needs few of these modules.
"""

from __future__ import annotations

import errno
import time
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

import msgspec
from msgspec.structs import replace

from zkprov.model.errors import SshObstacle, UnreachableError
from zkprov.model.host.capacity import HostCapacity
from zkprov.model.host.jvm import Jvm
from zkprov.model.host.logins import LoginFiles
from zkprov.model.host.server_failure import ServerFailure
from zkprov.model.host.server_state import ServerState
from zkprov.model.host.start_facts import StartChange, StartFacts
from zkprov.model.survey.facts import Fact, FactOutcome, NoAccess, Reach
from zkprov.observe.host.files import NotFetched
from zkprov.observe.host.key_stores import unread_stores
from zkprov.observe.host.passed_trials import remember_trial
from zkprov.observe.host.programs import Call, ProgramRunner, server_lookup

if TYPE_CHECKING:
    from zkprov.model.config.secrets import Seal
    from zkprov.model.host.certificates import Stores
    from zkprov.model.host.disk_facts import Disk
    from zkprov.model.host.installed import Installed, RunningDifferences
    from zkprov.model.host.server_setup import HostSetup
    from zkprov.model.inventory.hosts import InventoryHost
    from zkprov.observe.host.host_facts import HostFacts
    from zkprov.observe.host.installed import InstalledAnswer
    from zkprov.observe.host.server_setup import Wanted
    from zkprov.remote.requests import reads

T = TypeVar("T")

NEXT_START = "next start"
"""The source of the fact about the next start."""
CONNECT_S = 2.0
"""Enough for a connection between two hosts: a lost packet is sent again after one second."""
MARGIN_S = 8.0
"""Time to start a program and to get its answer, besides the time for which it waits."""
SETUP_S = 45.0
"""Nothing waits for a setup in the middle of a change, so a busy host gets more time than in a survey."""
NEXT_START_S = 150.0
"""For a program that tries a start, perhaps twice, and reads up to 1.5 GiB of data from a disk that may be slow."""
_ROUNDS = 16


class HostReader:
    """Reads a host by running programs on it. A subclass overrides what differs for its kind of host.

    Except for `ask`, the public methods never raise for what the host does.
    """

    def __init__(self, host: InventoryHost, runner: ProgramRunner) -> None:
        self.host = host
        self._runner = runner

    def ask(self, call: Call, answer_type: type[T]) -> T:
        """The checked answer of a program. Raises `UnreachableError`."""
        document = self._runner.run(self.host, call)
        try:
            return msgspec.convert(document, answer_type)
        except msgspec.ValidationError as error:
            raise self._junk(f"invalid answer: {error}") from None

    def _junk(self, problem: str, remedy: str = "") -> UnreachableError:
        return UnreachableError(problem, outcome=FactOutcome.JUNK, place=self.host.name, remedy=remedy)

    def _unread(self, question: str, error: UnreachableError) -> Fact[Any]:
        has_cure = error.obstacle is not SshObstacle.OTHER or error.next
        no_access = NoAccess(error.obstacle, error.problem, error.next) if has_cure else None
        detail = f"{error.problem} ({error.remedy})" if error.remedy else error.problem
        return Fact(f"{question}@{self.host.name}", FactOutcome(error.outcome), detail=detail, no_access=no_access)

    # -- files

    def disk(self) -> Fact[Disk]:
        """The server's files and its process. The outcome is one of `disk.read_host`, or says why there is no answer."""
        return self.facts().disk

    def stores(self) -> Stores:
        """The key and trust stores that the inventory names for a future server."""
        return self.facts().stores

    def facts(self) -> HostFacts:
        """The disk and the stores, with the running servers. It usually takes one round trip."""
        from zkprov.observe.host.host_facts import HostFacts

        try:
            return self._read_all_files()
        except UnreachableError as error:
            disk = self._unread("disk", error)
            return HostFacts(disk, stores=unread_stores(self.host, disk.detail))

    def _read_all_files(self) -> HostFacts:
        more: list[str] = []
        for _ in range(_ROUNDS):
            try:
                return self._read_facts(more)
            except NotFetched as missing:
                # zoo.cfg names a file in a way that the program does not understand, so ask for it by its path
                more.append(str(missing))
        raise self._junk("its zoo.cfg names other files each time it is read")

    def _read_facts(self, more: Sequence[str]) -> HostFacts:
        """`more`: see `arguments_of`. Raises `UnreachableError` and `NotFetched`."""
        from zkprov.observe.host.host_facts import HostAnswer, arguments_of, interpret_answer

        host = self.host
        answer = self.ask(Call("host_facts", arguments_of(host, more)), HostAnswer)
        config_file = answer.paths.get(host.config_file)
        if config_file is not None and config_file.errno == errno.ENOENT:
            # as in `remote.zoo_cfg.zoo_cfg_in_use`
            return HostReader(replace(host, config_file=""), self._runner).facts()
        return interpret_answer(host, answer)

    def installed(self, seal: Seal) -> Fact[Installed]:
        """What is installed for the server. Secrets are sealed."""
        try:
            answer = self._read_installed()
        except UnreachableError as error:
            return self._unread("installed", error)
        return Fact(f"installed@{self.host.name}", FactOutcome.OK, answer.sealed(seal))

    def _read_installed(self) -> InstalledAnswer:
        from zkprov.observe.host.installed import InstalledAnswer, installed_arguments

        return self.ask(Call("installed", installed_arguments(self.host)), InstalledAnswer)

    def _read_running(self) -> RunningDifferences | None:
        """For a reader that does not run the program `installed`."""
        from zkprov.model.host.installed import RunningDifferences
        from zkprov.observe.host.installed import running_arguments

        arguments = running_arguments(self.host)
        if self.host.has_image and not arguments["flags"]:
            return None
        return self.ask(Call("running", arguments), RunningDifferences)

    # -- the server's process

    def jvm(self) -> Fact[Jvm]:
        return self._fact("jvm", Call("jvm", self._server_arguments()), Jvm)

    def capacity(self) -> Fact[HostCapacity]:
        return self._fact("capacity", Call("capacity", self._server_arguments()), HostCapacity)

    def _fact(self, question: str, call: Call, answer_type: type[T]) -> Fact[T]:
        try:
            answer = self.ask(call, answer_type)
        except UnreachableError as error:
            return self._unread(question, error)
        return Fact(f"{question}@{self.host.name}", FactOutcome.OK, answer)

    def first_failure(self, within_s: float) -> ServerFailure | None:
        """Why the server fails, by what it has logged within this time; None if there is no error, or no access."""
        arguments: reads.Failure = {**self._log_arguments(), "within_s": within_s, "starts": 0}
        try:
            fields = self._runner.run(self.host, Call("server_error", arguments))
            return msgspec.convert(fields, ServerFailure) if fields else None
        except (UnreachableError, msgspec.ValidationError):
            return None

    def server_state(self) -> Fact[ServerState]:
        """What the host knows about a server that does not serve."""
        arguments: reads.State = {**self._log_arguments(), "client_port": self.host.client_port}
        return self._fact("state", Call("server_state", arguments, NEXT_START_S), ServerState)

    def _log_arguments(self) -> reads.Logs:
        transactions = f"{self.host.data_log_dir}/version-2"
        return {**self._server_arguments(), "folder": self.host.log_dir, "transactions": transactions}

    def _server_arguments(self) -> reads.ServerLookup:
        return server_lookup(self.host)

    def next_start(self, change: StartChange, playbooks: Path | None = None) -> Fact[StartFacts]:
        """What would start after `change`. `playbooks`: the operator's folder, if there is one."""
        try:
            facts = self._read_start(change, playbooks)
        except UnreachableError as error:
            return Fact(NEXT_START, FactOutcome(error.outcome), detail=error.problem)
        remember_trial(self.host, change, facts)
        return Fact(NEXT_START, FactOutcome.OK, facts)

    def _read_start(self, change: StartChange, playbooks: Path | None) -> StartFacts:
        from zkprov.observe.host.next_start import start_arguments

        own_playbook = playbooks is not None and (playbooks / "start.yml").is_file()
        arguments = start_arguments(self.host, change, own_playbook=own_playbook)
        return self.ask(Call("next_start", arguments, NEXT_START_S), StartFacts)

    def login_files(self) -> LoginFiles:
        """The files that a new server with the inventory's flags and settings needs to log in."""
        from zkprov.observe.host.next_start import login_arguments

        try:
            return self.ask(Call("logins", login_arguments(self.host)), LoginFiles)
        except UnreachableError as error:
            return LoginFiles(unanswered=(f"the files of its logins were not read: {error.problem}",))

    def setup(self, wanted: Wanted) -> HostSetup:
        """How the wanted servers are set up. Without `sudo` on the host, only what its login user may read."""
        from zkprov.model.host.server_setup import HostSetup
        from zkprov.observe.host.server_setup import setup_of

        host = self.host
        try:
            return setup_of(self._runner.run(host, Call("server_setup", msgspec.to_builtins(wanted), SETUP_S)))
        except UnreachableError as refused:
            # with a password, the operator has asked for sudo, and an inventory without it would be wrong
            access = host.access
            is_denied_by_sudo = refused.obstacle is SshObstacle.SUDO
            if access is None or not access.sudo or not is_denied_by_sudo or self._runner.has_refused_password(host):
                return HostSetup(problem=refused.problem, remedy=refused.remedy)

            without_sudo = replace(host, access=replace(access, sudo=False))
            setup = HostReader(without_sudo, self._runner).setup(wanted)
            return replace(setup, no_sudo=refused.problem, remedy=setup.remedy or refused.remedy)

    # -- its network

    def reach(self, ports: Sequence[tuple[str, int]], names: Sequence[str]) -> Reach:
        """How the host resolves `names`, and which of these addresses and ports it reaches."""
        arguments: reads.Reachability = {"names": list(names), "connect": list(ports), "timeout_s": CONNECT_S}
        began = time.time()
        try:
            answer = self.ask(Call("reachability", arguments, CONNECT_S + MARGIN_S), _ReachAnswer)
        except UnreachableError as error:
            return Reach(self.host.name, problem=str(error))

        # the clock difference, wrong by half the round trip at most
        ahead_s = answer.now - (began + time.time()) / 2
        lookups = answer.names.items()
        return Reach(
            host=self.host.name,
            names={name: lookup.addresses for name, lookup in lookups if lookup.addresses},
            unresolved={name: lookup.error or "no address" for name, lookup in lookups if not lookup.addresses},
            ports={(address, port): answer.ports.get(f"{address} {port}", "unknown") for address, port in ports},
            ahead_s=ahead_s,
            firewall=answer.firewall,
            is_root=answer.is_root,
        )


class _Lookup(msgspec.Struct):
    addresses: tuple[str, ...] = ()
    error: str = ""


class _ReachAnswer(msgspec.Struct):
    names: dict[str, _Lookup]
    ports: dict[str, str]
    now: float
    firewall: str = ""
    is_root: bool = True
