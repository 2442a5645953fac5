"""Reads the receiver below `notify`, of a runbook or of a step."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from zkprov.model.errors import BadInput
from zkprov.system.environment import NOTIFY
from zkprov.system.notify.receiver import Receiver, service_of, webhook_of

ADDRESSES = ("webhook", "service")
"""The keys whose values are secret."""
KEYS = ("command", *ADDRESSES, "env")
WORDS = "write a list of words, which is run without a shell"


def receiver_in(values: Mapping[str, Any]) -> Receiver:
    """Raises `BadInput`, whose place is the wrong key, or empty."""
    named = [key for key in KEYS if values.get(key) not in (None, "")]
    if len(named) != 1:
        remedy = f"write command: [mail-it, ops], webhook: https://…, service: slack://… or env: {NOTIFY}"
        raise BadInput("it needs one of command, webhook, service and env", remedy=remedy)
    key = named[0]
    value = values[key]
    if key == "command":
        return Receiver(_words(value))
    if key == "webhook":
        return webhook_of(str(value).strip(), key)
    if key == "service":
        return service_of(str(value).strip(), key)
    if value != NOTIFY:
        # other programs that zkprov starts would get any other variable
        raise BadInput(f"the variable must be {NOTIFY}", place=key, remedy=f"write env: {NOTIFY}")
    return Receiver(variable=NOTIFY)


def without_addresses(text: str) -> str:
    """The text with only the scheme of each address."""
    return re.sub(r"://[^\s`]+", "://…", text)


def _words(value: Any) -> tuple[str, ...]:
    if isinstance(value, list) and not any(word is None or isinstance(word, dict | list) for word in value):
        words = tuple(str(word) for word in value)
        if words and words[0] and not any("\0" in word for word in words):
            return words
    raise BadInput("not a command", place="command", remedy=WORDS)
