"""Makes the page about the keys of a runbook, from its JSON Schema and its verbs."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from zkprov.cli.runbook.verbs import verbs
from zkprov.runbooks.schema import WINDOW, Schema, runbook_schema
from zkprov.runbooks.verbs import StepVerb, VerbKind


def page() -> str:
    known = verbs()
    runbook = runbook_schema(known)
    return f"""\
# The keys of a runbook

`zkprov runbook validate FILE` checks the keys of a [runbook](../change/runbooks.md), and says how to correct each error.

{_keys(runbook)}

## Steps

A step has one verb. These verbs run the [command](../commands/index.md) of the same name:
{_command_verbs(known)}.
They take its options without `--`, as in `add-node: {{hosts: [zk4]}}`. `backup` runs `zkprov backup create`,
`backup-verify` runs `zkprov backup verify`, and `backup-fetch: {{folder: DIR}}` runs `zkprov backup fetch DIR`.

These verbs exist only in runbooks:

{_own_verbs(known)}

Each step can also have these keys:

{_keys(runbook["$defs"]["step"], without=known)}

## Windows

{_keys(WINDOW)}"""


def _keys(mapping: Schema, without: Collection[str] = ()) -> str:
    rows = ["| key | meaning |", "|---|---|"]
    for key, schema in mapping["properties"].items():
        if key not in without:
            required = " This key is required." if key in mapping.get("required", ()) else ""
            rows.append(f"| `{key}` | {schema['description']}{required} |")
    return "\n".join(rows)


def _command_verbs(known: Mapping[str, StepVerb]) -> str:
    """Without the short names, such as `add`."""
    names = [name for name, verb in known.items() if verb.kind is not VerbKind.OWN and name in verb.command]
    return ", ".join(f"`{name}`" for name in names)


def _own_verbs(known: Mapping[str, StepVerb]) -> str:
    rows = ["| verb | option | meaning |", "|---|---|---|"]
    for name, verb in known.items():
        if verb.kind is VerbKind.OWN:
            rows.append(f"| `{name}` | | {verb.help} |")
            rows += [f"| | `{option.name}` | {option.help} |" for option in verb.options]
        if verb.kinds:
            rows.append("| | `kind` | The verb of a change. Write its options beside this key. |")
    return "\n".join(rows)
