"""The search for planted secrets on real servers covers every command, and finds a secret in each form."""

from __future__ import annotations

import base64
from collections.abc import Iterator

import click
import pytest

from tests.real.planted import secrets_in
from tests.real.test_secrets import SCENARIOS
from zkprov.cli import zkprov
from zkprov.lab.shapes.registry import SHAPES

SECRET = "MARK0123456789abcdef"


def commands_of(group: click.Group, above: str = "") -> Iterator[str]:
    context = click.Context(group)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        if isinstance(command, click.Group):
            yield from commands_of(command, f"{above}{name} ")
        else:
            # one function makes the commands of all the lab's scenarios
            yield f"{above}SCENARIO" if above == "lab break " and name in SHAPES else f"{above}{name}"


def test_every_command_has_a_scenario() -> None:
    covered = {command for scenario in SCENARIOS for command in scenario.commands}
    assert set(commands_of(zkprov)) == covered, "add the command to a scenario in tests/real/test_secrets.py"


@pytest.mark.parametrize(
    "content",
    [
        SECRET.encode(),
        f"{SECRET[:9]}\n    {SECRET[9:]}".encode(),
        "".join(f"%{ord(letter):02X}" for letter in SECRET).encode(),
        *(base64.b64encode(f"{user}:{SECRET}\n".encode()) for user in ("a", "ab", "abc")),
    ],
)
def test_a_secret_is_found_in_each_form(content: bytes) -> None:
    assert secrets_in(b"before " + content, {"this": SECRET, "another": SECRET[::-1]}) == ["this"]
