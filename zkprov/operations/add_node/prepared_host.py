"""Starts a joiner. If the operator has prepared its host like the adopted members, its unit gets their drop-in first."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial

from zkprov.checks.topology.topology import Topology
from zkprov.engine.journal.event_kinds import Acting
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.doors.start import EmptyServer, WithFiles, start_server
from zkprov.ensemble.surveys.host_files import read_jvms
from zkprov.hosts.host import Host
from zkprov.model.errors import NotHealthyError
from zkprov.model.inventory.adopted_settings import may_be_adopted


def configure_and_start(run: ActiveRun, host: Host, files: Mapping[str, str], joiner: EmptyServer) -> None:
    """Without the drop-in, the unit would start its own release, and no upgrade could change that."""
    release = host.host.release
    if release and _needs_drop_in(run, host, joiner.topology):
        prepare = partial(_configure_with_drop_in, run, host, files, release)
        start_server(run.ensemble, host, because=joiner, prepare=prepare)
    else:
        start_server(run.ensemble, host, because=joiner, how=WithFiles(files, run.holder))


def _configure_with_drop_in(run: ActiveRun, host: Host, files: Mapping[str, str], release: str) -> None:
    run.events.emit(Acting(what=f"{host.name}: let {host.host.unit}.service start {release}"))
    host.releases.install(release, run.holder, any_unit=True)
    host.new_server.configure(dict(files), run.holder)
    try:
        host.layout.note("", run.holder, is_new=True)
    except NotHealthyError as error:
        run.events.emit(Acting(what=f"{host.name}: start its own release, because {error.problem}"))
    else:
        host.layout.take(release, run.holder)
    host.service.enable()


def _needs_drop_in(run: ActiveRun, host: Host, topology: Topology) -> bool:
    """A member that was adopted with `--keep-unit` still has the operator's unit, and then the joiner keeps its own too."""
    listed = host.host
    if not may_be_adopted(listed) or not listed.installs_releases or not listed.source_of(listed.release):
        return False

    def has_operator_unit(*names: str) -> bool:
        return any(jvm.has_operator_unit for jvm in read_jvms(run.ensemble, topology.survey, names).values())

    if not has_operator_unit(host.name) or host.layout.read().switches:
        return False
    return not has_operator_unit(*(facts.name for facts in topology.members))
