"""The answer of `zkprov check --manifest`: a document for programs, and text for people."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from zkprov.checks.changes.manifest_sequence import SequenceStep
from zkprov.checks.overall import Condition
from zkprov.kubernetes.manifest.checks.blockers import condition_of
from zkprov.kubernetes.manifest.checks.rollout import Basis
from zkprov.kubernetes.manifest.judge import ManifestVerdict
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestions
from zkprov.proof.witness import Witness
from zkprov.reports.words import command_lines, wrapped

WIDTH = 80
LABEL_WIDTH = len("DEGRADED  ")
_BASES = {
    Basis.DRY_RUN: "StatefulSet: a dry run of the API server",
    Basis.COMPARISON: "StatefulSet: zkprov's own comparison; a dry run needs the permission to patch statefulsets",
    Basis.DEFINITION: "members: the variables, files and start script of each pod",
    Basis.RUNNING_PODS: "members: those of the running pods, because the manifest does not change how they start",
    Basis.ASSUMED: "members: assumed, because the manifest changes only the number of servers or an image's tag",
}


class FindingRow(msgspec.Struct, frozen=True):
    """A reason not to apply the manifest. `rule`: such as R1; empty if no safety rule applies."""

    verdict: Condition
    rule: Rule
    what: str
    evidence: tuple[str, ...]


class ManifestDocument(msgspec.Struct, frozen=True):
    """`zkprov check --manifest`. `verdict`: safe goes with exit 0, unsafe with 3, degraded and unknown with 4.

    `changes`: what applying the manifest does
    `findings`: the worst first
    `witness`: two sets of pods that could each elect a leader
    `sequence`: the manifests to apply in its place, each with OnDelete and followed by `zkprov restart`
    `basis`: the evidence for the StatefulSet (dry-run or comparison), and for the members (definition, running-pods
    or assumed)
    """

    statefulset: str
    verdict: Condition
    headline: str
    changes: tuple[str, ...]
    findings: tuple[FindingRow, ...]
    witness: Witness | None
    sequence: tuple[SequenceStep, ...]
    notes: tuple[str, ...]
    next: Suggestions
    basis: tuple[Basis, ...] = ()
    format: int = 1


def manifest_document(statefulset: str, verdict: ManifestVerdict) -> ManifestDocument:
    headline = "the manifest may be applied" if verdict.changes else "the manifest changes no pod"
    return ManifestDocument(
        statefulset=statefulset,
        verdict=verdict.condition,
        headline=str(verdict.findings[0]) if verdict.findings else headline,
        changes=verdict.changes,
        findings=tuple(
            FindingRow(condition_of(each), each.rule, each.what, each.evidence) for each in verdict.findings
        ),
        witness=verdict.witness,
        sequence=verdict.sequence,
        notes=verdict.notes,
        next=verdict.next,
        basis=verdict.basis,
    )


def manifest_lines(document: ManifestDocument) -> Iterator[str]:
    """The document as text, with the verdict in the first line."""
    yield from wrapped(f"{document.statefulset}: {document.headline}", WIDTH, _label(document.verdict.upper()))
    for number, finding in enumerate(document.findings):
        if number:
            headline = f"{finding.what} ({finding.rule})" if finding.rule else finding.what
            yield from wrapped(headline, WIDTH, _label("and"))
        for line in finding.evidence:
            yield from wrapped(line, WIDTH, _label("") + "  ", _label("") + "    ")

    bases = [_BASES[basis] for basis in document.basis]
    for label, entries in (("changes", document.changes), ("basis", bases), ("note", document.notes)):
        for number, entry in enumerate(entries):
            yield from wrapped(entry, WIDTH, _label("" if number else label), _label("") + "  ")
    for number, step in enumerate(document.next):
        yield from command_lines(step.text, step.purpose, WIDTH, _label("" if number else "next"))


def _label(text: str) -> str:
    return text.ljust(LABEL_WIDTH)
