"""The output of `zkprov discover`: what was found and what is missing, or the wrong values of an inventory."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Sequence

import msgspec

from zkprov.checks.cluster.server_reports import is_standalone
from zkprov.operations.discover.plan import Draft, WrongValue
from zkprov.operations.discover.values import Gap, Member, Secret, for_clients, running_release
from zkprov.reports.text import console, labelled, paragraph, table

EVERY = "all"
SUPERVISOR = "supervisord"


class FoundServer(msgspec.Struct, frozen=True):
    """One member. Empty values are unknown.

    `host`: its name in the inventory
    `unit`: its systemd unit; otherwise `script`, the `zkServer.sh` that starts it, or `supervisord`
    """

    host: str
    id: int | None
    client_port: int | None = None
    config_dir: str = ""
    unit: str = ""
    script: str = ""
    user: str = ""
    release: str = ""


class DiscoverDocument(msgspec.Struct, frozen=True):
    """`zkprov discover`.

    `file`: the inventory that was written or compared; null if it was only printed
    `inventory`: the text of a new inventory
    `missing`: what could not be determined. `blind`: nothing is known of that server's files
    `secrets`: passwords that zkprov needs, and where to put them
    `wrong`: values of the inventory that contradict the servers. In a new one, they come from group_vars or host_vars
    `unlisted`: members without a host in that inventory
    """

    ensemble: str
    file: str | None
    servers: tuple[FoundServer, ...]
    inventory: str | None = None
    missing: tuple[Gap, ...] = ()
    secrets: tuple[Secret, ...] = ()
    wrong: tuple[WrongValue, ...] = ()
    unlisted: tuple[str, ...] = ()
    next: tuple[str, ...] = ()
    format: int = 1


def found_servers(members: Sequence[Member]) -> tuple[FoundServer, ...]:
    return tuple(_found(member) for member in members)


def _found(member: Member) -> FoundServer:
    setup = member.setup
    own = member.line.id if member.line else setup.my_id if setup else None
    port = for_clients(member).get("client_port")
    release = running_release(member)
    if setup is None:
        return FoundServer(member.name, own, port, release=release)
    script = "" if setup.unit else setup.script
    if setup.supervised:
        script = SUPERVISOR
    return FoundServer(member.name, own, port, setup.config_dir, setup.unit, script, setup.user, release)


def new_document(
    draft: Draft, members: Sequence[Member], text: str, file: str | None, replaced: tuple[WrongValue, ...]
) -> DiscoverDocument:
    """`replaced`: values that other files beside the inventory replace by wrong ones."""
    named = shlex.quote(file or "")
    following = [f"zkprov status -i {named}"] if file else []
    if file and len(members) == 1 and members[0].facts is not None and is_standalone(members[0].facts):
        following.append(f"zkprov adopt -i {named}  converts the standalone server into an ensemble of one")
    if file and any(gap.blind for gap in draft.gaps):
        following.append(f"zkprov discover -i {named}  checks the assumed values, once the hosts can be read")
    return DiscoverDocument(
        draft.group, file, found_servers(members), text, draft.gaps, draft.secrets, replaced, next=tuple(following)
    )


def show(document: DiscoverDocument, *, err: bool = False) -> None:
    """Print what was found. `err`: on stderr, because the inventory itself is on stdout."""
    out = console(err=err)
    servers = document.servers
    compared = document.inventory is None
    head = f"{document.ensemble}: {len(servers)} server{'s' * (len(servers) != 1)}"
    if not compared:
        out.print(f"{head} found" + (f", {document.file} written" if document.file else ""), soft_wrap=True)
        rows = [
            [s.id, s.host, s.client_port or "?", s.config_dir or "?", _started_by(s), s.user or "?", s.release or "?"]
            for s in servers
        ]
        out.print()
        table(out, ["id", "server", "port", "configuration", "started by", "user", "release"], rows)
        out.print()
    elif document.wrong or document.unlisted:
        _show_wrong(document, err=err)
    else:
        ends = "; some were not compared" if document.missing else ""
        out.print(f"{head} compared, no wrong value in {document.file}{ends}", soft_wrap=True)
    labels = [("missing", str(gap)) for gap in document.missing]
    if not compared:
        beside = "group_vars or host_vars beside the file"
        labels += [
            ("wrong", f"{w.server}: {w.variable} is {w.inventory} by {beside}; correct: {w.running}")
            for w in document.wrong
        ]
    labels += [("secrets", str(one)) for one in document.secrets]
    labelled(out, [*labels, *(("next", step) for step in document.next)])


def _started_by(server: FoundServer) -> str:
    return server.unit or server.script.rpartition("/")[2] or "?"


def _show_wrong(document: DiscoverDocument, *, err: bool) -> None:
    out = console(err=err)
    rows = list(_merged(document))
    count = len(rows) + len(document.unlisted)
    paragraph(out, f"{document.file}: {count} wrong value{'s' * (count != 1)} for {document.ensemble}", style="bold")
    out.print()
    if rows:
        table(out, ["server", "variable", "inventory", "correct"], rows, right=())
        out.print()
    for server in document.unlisted:
        paragraph(out, f"no host in the inventory for {server}", "", "  ")


def _merged(document: DiscoverDocument) -> Iterator[list[str]]:
    """One row for a value that is wrong in the same way on all servers."""
    every = len(document.servers)
    kinds = [(w.variable, w.inventory, w.running) for w in document.wrong]
    told = set()
    for one, kind in zip(document.wrong, kinds, strict=True):
        if every > 1 and kinds.count(kind) == every:
            if kind not in told:
                yield [EVERY, *kind]
            told.add(kind)
        else:
            yield [one.server, *kind]
