"""Turns what Ansible has printed on stderr into one error, which names the file and quotes none of its lines."""

from __future__ import annotations

import os
import re
from collections.abc import Sequence

from zkprov.inventory.file_faults import fault_of, is_yaml
from zkprov.inventory.source_files import Kind, SourceFile
from zkprov.model.errors import BadInput
from zkprov.model.inventory_sources import inventory_options

_LABEL = re.compile(r"^\[?(?:ERROR|WARNING)\]?[:!]?\s*", re.MULTILINE)
_TELLING = re.compile(r"(?i)\b(error|failed|unable|invalid|expected|could not)\b")
# Ansible's INI parser ends its messages with the word or the line that it does not understand.
_QUOTED_LINE = re.compile(r"(, got|(?<=host definition)|(?<=Invalid host pattern)):? .*")


def see_message(path: str) -> str:
    return f"for the whole message, run: ansible-inventory {inventory_options(path)} --list"


def skipped_file(said: str, files: Sequence[SourceFile]) -> SourceFile | None:
    """The first source that Ansible could not parse. If it can parse another one, it only warns."""
    squeezed = _squeezed(said)
    return next((file for file in files if f"Unabletoparse{_printed_path(file)}asaninventory" in squeezed), None)


def failure(said: str, files: Sequence[SourceFile], path: str) -> BadInput:
    """Why Ansible could not read the inventory at `path`, or one of its files."""
    if file := skipped_file(said, files):
        fault = fault_of(file)
        return fault or _unreadable(_about(file, said), str(file.path), path)
    variables = [file for file in files if file.kind is Kind.VARIABLES]
    squeezed = _squeezed(said)
    named = [file for file in variables if _printed_path(file) in squeezed or _real_path(file) in squeezed]
    # Ansible does not name the file of every YAML error
    for file in named or (variables if "YAML" in said else ()):
        if fault := fault_of(file):
            return fault
    if named:
        return _unreadable(said, _with_line(named[-1], squeezed), path)
    return _unreadable(said, path, path)


def _unreadable(said: str, place: str, path: str) -> BadInput:
    return BadInput(f"Ansible cannot read the inventory: {_condensed(said)}", place=place, remedy=see_message(path))


def _about(file: SourceFile, said: str) -> str:
    """The message of the plugin that is meant to read the file. Ansible tries several, and reports each."""
    if file.kind is Kind.PROGRAM:
        plugin = "script"
    elif file.is_vaulted or file.path.suffix == ".toml" or re.search(r"(?m)^plugin *:", file.text):
        return said
    else:
        plugin = "yaml" if is_yaml(file) else "ini"
    messages = (" ".join(message.partition("\n\n")[0].split()) for message in _LABEL.split(said))
    return next((message for message in messages if re.search(f"with '?{plugin}'? plugin", message)), said)


def _with_line(file: SourceFile, squeezed: str) -> str:
    found = re.search(re.escape(_real_path(file)) + r"(?::|':line)([0-9]+)", squeezed)
    return f"{file.path}:{found[1]}" if found else str(file.path)


def _condensed(said: str) -> str:
    """The first line that mentions an error, without its label."""
    lines = ["".join(c for c in " ".join(line.split()) if c.isprintable()) for line in said.splitlines()]
    lines = [line for line in lines if line]
    telling = [line for line in lines if _TELLING.search(line)]
    text = _LABEL.sub("", (telling or lines or ["there is no error message"])[0])
    return _QUOTED_LINE.sub("", text)[:240]


def _printed_path(file: SourceFile) -> str:
    return _squeezed(os.path.abspath(file.path))  # noqa: PTH100 — Path does not take `..` out


def _real_path(file: SourceFile) -> str:
    return _squeezed(str(file.path.resolve()))


def _squeezed(text: str) -> str:
    """The text without white space. Before ansible-core 2.19, messages are wrapped, also within a path."""
    return "".join(text.split())
