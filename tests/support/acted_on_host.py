"""A host that is acted on: over SSH, for which this machine stands, and as a local one."""

from __future__ import annotations

import json
import subprocess
import sys
import threading
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import pytest

from zkprov.hosts.host import Host
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.ssh import transport as ssh_transport
from zkprov.hosts.ssh.host import AnsibleHost
from zkprov.hosts.ssh.playbooks import Plays
from zkprov.hosts.transport import Act
from zkprov.model.inventory.hosts import InventoryHost


class Here:
    """In place of `Connections`: this machine stands for the host."""

    def run(
        self,
        host: InventoryHost,
        program: str,
        arguments: Mapping[str, Any],
        *,
        timeout_s: float | None = None,
        ready: threading.Event | None = None,
    ) -> Any:
        text = f"import json\nARGUMENTS = json.loads({json.dumps(arguments)!r})\n{program}"
        with subprocess.Popen([sys.executable, "-"], text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as here:
            assert here.stdin is not None and here.stdout is not None
            here.stdin.write(text)
            here.stdin.close()
            said = here.stdout.readline()
            if ready is not None and said == "\n":
                ready.set()
            said += here.stdout.read()
        assert here.returncode == 0
        return json.loads(said)


@pytest.fixture
def host(tmp_path: Path) -> InventoryHost:
    folders = {f"{kind}_dir": str(tmp_path / "zk1" / kind) for kind in ("config", "data", "data_log", "log")}
    return InventoryHost(name="zk1", address="127.0.0.1", id=1, unit="zkprov-no-such-unit", **folders)


@pytest.fixture
def remote(host: InventoryHost, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AnsibleHost:
    monkeypatch.setattr(ssh_transport, "CONTROL", str(tmp_path / "control"))
    return AnsibleHost(host, Here(), Plays(str(tmp_path / "inventory"), artifacts=tmp_path / "artifacts"))


@pytest.fixture(
    params=[
        pytest.param("over SSH", marks=[pytest.mark.programs, pytest.mark.matrix(keep=12, of="files through Ansible")]),
        "local",
    ]
)
def either(request: pytest.FixtureRequest, remote: AnsibleHost, host: InventoryHost) -> Host:
    return remote if request.param == "over SSH" else LocalHost(host)


def before_each_act(host: Host, watch: Callable[[Act[Any]], Act[Any] | None]) -> Host:
    """Calls `watch` before each act of `host`. It may raise, or return another act to perform instead."""
    perform = host.transport.perform
    host.transport.perform = lambda act, **more: perform(watch(act) or act, **more)  # type: ignore[method-assign]
    return host


def plays_of(remote: AnsibleHost) -> Plays:
    return remote.transport.plays._plays


def put(folder: str, names: Mapping[str, str]) -> None:
    for name, content in names.items():
        path = Path(folder) / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content)
