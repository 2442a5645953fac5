"""An older zkprov must refuse a plan whose steps for clients it would skip or misunderstand."""

import json

import pytest

from tests.simulation.support.scene import Scene

CLIENT = "client app knows zk1, zk2, zk3"


@pytest.mark.parametrize(
    ("lines", "change", "expected"),
    [
        (["healthy 5"], "remove-node zk1 zk2", 1),
        (["healthy 5", CLIENT], "remove-node zk1", 13),
        (["healthy 5", CLIENT], "remove-node zk4", 1),
        (["healthy 5", "withhold cons of zk3 failing"], "remove-node zk1 zk2", 13),
        (["healthy 5", CLIENT], "remove-node zk1 zk2", 13),
        (["healthy 5", CLIENT, "absent zk1, zk2"], "sync", 13),
        (["healthy 3", "edit zk1 client_port=2182"], "set-address zk1", 13),
        (["healthy 3", "edit zk1 client_port=2182"], "sync", 13),
    ],
)
def test_the_format_of_a_plan(lines, change, expected):
    scene = Scene(*lines, f"zkprov plan {change} --output json")
    assert json.loads(scene.last.text)["plan"]["format"] == expected
