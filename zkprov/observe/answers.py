"""The servers of one survey, and what they have answered so far."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import msgspec

from zkprov.connect.dial import CUT, Dialer
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort, ServerAddress
from zkprov.model.survey.facts import BY_ADMIN_SERVER, Fact, Outcome, ServerFacts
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
            conf = facts.get("conf")
            for members in (
                facts["config"].value if "config" in facts else None,
                conf.value.members if conf and conf.value else None,
            ):
                if members and members not in seen:
                    seen.add(members)
                    yield members

    async def with_ids(self, dialer: Dialer) -> list[ServerFacts]:
        """The facts. If nothing else gives a server's expected id, it is taken from the configurations."""
        ids: dict[tuple[str, int] | ServerAddress, set[int]] = {}
        for members in self.configurations():
            for server in members.servers:
                client, _ = client_of(server)
                address = await dialer.endpoint(client) if client else None
                for place in (*((address,) if address else ()), *server.addresses):
                    ids.setdefault(place, set()).add(server.id)
        servers = []
        for target, facts in zip(self.targets, self.facts, strict=True):
            expected = target.expected_id
            if expected is None and target.client:
                address = await dialer.endpoint(target.client)
                candidates = (ids.get(address, set()) if address else set()) | (
                    ids.get(target.address, set()) if target.address else set()
                )
                # configurations that disagree give no id
                expected = next(iter(candidates)) if len(candidates) == 1 else None
            servers.append(server_of(target, facts, expected))
        return servers


def why_no_client_gets_in(facts: dict[str, Any]) -> str:
    """Why a server does not answer clients, although its AdminServer says that it takes part in its
    ensemble; empty if that is not so.
    """
    srvr, zabstate, leader = (facts.get(name) for name in ("srvr", "zabstate", "leader"))
    if not (srvr and zabstate and zabstate.value and zabstate.value.phase == "BROADCAST"):
        return ""
    if srvr.outcome is Outcome.NOT_SERVING and leader and leader.value and leader.value.is_leading:
        return "the leader accepts no clients (leaderServes=no)"
    return f"{CUT} (maxClientCnxns reached?)" if srvr.outcome is Outcome.TRUNCATED else ""


def server_of(target: Target, facts: dict[str, Any], expected: int | None) -> ServerFacts:
    srvr = facts.get("srvr")
    if srvr and srvr.outcome is Outcome.NOT_SERVING:
        # a server without a quorum closes the connection without a reason; `srvr` has given it.
        # In read-only mode it answers `conf`, but without the members.
        for key in ("config", "identity", "ledger", "conf"):
            fact = facts.get(key)
            if fact and fact.outcome is Outcome.TRUNCATED:
                facts[key] = Fact(fact.source, Outcome.NOT_SERVING, at=fact.at, detail=srvr.detail)
    elif srvr and srvr.value and srvr.source.startswith(BY_ADMIN_SERVER):
        facts |= _by_admin_server(facts, target.client)
    config = facts.get("config")
    conf = facts.get("conf")
    shown = conf.value.members if conf and conf.value else None
    static = config and config.value and not config.value.version and shown and not shown.version
    if static and config and config.value and shown and not config.value.same_servers(shown):
        # with a static configuration, this znode holds whatever was written to it last; `conf`
        # tells what the server acts under
        facts["config"] = msgspec.structs.replace(config, value=shown)
    if not target.client and target.unasked:
        facts = {
            "srvr": Fact("srvr", detail=target.unasked),
            "config": Fact(znodes.CONFIG, detail=target.unasked),
            **facts,
        }
    server = ServerFacts(target.name, target.client, target.known_as, expected, target.admin, target.address, **facts)
    if may_lead_unseen(server):
        return msgspec.structs.replace(server, srvr=msgspec.structs.replace(server.srvr, detail=MAY_LEAD))
    return server


def _by_admin_server(facts: dict[str, Any], at: HostPort | None) -> dict[str, Any]:
    """The zxid, the reason why clients get no answer, and the configuration.

    The configuration is read from the disk, where it is as soon as it is committed.
    """
    srvr = facts["srvr"]
    disk = facts.get("disk")
    zabstate = facts["zabstate"].value
    found = {
        name: msgspec.structs.replace(fact, detail=srvr.detail)
        for name, fact in facts.items()
        if isinstance(fact, Fact) and fact.source.endswith(f"@{at}") and fact.value is None
    }
    found["srvr"] = msgspec.structs.replace(srvr, value=msgspec.structs.replace(srvr.value, zxid=zabstate.zxid))
    files = disk.value if disk else None
    if disk and files and files.acting and (files.acting.members.version or files.written_since is False):
        found["config"] = Fact(files.acting.source, Outcome.OK, files.acting.members, disk.at)
    return found
