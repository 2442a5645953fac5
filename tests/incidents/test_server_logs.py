"""`salvage --server-log`: only the leader's own log shows how many transactions it truncated on other servers."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import pytest

from tests.incidents.conftest import Broken
from tests.incidents.leader_logs import AT_INFO, TOLD, UNTOLD, cut_by, salvaged_with, words_of
from tests.incidents.ways_out import QUICK, on_no_disk, to_keep
from tests.real.driver import Zkprov, client, wait_for
from zkprov.lab.shapes.scene import Scene
from zkprov.lab.writers import acknowledged, stop_writers
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = pytest.mark.real

AHEAD = 100
"""By so many transactions the old side is ahead, so that it still is when its last server joins: each of them is cut off."""


def the_old_side_far_ahead(monkeypatch: pytest.MonkeyPatch) -> None:
    """In the shape `merged`: the new side is acknowledged a few writes and no more, the old one many."""
    write = Scene.write

    def otherwise(scene: Scene, name: str, hosts: Sequence[InventoryHost]) -> None:
        if name == "old":
            write(scene, name, hosts)
            return
        with client(*hosts) as session:
            last = [session.create(f"/lab/{name}-{n}", b"", include_data=True)[1].czxid for n in range(5)][-1]
        wait_for(
            lambda: max(x.zxid for x in acknowledged(scene.lab.folder)) > last + AHEAD, 60, "the old side is ahead"
        )

    monkeypatch.setattr(Scene, "write", otherwise)


def test_the_leaders_log_shows_how_much_was_truncated(
    broken: Broken, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    the_old_side_far_ahead(monkeypatch)
    lab, incident = broken("merged", AT_INFO)
    zkprov = Zkprov(lab, tmp_path / "runs")
    wait_for(lambda: [x["shape"] for x in zkprov("status", "--output", "json").json["incidents"]] == ["merged"], 60)
    gone = on_no_disk(lab)
    keep = to_keep(lab, incident)
    hosts = [host for host in lab.hosts if words_of(host).exists()]
    cuts = {host.name: found for host in hosts if (found := cut_by(host))}
    ((leader, meant),) = cuts.items()
    healed = zkprov("heal", "--keep", keep, "--yes", *QUICK, timeout_s=240).expect(0, "Done:")
    stop_writers(lab.folder)

    led = [host for host in hosts if host.name == leader]
    said, told, cut_off = salvaged_with(lab, zkprov, healed, led, tmp_path / "leader")
    assert told == meant and len(gone) > AHEAD / 2
    assert TOLD in said and UNTOLD not in said and f"at most {max(cut.most for cut in cut_off)} transaction" in said
    assert all(any(cut.after < lost.zxid <= cut.last for cut in cut_off) for lost in gone), (
        "each lost write is among them"
    )
    assert max(lost.zxid for lost in gone) <= max(cut.last for cut in cut_off) < max(lost.zxid for lost in gone) + 10

    # who led nobody knows nothing of it, and without a log nobody does
    others = [host for host in hosts if host.name != leader]
    for logs, home in ((others, tmp_path / "others"), ([], tmp_path / "none")):
        said, told, _ = salvaged_with(lab, zkprov, healed, logs, home)
        assert told == {(server, after, 0) for server, after, _ in meant}
        assert UNTOLD in said and TOLD not in said
