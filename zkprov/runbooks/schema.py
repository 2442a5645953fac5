"""The JSON Schema of runbook files, for editors and for `document.py`.

`document.py` also checks what a schema cannot express, such as whether a window ever opens.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from zkprov.runbooks.verbs import Option, Verb

Schema = dict[str, Any]

FORMAT = 1
RUNBOOK_NAME: Schema = {
    "type": "string",
    "pattern": "^[a-z0-9][a-z0-9_-]{0,60}$",
    "description": "Name of the runbook.",
}
PARAMETER_NAME: Schema = {"pattern": "^[A-Za-z_][A-Za-z0-9_]{0,40}$"}
STEP_NAME: Schema = {"type": "string", "maxLength": 60, "description": "Name of the step. [default: its verb]"}
ON_FAILURE: Schema = {"enum": ["stop", "continue"], "default": "stop"}
OUTCOME: Schema = {"enum": ["done", "nothing", "failed", "skipped"]}
EXIT_CODE: Schema = {"type": "integer", "minimum": 0, "maximum": 255}
_DURATION: Schema = {"type": ["string", "integer"], "description": "A duration: 30s, 15m, 1h, 7d.", "examples": ["10m"]}
_DATE: Schema = {"type": "string", "pattern": "^[0-9]{4}-[0-9]{2}-[0-9]{2}$"}


def _mapping(**more: Any) -> Schema:
    """The schema of a mapping without other keys."""
    return {"type": "object", "additionalProperties": False, **more}


def _one_or_many(one: Schema) -> Schema:
    return {"anyOf": [one, {"type": "array", "items": one, "minItems": 1}]}


WINDOW: Schema = _mapping(
    required=["time_zone", "start", "length"],
    properties={
        "time_zone": {"type": "string", "examples": ["Europe/Berlin", "UTC"]},
        "start": {
            "type": "string",
            "description": "Local time at which the first window opens, without a zone.",
            "examples": ["2026-12-05T01:00"],
        },
        "recurrence": {"type": "string", "description": "An RRULE of RFC 5545.", "examples": ["FREQ=WEEKLY;BYDAY=SA"]},
        "length": _DURATION,
    },
)
FREEZE: Schema = _mapping(required=["from"], properties={"from": _DATE, "to": _DATE, "reason": {"type": "string"}})
NOTIFY: Schema = _mapping(
    properties={
        "command": {"type": "array", "items": {"type": ["string", "integer"]}, "minItems": 1},
        "webhook": {"type": "string", "pattern": "^https?://"},
        "service": {"type": "string", "description": "Such as slack://…; needs zkprov[notify]."},
        "env": {"enum": ["ZKPROV_NOTIFY"], "description": "Take the receiver from this variable."},
    },
    description="Where notifications go: one of command (JSON on its standard input), webhook, service and env.",
)
CONDITION: Schema = _mapping(
    required=["step"],
    anyOf=[{"required": ["outcome"]}, {"required": ["exit"]}],
    properties={"step": {"type": "string"}, "outcome": _one_or_many(OUTCOME), "exit": _one_or_many(EXIT_CODE)},
    description="Run the step only if an earlier one had this outcome or exit code.",
)


def runbook_schema(verbs: Mapping[str, Verb]) -> Schema:
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "zkprov runbook",
        "type": "object",
        "additionalProperties": False,
        "required": ["runbook", "steps"],
        "properties": {
            "format": {"const": FORMAT},
            "runbook": RUNBOOK_NAME,
            "ensemble": {"type": "string", "description": "Group of the only ensemble that it may run on."},
            "parameters": {
                "type": "object",
                "propertyNames": PARAMETER_NAME,
                "additionalProperties": {"type": ["string", "number", "boolean"]},
                "description": "Names and values. Use {{ name }} in steps, and --set name=value for another value.",
            },
            "window": WINDOW,
            "freeze": {"type": "array", "items": FREEZE, "description": "Dates without changes."},
            "notify": NOTIFY,
            "steps": {"type": "array", "minItems": 1, "items": {"$ref": "#/$defs/step"}},
        },
        "$defs": {"step": _step(verbs)},
    }


def fits(value: Any, schema: Schema) -> bool:
    """Whether `schema` allows a text, a number or one of its own values; not for lists and mappings."""
    if "enum" in schema:
        return value in schema["enum"]
    if schema.get("type") == "integer":
        return type(value) is int and schema["minimum"] <= value <= schema["maximum"]
    if not isinstance(value, str) or len(value) > schema.get("maxLength", len(value)):
        return False
    return "pattern" not in schema or re.fullmatch(schema["pattern"], value) is not None


def _step(verbs: Mapping[str, Verb]) -> Schema:
    return _mapping(
        properties={
            "name": STEP_NAME,
            "when": CONDITION,
            "on_failure": ON_FAILURE,
            "takes": {**_DURATION, "description": "Expected duration of the step. [default: as measured]"},
            **{name: _verb(verb) for name, verb in verbs.items()},
        },
        oneOf=[{"required": [name]} for name in verbs],
    )


def _verb(verb: Verb) -> Schema:
    if verb.kinds:
        every = {o.name: _option(o) for of in verb.kinds.values() for o in of.options}
        properties = {"kind": {"enum": list(verb.kinds)}, **every}
        return _object(verb.help, properties, ["kind"])
    return _object(verb.help, {o.name: _option(o) for o in verb.options}, [o.name for o in verb.options if o.required])


def _object(text: str, properties: Schema, required: list[str]) -> Schema:
    found = _mapping(description=text, properties=properties)
    return found | ({"required": required} if required else {"type": ["object", "null"]})


def _option(option: Option) -> Schema:
    one: Schema = {"type": ["string", "number"]}
    if option.flag:
        one = {"type": ["boolean", "string"]}
    elif option.choices:
        # a parameter is allowed too
        one = {"anyOf": [{"enum": list(option.choices)}, {"pattern": "\\{\\{"}]}
    found = _one_or_many(one) if option.many else one
    return {**found, "description": option.help} if option.help else found
