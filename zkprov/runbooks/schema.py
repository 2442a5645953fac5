"""The JSON Schema of runbook files: the one declaration of their keys, types and allowed values.

Editors read it as it is. `document.py` checks files against its parts with `fits` and `has_type`, because a general
validator names no remedies. It also checks what a schema cannot express, such as whether a window ever opens.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from zkprov.runbooks.verbs import Option, StepVerb

Schema = dict[str, Any]

_PYTHON_TYPES: dict[str, tuple[type, ...]] = {
    "string": (str,),
    "integer": (int,),
    "number": (int, float),
    "boolean": (bool,),
    "array": (list,),
    "object": (dict,),
}

FORMAT = 1
RUNBOOK_NAME: Schema = {
    "type": "string",
    "pattern": "^[a-z0-9][a-z0-9_-]{0,60}$",
    "description": "Name of the runbook.",
}
ENSEMBLE: Schema = {"type": "string", "description": "Group of the only ensemble that it may run on."}
PARAMETER_NAME: Schema = {"pattern": "^[A-Za-z_][A-Za-z0-9_]{0,40}$"}
PARAMETER_VALUE: Schema = {"type": ["string", "number", "boolean"]}
PARAMETERS: Schema = {
    "type": "object",
    "propertyNames": PARAMETER_NAME,
    "additionalProperties": PARAMETER_VALUE,
    "description": "Names and values. Use {{ name }} in steps, and --set name=value for another value.",
}
RECURRENCE: Schema = {
    "type": "string",
    "description": "When the window repeats, as an RRULE of RFC 5545. Without it, there is one window.",
    "examples": ["FREQ=WEEKLY;BYDAY=SA"],
}
COMMAND_WORD: Schema = {"type": ["string", "integer"]}
STEPS: Schema = {
    "type": "array",
    "minItems": 1,
    "items": {"$ref": "#/$defs/step"},
    "description": "The steps, in their order.",
}
STEP_NAME: Schema = {"type": "string", "maxLength": 60, "description": "Unique name of the step. [default: its verb]"}
ON_FAILURE: Schema = {
    "enum": ["stop", "continue"],
    "default": "stop",
    "description": "With `continue`, the runbook continues if this step fails, unless it leaves a change unfinished.",
}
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
        "time_zone": {"type": "string", "description": "Time zone of `start`.", "examples": ["Europe/Berlin", "UTC"]},
        "start": {
            "type": "string",
            "description": "Local time at which the first window opens, without a zone.",
            "examples": ["2026-12-05T01:00"],
        },
        "recurrence": RECURRENCE,
        "length": {**_DURATION, "description": "How long each window stays open, in elapsed time, such as 4h."},
    },
    description="When the runbook may run. Without this key, it can run at any time.",
)
FREEZE: Schema = _mapping(required=["from"], properties={"from": _DATE, "to": _DATE, "reason": {"type": "string"}})
FREEZES: Schema = {
    "type": "array",
    "items": FREEZE,
    "description": "Dates without a window, such as `[{from: 2026-12-19, to: 2027-01-03, reason: holidays}]`. Both are included.",
}
NOTIFY: Schema = _mapping(
    properties={
        "command": {"type": "array", "items": COMMAND_WORD, "minItems": 1},
        "webhook": {"type": "string", "pattern": "^https?://"},
        "service": {"type": "string", "description": "Such as slack://…; needs the extra `notify`."},
        "env": {"enum": ["ZKPROV_NOTIFY"], "description": "Take the receiver from this variable."},
    },
    description="Where notifications go: one of command (JSON on its standard input), webhook, service and env.",
)
CONDITION: Schema = _mapping(
    required=["step"],
    anyOf=[{"required": ["outcome"]}, {"required": ["exit"]}],
    properties={"step": {"type": "string"}, "outcome": _one_or_many(OUTCOME), "exit": _one_or_many(EXIT_CODE)},
    description=(
        "Run the step only if an earlier one had this `outcome` or `exit` code, as in `{step: ask, exit: 3}`. "
        f"The outcomes are: {', '.join(OUTCOME['enum'])}."
    ),
)


def runbook_schema(verbs: Mapping[str, StepVerb]) -> Schema:
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "zkprov runbook",
        "type": "object",
        "additionalProperties": False,
        "required": ["runbook", "steps"],
        "properties": {
            "format": {"const": FORMAT, "description": f"Version of the file format, which is {FORMAT}."},
            "runbook": RUNBOOK_NAME,
            "ensemble": ENSEMBLE,
            "parameters": PARAMETERS,
            "window": WINDOW,
            "freeze": FREEZES,
            "notify": NOTIFY,
            "steps": STEPS,
        },
        "$defs": {"step": _step(verbs)},
    }


def has_type(value: Any, schema: Schema) -> bool:
    """Whether the value has one of the types that `schema` names. A boolean is not a number."""
    declared = schema["type"]
    names = [declared] if isinstance(declared, str) else declared
    return any(type(value) in _PYTHON_TYPES[name] for name in names)


def fits(value: Any, schema: Schema) -> bool:
    """Whether the value is valid for the schema of a text, an integer or a choice."""
    if "enum" in schema:
        return value in schema["enum"]
    if schema.get("type") == "integer":
        return has_type(value, schema) and bool(schema["minimum"] <= value <= schema["maximum"])
    if not isinstance(value, str):
        return False
    if "maxLength" in schema and len(value) > schema["maxLength"]:
        return False
    return "pattern" not in schema or re.fullmatch(schema["pattern"], value) is not None


def _step(verbs: Mapping[str, StepVerb]) -> Schema:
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


def _verb(verb: StepVerb) -> Schema:
    if verb.kinds:
        properties: Schema = {"kind": {"enum": list(verb.kinds)}}
        for planned in verb.kinds.values():
            properties |= _options(planned)
        required = ["kind"]
    else:
        properties = _options(verb)
        required = [option.name for option in verb.options if option.required]

    mapping = _mapping(description=verb.help, properties=properties)
    if required:
        return mapping | {"required": required}
    return mapping | {"type": ["object", "null"]}


def _options(verb: StepVerb) -> dict[str, Schema]:
    return {option.name: _option(option) for option in verb.options}


def _option(option: Option) -> Schema:
    allowed: Schema = {"type": ["string", "number"]}
    if option.flag:
        allowed = {"type": ["boolean", "string"]}
    elif option.choices:
        # a parameter is allowed too
        allowed = {"anyOf": [{"enum": list(option.choices)}, {"pattern": "\\{\\{"}]}
    if option.many:
        allowed = _one_or_many(allowed)
    return {**allowed, "description": option.help} if option.help else allowed
