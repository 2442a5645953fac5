"""A journal that cannot be used does not keep `status` and `check` from reporting."""

from __future__ import annotations

import json
import pwd
import socket
from collections.abc import Iterator

import pytest

from zkprov.cli import run_command_line
from zkprov.cli.common.surroundings import Surroundings


@pytest.fixture
def stopped_server() -> Iterator[str]:
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{unused.getsockname()[1]}"


@pytest.fixture(autouse=True)
def _user_without_home(monkeypatch: pytest.MonkeyPatch) -> None:
    for variable in ("HOME", "XDG_STATE_HOME", "ZKPROV_JOURNAL"):
        monkeypatch.delenv(variable, raising=False)
    monkeypatch.setattr(pwd, "getpwuid", {}.__getitem__)


@pytest.mark.parametrize("command", ["status", "check"])
def test_an_outage_is_reported_to_a_user_without_a_home(
    command: str, stopped_server: str, capsys: pytest.CaptureFixture[str]
) -> None:
    code = run_command_line([command, "--connect", stopped_server, "-o", "json"], Surroundings())

    assert code == 4
    assert len(json.loads(capsys.readouterr().out)["servers"]) == 1


def test_a_command_that_needs_the_journal_asks_for_its_place(capsys: pytest.CaptureFixture[str]) -> None:
    code = run_command_line(["history"], Surroundings())

    assert code == 2
    assert "ZKPROV_JOURNAL" in capsys.readouterr().err
