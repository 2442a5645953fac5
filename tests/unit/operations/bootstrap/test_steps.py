"""The steps of a bootstrap that an earlier attempt has begun."""

from __future__ import annotations

import threading
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from tests.unit.acted_on import host, put, remote
from zkprov.hosts.ansible.host import AnsibleHost
from zkprov.model.inventory import InventoryHost
from zkprov.operations.bootstrap import steps
from zkprov.operations.bootstrap.plan import Stage
from zkprov.operations.bootstrap.steps import BootstrapRun
from zkprov.plan.plan import Options

__all__ = ["host", "remote"]


@pytest.mark.slow
def test_files_of_an_interrupted_attempt_are_moved_aside(
    remote: AnsibleHost, host: InventoryHost, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each `Ensemble.host` is a new object, and only the one that took the fence may stop the server."""
    put(host.config_dir, {"zoo.cfg": "of the first attempt"})
    remote.fence("bootstrap-zk1", 6)
    ensemble = SimpleNamespace(
        host=lambda _: AnsibleHost(host, remote._connections, remote._plays), inventory_host=lambda _: host
    )
    runner: Any = SimpleNamespace(
        ensemble=ensemble,
        clock=SimpleNamespace(now=lambda: 7.0, monotonic=lambda: 7.0),
        stop=threading.Event(),
        readers=[],
    )
    plan: Any = SimpleNamespace(run="bootstrap-zk1", host="zk1", others=(), founder=None, stage=Stage.BEGUN)
    run = BootstrapRun(runner, plan, lambda line: None)
    monkeypatch.setattr(BootstrapRun, "_plan_again", lambda self: self.plan)
    monkeypatch.setattr(BootstrapRun, "_write_ledger", lambda *_: None)
    monkeypatch.setattr(steps, "render_first_server", lambda *_: {"zoo.cfg": "new"})
    monkeypatch.setattr(steps, "await_first_leader", lambda *_: None)
    for act in ("install", "configure", "start"):
        monkeypatch.setattr(AnsibleHost, act, lambda *_: None)
    run.create_first_server(Options())
    assert Path(f"{host.config_dir}.set-aside-7/zoo.cfg").read_text() == "of the first attempt"
    assert remote.fenced_by() is None
