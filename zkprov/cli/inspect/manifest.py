"""`zkprov check --manifest`."""

from __future__ import annotations

from typing import NoReturn

import click
import msgspec

from zkprov.cli.common.ci_reports import current_ci_recorder
from zkprov.cli.common.output import exit_with, print_document
from zkprov.cli.common.suggested import completed
from zkprov.cli.options.selected_ensemble import ensemble_of
from zkprov.cli.options.statefulset import selected_statefulset
from zkprov.cli.options.target import TargetOptions
from zkprov.ensemble.surveys.watch import Watcher
from zkprov.kubernetes.ensemble.pods import pods_of
from zkprov.kubernetes.manifest.judge import judge_manifest
from zkprov.kubernetes.manifest.reader import read_manifest
from zkprov.kubernetes.manifest.report import ManifestDocument, manifest_document, manifest_lines
from zkprov.kubernetes.manifest.request import read_cluster
from zkprov.kubernetes.manifest.rollout import rollout_of
from zkprov.reports.ci.account import CaseFailure
from zkprov.terminal.line import working


def check_manifest(target: TargetOptions, path: str, output: str) -> NoReturn:
    """Print whether the manifest at `path` may be applied, and end with the exit code of the verdict."""
    name = selected_statefulset()
    if name is None:
        raise click.UsageError("--manifest needs --statefulset NAMESPACE/NAME")
    # A pipe may take long, and the survey must be recent.
    manifest = read_manifest(path, name)

    with Watcher(ensemble_of(target), clients=False) as watcher, working("checking the manifest"):
        health = watcher.watch_until_clear()
        cluster = read_cluster(pods_of(name), manifest)
        verdict = judge_manifest(rollout_of(manifest, cluster), health)

    document = manifest_document(str(name), verdict)
    document = msgspec.structs.replace(document, next=completed(document.next))
    _record_for_ci(document)
    print_document(document, output, _print_text)
    exit_with(verdict.exit_code)


def _print_text(document: ManifestDocument) -> None:
    click.echo("\n".join(manifest_lines(document)))


def _record_for_ci(document: ManifestDocument) -> None:
    account = current_ci_recorder()
    if account is None:
        return
    headline = f"{document.verdict}: {document.headline}"
    account.found_unchanged(document.statefulset, headline)
    if document.findings:
        account.failure = CaseFailure(document.verdict, headline, document.findings[0].evidence, document.next)
