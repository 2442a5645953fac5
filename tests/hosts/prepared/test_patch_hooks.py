"""A patch run whose hook fails, or gets a signal, leaves no server down, and is done only when each host is patched."""

from __future__ import annotations

import re
import shlex
import signal
import sys

import pytest
import yaml

from tests.hosts.hooks import Waiting
from tests.hosts.operator import Operator
from tests.real import driver
from tests.real.driver import mode, wait_for

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]
PATCH = "test ! -e /root/mirror-is-down && ! pgrep -f [Q]uorumPeerMain && echo patched >>/root/patches"
PACE = {"samples": 2, "sample-interval": 0.2, "settle": 0}
WITHOUT_TIME_LIMIT = """
from zkprov.__main__ import main
from zkprov.cli.common import signal_handler
signal_handler.GIVE_UP_S = 600
raise SystemExit(main())
"""


def followers(operator: Operator) -> list[str]:
    return [host.name for host in operator.hosts() if mode(host) == "follower"]


def test_the_printed_retry_of_a_runbook_patches_the_host_where_the_hook_has_failed(prepared: Operator) -> None:
    zkprov = prepared.zkprov
    hooks = prepared.folder / "patching"
    hooks.mkdir()
    play = {"hosts": "all", "gather_facts": False, "become": True, "tasks": [{"name": "Patch", "shell": PATCH}]}
    (hooks / "after-stop.yml").write_text(yaml.safe_dump([play]))
    runbook = prepared.folder / "patch.yml"
    runbook.write_text(
        yaml.safe_dump({"runbook": "monthly", "steps": [{"restart": {"playbooks": str(hooks), **PACE}}]})
    )

    def patches() -> list[int]:
        counts = (machine.shell("cat /root/patches 2>/dev/null | wc -l") for machine in prepared.listed_machines())
        return sorted(map(int, counts))

    second = followers(prepared)[1]
    prepared.machines[second].shell("touch /root/mirror-is-down")
    failed = zkprov("runbook", "run", str(runbook), "--yes", timeout_s=400)
    failed.expect(7, "after-stop.yml", f"{second} serves again")
    assert patches() == [0, 0, 1]
    status = zkprov("status").expect(0, "zkprov resume")
    assert "ansible-playbook" not in status.said, "it would patch a host whose server runs"

    prepared.machines[second].shell("rm /root/mirror-is-down")
    retry = re.search(r"zkprov (runbook run [^#\n]*--retry[^#\n]*)", failed.out + failed.err)
    zkprov(*shlex.split(retry[1]), "--yes", inventory=False, timeout_s=400).expect(0)
    assert patches() == [1, 1, 1]


@pytest.mark.parametrize("has_roles", [False, True], ids=["program", "playbook"])
def test_a_closed_terminal_during_a_hook_leaves_the_server_running(prepared, has_roles, monkeypatch) -> None:
    """With roles in the folder, a playbook starts the server."""
    monkeypatch.setattr(driver, "COMMAND", (sys.executable, "-c", WITHOUT_TIME_LIMIT))
    zkprov = prepared.zkprov
    name = followers(prepared)[0]
    hook = Waiting(prepared.folder / "hooks", "after-stop")
    if has_roles:
        (prepared.folder / "hooks" / "roles").mkdir()
    running = zkprov.start("restart", name, "--yes", "--samples", "2", "--settle", "0", *hook.options)
    with hook.held(running):
        running.signal(signal.SIGHUP)
        running.signal(signal.SIGTERM)
        running.wait().expect(7, f"{name} was started again")
    wait_for(lambda: name in followers(prepared), 120, "the server")

    zkprov("resume", "--yes", timeout_s=400).expect(0, "Done")
    assert hook.calls == 2
