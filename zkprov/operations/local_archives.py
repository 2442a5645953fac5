"""Compares the archives on this machine with their checksums, before a plan that installs them is shown."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import cache
from typing import NamedTuple

from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.host_files import installed_on
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.rules import Rule
from zkprov.model.suggestion import manual_step
from zkprov.model.survey.facts import Survey
from zkprov.plan.plan import Plan, Refusal
from zkprov.plan.step_kinds import INSTALLING, StepKind


class _Installation(NamedTuple):
    """A step of this kind installs a release on a host."""

    host: str
    step_kind: StepKind
    release: str = ""
    """Empty for the release that the inventory gives the host."""


def check_archives(ensemble: Ensemble, survey: Survey, plan: Plan) -> Plan | Refusal:
    """The plan, unless it would install an archive of this machine that does not match its checksum."""
    return _refuse_wrong_archive(ensemble, survey, _installations(plan)) or plan


def check_new_hosts(ensemble: Ensemble, survey: Survey, names: Iterable[str]) -> Refusal | None:
    """Refuse new servers on these hosts, if one would get an archive that does not match its checksum."""
    return _refuse_wrong_archive(ensemble, survey, (_Installation(name, StepKind.START) for name in names))


def _refuse_wrong_archive(ensemble: Ensemble, survey: Survey, installations: Iterable[_Installation]) -> Refusal | None:
    """A URL or a missing file is left to the run, which may be on another machine."""
    sha512_of = cache(ensemble.machines.archive_sha512)
    for installation in installations:
        host = ensemble.inventory.host(installation.host)
        if host is None or not host.installs_releases:
            continue
        release = installation.release or host.release or ""
        source = host.source_of(release)
        if source is None or not source.archive or not source.sha512 or "://" in source.archive:
            continue
        actual = sha512_of(source.archive)
        if actual in (None, source.sha512) or not _needs_archive(
            ensemble, survey, host, release, installation.step_kind
        ):
            continue

        return Refusal(
            rule=Rule.NONE,
            headline=f"the archive of {release} does not match its sha512.",
            evidence=(source.archive, f"the file has       {actual:.16}…", f"the inventory has  {source.sha512:.16}…"),
            next=(manual_step(f"download the archive again, or correct its sha512 in {ensemble.inventory.path}"),),
            exit_code=ExitCode.WRONG_USAGE,
        )
    return None


def _installations(plan: Plan) -> Iterator[_Installation]:
    for step in plan.steps:
        if step.kind is StepKind.LAY_OUT:
            for name in step.hosts:
                yield _Installation(name, step.kind, step.release)
        elif step.kind in INSTALLING:
            yield _Installation(step.host, step.kind, step.release)


def _needs_archive(ensemble: Ensemble, survey: Survey, host: InventoryHost, release: str, kind: StepKind) -> bool:
    """Whether the host lacks the release. A new server that has a unit may start its own files."""
    installed = installed_on(ensemble, survey, host)
    if installed is None:
        return False  # the run compares the checksum too
    if release in installed.releases:
        return False
    has_unit = installed.unit is not None and bool(installed.unit.path)
    return kind is StepKind.LAY_OUT or not has_unit
