"""A rotation of the super user's password is killed, and resumed elsewhere. Simulated servers accept any password."""

from __future__ import annotations

from typing import Any

import pytest

from tests.simulation.edges.client import SimulatedClient
from tests.simulation.support.scene import Scene
from zkprov.inventory.super_user import hashed
from zkprov.model.inventory.hosts import FORMER_SUPER_PASSWORD, SUPER_PASSWORD


@pytest.mark.parametrize(
    "moment", ["at after set the ACL of /zkprov/run", *(f"before step {number}" for number in (1, 2, 3, 4))]
)
def test_a_killed_rotation_leaves_no_former_password(monkeypatch: pytest.MonkeyPatch, moment: str) -> None:
    monkeypatch.setenv(SUPER_PASSWORD, "former")
    scene = Scene("healthy 3", "sync")
    monkeypatch.setenv(SUPER_PASSWORD, "new")
    monkeypatch.setenv(FORMER_SUPER_PASSWORD, "former")

    scene.play("sync --settle 0s", f"{moment}: kill", "wait 15s")
    scene.play("elsewhere resume RUN" if moment.startswith("before step") else "elsewhere sync")

    assert scene.summary.startswith("done"), scene.last
    assert "former password is revoked" in scene.last.result.headline
    tree = scene["zk1"].server.tree
    digests = {right.id.id for path in ("/zkprov", "/zkprov/run") for right in tree.znode(path).acl}
    assert digests == {"anyone", hashed("super:new")}
    scene.play("sync")
    assert scene.summary.startswith("nothing to do")


def test_no_znode_is_given_to_its_creator_who_has_both_passwords(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = Scene("healthy 3")
    monkeypatch.setenv(SUPER_PASSWORD, "new")
    monkeypatch.setenv(FORMER_SUPER_PASSWORD, "former")
    stored = SimulatedClient._stored
    schemes: set[str] = set()

    def noting_schemes(client: SimulatedClient, acl: Any) -> Any:
        schemes.update(entry.id.scheme for entry in acl or ())
        return stored(client, acl)

    monkeypatch.setattr(SimulatedClient, "_stored", noting_schemes)
    assert scene.play("restart zk1").exit_code == 0
    assert schemes == {"world", "digest"}
