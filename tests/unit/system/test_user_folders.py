"""zkprov's folders follow the XDG base directory specification."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from unittest.mock import Mock

import pytest

from zkprov.model.errors import BadInput
from zkprov.system.user_folders import cache_home, config_home, default_journal


@pytest.mark.parametrize(
    ("find", "variable", "default", "name"),
    [
        (default_journal, "XDG_STATE_HOME", ".local/state", "zkprov/journal.db"),
        (cache_home, "XDG_CACHE_HOME", ".cache", "zkprov"),
        (config_home, "XDG_CONFIG_HOME", ".config", "zkprov"),
    ],
)
def test_only_an_absolute_path_replaces_the_default(
    monkeypatch: pytest.MonkeyPatch, find: Callable[[], Path], variable: str, default: str, name: str
) -> None:
    monkeypatch.delenv("ZKPROV_JOURNAL", raising=False)
    monkeypatch.setenv("HOME", "/home/dana")
    for ignored in ("", "state", "~/state"):
        monkeypatch.setenv(variable, ignored)
        assert find() == Path("/home/dana", default, name)
    monkeypatch.setenv(variable, "/srv/dana")
    assert find() == Path("/srv/dana", name)


def test_a_user_without_a_home_is_told_which_variable_to_set(monkeypatch: pytest.MonkeyPatch) -> None:
    for variable in ("HOME", "XDG_STATE_HOME", "ZKPROV_JOURNAL"):
        monkeypatch.delenv(variable, raising=False)
    monkeypatch.setattr("pwd.getpwuid", Mock(side_effect=KeyError))
    with pytest.raises(BadInput, match="no home folder") as raised:
        default_journal()
    assert raised.value.remedy == "set HOME or ZKPROV_JOURNAL"

    monkeypatch.setenv("ZKPROV_JOURNAL", "/srv/journal.db")
    assert default_journal() == Path("/srv/journal.db")
