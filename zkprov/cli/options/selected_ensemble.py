"""Finds the ensemble that a command acts on.

Options come first, then the environment, then the configuration file. Without those, it is a lab or the inventory in Ansible's
settings. If both could be meant, the operator must choose.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING

import click

from zkprov.cli import CHANGES, LOOKING, SECTIONS
from zkprov.cli.common.arguments import command_path, root_options
from zkprov.cli.common.ci_reports import current_ci_recorder
from zkprov.cli.common.journal import last_members_reader
from zkprov.cli.common.output import warn
from zkprov.cli.common.suggested import add_to_target
from zkprov.cli.common.surroundings import surroundings
from zkprov.cli.options.config_file import configured_value, path_in_use
from zkprov.cli.options.statefulset import refuse_beside_statefulset, selected_statefulset, typed_values
from zkprov.cli.options.target import ConnectOptions, InventoryOptions, TargetOptions
from zkprov.model.errors import BadInput
from zkprov.model.inventory.sources import inventory_options, joined_sources, selecting, sources_of
from zkprov.model.suggestion import Option, Suggestion, Suggestions, Verb, manual_step, options_text
from zkprov.model.text.shell import shell_command

if TYPE_CHECKING:
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.kubernetes.inventory import PodLogin
    from zkprov.lab.fleet import Labs
    from zkprov.model.inventory.hosts import Inventory
    from zkprov.model.inventory.statefulset_source import StatefulSetName


ONLY_READ = ("backup list", "backup fetch", "retired list", "salvage from", "salvage compare", "runbook validate")
"""Commands of other sections that change nothing either."""
PLANNING = (*CHANGES, "plan", "apply", "bootstrap", "recover", "render", "backup restore")
"""Commands that act on the inventory's values. A slip in it must not stop the others, such as `status` and `abort`."""
_FROM_ANSIBLE = "zkprov.inventory_from_ansible"
_TOLD_OF_LAB = "zkprov.told_of_lab"


class NoEnsemble(BadInput):
    """No option, variable, file or lab selects an ensemble."""


def ensemble_of(target: TargetOptions) -> Ensemble:
    """The ensemble of `--connect`, otherwise that of the inventory. Raises `BadInput`."""
    refuse_beside_statefulset("--connect", is_typed=bool(target.connect))
    if target.connect:
        return target.connect.ensemble(target.timeout_s)
    inventory = inventory_of(target.selection)
    ensemble = surroundings().ensemble(inventory, target.timeout_s, target.templates, target.playbooks)
    ensemble.surveys.read_last_members = last_members_reader()
    return ensemble


def inventory_of(selection: InventoryOptions, *, check_passwords: bool = True) -> Inventory:
    """The inventory that the options, the environment, the configuration file or a lab select. Raises `BadInput`."""
    inventory = surroundings().inventory(partial(_read_selected, selection, check_passwords=check_passwords))
    if (ci_recorder := current_ci_recorder()) is not None:
        ci_recorder.ensemble = inventory.ensemble
    return inventory


def _read_selected(selection: InventoryOptions, *, check_passwords: bool) -> Inventory:
    if statefulset := selected_statefulset():
        return _read_statefulset(statefulset, selection)
    from zkprov.inventory.read import read_inventory

    group = _named_ensemble(selection.ensemble)
    if group is None and _explicit_inventory(selection.inventory) is None:
        # that group belongs to the inventory of the same file
        group = configured_value(click.get_current_context(), "ensemble")
    with naming_origin(selection.inventory):
        path = inventory_path(selection.inventory, group)
        ctx = click.get_current_context()
        with_ids = command_path(ctx) == ("discover",)
        inventory = read_inventory(
            path, group, check_passwords=check_passwords, to_plan=_plans_change(ctx), with_ids=with_ids
        )
    if _FROM_ANSIBLE in ctx.meta:
        if group is None:
            _check_evidence(inventory)
        add_to_target(selecting("", inventory.ensemble))
    return inventory


def _check_evidence(inventory: Inventory) -> None:
    """Nobody has named this inventory or its only group, which may have any hosts. Raises `NoEnsemble`."""
    if not _shows_ensemble([inventory.ensemble], inventory.variables_of.values()):
        remedy = f"if it has the ZooKeeper servers, add {options_text(selecting('', inventory.ensemble))}"
        raise NoEnsemble(f"nothing shows that {inventory.ensemble} is an ensemble", place=inventory.path, remedy=remedy)


def _shows_ensemble(groups: Iterable[str], variables_of_hosts: Iterable[Iterable[str]]) -> bool:
    from zkprov.inventory.variable_names import ZOOKEEPER

    has_variable = any(name.startswith("zkprov_") for names in variables_of_hosts for name in names)
    return has_variable or any(map(ZOOKEEPER.search, groups))


def _read_statefulset(name: StatefulSetName, selection: InventoryOptions) -> Inventory:
    """It overrides the environment, the configuration file and a running lab."""
    from zkprov.kubernetes.ensemble.pods import pods_of
    from zkprov.terminal.line import working

    before_command = root_options()
    typed = (*selection, before_command.inventory, before_command.ensemble)
    refuse_beside_statefulset("-i and -E", is_typed=any(typed))
    login = _login_for_pods()
    with working("reading the StatefulSet"):
        pods = pods_of(name)
        pods.login = login
        return pods.first_inventory()


def _login_for_pods() -> PodLogin:
    """The credentials in the options for TLS and SASL. Raises `BadInput` and `UsageError`."""
    from zkprov.connect.tls import context_of
    from zkprov.inventory.sasl_users import kerberos_of_option, sasl_of_options
    from zkprov.kubernetes.inventory import PodLogin

    options = ConnectOptions(*map(typed_values().get, ConnectOptions._fields))
    login = PodLogin(*options.login())
    # later messages would name the variables of an inventory
    if login.files:
        context_of(login.files, "--{}-file")
    if login.sasl_user:
        sasl_of_options(login.sasl_user, login.password_file)
    if login.kerberos_service:
        kerberos_of_option(login.kerberos_service)
    return login


@contextmanager
def naming_origin(typed: str | None) -> Iterator[None]:
    """Add to the error about a missing inventory where its path comes from, unless it was typed."""
    try:
        yield
    except BadInput as error:
        ctx = click.get_current_context()
        is_typed = typed or root_options().inventory
        if is_typed or not error.place or os.path.exists(error.place):  # noqa: PTH110 — Path raises for a long name
            raise
        if variable := os.environ.get("ZKPROV_INVENTORY"):
            path = variable
            origin = "ZKPROV_INVENTORY"
        else:
            path = configured_value(ctx, "inventory") or ""
            origin = f"the configuration file {path_in_use(ctx)}"
        if error.place in sources_of(path):
            error.next = (manual_step(f"the path comes from {origin}; correct it there, or use -i"),)
        raise


def _named_ensemble(typed: str | None) -> str | None:
    """The group that the operator has named; None if there is none. Raises `BadInput`."""
    from zkprov.system.environment import chosen

    return typed or root_options().ensemble or chosen(os.environ, "ZKPROV_ENSEMBLE")


def named_inventory(typed: str | None) -> str | None:
    """The sources that the operator has named, in one text; None leaves the choice to the labs. Raises `BadInput`."""
    if explicit := _explicit_inventory(typed):
        return explicit
    ctx = click.get_current_context()
    configured = configured_value(ctx, "inventory")
    if configured:
        _check_beside_labs(ctx, configured)
    return configured


def _explicit_inventory(typed: str | None) -> str | None:
    """The sources of `-i` or of the environment. Raises `BadInput`."""
    from zkprov.system.environment import chosen

    paths = [path for path in (root_options().inventory, typed) if path]
    return joined_sources(paths) or chosen(os.environ, "ZKPROV_INVENTORY")


def _changes_ensemble(ctx: click.Context) -> bool:
    """Whether the command may write to the ensemble or its hosts. A new command counts as one that does."""
    words = command_path(ctx)
    if words[0] in (*SECTIONS[LOOKING], "status", "plan", "lab", "history", "report"):
        return False
    return " ".join(words) not in ONLY_READ


def _plans_change(ctx: click.Context) -> bool:
    words = command_path(ctx)
    return " ".join(words[:1]) in PLANNING or " ".join(words) in PLANNING


def _check_beside_labs(ctx: click.Context, configured: str) -> None:
    """Raises `BadInput` while a lab runs, because a rehearsal must not change production. Monitoring only gets a warning."""
    from zkprov.lab.fleet import running_labs

    labs = running_labs()
    if not labs or set(sources_of(configured)) <= set(labs.values()):
        return
    if _changes_ensemble(ctx):
        remedy = _ways_to_choose(labs, "that file", selecting(configured, configured_value(ctx, "ensemble") or ""))
        raise BadInput("a lab is running, but the configuration file names an inventory", remedy=remedy)
    if command_path(ctx)[0] != "lab" and not ctx.meta.get(_TOLD_OF_LAB):
        ctx.meta[_TOLD_OF_LAB] = True
        warn(f"a lab is running, but this command uses {configured}; for the lab, add -i")


def _ways_to_choose(labs: Labs, origin: str, other: Mapping[str, Option]) -> Suggestions:
    for_labs = (manual_step(f"for the lab {name}, add {inventory_options(path)}") for name, path in labs.items())
    return *for_labs, manual_step(f"for the inventory from {origin}, add {options_text(other)}")


def refuse_lab_beside_ansible(group: str | None = None) -> None:
    """Raises `NoEnsemble` if both a lab and Ansible's inventory could be meant. A lab counts also while it is stopped."""
    from zkprov.inventory.search_settings import ansible_inventory
    from zkprov.lab.fleet import own_labs

    labs = {name: path for name, path in own_labs().items() if group in (None, name)}
    named = ansible_inventory() if labs else None
    if named is None:
        return
    path = joined_sources(source for source in _existing(named.sources) if source not in labs.values())
    if path and _may_have_ensemble(path, group):
        remedy = _ways_to_choose(labs, named.origin, selecting(path, group or ""))
        raise NoEnsemble("this command could mean a lab or Ansible's inventory", remedy=remedy)


def _may_have_ensemble(path: str, group: str | None) -> bool:
    """True also if Ansible cannot read all of the inventory."""
    from zkprov.inventory.ansible import listing
    from zkprov.inventory.findings import possible_cause

    try:
        listed = listing(path, group, is_fleet=group is None)
    except BadInput:
        return True
    is_there = group in listed.groups if group else _shows_ensemble(listed.groups, listed.variables.values())
    return is_there or possible_cause(listed.findings, group) is not None


def _existing(sources: Iterable[str]) -> list[str]:
    return [source for source in sources if os.path.exists(source)]  # noqa: PTH110 — Path may raise


def has_default_target() -> bool:
    """Whether a command without `-i` and `-E` gets an inventory or an ensemble from the operator's settings."""
    from zkprov.inventory.search_settings import ansible_inventory

    try:
        return bool(named_inventory(None) or _named_ensemble(None) or ansible_inventory())
    except BadInput:
        return True


def inventory_path(typed: str | None, group: str | None = None) -> str:
    """The sources for one ensemble, in one text. Among several labs, `group` selects one. Raises `BadInput`."""
    from zkprov.inventory.search_settings import ansible_inventory
    from zkprov.lab.fleet import chosen_lab, default_lab, labs_in, own_labs

    options = {param.name for param in click.get_current_context().command.params}
    has_all = "fleet_all" in options
    if path := named_inventory(typed):
        labs = labs_in(path)
        return chosen_lab(labs, group, has_all=has_all) if labs else path
    refuse_lab_beside_ansible(group)
    is_of_ansible = group and group not in own_labs() and ansible_inventory()
    if not is_of_ansible and (lab := default_lab(group, has_all=has_all)):
        return lab
    return _inventory_of_ansible(has_connect="connect" in options)


def _inventory_of_ansible(*, has_connect: bool) -> str:
    """The sources that Ansible's own settings name. Suggested commands name them, so that they work in any folder."""
    from zkprov.inventory.findings import warn_once
    from zkprov.inventory.search_settings import ansible_inventory

    named = ansible_inventory()
    if named is None:
        raise NoEnsemble("no ensemble is selected", remedy=tuple(_ways_to_select(has_connect=has_connect)))
    existing = _existing(named.sources)
    if not existing:
        remedy = f"the path comes from {named.origin}; correct it there, or use -i"
        raise NoEnsemble("there is no such inventory", place=named.sources[0], remedy=remedy)
    path = joined_sources(existing)
    for source in named.sources:
        if source not in existing:
            warn_once(f"{named.origin} names {source}, which does not exist; skipped")
    click.get_current_context().meta[_FROM_ANSIBLE] = True
    add_to_target(selecting(path))
    return path


def _ways_to_select(*, has_connect: bool) -> Iterator[Suggestion]:
    from zkprov.system.ansible_cfg import is_folder_distrusted

    if is_folder_distrusted() and os.access("ansible.cfg", os.R_OK):
        yield Suggestion(shell_command("chmod o-w ."), "Ansible ignores ansible.cfg in a folder that all can write")
    yield manual_step("add -i INVENTORY or --connect HOST:2181" if has_connect else "add -i INVENTORY")
    yield manual_step("or name the inventory once, in ansible.cfg, in ZKPROV_INVENTORY or in zkprov.toml")
    yield Verb.LAB_UP.suggest(purpose="or start a test ensemble")
