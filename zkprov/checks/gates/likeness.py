"""The gate `properties`: a new server runs like the voters, unless the inventory asks for a difference."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Set
from typing import NamedTuple

import msgspec

from zkprov.checks.cluster.likeness import (
    DECIDE_ON_DATA,
    EQUAL,
    HAS_ORDER,
    Weight,
    agreeing,
    cannot_be_asked,
    is_asked,
    is_known,
    is_property,
    shown,
    weigh,
)
from zkprov.checks.cluster.profiles import Profile
from zkprov.checks.gate_names import Gate
from zkprov.checks.verdict import Evidence, GateResult, OutOfReach, gate_result
from zkprov.model.disclosure import names_password
from zkprov.model.security.login_names import is_login_setting, setting_of
from zkprov.model.suggestion import manual_step
from zkprov.model.survey.listening import ADMIN, PORTS
from zkprov.model.survey.traits import FURTHER_PORTS, HEAP, RELEASE, SETTINGS, Reach

SOURCES = ("conf", "zoo.cfg", "the command line, variables, option files and sockets of Java")


class NewServer(NamedTuple):
    """`asked`: see `asked_by`.

    `later`: the traits that only the run decides, such as those that it changes on the voters
    `start`: where the operator sets its flags, in words; empty if zkprov sets them
    `is_urgent`: whether the ensemble is being created or repaired. Then only a system property stops the server
    `has_own_zoo_cfg`: whether its `start` also writes its zoo.cfg
    `is_running`: False if the profile is that of its files
    """

    name: str
    profile: Profile
    asked: Mapping[str, str] = {}
    later: Set[str] = frozenset()
    start: str = ""
    is_urgent: bool = False
    has_own_zoo_cfg: bool = False
    is_running: bool = False

    def place_of(self, variable: str) -> str:
        """Where the operator corrects what the variable decides. If the files were right, something else has changed it."""
        if self.start and (self.has_own_zoo_cfg or variable != "zkprov_settings"):
            return self.start
        return f"{variable}, or in the hook or unit that overrides it" if self.is_running else variable


class Unlike(NamedTuple):
    """A trait in which a new server differs from every voter. `model`: the voter that is most like it."""

    name: str
    model: Profile
    weight: Weight


def differences(new: NewServer, voters: Mapping[str, Profile]) -> Iterator[Unlike]:
    """Also those that the inventory asks for. A flag that the new server may have unseen counts as missing."""
    own = new.profile._replace(unseen="")
    for name in sorted({name for server in (own, *voters.values()) for name in server.traits} - new.later):
        models = [voters[group[0]] for group in agreeing(name, voters)]
        is_for_gate_logins = is_login_setting(setting_of(name)) and name not in own.traits
        is_free = len(models) > 1 and name not in HAS_ORDER and not cannot_be_asked(name)
        if not models or not is_known(name, own) or is_for_gate_logins or is_free:
            continue
        unlike = min((Unlike(name, model, weigh(name, own, model)) for model in models), key=lambda one: one.weight)
        if unlike.weight:
            yield unlike


def runs_like_members(new: NewServer, voters: Mapping[str, Profile]) -> GateResult:
    """Its warnings are the differences that stop nothing. The plan itself lists those that the inventory asks for."""
    own = new.profile
    failed = []
    noted = []
    unverified = []
    lacking_flags = []
    for unlike in differences(new, voters):
        name, model, weight = unlike
        if not _must_match(unlike) and is_asked(name, own, model, new.asked):
            if name in (*EQUAL, *DECIDE_ON_DATA):
                noted.append(unlike)
        elif not is_known(name, own):
            unverified += [f"{name}={shown(name, model)}"] if weight is Weight.MATTERS else []
        elif weight is Weight.MATTERS and (is_property(name) or not new.is_urgent):
            failed.append(unlike)
        elif weight is Weight.MATTERS or not name.startswith("-"):
            noted.append(unlike)
        elif name in model.traits:
            lacking_flags.append(name)

    unknown = [OutOfReach(server, f"may have more: {voter.unseen}") for server, voter in voters.items() if voter.unseen]
    if unverified or (new.is_running and own.unseen):
        needed = f"must have {', '.join(unverified)} like the members" if unverified else "must run like the members"
        unknown.append(OutOfReach(new.name, f"{needed}, but {own.unseen}"))
    result = gate_result(
        Gate.PROPERTIES,
        [_evidence(new, unlike) for unlike in failed],
        unknown,
        passed=f"{new.name} runs like the members",
        sources=SOURCES,
        required=False,
        if_failed=tuple(manual_step(_remedy(new, unlike)) for unlike in failed),
    )
    warnings = [_evidence(new, unlike) for unlike in noted]
    if lacking_flags and (new.is_running or new.is_urgent):
        # the plan of an addition has a line for each. Without its name, a repair has this once for all new servers
        warnings.append(Evidence("", f"a new server differs in these Java flags: {', '.join(lacking_flags)}"))
    return msgspec.structs.replace(result, is_applicable=bool(result.evidence or warnings)).with_warnings(warnings)


def _must_match(unlike: Unlike) -> bool:
    """Whether not even the inventory may ask for the difference."""
    name = unlike.name
    return name in unlike.model.traits and (cannot_be_asked(name) or is_login_setting(setting_of(name)))


def _evidence(new: NewServer, unlike: Unlike) -> Evidence:
    name = unlike.name
    own, theirs = shown(name, new.profile), shown(name, unlike.model)
    if name == FURTHER_PORTS:
        to_copy = "; zkprov copies no agent, so install its files, and name its flag in zkprov_jvm_flags"
        ports = f"ports of Java agents and JMX: {own}; members: {theirs}"
        return Evidence(new.name, ports + to_copy if unlike.weight is Weight.MINOR else ports)
    if name in EQUAL:
        return Evidence(new.name, f"{name} must be the same on all servers, but is {own} (members: {theirs})")
    subject = f"{PORTS[name].name} listens on" if name in PORTS else f"{name} is"
    return Evidence(new.name, f"{subject} {own}, but {theirs} on the members")


def _remedy(new: NewServer, unlike: Unlike) -> str:
    """What corrects the difference. A variable also allows it, if it has the server's own value."""
    name = unlike.name
    own = shown(name, new.profile)
    if name == RELEASE:
        return f"give {new.name} the release {shown(name, unlike.model)} in {new.place_of('zkprov_releases')}"
    if name == FURTHER_PORTS:
        return f"remove the flag that opens it on {new.name}; to allow it, name that flag in zkprov_jvm_flags"
    if name == ADMIN and own == Reach.CLOSED:
        return f"on {new.name}, stop the program that has the AdminServer's port, or set zkprov_admin_port (0: none)"
    if name in PORTS:
        variable = "zkprov_admin_port (0: none) or " if name == ADMIN else ""
        return f"for {new.name}, set {variable}{PORTS[name].variable}; 0.0.0.0 allows all addresses"
    if name == HEAP:
        place = new.place_of("zkprov_heap")
        return f"give {new.name} the members' heap in {place}, with memory for it; or allow its own: zkprov_heap: {own}"
    return _remedy_for_setting(new, unlike)


def _remedy_for_setting(new: NewServer, unlike: Unlike) -> str:
    """Also for a property or a flag."""
    name = unlike.name
    setting = name if name in SETTINGS else setting_of(name)
    if names_password(name) and setting:
        return f"set {setting} in zkprov_settings, vaulted, or in zkprov_kept_settings"
    variable = "zkprov_settings" if setting else "zkprov_jvm_flags"
    allow = f"to allow its own value, name that in {variable}"
    if name not in unlike.model.traits:
        return f"remove {setting or name} from the start of {new.name}; {allow}"
    correct = f"give {new.name} the members' {setting or name} in {new.place_of(variable)}"
    if _must_match(unlike) or name not in new.profile.traits:
        return f"{correct}; or change the members first"
    return f"{correct}; {allow}"
