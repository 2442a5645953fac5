"""An application with Curator keeps its session while Debian's package is adopted, and gets another server."""

from __future__ import annotations

import pytest

from tests.hosts.layouts import DEBIAN
from tests.hosts.operator import QUICK
from tests.hosts.years import ADOPT, Years
from tests.real.curator import curator, endpoints
from tests.real.driver import live_config, mode, wait_for

pytestmark = [pytest.mark.real, pytest.mark.timeout(1800)]


def test_curator_survives_an_undone_and_a_successful_addition(make_machines, tmp_path):
    old = Years(make_machines, tmp_path, DEBIAN, 3, spares=1)
    given = old.hosts[:3]
    hooks = tmp_path / "hooks"
    hooks.mkdir()
    (hooks / "after-admit").write_text("#!/bin/sh\nexit 1\n")
    (hooks / "after-admit").chmod(0o755)

    def change(*command):
        return old.zkprov(*command, timeout_s=600)

    def restart_twice_and_stop_each(count):
        """After the first restart, the client may still have reached a server of its former connect string."""
        for _ in range(2):
            change("restart", *QUICK).expect(0)
            assert application.known_servers() == endpoints(given)
        for machine, host in zip(old.machines[:count], old.hosts, strict=False):
            machine.shell("systemctl stop zookeeper")
            assert application.known_servers() == endpoints(given)
            machine.shell("systemctl start zookeeper")
            wait_for(lambda host=host: mode(host), 120, f"{host.name} to serve")
        wait_for(lambda: change("check", "--timeout", "20").code == 0, 120, "a healthy ensemble")

    with curator(given, tmp_path) as application:
        change(*ADOPT).expect(0)

        undone = change("add-node", "zk4", "--playbooks", str(hooks), *QUICK)
        assert undone.code and "after-admit" in undone.said, undone
        assert "server.4=" not in live_config(*given), undone
        restart_twice_and_stop_each(3)

        change("add-node", "zk4", *QUICK).expect(0)
        restart_twice_and_stop_each(4)
    assert ";" not in live_config(*given)
