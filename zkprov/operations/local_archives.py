"""Refuses a missing archive, a source archive, or one that does not match its checksum, before a plan that installs them is shown."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import cache, partial
from typing import NamedTuple

from zkprov.checks.blocker import Blocker
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.host_files import installed_on
from zkprov.model.disclosure import public_url
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import InventoryHost, ReleaseSource
from zkprov.model.rules import Rule
from zkprov.model.suggestion import manual_step
from zkprov.model.survey.facts import Survey
from zkprov.plan.plan import Plan
from zkprov.plan.step_kinds import INSTALLING, StepKind


class _Installation(NamedTuple):
    """A step of this kind installs a release on a host."""

    host: str
    step_kind: StepKind
    release: str = ""
    """Empty for the release that the inventory gives the host."""


def check_archives(ensemble: Ensemble, survey: Survey, plan: Plan) -> Plan | Blocker:
    """The plan, unless it would install a wrong archive."""
    return _refuse_wrong_archive(ensemble, survey, _installations(plan)) or plan


def check_new_hosts(ensemble: Ensemble, survey: Survey, names: Iterable[str]) -> Blocker | None:
    """Refuse new servers on these hosts, if one would get a wrong archive."""
    return _refuse_wrong_archive(ensemble, survey, (_Installation(name, StepKind.START) for name in names))


def _refuse_wrong_archive(ensemble: Ensemble, survey: Survey, installations: Iterable[_Installation]) -> Blocker | None:
    check = cache(partial(_check_archive, ensemble))
    for installation in installations:
        host = ensemble.inventory.host(installation.host)
        if host is None or not host.installs_releases:
            continue
        release = installation.release or host.release or ""
        source = host.source_of(release)
        if source is None or not source.archive:
            continue
        refusal = check(release, source.archive, source.sha512)
        if installation.step_kind is StepKind.START:
            refusal = refusal or _check_complete(ensemble, host, source)
        if refusal and _needs_archive(ensemble, survey, host, release, installation.step_kind):
            return refusal
    return None


def _check_complete(ensemble: Ensemble, host: InventoryHost, source: ReleaseSource) -> Blocker | None:
    """Finds a missing file and a missing checksum. The operator's playbooks or hooks may do without them."""
    if ensemble.playbooks is not None:
        return None
    is_listed = host.release in host.releases
    lacks = {}
    if "://" not in source.archive and not ensemble.machines.has_file_here(source.archive):
        variable = f"the archive of {host.release} in zkprov_releases" if is_listed else "zkprov_archive"
        lacks[f"{source.archive} is not on this machine"] = f"copy it there, or correct {variable}"
    if not source.sha512 and "zkprov_archive_keyring" not in ensemble.inventory.variables_of.get(host.name, ()):
        variable = f"the sha512 of {host.release} in zkprov_releases" if is_listed else "zkprov_archive_sha512"
        lacks["it has no checksum"] = f"set {variable}, from the .sha512 file next to the archive"
    if not lacks:
        return None
    steps = tuple(map(manual_step, lacks.values()))
    what = f"the archive of {host.release} cannot be installed"
    return Blocker(Rule.NONE, what, tuple(lacks), steps, code=ExitCode.NOT_HEALTHY)


def _check_archive(ensemble: Ensemble, release: str, archive: str, sha512: str) -> Blocker | None:
    """The content of a URL is left to the run."""
    is_url = "://" in archive
    name = f"apache-zookeeper-{release}"
    # a binary archive may have been saved under the name of the source, but not in the folders of Apache's mirrors
    is_at_apache = is_url and archive.endswith(f"/zookeeper/zookeeper-{release}/{name}.tar.gz")
    if is_at_apache or (not is_url and ensemble.machines.archive_folder(archive) == name):
        return Blocker(
            rule=Rule.NONE,
            what=f"the archive of {release} has ZooKeeper's source code, and no jars",
            evidence=(public_url(archive),),
            next=(manual_step(f"name {name}-bin.tar.gz and its sha512 in {ensemble.inventory.path}"),),
            code=ExitCode.WRONG_USAGE,
        )

    actual = None if is_url or not sha512 else ensemble.machines.archive_sha512(archive)
    if actual in (None, sha512):
        return None
    return Blocker(
        rule=Rule.NONE,
        what=f"the archive of {release} does not match its sha512",
        evidence=(archive, f"the file has       {actual:.16}…", f"the inventory has  {sha512:.16}…"),
        next=(manual_step(f"download the archive again, or correct its sha512 in {ensemble.inventory.path}"),),
        code=ExitCode.WRONG_USAGE,
    )


def _installations(plan: Plan) -> Iterator[_Installation]:
    for step in plan.steps:
        if step.kind is StepKind.LAY_OUT:
            for name in step.hosts:
                yield _Installation(name, step.kind, step.release)
        elif step.kind in INSTALLING:
            yield _Installation(step.host, step.kind, step.release)


def _needs_archive(ensemble: Ensemble, survey: Survey, host: InventoryHost, release: str, kind: StepKind) -> bool:
    """Whether the host lacks the release. A new server that has a unit may start its own files."""
    if ensemble.hosts.was_tried_in_vain(host.name):
        return kind is StepKind.START  # few new hosts have it
    installed = installed_on(ensemble, survey, host)
    if installed is None:
        return False  # the run compares the checksum too
    if release in installed.releases:
        return False
    has_unit = installed.unit is not None and bool(installed.unit.path)
    return kind is StepKind.LAY_OUT or not has_unit
