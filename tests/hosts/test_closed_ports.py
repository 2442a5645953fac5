"""A firewall closes client ports that were open. zkprov must not hide that by going through SSH."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.hosts.layouts import ROLE
from tests.hosts.machine import Machine
from tests.hosts.machines import Machines
from tests.hosts.operator import QUICK
from tests.hosts.test_only_ssh import FIREWALL, VERDICTS
from tests.hosts.years import Years
from tests.real.driver import mode

pytestmark = [pytest.mark.real, pytest.mark.timeout(1800)]

CLOSING_HOOK = """
- hosts: "{{ zkprov_host }}"
  gather_facts: false
  become: true
  tasks:
    - ansible.builtin.shell: |
        nft add table inet operators
        nft add chain inet operators in '{ type filter hook input priority 0; }'
        nft add rule inet operators in iif != lo tcp dport 2181 drop
"""


class WithOwnRules(Machines):
    def _prepare(self, machine: Machine) -> None:
        machine.allow_firewall()


@pytest.fixture
def old(can_have_machines: None, tmp_path: Path) -> Iterator[Years]:
    with WithOwnRules(tmp_path / "machines", 3) as machines:
        yield Years(lambda *_, **__: machines, tmp_path, ROLE._replace(has_names=False))


def test_monitoring_and_a_rolling_restart_notice_them(old: Years, tmp_path: Path) -> None:
    zkprov = old.zkprov

    for verdict in VERDICTS[:3]:
        for machine in old.machines:
            machine.shell(FIREWALL.format(here=old.made.machines.gateway, verdict=verdict))
        said = zkprov("check", "--output", "nagios").expect(2, "CRITICAL", "zkprov_tunnel: true").said
        assert "quorum lost" not in said and "initLimit" not in said
    zkprov("discover").expect(4, "zkprov_tunnel: true")
    (tmp_path / "discovered.yml").unlink()
    assert old.discover()["vars"]["zkprov_tunnel"] is True
    for machine in old.machines:
        machine.shell("nft flush ruleset")

    hooks = tmp_path / "hooks"
    hooks.mkdir()
    (hooks / "after-stop.yml").write_text(CLOSING_HOOK)
    with_hooks = ("--playbooks", str(hooks))
    zkprov("restart", *with_hooks, *QUICK, "--step-timeout", "30", timeout_s=400).expect(7, "zkprov_tunnel: true")
    assert zkprov("check", "--output", "nagios").code != 0
    zkprov("resume", *with_hooks, "--yes", timeout_s=400).expect(7, "zkprov_tunnel: true")
    assert sum(bool(mode(host)) for host in old.hosts) == 2

    # the advice works for the unfinished run
    old.made.of(3, zkprov_tunnel=True)("resume", *with_hooks, "--yes", timeout_s=400).expect(0)
