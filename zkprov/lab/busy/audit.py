"""Compares the record of a load with the data of every member."""

from __future__ import annotations

import asyncio

import msgspec
from kazoo.protocol import serialization as wire

from zkprov.connect.dial import QuestionFailed
from zkprov.lab.busy.application import read_znode
from zkprov.lab.busy.client import Endpoint, LoadAccess
from zkprov.lab.busy.members import MemberEndpoints
from zkprov.lab.busy.record import LostWrites, Record, lost_writes
from zkprov.model.errors import NotHealthyError
from zkprov.model.suggestion import STATUS, Verb


class Audit(msgspec.Struct, frozen=True):
    """`compared`, `unreachable`: ids of members. `losses`: the largest one of each client, if members differ."""

    compared: tuple[int, ...]
    unreachable: tuple[int, ...]
    losses: tuple[LostWrites, ...]


def audit(access: LoadAccess, record: Record, timeout_s: float = 15.0) -> Audit:
    """Look for the acknowledged writes on every member. Raises `NotHealthyError` if no member can be read."""
    try:
        result = asyncio.run(_audit(MemberEndpoints(access), record, timeout_s))
    except QuestionFailed:
        result = None
    if result is None or not result.compared:
        raise NotHealthyError(
            "cannot determine whether writes were lost: no server opens a session",
            remedy=[STATUS, Verb.LAB_LOAD.suggest(purpose="compares again")],
        )
    return result


async def _audit(members: MemberEndpoints, record: Record, timeout_s: float) -> Audit:
    client = await members.connect_within(timeout_s)
    try:
        await members.read(client)
    finally:
        await client.close()

    comparisons = [_losses_on(members, endpoint, record, timeout_s) for endpoint in members.endpoints.values()]
    answers = await asyncio.gather(*comparisons)
    losses_of = dict(zip(members.endpoints, answers, strict=True))
    largest: dict[str, LostWrites] = {}
    for losses in answers:
        for loss in losses or ():
            if loss.path not in largest or loss.writes > largest[loss.path].writes:
                largest[loss.path] = loss
    return Audit(
        compared=tuple(sorted(server for server, losses in losses_of.items() if losses is not None)),
        unreachable=tuple(sorted(server for server, losses in losses_of.items() if losses is None)),
        losses=tuple(largest.values()),
    )


async def _losses_on(
    members: MemberEndpoints, endpoint: Endpoint, record: Record, timeout_s: float
) -> list[LostWrites] | None:
    """The writes that one member lacks; None if it cannot be read."""
    try:
        client = await members.connect_within(timeout_s, endpoint)
    except QuestionFailed:
        return None
    losses = []
    try:
        await client.ask(wire.Sync("/"))
        for acknowledged in record.clients:
            znode = await read_znode(client, acknowledged.path)
            if lost := lost_writes(acknowledged, znode, still_writing=not record.complete):
                losses.append(LostWrites(acknowledged.path, str(client.at), lost))
    except QuestionFailed:
        return None
    finally:
        await client.close()
    return losses
