"""Finds the variables in which the operator's own role may have the servers' ids, such as `zookeeper_id`."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from zkprov.inventory.variable_names import ZOOKEEPER, may_name_id

_NUMBER = re.compile(r"0|[1-9][0-9]{0,8}")
_SERVERS_ID = re.compile(r"(?i)(zk|zoo|my)\w*id")


def as_id(value: object) -> int | None:
    return int(str(value)) if isinstance(value, str | int) and _NUMBER.fullmatch(str(value)) else None


def is_id_template(variable: str, value: object) -> bool:
    """Whether the value is a template that is worth a run of Ansible, because its name says what it is."""
    return isinstance(value, str) and "{{" in value and _names_servers_id(variable)


def _names_servers_id(variable: str) -> bool:
    return may_name_id(variable) and variable.lower().endswith("id") and bool(_SERVERS_ID.search(variable))


def possible_ids(variables: Mapping[str, Mapping[str, Any]]) -> dict[str, dict[str, int]]:
    """Variable → host → its number, with the likeliest name first. `variables`: those of each host of the group."""
    numbers: dict[str, dict[str, int]] = {}
    for host, values in variables.items():
        for variable, value in values.items():
            if may_name_id(variable) and (number := as_id(value)) is not None:
                numbers.setdefault(variable, {})[host] = number

    def is_possible(variable: str) -> bool:
        """Numbers may repeat in `rack_id`. In `zookeeper_id` that is a mistake, which a plan must refuse."""
        distinct = len(set(numbers[variable].values()))
        return distinct == len(numbers[variable]) or (distinct > 1 and _names_servers_id(variable))

    ranked = sorted(numbers, key=lambda name: (not _names_servers_id(name), not ZOOKEEPER.search(name)))
    return {variable: numbers[variable] for variable in ranked if is_possible(variable)}
