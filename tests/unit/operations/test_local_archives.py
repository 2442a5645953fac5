"""An archive on this machine is compared with its checksum while planning."""

import hashlib
from types import SimpleNamespace

import pytest

from zkprov.ensemble.real_machines import RealMachines
from zkprov.model.installed import Installed
from zkprov.model.inventory import Inventory, InventoryHost, ReleaseSource
from zkprov.operations import local_archives
from zkprov.plan.plan import Refusal
from zkprov.plan.step import StepKind

RIGHT, WRONG = hashlib.sha512(b"jars").hexdigest(), "0" * 128
INSTALL = SimpleNamespace(kind=StepKind.LAY_OUT, hosts=("zk1",), release="3.8.6")
START = SimpleNamespace(kind=StepKind.START, host="zk1", release="")
RESTART = SimpleNamespace(kind=StepKind.RESTART, host="zk1", release="")


@pytest.mark.parametrize(
    ("step", "file", "sha512", "installed", "refused"),
    [
        (INSTALL, "zk.tar.gz", WRONG, (), True),
        (START, "zk.tar.gz", WRONG, (), True),
        (INSTALL, "zk.tar.gz", RIGHT, (), False),
        (INSTALL, "zk.tar.gz", WRONG, ("3.8.6",), False),
        (INSTALL, "missing.tar.gz", WRONG, (), False),
        (RESTART, "zk.tar.gz", WRONG, (), False),
    ],
)
def test_only_a_wrong_archive_that_is_needed_is_refused(tmp_path, monkeypatch, step, file, sha512, installed, refused):
    (tmp_path / "zk.tar.gz").write_bytes(b"jars")
    source = ReleaseSource(archive=str(tmp_path / file), sha512=sha512)
    host = InventoryHost("zk1", "zk1", release="3.8.6", releases={"3.8.6": source})
    inventory = Inventory("kafka", "hosts.yml", (host,), "")
    ensemble = SimpleNamespace(inventory=inventory, machines=RealMachines(inventory))
    there = {"zk1": SimpleNamespace(value=Installed({}, releases=installed))}
    monkeypatch.setattr(local_archives, "read_installed", lambda *_: there)

    found = local_archives.check_archives(ensemble, SimpleNamespace(steps=(step,)))

    assert isinstance(found, Refusal) is refused
    if step is START:
        assert local_archives.check_new_hosts(ensemble, ["zk1"]) == found
