"""When a unit gets zkprov's drop-in, and when a change of the release removes it."""

import pytest

from zkprov.remote.problem import Problem
from zkprov.remote.server import layout


@pytest.mark.parametrize(
    ("jar", "recorded", "release"),
    [
        ("zookeeper-3.8.6.jar", {}, "3.8.6"),
        ("zookeeper.jar", {}, "3.8.6"),
        ("zookeeper-3.9.5.jar", {}, ""),
        ("uninstalled", {}, ""),
        ("zookeeper-3.8.6.jar", {"folder": "/var/lib/zookeeper.config"}, ""),
        ("zookeeper-3.8.6.jar", {"is_returnable": None}, ""),
    ],
    ids=["unchanged", "no release in the name", "updated", "uninstalled", "moved zoo.cfg", "of 2.0"],
)
def test_only_the_same_jars_are_given_back(tmp_path, monkeypatch, jar, recorded, release):
    monkeypatch.setattr(layout, "former_places", lambda _unit, _pid, places: places)
    (tmp_path / jar).touch()
    record = {"release": "3.8.6", "folder": "", "is_returnable": True, "places": {"folder": str(tmp_path), "files": []}}
    assert layout.release_to_return_to("no-such-unit", record | recorded) == release


def test_zkprov_s_own_unit_gets_no_drop_in_for_a_wrong_install_dir(monkeypatch):
    answers = {"why_shared": "", "unit_of": "zk.service", "has_our_command": True, "starts_current": False}
    for name, answer in answers.items():
        monkeypatch.setattr(layout, name, lambda *_, answer=answer: answer)
    with pytest.raises(Problem) as refused:
        layout.check_own_unit({"unit": "zk", "install_dir": "/opt/other"}, 7, adopted=False)
    assert "zkprov_install_dir" in refused.value.remedy
