"""ClickHouse Keeper speaks ZooKeeper's protocol, but is not supported."""

from __future__ import annotations

import pytest

from tests.support.peers import Stubs, one, says, stubs  # noqa: F401
from zkprov.cli import run_command_line
from zkprov.cli.common.surroundings import Surroundings

SERVING = b"ClickHouse Keeper version: v24.8.4.13-stable-53195bc\nLatency min/avg/max: 0/0/0\nMode: leader\n"
WITHOUT_QUORUM = b"This instance is not currently serving requests"


@pytest.mark.parametrize("answer", [SERVING, WITHOUT_QUORUM])
def test_a_survey_recognises_keeper(stubs: Stubs, answer: bytes) -> None:  # noqa: F811
    assert one(stubs.listen(says(answer))).is_keeper


@pytest.mark.parametrize("command", ["status", "prove"])
def test_commands_refuse_keeper(stubs: Stubs, capsys: pytest.CaptureFixture[str], command: str) -> None:  # noqa: F811
    at = stubs.listen(says(SERVING))
    assert run_command_line([command, "--connect", str(at), "--timeout", "120s"], Surroundings()) == 2
    assert f"{at}: ClickHouse Keeper is not supported" in capsys.readouterr().err
