"""Bad input and ensembles that cannot be changed give one clear error with a remedy, and nothing is changed."""

from __future__ import annotations

import contextlib
import http.server
import socket
import sqlite3
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.real.driver import Touched, Zkprov, client, edited_inventory, live_config, mode, wait_for
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.transport import FenceHolder
from zkprov.lab import founding
from zkprov.lab.lab import Lab

pytestmark = [pytest.mark.real, pytest.mark.xdist_group("bad_input")]


@pytest.fixture(scope="module")
def calm(software: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Zkprov]:
    """Two servers; nothing here may change them."""
    home = tmp_path_factory.mktemp("bad")
    lab = Lab.create("bad", 2, home=home, tick_ms=500)
    try:
        lab.up()
        with client(*lab.founders) as session:
            session.create("/app", b"")
        yield Zkprov(lab, home / "runs")
    finally:
        lab.down()


@pytest.fixture
def untouched(calm: Zkprov) -> Iterator[None]:
    """The list, the ledger (there is none) and the joiner's folders stay as the test laid them out."""
    yield
    with client(*calm.lab.founders) as session:
        assert session.exists("/zkprov") is None
        assert b"version=100000000" in session.get("/zookeeper/config")[0]


@contextlib.contextmanager
def file(path: str, content: str = "x") -> Iterator[None]:
    """A file, and the folders for it, gone afterwards."""
    at = Path(path)
    made = [p for p in at.parents if not p.exists()]
    at.parent.mkdir(parents=True, exist_ok=True)
    at.write_text(content)
    try:
        yield
    finally:
        at.unlink()
        for folder in made:
            folder.rmdir()


@pytest.mark.usefixtures("untouched")
def test_a_joiner_that_is_not_empty_is_refused(calm: Zkprov) -> None:
    host = calm.lab.host(4)
    for path, said in (
        (f"{host.data_dir}/version-2/snapshot.0", "version-2 contains data"),
        (f"{host.data_log_dir}/version-2/log.1", "version-2 contains data"),
        (f"{host.data_log_dir}/initialize", "an `initialize` file would let it vote while empty"),
    ):
        with file(path):
            touched = Touched(calm.lab, "zk4")
            calm.add("zk4").expect(3, "Refused (R5): zk4 is not empty", said, "aside on zk4")
            touched.nothing()


@pytest.mark.usefixtures("untouched")
def test_a_joiner_whose_server_already_runs_is_refused(calm: Zkprov) -> None:
    """Of the same list, by hand and too early: what many a script does."""
    host = calm.lab.host(4)
    local = LocalHost(host)
    files = founding.founders_files(host, [*calm.lab.founders, host])
    del files["initialize"]
    local.fence.take(FenceHolder("script"))
    local.new_server.configure(files, FenceHolder("script"))
    local.fence.release(FenceHolder("script"))
    local.service.start()
    try:
        wait_for(lambda: mode(host) == "follower")
        calm.add("zk4").expect(3, "Refused (R5): a server already runs on zk4", "aside on zk4")
        assert mode(host) == "follower", "it is left alone"
    finally:
        local.service.stop(0)
        local.data.set_aside("script")


@contextlib.contextmanager
def listening(port: int) -> Iterator[None]:
    """Something takes the port, and says nothing."""
    with socket.socket() as taken:
        taken.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        taken.bind(("127.0.0.1", port))
        taken.listen()
        yield


@contextlib.contextmanager
def web(port: int) -> Iterator[None]:
    server = http.server.ThreadingHTTPServer(("127.0.0.1", port), http.server.BaseHTTPRequestHandler)
    thread = threading.Thread(target=server.serve_forever)
    thread.start()
    try:
        yield
    finally:
        server.shutdown()
        thread.join()
        server.server_close()


@pytest.mark.usefixtures("untouched")
def test_a_client_port_in_use_is_refused(calm: Zkprov) -> None:
    port = calm.lab.host(4).client_port
    for taken in (listening, web):
        with taken(port):
            touched = Touched(calm.lab, "zk4")
            calm("add-node", "zk4", "--yes", "--timeout", "1").expect(
                4, "Refused (R5): cannot determine what uses the client port of zk4", "zkprov_client_port"
            )
            touched.nothing()


@pytest.mark.usefixtures("untouched")
def test_a_missing_or_wrong_super_user_password_is_refused(calm: Zkprov, tmp_path: Path) -> None:
    touched = Touched(calm.lab, "zk4")
    none = edited_inventory(calm.lab, tmp_path / "none.yml", everywhere={"zkprov_auth_file": None})
    calm.with_inventory(none).add("zk4").expect(
        4, "cannot be changed from here", "no right to reconfig", "zkprov_auth_file"
    )
    wrong_file = tmp_path / "auth"
    wrong_file.write_text("digest:super:guessed\n")
    wrong_file.chmod(0o600)
    wrong = edited_inventory(calm.lab, tmp_path / "wrong.yml", everywhere={"zkprov_auth_file": str(wrong_file)})
    done = calm.with_inventory(wrong).add("zk4").expect(4, "no right to reconfig", "zkprov_auth_file")
    assert "guessed" not in done.said
    wrong_file.chmod(0o644)
    calm.with_inventory(wrong).add("zk4").expect(2, "others can read the auth file", "chmod 600")
    wrong_file.unlink()
    calm.with_inventory(wrong).add("zk4").expect(2, "cannot read the auth file", str(wrong_file))
    touched.nothing()


@pytest.mark.usefixtures("untouched")
def test_invalid_inventories_are_refused(calm: Zkprov, tmp_path: Path) -> None:
    touched = Touched(calm.lab, "zk4")
    # The whole table of values is in tests/unit/inventory/test_read.py: here, that the command stops at one of each kind.
    hostile = {
        "zkprov_address": "zk4\nserver.9=evil:1:2",
        "zkprov_id": -1,
        "zkprov_client_port": calm.lab.host(1).client_port,
        "zkprov_data_dir": "/tmp/$(reboot)",
        "zkprov_settings": {"server.9": "evil:1:2"},
        "zkprov_jvm_flags": ["-Dzookeeper.DigestAuthenticationProvider.superDigest=super:x"],
        "zkprov_nonsense": 1,
    }
    for variable, value in hostile.items():
        path = edited_inventory(calm.lab, tmp_path / f"{variable}.yml", "zk4", **{variable: value})
        calm.with_inventory(path).add("zk4").expect(2, "error", "zk4", path.name, variable)
    for name, content in (("empty.yml", ""), ("cut.yml", "all:\n  children: {")):
        (tmp_path / name).write_text(content)
        calm.with_inventory(tmp_path / name).add("zk4").expect(2, "error", name)
    calm.with_inventory(tmp_path / "not-there.yml").add("zk4").expect(2, "not-there.yml")
    touched.nothing()


@pytest.mark.usefixtures("untouched")
def test_an_unusable_journal_is_refused_and_not_changed(calm: Zkprov, tmp_path: Path) -> None:
    touched = Touched(calm.lab, "zk4")
    junk = tmp_path / "junk.db"
    newer = tmp_path / "newer.db"
    folder = tmp_path / "folder"
    junk.write_bytes(b"not a database" * 500)
    with contextlib.closing(sqlite3.connect(newer)) as database:
        database.execute("PRAGMA user_version=99")
    folder.mkdir()
    for journal, said in (
        (junk, "the journal cannot be used"),
        (newer, "the journal has format 99"),
        (folder, "the journal cannot be used"),
        (Path("/proc/nowhere/journal.db"), "the journal cannot be used"),
    ):
        zkprov = Zkprov(calm.lab, tmp_path / f"runs-{journal.stem}")
        zkprov.journal = journal
        zkprov.add("zk4").expect(2, str(journal.name), said)
    assert junk.read_bytes() == b"not a database" * 500
    touched.nothing()


def test_a_joiner_whose_folders_cannot_be_created_is_reported(calm: Zkprov) -> None:
    """A file stands where its folders should be: root writes through every read-only mode, but not through this."""
    host = calm.lab.host(5)
    folder = str(Path(host.config_dir).parent)
    with file(folder, "in the way"):
        done = calm.add("zk5").expect(4, "zk5: cannot write", folder, "this step changed nothing", "next")
        assert Path(folder).read_text() == "in the way", done
    wait_for(lambda: calm("check").code == 0)
    calm("resume").expect(0, "nothing to resume")


def test_a_quorum_or_election_port_in_use_is_refused_and_undoes_a_run_that_accepts_it(calm: Zkprov) -> None:
    """Such a server would follow, be promoted, and end seconds later."""
    host = calm.lab.host(5)
    for port, variable in ((host.election_port, "zkprov_election_port"), (host.quorum_port, "zkprov_quorum_port")):
        with listening(port):
            calm.add("zk5").expect(4, f"{port}: address already in use", "ports that no other program has")
            calm.add("zk5", "--accept", "next-start").expect(4, f"zk5: port {port} ({variable}) is taken", "undone")
        assert not LocalHost(host).data.has_folders() and LocalHost(host).fence.held_by() is None
    assert "server.5=" not in live_config(*calm.lab.founders)


def test_an_ensemble_with_reconfig_disabled_is_refused(make_lab, tmp_path: Path) -> None:
    lab = make_lab(2, settings={"reconfigEnabled": "false"})
    zkprov = Zkprov(lab, tmp_path / "runs")
    touched = Touched(lab, "zk4")
    done = zkprov.add("zk4")
    assert done.code in (3, 4) and "the configuration is static" in done.said and "zkprov adopt" in done.said, done
    zkprov("status").expect(0, "SAFE")
    touched.nothing()
