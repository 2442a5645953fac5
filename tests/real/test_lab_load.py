"""`lab fill` and `lab load` on real servers: the data is there, the load is bounded, and it notices a real loss."""

from __future__ import annotations

import contextlib
import shutil
import subprocess
from pathlib import Path

import pytest
from kazoo.client import KazooClient
from kazoo.exceptions import NotEmptyError

from tests.real.busy import fresh_record
from tests.real.conftest import MakeLab
from tests.real.driver import COMMAND, Done, Zkprov, client, tree, wait_for
from tests.support.pace import patient
from zkprov.hosts.local.processes import command_line
from zkprov.lab import outage, traffic
from zkprov.lab.busy.sizes import Data, Load
from zkprov.lab.sasl import SaslUse
from zkprov.model.security.tls_mode import TlsMode

pytestmark = pytest.mark.real


def lab_command(*arguments: str) -> Done:
    done = subprocess.run(
        [*COMMAND, "lab", *arguments], capture_output=True, text=True, timeout=patient(100), check=False
    )
    return Done(arguments, done.returncode, done.stdout, done.stderr, 0.0)


def test_a_lab_is_filled_and_loaded_and_grows(make_lab: MakeLab, tmp_path: Path) -> None:
    lab = make_lab()
    load = traffic.load_of(lab)
    lab_command("load").expect(2, "has had no load")
    busy = ("up", "--name", lab.name, "--znodes", "1234", "--znode-size", "50", "--load", "300", "--sessions", "5")
    lab_command(*busy).expect(0, "1,234 znodes", "300 writes a second from 5 sessions")
    began = fresh_record(load).began
    lab_command(*busy).expect(0, "were up already")
    assert fresh_record(load).began == began, "the same load continues"
    lab_command("load", "--rate", "10").expect(2, "already has a load")
    with client(*lab.founders) as session:
        sizes = [len(data) for app in session.get_children("/lab/apps") for data in topics_of(session, app)]
    assert len(sizes) == 1234 and 45 < sum(sizes) / 1234 < 55

    heap = f"-Xmx{Data(30_000, 97).heap_mb}m"
    lab_command("fill", "--znodes", "30000").expect(0, "restarting the servers", "30,000 znodes")
    assert [heap in command_line(server) for server in lab.processes()] == [True] * 3
    assert heap in lab.inventory_path.read_text(), "the spare servers get it too"
    Zkprov(lab, tmp_path / "runs")("plan", "configure", "--detailed-exitcode").expect(0, "no drift")

    wait_for(lambda: fresh_record(load).sessions_opened > 5, 60, "a session that closes and opens")
    assert lab_command("status", "--output", "json").expect(0).json["load"]["state"] == "running"
    report = lab_command("load", "--stop", "--output", "json").expect(0).json
    seen = report["load"]
    assert (report["lost_writes"], report["compared"], seen["state"]) == (0, [1, 2, 3], "ended")
    assert 0 < seen["acknowledged_writes"] <= 300 * (seen["elapsed_s"] + 1)
    assert seen["watches_fired"] > 0 and seen["longest_pause_s"] > 0.1, "the leader has restarted"
    with client(*lab.founders) as session:
        for acknowledged in load.record().clients:
            assert len([name for name in session.get_children(acknowledged.path) if "item" in name]) <= 4

    lab_command("load", "--rate", "10", "--duration", "1s").expect(0)
    wait_for(lambda: not load.running, what="the end of the load")
    lab_command("load").expect(0, "ended after")
    lab_command("load", "--rate", "10").expect(0)
    lab_command("down").expect(0)
    assert not load.running


def topics_of(session: KazooClient, app: str) -> list[bytes]:
    """The data of the filled znodes of one application."""
    root = f"/lab/apps/{app}/topics"
    return [data for path, (data, _) in tree(session, root).items() if path != root]


def test_writes_are_reported_lost_when_an_older_disk_is_restored(make_lab: MakeLab, tmp_path: Path) -> None:
    lab = make_lab(1)
    load = traffic.load_of(lab)
    folder = Path(lab.host(1).config_dir).parent
    traffic.start_load(lab, Load(200, sessions=3))
    outage.kill(lab, 1)
    shutil.copytree(folder, tmp_path / "older")
    lab.up()
    before = fresh_record(load).writes
    wait_for(lambda: fresh_record(load).writes > before + 50, what="more writes")
    lab_command("load", "--stop").expect(0, "lost writes 0")

    outage.kill(lab, 1)
    lab_command("load").expect(4, "no server of the lab")
    shutil.rmtree(folder)
    shutil.copytree(tmp_path / "older", folder)
    lab.up()
    lab_command("load").expect(3, "/clients/client-000")
    assert lab_command("load", "--output", "json").expect(3).json["lost_writes"] >= 25


def test_a_client_notices_a_loss_while_the_load_runs(make_lab: MakeLab) -> None:
    lab = make_lab(1)
    load = traffic.load_of(lab)
    traffic.start_load(lab, Load(200, sessions=1))
    wait_for(lambda: fresh_record(load).writes > 50, what="some writes")
    (path,) = (acknowledged.path for acknowledged in fresh_record(load).clients)
    with client(*lab.founders) as session:

        def delete_all() -> bool:
            with contextlib.suppress(NotEmptyError):
                session.delete(path, recursive=True)
                return True
            return False

        wait_for(delete_all, what="the deletion of the client's znode")
    wait_for(lambda: fresh_record(load).losses, what="a recorded loss")
    lab_command("load", "--stop").expect(3, path)


def test_the_load_uses_tls_and_sasl(make_lab: MakeLab) -> None:
    lab = make_lab(1, posture=TlsMode("tls-only"), secured=SaslUse.CLIENTS)
    assert traffic.fill_lab(lab, Data(500)).znodes == 500
    traffic.start_load(lab, Load(50, sessions=2))
    report = traffic.stop_load(lab)
    assert report.load.acknowledged_writes > 0 and (report.lost_writes, report.compared) == (0, (1,))
