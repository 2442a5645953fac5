"""`ansible-inventory --list` with all groups, but with the variables of only those hosts that zkprov needs.

Ansible repeats each variable of a group for each of its hosts, so other hosts would cost far more than the ensemble.
Its option `--limit` does not do, because it also hides the other groups, and the other servers on the same machines.

The question comes on stdin; see `_Question` in `ansible.py`. `_meta` also gets `setters` and `settings`; see `Listing`.
"""
# ruff: noqa: E402

import atexit
import contextlib
import gc
import json
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

# looking for garbage among Ansible's modules would take a quarter of the time
gc.set_threshold(100_000)
atexit.register(gc.freeze)

from ansible.cli.inventory import InventoryCLI  # first, because it prepares the process

# isort: split
from ansible import constants
from ansible.errors import AnsibleError
from ansible.plugins.loader import connection_loader
from ansible.utils.collection_loader import _collection_finder, _collection_meta
from ansible.vars.plugins import get_vars_from_inventory_sources

PREFIX = "zkprov_"
OF_NEIGHBOURS = ("zkprov_config_dir", "zkprov_config_file")
MOST_GUESSED = 50
"""A group with more hosts is read only if it is named."""
QUESTION = json.load(sys.stdin)
ZOOKEEPER = re.compile(QUESTION["zookeeper"])
KEPT = re.compile(f"{ZOOKEEPER.pattern}|{PREFIX}|ansible_|id$")
"""The variables that zkprov may read."""
MODULE_ROUTES = re.compile(rb"^  (?:modules|module_utils):\n(?:    .*\n)*", re.MULTILINE)
"""The new names of modules in Ansible's runtime.yml. An inventory runs none, and parsing them takes a fifth of the time."""


class Sieve:
    """Ansible's loader, but it parses no file that cannot have a variable of zkprov."""

    def __init__(self, loader: Any) -> None:
        self._loader = loader

    def __getattr__(self, name: str) -> Any:
        return getattr(self._loader, name)

    def load_from_file(self, file: str, *more: Any, **options: Any) -> Any:
        content = Path(file).read_bytes()
        may_have_one = PREFIX.encode() in content or content.startswith(b"$ANSIBLE_VAULT")
        return self._loader.load_from_file(file, *more, **options) if may_have_one else {}


class ListInventory(InventoryCLI):  # type: ignore[misc]
    def json_inventory(self, top: Any) -> dict[str, Any]:
        self._setters = dict(self._find_setters())
        document: dict[str, Any] = super().json_inventory(top)
        needed = self._hosts_with(OF_NEIGHBOURS)
        for group in self._fleet() if QUESTION["is_fleet"] else [QUESTION["group"]]:
            needed.update(self.inventory.groups[group].get_hosts() if group in self.inventory.groups else [])
        if host := self.inventory.hosts.get(QUESTION["host"]):
            needed.add(host)
        variables = {host.name: self._kept_variables(host) for host in needed}
        for host in set(self._guessed_hosts()) - needed:
            # if the host is needed after all, zkprov asks again, and gets the error
            with contextlib.suppress(AnsibleError):
                variables[host.name] = self._kept_variables(host)
        document["_meta"]["hostvars"] = variables
        return document

    def dump(self, document: dict[str, Any]) -> str:
        """Only the variables need Ansible's encoder, which is slow."""
        meta = json.loads(super().dump({"_meta": document["_meta"]}))["_meta"]
        meta["setters"] = {entity.name: names for entity, names in self._setters.items()}
        meta["settings"] = {option: _setting(option) for option in QUESTION["options"]}
        return json.dumps({**document, "_meta": meta}, sort_keys=True)

    def _get_host_variables(self, host: Any) -> dict[str, Any]:
        return {}

    def _kept_variables(self, host: Any) -> dict[str, Any]:
        return {name: value for name, value in super()._get_host_variables(host).items() if KEPT.search(str(name))}

    def _find_setters(self) -> Iterator[tuple[Any, list[str]]]:
        """Each group and host that sets variables of zkprov itself, with their names."""
        sources = [*self.inventory._sources, self.loader.get_basedir()]
        sieve = Sieve(self.loader)
        for entity in (*self.inventory.groups.values(), *self.inventory.hosts.values()):
            names = list(entity.vars)
            try:
                names += get_vars_from_inventory_sources(sieve, sources, [entity], "all")
            except (AnsibleError, OSError):
                if QUESTION["is_fleet"]:
                    raise  # a whole ensemble may be missing; otherwise it may be another team's vault
            if ours := [name for name in map(str, names) if name.startswith(PREFIX) and name.isidentifier()]:
                yield entity, ours

    def _hosts_with(self, prefixes: tuple[str, ...]) -> set[Any]:
        """The hosts that have such a variable, of their own or from a group."""
        entities = [entity for entity, names in self._setters.items() if any(one.startswith(prefixes) for one in names)]
        return {host for entity in entities for host in _hosts_of(entity)}

    def _fleet(self) -> set[str]:
        """The groups that may be ensembles, as `fleet_groups.py` finds them."""
        groups = set()
        for host in self._hosts_with((PREFIX,)):
            groups |= {group.name for group in host.groups if host.name in group.host_names and group.name != "all"}
            groups.add(str(self._kept_variables(host).get("zkprov_ensemble")).strip("\"' "))
        return groups

    def _guessed_hosts(self) -> Iterator[Any]:
        """If no group is named, the hosts of those that zkprov may choose. That saves a second run."""
        if QUESTION["group"] or QUESTION["host"] or QUESTION["is_fleet"]:
            return
        for group in self.inventory.groups.values():
            hosts = group.get_hosts()
            has_variables = any(entity in self._setters for entity in (group, *hosts))
            is_likely = has_variables or ZOOKEEPER.search(group.name) or len(hosts) == len(self.inventory.hosts)
            if is_likely and len(hosts) <= MOST_GUESSED:
                yield from hosts


def _hosts_of(entity: Any) -> list[Any]:
    return list(entity.get_hosts()) if hasattr(entity, "get_hosts") else [entity]


def _setting(option: str) -> object:
    if option.isupper():
        return constants.config.get_config_value(option)
    connection_loader.get("ssh", class_only=True)  # its options are known only after this
    return constants.config.get_config_value(option, plugin_type="connection", plugin_name="ssh")


def _parse_routes(text: bytes, name: tuple[str, str]) -> Any:
    is_builtin = name[0] == "ansible.builtin"
    return _collection_meta._meta_yml_to_dict(MODULE_ROUTES.sub(b"", text) if is_builtin else text, name)


_collection_finder._meta_yml_to_dict = _parse_routes  # Ansible lets tools replace this function

# From 2.22 on, Ansible masks vaulted values in what it displays, but not in a file. This file is zkprov's pipe.
ListInventory.cli_executor(["ansible-inventory", *sys.argv[1:], "--list", "--output=/dev/stdout"])
