"""Suggestions in JSON: those in the journal, and in the documents that zkprov prints. Only this module parses their text."""

from __future__ import annotations

import contextlib
import re
import shlex
from itertools import takewhile
from typing import TypeVar

import msgspec

from zkprov.model.suggestion import GAP, Advice, Command, Precondition, Suggestion, Verb, manual_step
from zkprov.model.text.shell import ShellCommand

T = TypeVar("T")
_VARIABLE = re.compile(r"([A-Z_]+)=(.*)")
_OPTION = re.compile(r"--?(?P<name>\w[\w-]*)(?:=(?P<value>.*))?")


def json_with_advice(document: object) -> bytes:
    """The document as JSON, with one line of text for each suggestion."""
    return msgspec.json.encode(document, enc_hook=_as_text)


def _as_text(value: object) -> str:
    if not isinstance(value, Suggestion | Advice):
        raise NotImplementedError
    return str(value)


def read_with_advice(data: bytes | str, kind: type[T]) -> T:
    """The opposite of `json_with_advice`. Raises `msgspec.DecodeError`."""
    return msgspec.json.decode(data, type=kind, dec_hook=_from_text)


def _from_text(kind: type, value: object) -> Suggestion | Advice:
    text = msgspec.convert(value, str)
    return Advice(tuple(map(read_suggestion, text.splitlines()))) if kind is Advice else read_suggestion(text)


def read_suggestion(line: str) -> Suggestion:
    """The opposite of `Suggestion.line`."""
    command, _, purpose = line.partition(GAP)
    if purpose or command.startswith("zkprov "):
        return Suggestion(read_command(command), purpose.strip())
    return Precondition(None, line) if line.endswith(":") else manual_step(line)


def read_command(text: str) -> Command | ShellCommand | None:
    """The command with the words of this text. Any that `Command` cannot express remains a text, and gets no options."""
    with contextlib.suppress(ValueError):
        words = shlex.split(text)
        command = _command_of(words)
        if shlex.split(str(command)) == words:
            return command
    return ShellCommand(text) or None


def _command_of(words: list[str]) -> Command:
    """Raises `ValueError` for an unknown verb."""
    variables = tuple((word[1], word[2]) for word in takewhile(bool, map(_VARIABLE.fullmatch, words)) if word)
    words = words[len(variables) :]
    length = 3 if " ".join(words[1:3]) in list(Verb) else 2
    verb = Verb(" ".join(words[1:length]))
    arguments: list[str] = []
    options: list[tuple[str, str | None]] = []
    for word in words[length:]:
        if option := _OPTION.fullmatch(word):
            options.append((option["name"].replace("-", "_"), option["value"]))
        elif options:
            options[-1] = (options[-1][0], word)
        else:
            arguments.append(word)
    return Command(verb, tuple(arguments), tuple(options), variables=variables)
