"""Whether old and new pods can connect to each other: their addresses, their ports, TLS and SASL.

The proofs count ids, so they hold only if each server line leads to the pod with that id. No message has an address
from the manifest, because it may come from a Secret.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from zkprov.checks.blocker import Blocker
from zkprov.checks.verdict import listed
from zkprov.kubernetes.manifest.checks.blockers import danger, doubt, weakness
from zkprov.kubernetes.manifest.checks.servers import Incarnation, Outlook, PodServer
from zkprov.kubernetes.model.pod import POD_NAME_LABEL
from zkprov.model.cluster.server import WILDCARDS, Server
from zkprov.model.rules import Rule
from zkprov.model.security import sasl
from zkprov.model.security.sasl import is_true
from zkprov.model.security.tls_mode import ACCEPT_BOTH, QUORUM_TLS
from zkprov.model.suggestion import manual_step

_CANNOT_CONNECT = "old and new pods could not connect, so the ensemble would lose its quorum"


def check_connections(outlook: Outlook) -> Iterator[Blocker]:
    lines = _LineChecker(outlook)
    if renamed := list(_lost_names(outlook, lines)):
        yield from renamed
    else:
        yield from lines.check()
    yield from _changed_protocols(outlook)
    yield from _changed_credentials(outlook)


def _lost_names(outlook: Outlook, lines: _LineChecker) -> Iterator[Blocker]:
    """The DNS name of a pod needs the Service that the StatefulSet names."""
    before, after = outlook.rollout.before.service_name, outlook.rollout.after.service_name
    if not any(host.split(".")[1:2] == [before] for _, host in lines.working):
        return
    if before != after:
        evidence = f"serviceName {before} → {after or 'none'}: a new pod no longer has the address that the others know"
        yield danger(Rule.SPARE_VOTER, _CANNOT_CONNECT, [evidence], manual_step(f"keep serviceName {before}"))
        return

    selector = outlook.rollout.selectors.get(after, {})
    unselected = [
        server.name
        for server in outlook.wanted
        for start in (server.pod.present, server.pod.following)
        if start is not None and start.labels and not selector.items() <= start.labels.items()
    ]
    if unselected:
        evidence = f"the Service {after} would not select {listed(unselected)}, so their names would not resolve"
        remedy = manual_step("give the Service a selector that matches both old and new pods")
        yield danger(Rule.SPARE_VOTER, _CANNOT_CONNECT, [evidence], remedy)


class _LineChecker:
    """Checks the server lines of new pods. `working`: id and host → the line, for the lines in use now."""

    def __init__(self, outlook: Outlook) -> None:
        self._outlook = outlook
        self._by_name = {server.name: server for server in outlook.servers}
        present = [server.present for server in outlook.servers if server.present]
        self.working = {(line.id, _host(line)): line for run in present for line in run.members.servers}
        self._wrong: list[str] = []
        self._unknown: list[str] = []
        self._without_pod: list[str] = []

    def check(self) -> Iterator[Blocker]:
        for run in self._outlook.following:
            for line in run.members.servers:
                self._check_line(run, line)

        rollout = self._outlook.rollout
        domain = rollout.after.domain(rollout.cluster_domain) or "SERVICE"
        remedy = manual_step(f"give each server its present id and ports, and the address POD.{domain}")
        if self._wrong:
            yield danger(Rule.SPARE_VOTER, _CANNOT_CONNECT, self._wrong, remedy)
        if self._unknown:
            yield doubt("cannot determine which pod each server line leads to", self._unknown, remedy)
        if self._without_pod:
            remedy = manual_step("change replicas and the member list together")
            yield weakness("the ensemble would have members that do not run", self._without_pod, remedy)

    def _check_line(self, run: Incarnation, line: Server) -> None:
        host = _host(line)
        former_ports = {_ports(former) for (number, _), former in self.working.items() if number == line.id}
        if former_ports and _ports(line) not in former_ports:
            self._wrong.append(f"server.{line.id} has other ports than now")
        if host in WILDCARDS:
            if line.id != run.id:
                self._wrong.append(f"{run.name} would look for server.{line.id} at its own address")
            return

        is_in_use = (line.id, host) in self.working
        name = self._pod_at(host)
        if name is None:
            if not is_in_use:
                self._unknown.append(f"server.{line.id} has a new address that is not the name of a pod")
            return
        server = self._by_name.get(name)
        if server is None or server.pod.is_removed:
            self._without_pod.append(
                f"server.{line.id} is {name}, but replicas is {self._outlook.rollout.after.replicas}"
            )
        elif server.id not in (None, line.id):
            self._wrong.append(f"server.{line.id} has the address of {name}, whose id is {server.id}")
        elif not is_in_use and not self._resolves(host, server):
            self._wrong.append(f"the address of server.{line.id} is no DNS name of {name}")

    def _pod_at(self, host: str) -> str | None:
        """The pod that `host` is meant to name: by a Service of its own, or by its first label."""
        first_label = host.partition(".")[0]
        name = self._outlook.rollout.selectors.get(first_label, {}).get(POD_NAME_LABEL, first_label)
        return None if self._outlook.rollout.after.ordinal_of(name) is None else name

    def _resolves(self, host: str, server: PodServer) -> bool:
        rollout = self._outlook.rollout
        first_label = host.partition(".")[0]
        full_names = [f"{server.name}.{rollout.after.domain(rollout.cluster_domain)}"]
        if first_label in rollout.selectors:
            full_names.append(f"{first_label}.{rollout.name.namespace}.svc.{rollout.cluster_domain}")
        elif host == server.name:
            return False
        # The search domains of a pod complete a name that ends before the namespace, before `svc`, or after it.
        endings = ("", rollout.cluster_domain, f"svc.{rollout.cluster_domain}")
        endings_with_namespace = (*endings, f"{rollout.name.namespace}.svc.{rollout.cluster_domain}")
        return any(f"{host}.{ending}".rstrip(".") in full_names for ending in endings_with_namespace)


def _host(line: Server) -> str:
    return line.address.host.lower().removesuffix(".")


def _ports(line: Server) -> tuple[int, int]:
    return line.address.quorum_port, line.address.election_port


def _changed_protocols(outlook: Outlook) -> Iterator[Blocker]:
    present = [server.present.settings for server in outlook.wanted if server.present]
    following = [run.settings for run in outlook.following]
    if len(outlook.wanted) == 1:
        return
    pairs = [pair for old in present for new in following for pair in ((old, new), (new, old))]
    if not all(_accepts_tls_mode(server, client) for server, client in pairs):
        steps = f"use three manifests: set {ACCEPT_BOTH}=true, then change {QUORUM_TLS}, then remove {ACCEPT_BOTH}"
        evidence = f"{QUORUM_TLS} would differ, and not all pods have {ACCEPT_BOTH}=true"
        yield danger(Rule.SPARE_VOTER, _CANNOT_CONNECT, [evidence], manual_step(steps))
    if not all(_accepts_sasl_mode(server, client) for server, client in pairs):
        steps = f"use one manifest for each of {sasl.ENABLED}, {sasl.LEARNER} and {sasl.SERVER}; reverse to turn it off"
        evidence = "some pods would require SASL, and others would not use it"
        yield danger(Rule.SPARE_VOTER, _CANNOT_CONNECT, [evidence], manual_step(steps))


def _changed_credentials(outlook: Outlook) -> Iterator[Blocker]:
    """zkprov cannot tell which password or certificate is the one between servers, so each change counts."""
    evidence = []
    for server in outlook.wanted:
        present, following = server.pod.present, server.pod.following
        settings = server.present.settings if server.present else {}
        if (
            present is None
            or following is None
            or not (is_true(settings, QUORUM_TLS) or is_true(settings, sasl.LEARNER))
        ):
            continue
        if unread := [each for each in present.unread if each not in following.unread]:
            evidence += [f"no permission to compare the {reference} with the present one" for reference in unread]
        elif not present.credentials <= following.credentials:
            evidence.append("the servers use SASL or TLS, and the manifest changes a Secret, a password or a JAAS file")
    if evidence and len(outlook.wanted) > 1:
        yield doubt(
            "cannot determine whether old and new pods would accept each other",
            evidence,
            manual_step("keep the present credentials; a chart may generate new ones each time that it is rendered"),
            manual_step("to change them, use a manifest of its own, with OnDelete, and let old and new ones overlap"),
        )


def _accepts_tls_mode(server: Mapping[str, str], client: Mapping[str, str]) -> bool:
    return is_true(server, ACCEPT_BOTH) or is_true(server, QUORUM_TLS) == is_true(client, QUORUM_TLS)


def _accepts_sasl_mode(server: Mapping[str, str], client: Mapping[str, str]) -> bool:
    """A learner authenticates only with `learnerRequireSasl`, and then needs a server with `enableSasl`."""
    if is_true(client, sasl.LEARNER):
        return is_true(server, sasl.ENABLED)
    return not is_true(server, sasl.SERVER)
