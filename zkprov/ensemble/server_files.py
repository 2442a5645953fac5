"""Renders the files of a server, and checks them before they are installed."""

from __future__ import annotations

from collections.abc import Mapping
from statistics import mode
from typing import TYPE_CHECKING, NamedTuple

import msgspec

from zkprov.checks.cluster.profiles import listeners_of
from zkprov.checks.gates.rendered_config import Violation, check_rendered_files, joiner_config
from zkprov.checks.topology.topology import Topology, topology_of
from zkprov.inventory.sasl_users import jaas_of
from zkprov.inventory.super_user import (
    ALGORITHM,
    algorithm_of,
    credential_of,
    former_credential,
    hashed,
    super_identity,
    super_settings,
)
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.config.jaas import NAME
from zkprov.model.config.zoo_cfg import SUPER_DIGEST, scan_zoo_cfg
from zkprov.model.errors import BadInput, NotAllowed
from zkprov.model.host.disk_facts import Disk
from zkprov.model.inventory.adopted_settings import may_be_adopted
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.release.release import Release
from zkprov.model.suggestion import Verb, inventory_edit, manual_step
from zkprov.model.survey.facts import Survey
from zkprov.model.survey.kept_settings import kept_settings
from zkprov.model.survey.listening import ADMIN, ALL, address_like

if TYPE_CHECKING:
    from zkprov.ensemble.ensemble import Ensemble

MATCH_DIGEST = (
    inventory_edit(f"correct the password, or {SUPER_DIGEST} in the inventory or in your template"),
    manual_step("to compute the digest, see `zkprov help security/logins rotate`"),
)


class _Wanted(NamedTuple):
    """What the files of a server must describe."""

    server: Server
    configuration: Members
    release: str
    is_joiner: bool = False


def render_joiner(  # noqa: PLR0913 - each comes from another place
    ensemble: Ensemble, name: str, server: Server, live: Members, release: str, *, survey: Survey
) -> dict[str, str]:
    """The joiner's files (R1, R5, R10). Raises `BadInput` if a template breaks a rule."""
    return _render(ensemble, survey, name, _Wanted(server, joiner_config(live, server), release, is_joiner=True))


def render_first_server(ensemble: Ensemble, name: str, server: Server, release: str, survey: Survey) -> dict[str, str]:
    """The files of a server that is the only member. `initialize` lets the server vote without data."""
    files = _render(ensemble, survey, name, _Wanted(server, Members.of(server), release))
    return {**files, "initialize": ""}


def render_member(  # noqa: PLR0913 - the arguments of `render_joiner`
    ensemble: Ensemble, name: str, server: Server, live: Members, release: str, *, survey: Survey
) -> dict[str, str]:
    """The files of a member with a new disk.

    They have the live configuration as version 0, so that the server adopts the ensemble's own (R10). A static
    configuration is written into zoo.cfg, as on the other members. With `reconfigEnabled`, the server would give it a
    version once it leads, and members without that setting could not rejoin after a restart.
    """
    files = _render(ensemble, survey, name, _Wanted(server, live.at_version(0), release))
    return files if live.version else as_static(files, live)


def _render(ensemble: Ensemble, survey: Survey, name: str, wanted: _Wanted) -> dict[str, str]:
    release = Release.parse(wanted.release, place=f"{ensemble.inventory.path}: zkprov_release")
    host = ensemble.inventory_host(name)
    files, violations = render_checked(
        ensemble, host, wanted.server.id, wanted.configuration, release, survey=survey, joiner=wanted.is_joiner
    )
    if violations:
        raise BadInput(
            f"the templates made invalid files for {name}: "
            + "; ".join(str(violation) for violation in violations[:3]),
            place=str(ensemble.templates or "templates"),
            remedy=Verb.RENDER.suggest(name),
        )
    return files


def render_checked(  # noqa: PLR0913 - the arguments of `check_rendered_files`
    ensemble: Ensemble,
    host: InventoryHost,
    server_id: int,
    wish: Members,
    release: Release,
    *,
    survey: Survey,
    joiner: bool,
    live: Disk | None = None,
) -> tuple[dict[str, str], tuple[Violation, ...]]:
    """The files of a server, and the rules that they break. See `check_rendered_files`. `survey` has the kept settings."""
    from zkprov.hosts.templates import render_host

    host = with_super_user(ensemble.inventory, host).able_to_read(wish)
    host = with_kept_settings(host, survey, live)
    topology = topology_of(survey)
    host = _with_usual_admin_server(ensemble.inventory, host, topology, live)
    voters = [facts for facts in topology.members if topology.member_id(facts) in topology.live_voters]
    peers = [disk for facts in voters or topology.members if (disk := facts.disk.value) and disk.start_config]
    files = render_host(
        host, wish, templates=ensemble.templates, release=release, live=live, server_id=server_id, peers=peers
    )
    if passwords := jaas_of(ensemble.inventory, host):
        files[NAME] = passwords  # no template makes this file
    violations = check_rendered_files(
        files, wish=wish, server_id=server_id, host=host, release=release, live=live, joiner=joiner
    )
    if not violations:
        _check_digest(ensemble.inventory, host, files["zoo.cfg"], topology)
    return files, violations


def _check_digest(inventory: Inventory, host: InventoryHost, zoo_cfg: str, topology: Topology) -> None:
    """Raises `NotAllowed` if the server would get a digest that is not of the given password, and so lock zkprov out.

    Outside a rotation, the digest that all members have is no change. Their sessions then show a wrong password.
    """
    settings = scan_zoo_cfg(zoo_cfg, host.name).settings
    digest = settings.get(SUPER_DIGEST)
    auth = credential_of(inventory)
    if digest is None or auth is None or not super_identity(inventory):
        return
    present = {disk.real_settings.get(SUPER_DIGEST) for facts in topology.members if (disk := facts.disk.value)}
    is_unchanged = present == {digest} and not former_credential()
    if not is_unchanged and digest.strip() != hashed(auth[1], settings.get(ALGORITHM) or algorithm_of(inventory)):
        problem = f"{host.name} would get a digest that does not match the super user's password"
        raise NotAllowed(problem, place=inventory.path, remedy=MATCH_DIGEST)


def _with_usual_admin_server(
    inventory: Inventory, host: InventoryHost, topology: Topology, own: Disk | None
) -> InventoryHost:
    """By default, an AdminServer listens on the loopback. That changes no adopted member, and makes no new server differ."""
    is_new = own is None or own.start_config is None
    models = [listener for name, listener in listeners_of(topology).items() if is_new or name == host.name]
    if not models or not (is_new or may_be_adopted(host)):
        return host
    usual = mode(listener.addresses.get(ADMIN) for listener in models)
    if usual is None and not inventory.sets(host, "admin_port"):
        return msgspec.structs.replace(host, admin_port=None)
    # members without the jars for an AdminServer have the same settings, but no open port
    is_open = not is_new or any(facts.leader.value for facts in topology.members)
    if not is_open or inventory.sets(host, "admin_address"):
        return host
    if usual == ALL:
        return msgspec.structs.replace(host, admin_address=None)
    # only the tunnel to such a host finds it there, and only there a sync leaves it
    may_bind = may_be_adopted(host) and not host.is_local and not host.has_image
    address = address_like(ADMIN, host, models) if may_bind else None
    return msgspec.structs.replace(host, admin_address=address) if address else host


def with_kept_settings(host: InventoryHost, survey: Survey, own: Disk | None = None) -> InventoryHost:
    """The host with the values of its kept settings. See `kept_settings`."""
    if not host.kept_settings:
        return host
    members = {facts.name for facts in topology_of(survey).members}
    kept = kept_settings(host, own, survey, members)
    return msgspec.structs.replace(host, settings={**kept, **host.settings})


def with_super_user(inventory: Inventory, host: InventoryHost) -> InventoryHost:
    return msgspec.structs.replace(host, settings={**super_settings(inventory), **host.settings})


def as_static(files: Mapping[str, str], members: Members) -> dict[str, str]:
    """The same files, with the configuration in zoo.cfg and nowhere else."""
    left_out = ("dynamicConfigFile", "reconfigEnabled")
    lines = [line for line in files["zoo.cfg"].splitlines() if line.partition("=")[0].strip() not in left_out]
    lines += members.lines

    other_files = {name: content for name, content in files.items() if not name.startswith("zoo.cfg")}
    return {**other_files, "zoo.cfg": "".join(f"{line}\n" for line in lines)}
