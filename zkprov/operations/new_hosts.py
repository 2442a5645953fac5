"""Finds the obstacles of new hosts that need no plan: root, Python, Java, folders, the archive and the network."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial

from msgspec.structs import replace

from zkprov.checks.blocker import Blocker
from zkprov.checks.gates.preflight import preflight
from zkprov.checks.topology.topology import Topology
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.machines.protocol import over_ssh
from zkprov.ensemble.preflight import check_pythons
from zkprov.ensemble.surveys.host_folders import read_new_folders
from zkprov.ensemble.surveys.reachability import check_reachability
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.errors import NoAnswerError, NotHealthyError, UnreachableError
from zkprov.model.exit_codes import ExitCode
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Command, Suggestions, manual_step
from zkprov.model.survey.facts import FactOutcome, Reach, ServerFacts
from zkprov.operations.local_archives import check_new_hosts
from zkprov.plan.rules.new_folders import refuse_volatile_folders
from zkprov.plan.rules.refusals import refuse_until_passed
from zkprov.system.tasks import at_once


def _obstacle(what: str, evidence: str, steps: Suggestions) -> Blocker:
    return Blocker(Rule.NONE, what, (evidence,), steps, code=ExitCode.NOT_HEALTHY)


class Examination:
    """`notes`: what could not be checked, and is no obstacle.

    `hosts`: needed if programs may not run on them. A host whose sudo fails has the facts of its login user.
    """

    def __init__(
        self, ensemble: Ensemble, topology: Topology, command: Command, hosts: Sequence[ServerFacts] = ()
    ) -> None:
        self._ensemble = ensemble
        self._topology = topology
        self._command = command
        self._without_access = [facts.name for facts in hosts if facts.disk.is_unanswered]
        of_root = [topology.survey.by_name(facts.name) for facts in hosts if not facts.disk.is_unanswered]
        self._without_sudo = [facts.name for facts in of_root if facts and facts.disk.no_access]
        # all ports of a host that is switched off would seem closed by a firewall
        silent = (FactOutcome.TIMEOUT, FactOutcome.REFUSED)
        self._silent = [facts.name for facts in hosts if facts.disk.outcome in silent]
        self.notes: list[str] = []

    def obstacles(self, live: Members, lines: Mapping[str, Server]) -> list[Blocker]:
        """Asks all at once. `lines`: new host → its server line. The hosts must have their release."""
        questions: list[Callable[[], Sequence[Blocker | None]]] = [partial(self._of_network, live, lines)]
        questions += [partial(self._of_name, name) for name in lines if self._ensemble.inventory_host(name).is_local]
        for name in (name for name in lines if over_ssh(self._ensemble.inventory_host(name))):
            questions.append(partial(self._of_archive, name))
            if name not in self._without_access:
                questions += [partial(self._of_software, name), partial(self._of_python, name)]
        answers = at_once(self._ensemble.tasks, lambda ask: ask(), questions)
        return [obstacle for answer in answers for obstacle in answer if obstacle]

    def of_folders(self, names: Sequence[str]) -> Blocker | None:
        """For a refusal. `check_plan` asks this for a plan."""
        try:
            asked = (name for name in names if name not in self._without_access)
            places = read_new_folders(self._ensemble, asked, self._topology.members)
        except NotHealthyError:
            return None
        return refuse_volatile_folders(places, self._command)

    def describe_unexamined(self) -> str:
        """What a failed login, sudo or Python hides; empty if nothing."""
        parts = []
        if self._without_access:
            parts.append(f"the software, the disks and the download on {', '.join(self._without_access)}")
        if self._without_sudo:
            parts.append(f"the files that only root can read on {', '.join(self._without_sudo)}")
        return "not examined yet: " + "; ".join(parts) if parts else ""

    def _of_name(self, name: str) -> list[Blocker]:
        """For a host that is this machine. Other hosts resolve the names themselves."""
        address = self._ensemble.inventory_host(name).address
        if self._ensemble.machines.addresses([address])[address]:
            return []
        correct = manual_step(f"set ansible_host or zkprov_address of {name} in the inventory, or correct your DNS")
        return [_obstacle(f"{name} has no address", f"{address} does not resolve", (correct,))]

    def _of_archive(self, name: str) -> list[Blocker | None]:
        return [check_new_hosts(self._ensemble, self._topology.survey, [name])]

    def _of_software(self, name: str) -> list[Blocker]:
        if self._ensemble.playbooks is not None:
            return []  # the operator's playbook or hook may install what is missing
        try:
            self._ensemble.host(name).new_server.check_installable(replaces_unit=False)
        except (UnreachableError, NoAnswerError) as error:
            self.notes.append(f"{name}: Java and disk space are checked only in the run: {error.problem}")
        except NotHealthyError as error:
            return [_obstacle(f"{name} is not ready for a server", error.problem, error.next)]
        return []

    def _of_python(self, name: str) -> list[Blocker]:
        try:
            check_pythons(self._ensemble, self._topology.survey, [name])
        except NotHealthyError as error:
            return [_obstacle(f"{name} is not ready for Ansible", error.problem, error.next)]
        return []

    def _of_network(self, live: Members, lines: Mapping[str, Server]) -> list[Blocker]:
        survey = self._topology.survey
        ask = partial(check_reachability, self._ensemble, survey, live, lines, without_access=self._without_access)
        # where the client ports are closed anyway, an attempt would only wait for its time limit
        members = [self._ensemble.inventory.host(facts.name) for facts in self._topology.members]
        are_open = not any(host.tunnel for host in members if host)
        are_open = are_open and not any(facts.is_closed_here for facts in self._topology.members)
        every_host = [host.name for host in self._ensemble.inventory.hosts]
        seen = self._without_silent(ask(client_ports_of=every_host if are_open else ()))
        if not are_open and preflight(seen).stops:
            # the members do not admit all, even if they admit the new hosts
            seen = self._without_silent(ask(client_ports_of=lines))
        if not seen:
            return []

        obstacles = list(self._without_root(seen))
        gate = preflight(seen)
        if gate.stops:
            what = f"{', '.join(lines)} and the members are not ready for each other"
            obstacles.append(refuse_until_passed(gate, what, self._command))
        self.notes += [f"{gate.gate}: {line}" for line in gate.evidence]
        return obstacles

    def _without_silent(self, seen: Sequence[Reach]) -> list[Reach]:
        unknown = {at for reach in seen if reach.host in self._silent for at in (*reach.peer_ports, reach.client_port)}
        return [
            replace(reach, ports={at: reach.ports[at] for at in reach.ports if at not in unknown}) for reach in seen
        ]

    def _without_root(self, seen: Sequence[Reach]) -> Iterator[Blocker]:
        for reach in (reach for reach in seen if reach.is_new and not reach.is_root):
            if reach.host not in self._without_sudo and self._ensemble.inventory_host(reach.host).has_unit:
                become = manual_step(f"set ansible_become: true for {reach.host}")
                yield _obstacle(f"zkprov is not root on {reach.host}", "it does not use sudo there", (become,))
