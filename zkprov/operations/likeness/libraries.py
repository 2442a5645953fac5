"""Finds the libraries that get older when servers start a release from its archive."""

from __future__ import annotations

import zlib
from collections.abc import Iterator, Mapping
from functools import cache, partial

from msgspec.structs import replace

from zkprov.checks.topology.server_reports import reported_release
from zkprov.checks.topology.topology import Topology, release_of
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.host_files import read_jvms
from zkprov.operations.likeness.differences import older_libraries
from zkprov.plan.difference import Difference
from zkprov.plan.plan import Plan
from zkprov.plan.restarts import target_release
from zkprov.plan.step import FORMER
from zkprov.plan.step_kinds import StepKind
from zkprov.remote.files.safe_files import open_file
from zkprov.remote.software.libraries import libraries_in


def lost_libraries(ensemble: Ensemble, topology: Topology, plan: Plan) -> Iterator[Difference]:
    """For the members that get another release, and for new servers, which lack what any member has got."""
    switches = {step.host: step for step in plan.steps if step.kind is StepKind.RESTART and step.release}
    releases = {name: step.release for name, step in switches.items() if step.layout != FORMER}
    serving = {facts.name: str(reported_release(facts)) for facts in topology.members if facts.serving}
    models = {name: [name] for name in releases if name in serving}
    for step in plan.steps:
        if step.kind is StepKind.START:
            releases[step.host] = target_release(plan) or release_of(topology)
            models[step.host] = list(serving)

    listed = cache(partial(_libraries_of_archive, ensemble))
    hosts = [host for host in map(ensemble.inventory.host, models) if host and host.installs_releases]
    asked = {name for host in hosts for name in models[host.name]}
    jvms = read_jvms(ensemble, topology.survey, sorted(asked)) if asked else {}
    for host in hosts:
        archives = {release: source.archive for release in serving.values() if (source := host.source_of(release))}
        source = host.source_of(releases[host.name])
        for name in (name for name in models[host.name] if name in jvms and jvms[name].libraries):
            following = listed(source.archive if source else "")
            # what came with the running release is no loss, because the plan shows the change of the release
            original = listed(archives.get(serving[name], ""))
            own = {
                key: version for key, version in jvms[name].libraries.items() if (original or {}).get(key) != version
            }
            if following is None and original is None:
                own = {key: own[key] for key in jvms[name].later_libraries}
            yield from (
                replace(line, hosts=(host.name,)) for line in older_libraries(own, following, releases[host.name])
            )


def _libraries_of_archive(ensemble: Ensemble, path: str) -> Mapping[str, str] | None:
    """None unless it is on this machine. No plan downloads an archive."""
    if not path or "://" in path or not ensemble.machines.has_file_here(path):
        return None
    import tarfile  # few commands need it

    try:
        with open_file(path) as file, tarfile.open(fileobj=file) as archive:
            return libraries_in(archive.getnames())
    except (OSError, EOFError, tarfile.TarError, zlib.error):
        return None
