"""Compares the system properties of the voters, and those of a joiner with theirs. Each of them may become the leader."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Set
from typing import NamedTuple

import msgspec

from zkprov.checks.cluster.client_ports import mixed_lines_warning
from zkprov.checks.cluster.unlike_members import unlike_members
from zkprov.checks.gate_names import Gate
from zkprov.checks.topology.server_reports import reported_release
from zkprov.checks.topology.topology import Topology
from zkprov.checks.verdict import (
    Evidence,
    GateResult,
    Hazard,
    HazardKind,
    OutOfReach,
    Verdict,
    gate_result,
    listed,
)
from zkprov.model.config.jvm_flags import Flags
from zkprov.model.config.system_properties import common_properties, may_differ, meaning
from zkprov.model.disclosure import HIDDEN, is_harmless, names_password, public_value
from zkprov.model.host.jvm import Jvm
from zkprov.model.release.release import Release
from zkprov.model.security.login_names import is_login_setting, setting_of
from zkprov.model.suggestion import Suggestion, manual_step
from zkprov.model.survey.facts import ServerFacts

DECIDE_ON_DATA = ("jute.maxbuffer", "zookeeper.extendedTypesEnabled")
"""A voter with another value fails at znodes that the leader accepts."""


class Properties(NamedTuple):
    """`values`: see `common_properties`. `unseen`: why the server may have more; empty if it has none."""

    values: Mapping[str, str]
    release: Release | None = None
    unseen: str = ""


def properties_of(facts: ServerFacts, jvm: Jvm | None = None) -> Properties:
    """Those of a running server. `jvm` has the values of flags that a survey hides."""
    disk = facts.disk.value
    if disk is None:
        return Properties({}, unseen="its host was not read")
    flags = disk.flags or Flags(unseen="its process is not visible")
    values = common_properties(flags.properties | (jvm.properties if jvm else {}), disk.real_settings)
    return Properties(values, reported_release(facts), flags.unseen)


def of_running_voters(topology: Topology, jvms: Mapping[str, Jvm], without: str = "") -> dict[str, Properties]:
    """Name of the server → its properties."""
    voters = {}
    for facts in topology.members:
        is_running = facts.serving or (facts.disk.value is not None and facts.disk.value.flags is not None)
        if is_running and facts.name != without and topology.member_id(facts) in topology.live_voters:
            voters[facts.name] = properties_of(facts, jvms.get(facts.name))
    return voters


def shared_by(voters: Mapping[str, Properties]) -> dict[str, str]:
    """The properties in which the voters agree."""
    values = {name: value for voter in voters.values() for name, value in voter.values.items()}
    return {name: values[name] for name in sorted(values) if len(_by_meaning(name, voters)) == 1}


def _by_meaning(name: str, servers: Mapping[str, Properties]) -> list[list[str]]:
    """The servers that agree in a property, without those that may have it unseen. A hidden value agrees with every other."""
    known = {server: own for server, own in servers.items() if name in own.values or not own.unseen}
    meanings = {server: meaning(name, own.values.get(name), own.release) for server, own in known.items()}
    if HIDDEN in meanings.values():
        meanings = {server: HIDDEN if name in own.values else "" for server, own in known.items()}
    return [[server for server in known if meanings[server] == text] for text in dict.fromkeys(meanings.values())]


def _shown(name: str, server: Properties) -> str:
    return public_value(name, server.values[name]) if name in server.values else "not set"


def _differences(voters: Mapping[str, Properties]) -> Iterator[Evidence]:
    for name in sorted({name for voter in voters.values() for name in voter.values}):
        groups = _by_meaning(name, voters)
        # ZooKeeper does not know the property, and each voter has a value of its own, such as its name
        is_of_host = not is_harmless(name) and all(name in voter.values for voter in voters.values())
        if len(groups) > 1 and not may_differ(name) and not (is_of_host and len(groups) == len(voters)):
            values = "; ".join(f"{_shown(name, voters[group[0]])} on {listed(group)}" for group in groups)
            what = f"the voters differ in {name}, and each may become the leader: {values}"
            yield Hazard("", what, HazardKind.UNEQUAL_VOTERS) if name in DECIDE_ON_DATA else Evidence("", what)


def with_property_warnings(result: GateResult, topology: Topology) -> GateResult:
    """The result of `same config`, with a warning for each property, time limit and listening port in which the members differ."""
    voters = of_running_voters(topology, {})
    # the gate itself tells which disks it has read
    unseen = [name for name, voter in voters.items() if voter.unseen and topology.survey.disk(name)]
    if unseen and result.verdict is Verdict.PASS:
        summary = f"{result.summary}; not all Java flags of {listed(unseen)} are compared: {voters[unseen[0]].unseen}"
        result = msgspec.structs.replace(result, summary=summary)
    mixed_lines = [Evidence("", warning)] if (warning := mixed_lines_warning(topology)) else []
    return result.with_warnings((*mixed_lines, *unlike_members(topology), *_differences(voters)))


def joiner_properties(
    name: str, own: Properties, voters: Mapping[str, Properties], later: Set[str], *, has_own_start: bool
) -> GateResult:
    """The gate `properties`: the joiner `name` has each property that the voters share.

    `later`: the properties that only the run decides, such as those that it changes on the voters
    `has_own_start`: whether the operator's unit, command or container decides its flags
    """
    failed = []
    remedies: list[Suggestion] = []
    unverified = []
    for key, value in shared_by(voters).items():
        is_for_gate_logins = is_login_setting(setting_of(key)) and key not in own.values
        if may_differ(key) or key in later or is_for_gate_logins:
            continue
        pair = {"members": Properties({key: value}, own.release), "joiner": Properties(own.values, own.release)}
        if len(_by_meaning(key, pair)) == 1:
            continue
        theirs = public_value(key, value)
        if own.unseen and key not in own.values:
            unverified.append(f"{key}={theirs}")
        else:
            failed.append(Evidence(name, f"{key} is {_shown(key, own)}, but {theirs} on the members"))
            remedies.append(_how_to_set(key, name, has_own_start=has_own_start))

    unknown = [OutOfReach(server, f"may have more: {voter.unseen}") for server, voter in voters.items() if voter.unseen]
    if unverified:
        unknown.append(OutOfReach(name, f"must have {', '.join(unverified)} like the members, but {own.unseen}"))
    result = gate_result(
        Gate.PROPERTIES,
        failed,
        unknown,
        passed=f"{name} has the members' system properties",
        sources=("zoo.cfg, and the command line, variables and option files of Java",),
        required=False,
        if_failed=tuple(remedies),
    )
    warnings = [*_differences(voters), *_only_on_joiner(name, own, voters, later)]
    return msgspec.structs.replace(result, is_applicable=bool(result.evidence)).with_warnings(warnings)


def _only_on_joiner(
    name: str, own: Properties, voters: Mapping[str, Properties], later: Set[str]
) -> Iterator[Evidence]:
    for key in DECIDE_ON_DATA:
        is_new = key not in later and not any(key in voter.values for voter in voters.values())
        if is_new and len(_by_meaning(key, {**voters, name: own})) > 1:
            yield Evidence(name, f"gets {key}={_shown(key, own)}, which the members lack; see zkprov plan configure")


def _how_to_set(key: str, name: str, *, has_own_start: bool) -> Suggestion:
    setting = setting_of(key)
    if has_own_start:
        return manual_step(f"give {name} the members' {key} in its own unit, command or container")
    if names_password(key):
        return manual_step(f"set {setting or key} in zkprov_settings, vaulted, or in zkprov_kept_settings")
    variables = "zkprov_settings or zkprov_jvm_flags" if setting else "zkprov_jvm_flags"
    return manual_step(f"give {name} the members' {setting or key} in {variables}, or change the members first")
