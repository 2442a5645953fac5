"""Edits a Compose file exactly as a refusal of `add-node` says."""

from __future__ import annotations

import re
from collections.abc import Sequence
from copy import deepcopy
from textwrap import dedent

import yaml


def with_printed_edit(document: dict, lines: Sequence[str]) -> dict:
    """`lines`: the evidence of the refusal. Its services must have their variables as mappings."""
    edited = deepcopy(document)
    services = edited["services"]
    ((name, new),) = yaml.safe_load(dedent("\n".join(line for line in lines if line.startswith(" ")))).items()
    services[name] = new
    for line in (line for line in lines[1:] if not line.startswith(" ")):
        if said := re.fullmatch(r'(.+): append "(.+)" to (\w+)', line):
            for service in services.values():
                if service is not new and said[3] in service.get("environment", {}):
                    service["environment"][said[3]] += said[2]
        elif said := re.fullmatch("add to the volumes at the top of the file: (.+)", line):
            edited.setdefault("volumes", {}).update({volume: {} for volume in said[1].split(", ")})
        elif said := re.fullmatch("also copy from (.+), and adapt, what may be secret: (.+)", line):
            model = services[said[1]]
            for key in said[2].split(", "):
                source, target = (model, new) if key in model else (model["environment"], new["environment"])
                target[key] = source[key]
        else:
            assert line.startswith("create like those of"), line
    return edited
