"""The servers of one survey, and what they have answered so far."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import msgspec

from zkprov.connect.dial import CUT, Dialer
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort
from zkprov.model.survey.facts import BY_ADMIN_SERVER, Fact, FactOutcome, ServerFacts
from zkprov.model.survey.server_settings import may_lead_unseen
from zkprov.observe import znodes
from zkprov.observe.target import Target, client_of

MAY_LEAD = "not serving requests: it has no quorum, or may be the leader (leaderServes=no, and no AdminServer answers)"


class Answers:
    """`facts` has the answers of each target, by the same number. Targets are only ever added."""

    def __init__(self) -> None:
        self.targets: list[Target] = []
        self.facts: list[dict[str, Any]] = []
        self.clients: set[HostPort] = set()

    def add(self, target: Target) -> int:
        """The target's number."""
        self.targets.append(target)
        if target.client:
            self.clients.add(target.client)
        self.facts.append({})
        return len(self.targets) - 1

    def configurations(self) -> Iterator[Members]:
        """Each configuration that a server has answered, once."""
        seen: set[Members] = set()
        for facts in self.facts:
            for members in (value_of(facts, "config"), _members_in_conf(facts)):
                if members and members not in seen:
                    seen.add(members)
                    yield members

    async def with_ids(self, dialer: Dialer) -> list[ServerFacts]:
        """The facts. If nothing else gives a server's expected id, it is taken from the configurations."""
        ids = await self._ids_by_address(dialer)
        servers = []
        for target, facts in zip(self.targets, self.facts, strict=True):
            expected = target.expected_id
            if expected is None and target.client:
                endpoint = await dialer.endpoint(target.client)
                candidates = ids.get(endpoint, set()) | ids.get(target.address, set())
                # configurations that disagree give no id
                expected = candidates.pop() if len(candidates) == 1 else None
            servers.append(server_of(target, facts, expected))
        return servers

    async def _ids_by_address(self, dialer: Dialer) -> dict[object, set[int]]:
        """The ids that the configurations have for each server address, and for each resolved client address."""
        ids: dict[object, set[int]] = {}
        for members in self.configurations():
            for server in members.servers:
                client, _ = client_of(server)
                endpoint = await dialer.endpoint(client) if client else None
                if endpoint:
                    ids.setdefault(endpoint, set()).add(server.id)
                for address in server.addresses:
                    ids.setdefault(address, set()).add(server.id)
        return ids


def value_of(facts: dict[str, Any], question: str) -> Any:
    """The answer to `question`; None if there is none yet, or if it has failed."""
    fact = facts.get(question)
    return fact.value if fact else None


def _members_in_conf(facts: dict[str, Any]) -> Members | None:
    conf = value_of(facts, "conf")
    return conf.members if conf else None


def why_no_client_gets_in(facts: dict[str, Any]) -> str:
    """Why a server does not answer clients, although its AdminServer says that it takes part in its
    ensemble; empty if that is not so.
    """
    srvr = facts.get("srvr")
    zabstate = value_of(facts, "zabstate")
    leader = value_of(facts, "leader")
    if not srvr or not zabstate or zabstate.phase != "BROADCAST":
        return ""
    if srvr.outcome is FactOutcome.NOT_SERVING and leader and leader.is_leading:
        return "the leader accepts no clients (leaderServes=no)"
    return f"{CUT} (maxClientCnxns reached?)" if srvr.outcome is FactOutcome.TRUNCATED else ""


def server_of(target: Target, facts: dict[str, Any], expected: int | None) -> ServerFacts:
    srvr = facts.get("srvr")
    if srvr and srvr.outcome is FactOutcome.NOT_SERVING:
        # a server without a quorum closes the connection without a reason; `srvr` has given it.
        # In read-only mode it answers `conf`, but without the members.
        for key in ("config", "identity", "ledger", "conf"):
            fact = facts.get(key)
            if fact and fact.outcome is FactOutcome.TRUNCATED:
                facts[key] = Fact(fact.source, FactOutcome.NOT_SERVING, at=fact.at, detail=srvr.detail)
    elif srvr and srvr.value and srvr.source.startswith(BY_ADMIN_SERVER):
        facts |= _by_admin_server(facts, target.client)

    if srvr and srvr.value is None and target.is_isolated:
        facts["srvr"] = msgspec.structs.replace(srvr, source="srvr")  # the address was not the way to it

    in_znode = value_of(facts, "config")
    in_conf = _members_in_conf(facts)
    if in_znode and in_conf and _are_static(in_znode, in_conf) and not in_znode.same_servers(in_conf):
        # with a static configuration, this znode holds whatever was written to it last; `conf`
        # tells what the server acts under
        facts["config"] = msgspec.structs.replace(facts["config"], value=in_conf)

    if not target.client and target.unasked:
        facts = {
            "srvr": Fact("srvr", detail=target.unasked),
            "config": Fact(znodes.CONFIG, detail=target.unasked),
            **facts,
        }
    server = ServerFacts(
        name=target.name,
        client=target.client,
        known_as=target.known_as,
        expected_id=expected,
        admin=target.admin,
        address=target.address,
        is_recreated=target.is_recreated,
        has_container=target.has_container,
        asked=target.asked,
        how_to_reach=target.how_to_reach,
        **facts,
    )
    if may_lead_unseen(server):
        return msgspec.structs.replace(server, srvr=msgspec.structs.replace(server.srvr, detail=MAY_LEAD))
    return server


def _are_static(*configurations: Members) -> bool:
    return not any(members.version for members in configurations)


def _by_admin_server(facts: dict[str, Any], at: HostPort | None) -> dict[str, Any]:
    """The zxid, the reason why clients get no answer, and the configuration.

    The configuration is read from the disk, where it is as soon as it is committed.
    """
    srvr = facts["srvr"]
    disk = facts.get("disk")
    zabstate = facts["zabstate"].value
    changed = {
        name: msgspec.structs.replace(fact, detail=srvr.detail)
        for name, fact in facts.items()
        if isinstance(fact, Fact) and fact.place == str(at) and fact.value is None
    }
    changed["srvr"] = msgspec.structs.replace(srvr, value=msgspec.structs.replace(srvr.value, zxid=zabstate.zxid))
    files = disk.value if disk else None
    if disk and files and files.start_config and (files.start_config.members.version or files.written_since is False):
        changed["config"] = Fact(files.start_config.source, FactOutcome.OK, files.start_config.members, disk.at)
    return changed
