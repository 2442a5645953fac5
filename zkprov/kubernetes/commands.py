"""Which commands work with a StatefulSet, and what to do in place of the others."""

from __future__ import annotations

import re
from collections.abc import Iterable

from zkprov.model.suggestion import (
    Command,
    Remedy,
    Suggestion,
    Suggestions,
    Verb,
    as_suggestions,
    each_once,
    manual_step,
    step_then,
)

COMMANDS = (
    "status",
    "check",
    "prove",
    "ok-to-stop",
    "restart",
    "plan restart",
    "leave",
    "plan leave",
    "apply",
    "resume",
    "abort",
    "pause",
    "unpause",
    "history",
    "report",
)

_CHECK_MANIFEST = Verb.CHECK.suggest(manifest="FILE", purpose="before you apply it")
_CHANGE_MANIFEST = (manual_step("change the manifest by one server"), _CHECK_MANIFEST)
_CHANGE_IMAGE = step_then("apply a manifest with the other image and OnDelete", Verb.RESTART.command())
_RENEW = "only if a server's data is damaged and all others serve: delete its claims and its pod"
_RESTORE = "restore the volumes from their snapshots; see `zkprov help platforms/kubernetes`"
_INSTEAD: dict[str, Remedy] = {
    "add-node": _CHANGE_MANIFEST,
    "remove-node": _CHANGE_MANIFEST,
    "ok-to-remove": _CHANGE_MANIFEST,
    "set-role": _CHANGE_MANIFEST,
    "set-address": _CHANGE_MANIFEST,
    "sync": _CHANGE_MANIFEST,
    "upgrade": _CHANGE_IMAGE,
    "downgrade": _CHANGE_IMAGE,
    "replace-node": _RENEW,
    "recover": _RESTORE,
    "backup": _RESTORE,
    "heal": Verb.STATUS.suggest(purpose="shows the sides and how to repair them"),
    "adopt": (manual_step("correct zoo.cfg in the manifest"), _CHECK_MANIFEST),
    "bootstrap": "apply the manifest: Kubernetes creates the ensemble",
    "discover": Verb.STATUS.suggest(purpose="a StatefulSet needs no inventory"),
}
_IN_PLACE_OF_VARIABLE = {
    "zkprov_ca_file": "--ca-file",
    "zkprov_cert_file": "--cert-file",
    "zkprov_key_file": "--key-file",
    "zkprov_client_sasl": "--sasl-user",
    "zkprov_sasl_user": "--sasl-user",
    "zkprov_kerberos_service": "--kerberos-service",
    "zkprov_auth_file": "ZKPROV_SUPER_PASSWORD",
    "zkprov_settings": "the manifest",
    "zkprov_jvm_flags": "the manifest",
}
_VARIABLE = re.compile(r"\bzkprov_[a-z_]+")
_NEEDS_INVENTORY = re.compile(r"\bzkprov_[a-z_]+|\bthe inventory\b")
_CORRECT_MANIFEST = "correct the manifest; zkprov asks only the pods of StatefulSets in this namespace"


def instead_of(command: str) -> Suggestions:
    """What to do in place of a command that does not work with a StatefulSet. `command`: its first word after `plan`."""
    return as_suggestions(_INSTEAD.get(command, "these commands do: status, check, prove, ok-to-stop, restart"))


def needs_inventory(suggestion: Suggestion) -> bool:
    return _command_name(suggestion) in _INSTEAD


def _command_name(suggestion: Suggestion) -> str:
    words = suggestion.command.words if isinstance(suggestion.command, Command) else ()
    return next((word for word in words if word != Verb.PLAN), "")


def possible_with_statefulset(suggestions: Iterable[Suggestion]) -> Suggestions:
    """The suggestions, with replacements for the commands and variables that need an inventory."""
    return each_once(*(step for suggestion in suggestions for step in _replacements(suggestion)))


def _replacements(suggestion: Suggestion) -> Suggestions:
    if needs_inventory(suggestion):
        return instead_of(_command_name(suggestion))
    purpose = _VARIABLE.sub(lambda variable: _IN_PLACE_OF_VARIABLE.get(variable[0], variable[0]), suggestion.purpose)
    if not suggestion.command and _NEEDS_INVENTORY.search(purpose):
        return (manual_step(_CORRECT_MANIFEST),)
    return (suggestion.with_purpose(purpose),)
