"""The reader that each kind of host gets."""

from __future__ import annotations

import subprocess
import sys

import pytest

from tests.support.host_readers import real_machines
from zkprov.model.config.secrets import Seal
from zkprov.model.host.start_facts import UNCHANGED
from zkprov.model.inventory.hosts import Access, InventoryHost
from zkprov.model.security.tls_mode import TlsMode
from zkprov.model.survey.facts import FactOutcome
from zkprov.observe.host.programs import SshRunner
from zkprov.observe.host.server_setup import Wanted


def test_a_host_with_another_connection_type_is_not_asked() -> None:
    stores = {"key_store": "/etc/keys.pem", "trust_store": "/etc/trust.pem"}
    host = InventoryHost("zk1", "zk1", connection="winrm", posture=TlsMode.QUORUM, **stores)
    reader = real_machines(host).reader(host)
    why = "zkprov cannot read files over ansible_connection winrm"

    for fact in (reader.disk(), reader.installed(Seal(b"0" * 32)), reader.next_start(UNCHANGED)):
        assert fact.outcome is FactOutcome.NOT_ASKED
        assert why in fact.detail
    assert why in reader.stores().quorum_keys.problem
    assert reader.setup(Wanted(frozenset())).problem == why
    assert (reader.jvm().value, reader.capacity().value, reader.first_failure(60)) == (None, None, None)


@pytest.mark.programs
@pytest.mark.parametrize(("connection", "needs_paramiko"), [("ssh", True), ("local", False)])
def test_what_a_reader_needs_is_imported_before_a_survey_begins(connection: str, needs_paramiko: bool) -> None:
    code = f"""
import sys
from zkprov.ensemble.machines.real_machines import RealMachines
from zkprov.model.inventory.hosts import Access, Inventory, InventoryHost
host = InventoryHost("zk1", "zk1", connection="{connection}", access=Access("zk1"))
RealMachines(Inventory(ensemble="zk", path="hosts.yml", hosts=(host,), digest="")).disk_reader()
print("paramiko" in sys.modules, "zkprov.observe.host.programs" in sys.modules)
"""
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout.split() == [str(needs_paramiko), "True"]


def test_no_container_is_read_before_a_survey_begins(monkeypatch: pytest.MonkeyPatch) -> None:
    """A dead host would delay the whole survey."""
    asked = []
    monkeypatch.setattr(SshRunner, "run", lambda _self, host, _call: asked.append(host.name))
    real_machines(InventoryHost("zk1", "zk1", access=Access("zk1"), container_name="zk")).disk_reader()
    assert asked == []
