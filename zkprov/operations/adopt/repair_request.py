"""Reads from the hosts and servers what the repair of an overwritten zoo.cfg needs to know, and plans it."""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from pathlib import PurePosixPath

from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.cluster.overwritten import overwritten
from zkprov.checks.cluster.topology import Topology, topology_of
from zkprov.checks.health import check_health
from zkprov.ensemble import acls
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.lock import request_errors
from zkprov.ensemble.write.reconfig import NO_RIGHT, why_no_right
from zkprov.inventory.super_user import USER, acting_credential, algorithm_of, hashed, super_settings
from zkprov.model.cluster.members import Members
from zkprov.model.config.dynamic_config import parse_members, version_from_file_name
from zkprov.model.config.zoo_cfg import SUPER_DIGEST, scan_zoo_cfg
from zkprov.model.errors import BadInput, NotHealthyError, ZkprovError
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.survey.facts import ServerFacts, Survey
from zkprov.operations.adopt.repair_findings import Digest, Rights, may_have_stranded_writes, right_config
from zkprov.operations.adopt.repair_plan import RepairRequest, plan_repair
from zkprov.plan.plan import Options, Plan, Refusal
from zkprov.plan.provenance import Provenance
from zkprov.system.tasks import at_once


def request_repair(ensemble: Ensemble, survey: Survey, made: Provenance, options: Options) -> Plan | Refusal | None:
    """None if no other program has taken anything that `adopt` itself needs."""
    health = check_health(survey)
    topology = health.topology
    lost = overwritten(topology)
    if not lost and ledger_in(topology) is None:
        return None
    left = _left_on_disks(ensemble, _with_disks(ensemble, topology)) if lost else {}
    config = right_config(topology, left)
    if config is not None and lost:
        # the static configuration may have more members than the dynamic one, or fewer
        whole = topology_of(survey, config)
        asked = list({f.name: f for t in (topology, whole) for f in _with_disks(ensemble, t)}.values())
        stranded = stranded_writes(ensemble, whole, may_have_stranded_writes(whole, config))
    else:
        asked = _with_disks(ensemble, topology)
        stranded = {}
    request = RepairRequest(made, options, _rights(ensemble, asked), left, stranded)
    return plan_repair(health, ensemble.inventory, request)


def super_digest(inventory: Inventory) -> str:
    """The digest of the password with which zkprov acts as the super user; empty if it acts as another identity."""
    scheme, credential = acting_credential(inventory) or ("", "")
    is_super_user = scheme == "digest" and credential.startswith(f"{USER}:")
    return hashed(credential, algorithm_of(inventory)) if is_super_user else ""


def stranded_writes(ensemble: Ensemble, topology: Topology, names: Sequence[str]) -> dict[str, int]:
    """Host → the zxid of its last transaction, for those of `names` that are not part of the history that remains.

    That is the history of the servers that serve, otherwise the newest one. Checksums are compared too, because two leaders can
    give the same zxid to different transactions.
    """
    if not names:
        return {}
    members = _with_disks(ensemble, topology)
    keepers = [f.name for f in members if f.serving] or [newest_history(ensemble, members)]
    found = {}
    for name in names:
        last = ensemble.host(name).data.logged_transaction()
        if last is not None and all(ensemble.host(k).data.logged_transaction(last[0]) != last for k in keepers):
            found[name] = last[0]
    return found


def newest_history(ensemble: Ensemble, servers: Sequence[ServerFacts]) -> str:
    """The name of the server that wins an election among these, none of which may serve."""

    def rank(facts: ServerFacts) -> tuple[int, int]:
        if facts.disk.value is None:
            raise NotHealthyError(f"its disk cannot be read: {facts.disk}", place=facts.name, remedy="zkprov status")
        history = facts.disk.value.history
        last = ensemble.host(facts.name).data.logged_transaction() if history.last is None else None
        return history.current or 0, max(history.end or 0, last[0] if last else 0)

    return max(servers, key=rank).name


def _with_disks(ensemble: Ensemble, topology: Topology) -> list[ServerFacts]:
    """The members whose hosts zkprov can read."""
    readable = (f for f in topology.members if f.disk.value is not None and not f.disk.value.server_elsewhere)
    return [f for f in readable if ensemble.inventory.host(f.name) is not None]


def _left_on_disks(ensemble: Ensemble, members: Sequence[ServerFacts]) -> dict[str, Members]:
    names = [f.name for f in members]
    found = {}
    for name, file in zip(
        names, at_once(ensemble.tasks, lambda n: ensemble.host(n).files.newest_dynamic_file(), names), strict=True
    ):
        if file is not None:
            path, text = file
            # the other hosts have the file too
            with contextlib.suppress(BadInput):
                found[name] = parse_members(text, path, version_from_file_name(PurePosixPath(path).name))
    return found


def _rights(ensemble: Ensemble, members: Sequence[ServerFacts]) -> Rights:
    ours = super_digest(ensemble.inventory)
    if not ours:
        return Rights()

    def digest_on(name: str) -> Digest | None:
        try:
            written = scan_zoo_cfg(ensemble.host(name).files.read_zoo_cfg(), name).settings.get(SUPER_DIGEST)
        except ZkprovError:
            return None  # the gates report a zoo.cfg that cannot be used
        if written is None:
            return Digest.NONE
        return Digest.OURS if written == ours else Digest.OTHER

    names = [f.name for f in members]
    digests = {
        name: digest for name, digest in zip(names, at_once(ensemble.tasks, digest_on, names), strict=True) if digest
    }
    answers = {f.name: answer for f in members if (answer := _ask_rights(ensemble, f)) is not None}
    return Rights(
        digests,
        accepted={name: on_config for name, (on_config, _) in answers.items()},
        owns_ledger=any(on_ledger for _, on_ledger in answers.values()),
        may_be_granted=not super_settings(ensemble.inventory),
    )


def _ask_rights(ensemble: Ensemble, facts: ServerFacts) -> tuple[bool, bool] | None:
    """Whether this server lets zkprov change the members, and whether it lets only zkprov write the ledger. None if unknown."""
    if facts.client is None or not facts.serving or facts.accepts_no_clients:
        return None
    ledger = facts.ledger.value
    is_closed = ledger is not None and bool(ledger.uuid) and ledger.open == ()
    try:
        client = ensemble.clients.connect([facts.client])
    except ZkprovError:
        return None
    try:
        answer = why_no_right(client)
        if answer not in ("", NO_RIGHT):
            return None
        return not answer, is_closed and acls.may_write(client, acls.LEDGER)
    except request_errors():
        return None
    finally:
        ensemble.servers.disconnect(client)
