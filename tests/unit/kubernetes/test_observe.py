"""The script that reads a pod, run by this machine's `sh` on a folder of the test."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import pytest

from tests.support.authorities import key, key_pem
from tests.support.fake_statefulset import Container, server_lines
from zkprov.kubernetes.connect.channels import Executed
from zkprov.kubernetes.connect.errors import ApiError
from zkprov.kubernetes.ensemble.pod_machines import first_cause
from zkprov.kubernetes.observe.reading import Expected, PodReading, read_container
from zkprov.model.host.certificates import KeyForm
from zkprov.model.host.disk_facts import Disk
from zkprov.model.host.server_failure import FailureKind
from zkprov.observe.host.files import MAX_BYTES

pytestmark = pytest.mark.programs


class Pod(Container):
    """It stands for the API too. `outputs`: that of each `exec`."""

    outputs: list[bytes]

    def execute(self, _pod: str, _container: str, command: Sequence[str]) -> Executed:
        done = self.run(list(command))
        self.outputs.append(done.stdout)
        return Executed(done.returncode, done.stdout, done.stderr.decode())

    def read(self, expected: Expected | None = None) -> PodReading:
        self.outputs = []
        return read_container(self, "zk-0", "server", expected or Expected())

    def disk(self) -> Disk:
        return self.read().disk.value


@pytest.fixture
def pod(tmp_path: Path) -> Pod:
    pod = Pod(tmp_path)
    pod.install(1, server_lines(3))
    return pod


def test_one_exec_reads_all(pod: Pod) -> None:
    pod.start("conf/../conf/zoo.cfg", flags=("-Dzookeeper.4lw.commands.whitelist=*",))
    disk = pod.disk()
    assert (disk.my_id, disk.start_config.members.ids, disk.problems) == (1, {1, 2, 3}, ())
    assert disk.effective["4lw.commands.whitelist"] == "*"
    assert (disk.has_data, disk.history.current, disk.history.logs) == (True, 1, (0x100000001,))
    assert disk.history.oldest_s > 0
    assert disk.spaces[0].size >= disk.spaces[0].free
    assert disk.written_since is False
    assert len(pod.outputs) == 1


def test_asks_again_for_a_path_that_the_script_does_not_understand(pod: Pod) -> None:
    dynamic = pod.write("with blank/zoo.cfg.dynamic.100000000", "\n".join(server_lines(5)))
    pod.install(1, [f"dynamicConfigFile : {dynamic}"])
    assert pod.disk().start_config.members.ids == {1, 2, 3, 4, 5}
    assert len(pod.outputs) == 2


def test_a_large_file_is_not_fetched_whole(pod: Pod) -> None:
    pod.write("data/myid", "1" * 3 * MAX_BYTES)
    assert "too large" in pod.disk().problems[0]
    assert len(pod.outputs[0]) < 2 * MAX_BYTES


def test_a_private_key_stays_in_the_pod(pod: Pod) -> None:
    private = key_pem(key("pod"))
    stores = {"keyStore": pod.write("tls/keys.pem", private), "trustStore": pod.write("tls/trust.jks", "binary")}
    pod.install(1, [*server_lines(3), *(f"ssl.quorum.{name}.location={path}" for name, path in stores.items())])
    found = pod.disk().stores
    assert (found.quorum_keys.form, found.quorum_keys.damage) == (KeyForm.PKCS8, "")
    assert found.quorum_trust.unchecked == "zkprov opens only PEM files in a pod"
    assert private.splitlines()[1].encode() not in pod.outputs[0]


def test_notices_a_mounted_file_that_has_changed(pod: Pod) -> None:
    text = pod.zoo_cfg.read_text()
    assert not pod.read(Expected(files={str(pod.zoo_cfg): text})).has_old_objects
    assert pod.read(Expected(files={str(pod.zoo_cfg): text + "tickTime=1\n"})).has_old_objects

    pod.start(str(pod.zoo_cfg), ago_s=3600)
    assert pod.read(Expected(files={str(pod.zoo_cfg): text})).has_old_objects
    assert pod.disk().written_since


def test_the_server_has_read_a_zoo_cfg_that_a_slow_entry_point_wrote(pod: Pod) -> None:
    pod.start(str(pod.zoo_cfg), ago_s=3600)
    pod.start_thread(100, after_s=9000)
    pod.start_thread(99, after_s=1800)
    assert pod.disk().written_since

    pod.start_thread(99, after_s=7200)
    assert pod.disk().written_since is False
    # the entry point may have read a mounted file before the kubelet replaced it
    assert pod.read(Expected(files={str(pod.zoo_cfg): pod.zoo_cfg.read_text()})).has_old_objects


def test_a_client_is_no_server(pod: Pod) -> None:
    pod.write("proc/7/cmdline", "java\0org.apache.zookeeper.ZooKeeperMain\0-server\0")
    assert pod.read().disk is None


def test_a_script_that_was_killed_gives_no_disk(pod: Pod, monkeypatch: pytest.MonkeyPatch) -> None:
    whole = pod.execute
    monkeypatch.setattr(pod, "execute", lambda *words: Executed(137, whole(*words).output[:-100], ""))
    with pytest.raises(ApiError, match="exit code 137"):
        pod.read()


def test_finds_the_cause_in_the_log_before_the_last_restart() -> None:
    class Logs:
        def log(self, _pod: str, _container: str, *, previous: bool, lines: int, within_s: float) -> str:
            error = (
                "2026-01-01 10:00:00,000 [myid:1] - ERROR [main:Main@1] - Unexpected exception, exiting abnormally\n"
            )
            return error + "java.io.IOException: No space left on device\n" if previous else ""

    assert first_cause(Logs(), "zk-0", "server", 60, has_restarted=False) is None
    assert first_cause(Logs(), "zk-0", "server", 60, has_restarted=True).kind is FailureKind.DISK_SPACE
