"""The command `prove`: checks whether two quorums can exist (R1), by the servers or by copies of their files."""

from __future__ import annotations

import re
import time
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

import click
from msgspec.structs import replace

from zkprov.cli.common.arguments import pass_arguments
from zkprov.cli.common.output import exit_with
from zkprov.cli.common.suggested import completed
from zkprov.cli.options.duration_types import Duration
from zkprov.cli.options.general import output_option
from zkprov.cli.options.selected_ensemble import ensemble_of
from zkprov.cli.options.statefulset import refuse_beside_statefulset
from zkprov.cli.options.sudo import sudo_option
from zkprov.cli.options.target import (
    Connect,
    InventoryOptions,
    TargetOptions,
    connect_options,
    ensemble_option,
    inventory_option,
)
from zkprov.model.errors import BadInput
from zkprov.model.exit_codes import ExitCode
from zkprov.terminal.line import working

if TYPE_CHECKING:
    from zkprov.model.host.disk_facts import Disk
    from zkprov.model.survey.facts import Fact, Survey
    from zkprov.proof.possible_configs import ServerUnderProof
    from zkprov.proof.prove import ProofResult
    from zkprov.reports.proof import ProofDocument

SURVEY_S = 3.0
SHORTEST_SURVEY_S = 0.05
SEARCH_S = 10.0
UNBOUNDED = 2**62
_EXIT_CODES = {"safe": ExitCode.DONE, "unsafe": ExitCode.UNSAFE, "unknown": ExitCode.NOT_HEALTHY}


class ProveArguments(NamedTuple):
    folder: Path | None
    selection: InventoryOptions
    connect: Connect | None
    timeout_s: float | None
    output: str


@click.command()
@click.argument("folder", metavar="[DIR]", required=False, type=click.Path(path_type=Path))
@inventory_option
@ensemble_option
@sudo_option
@connect_options
@click.option(
    "--timeout",
    "timeout_s",
    type=Duration(0, 3600),
    default=None,
    help=f"Time to wait for all servers [default: {SURVEY_S:g}s], and for the search [default: {SEARCH_S:g}s].",
)
@output_option
@pass_arguments(ProveArguments)
def prove(args: ProveArguments) -> None:
    """Check whether two leaders could be elected at the same time. Nothing is changed.

    If so, zkprov prints which servers could elect them, and the files that allow it. Exit codes: 0 safe, 3 unsafe, 4 unknown.

    Without DIR, zkprov asks the servers of the inventory or of --statefulset. With --connect it reads no files, so the answer
    is unsafe or unknown.

    With DIR, it reads copies of their files instead. DIR has one folder for each server, with zoo.cfg, myid,
    zoo.cfg.dynamic.<hex> and zoo.cfg.dynamic.next. Add version-2 to show whether a server is empty. The answer is safe
    only if the files of all members were read.
    """
    from zkprov.reports.documents import as_json
    from zkprov.reports.proof import text

    search_s = SEARCH_S if args.timeout_s is None else args.timeout_s
    if args.folder is not None:
        refuse_beside_statefulset("DIR", is_typed=True)
        if args.connect or args.selection.inventory or args.selection.ensemble:
            raise click.UsageError("use only one of DIR, --connect, and -i with -E")
        with working("proving"):
            document = prove_folders(args.folder, search_s)
    else:
        survey_s = SURVEY_S if args.timeout_s is None else max(args.timeout_s, SHORTEST_SURVEY_S)
        with ensemble_of(TargetOptions(args.selection, survey_s, args.connect)) as ensemble:
            survey = ensemble.survey()
        with working("proving"):
            document = prove_survey(survey, search_s)

    shown = replace(document, next=completed(document.next))
    click.echo(as_json(document) if args.output == "json" else text(shown))
    exit_with(_EXIT_CODES[str(document.verdict)])


def prove_folders(folder: Path, search_s: float = SEARCH_S) -> ProofDocument:
    """The proof for the servers whose folders are in `folder`. Raises `BadInput` if there are none."""
    from zkprov.checks.cluster.electorate import servers_on_disks, unread_servers
    from zkprov.model.survey.facts import FactOutcome

    disks = _disks(folder)
    servers = servers_on_disks(disks)
    search = _unknown_if_unread(_search(servers, search_s), unread_servers(servers))

    read = {name: fact.value for name, fact in disks if fact.value}
    # the list of files to fetch has the problems of these folders already
    to_fetch = _folders_to_fetch(servers, {name for name, _ in disks}, search.proof)
    notes = [problem for name, disk in read.items() if name not in to_fetch for problem in disk.problems]
    notes += [f"a server cannot start: {problem}" for disk in read.values() for problem in disk.start_problems]
    if unused := ", ".join(name for name, fact in disks if fact.outcome is FactOutcome.ABSENT):
        notes.append(f"move a folder away if it belongs to no server: {unused}")
    return _document(str(folder), search, tuple(notes))


def _folders_to_fetch(servers: Sequence[ServerUnderProof], folders: set[str], proof: ProofResult) -> set[str]:
    """The folders whose files the proof asks for. One without an id may belong to any voter that has no folder."""
    from zkprov.checks.cluster.electorate import NO_ID

    names = {server.name for server in servers if server.fetch in proof.fetch}
    lacks_a_voter = not names <= folders
    if lacks_a_voter:
        names |= {server.name for server in servers if server.id <= NO_ID}
    return names & folders


def prove_survey(survey: Survey, search_s: float = SEARCH_S) -> ProofDocument:
    from zkprov.checks.cluster.electorate import servers_of
    from zkprov.checks.gates.next_start import next_start
    from zkprov.checks.gates.one_quorum import unread_disks
    from zkprov.checks.silence.unheard import unheard_servers
    from zkprov.checks.silence.unread_hosts import LEFT_NEWER_DATA, unread_members_after
    from zkprov.checks.topology.topology import topology_of
    from zkprov.checks.verdict import Verdict, merged
    from zkprov.model.inventory.connect_commands import suggest_discover
    from zkprov.model.survey.facts import FactOutcome
    from zkprov.proof import prove
    from zkprov.proof.possible_configs import without_disproved_confirmations

    topology = topology_of(survey)
    starts = next_start(topology)
    notes = tuple(map(str, starts.evidence)) if starts.verdict is Verdict.FAIL else ()
    search = _search(without_disproved_confirmations(servers_of(topology)), search_s)
    broken = {facts.name for facts in survey.servers if facts.disk.value and facts.disk.value.has_unreadable_members}
    search = _unknown_if_unread(search, [server for server in search.servers if server.name in broken])
    unheard = [reason for reason in unheard_servers(topology) if survey.disk(reason.server) is None]
    unread = tuple(map(str, merged((*unread_disks(topology), *unheard))))
    if topology.live is not None:
        unread += tuple(f"{name}: {LEFT_NEWER_DATA}" for name in unread_members_after(topology.live, survey))
    if not search.proof.safe or not unread:
        return _document(survey.ensemble, search, notes)

    unknown = prove.ProofResult(prove.Verdict.UNKNOWN, reason="files that were not read may allow a second leader")
    document = _document(survey.ensemble, search._replace(proof=unknown), (*notes, *unread))
    if any(facts.disk.outcome is not FactOutcome.NOT_ASKED for facts in topology.members):
        return document
    discover = suggest_discover(facts.client.host for facts in topology.members if facts.client)
    return replace(document, next=(discover,))


class _Search(NamedTuple):
    """A search for a second leader among `servers`, and its result."""

    servers: Sequence[ServerUnderProof]
    proof: ProofResult
    took_s: float


def _search(servers: Sequence[ServerUnderProof], search_s: float) -> _Search:
    from zkprov.proof import prove

    began = time.monotonic()
    proof = prove.ProofResult(prove.Verdict.UNKNOWN, reason="no server's configuration could be read")
    if servers:
        proof = prove.prove(servers, steps=UNBOUNDED, clock=time.monotonic, budget_s=search_s)
    return _Search(servers, proof, time.monotonic() - began)


def _unknown_if_unread(search: _Search, unread: Sequence[ServerUnderProof]) -> _Search:
    """The search assumes that unread files have one of the configurations that were found. They may have any other."""
    from zkprov.proof.prove import Verdict

    if not unread or not search.proof.safe:
        return search
    reason = f"the files of {', '.join(server.name for server in unread)} were not read"
    fetch = tuple(dict.fromkeys(server.to_fetch() for server in unread))
    return search._replace(proof=replace(search.proof, verdict=Verdict.UNKNOWN, reason=reason, fetch=fetch))


def _document(target: str, search: _Search, notes: tuple[str, ...]) -> ProofDocument:
    from zkprov.reports.proof import proof_document

    proof = search.proof
    unseen = ", ".join(server.name for server in search.servers if not server.seen and not server.gone)
    if unseen and proof.safe:
        notes += (f"the files of {unseen} were not read: they may have any configuration that was found",)
    if proof.witness and not proof.smallest:
        notes += ("fewer servers may be enough: a longer --timeout finds the smallest example",)
    return proof_document(target, proof, notes=notes, took_s=search.took_s)


def _disks(folder: Path) -> list[tuple[str, Fact[Disk]]]:
    """(name, files) of each server's folder, ordered by the numbers in their names."""
    from zkprov.model.survey.facts import FactOutcome
    from zkprov.observe.host.disk import read_folder

    remedy = "DIR must have a folder for each server, with zoo.cfg, myid and the dynamic files"
    try:
        subfolders = [path for path in folder.iterdir() if not path.name.startswith(".") and path.is_dir()]
    except OSError as error:
        raise BadInput(error.strerror or str(error), place=str(folder), remedy=remedy) from None
    disks = [(path.name, read_folder(path, path.name)) for path in sorted(subfolders, key=_in_order)]
    if all(fact.outcome is FactOutcome.ABSENT for _, fact in disks):
        if (folder / "zoo.cfg").exists():
            remedy = "this is one server's folder; name the folder that contains those of all servers"
        raise BadInput("it has no folder of a server", place=str(folder), remedy=remedy)
    return disks


def _in_order(path: Path) -> list[tuple[int, str]]:
    """A key that sorts zk2 before zk10."""
    return [(int(part), "") if part.isdecimal() else (-1, part) for part in re.split(r"(\d+)", path.name)]
