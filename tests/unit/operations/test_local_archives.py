"""An archive on this machine is compared with its checksum while planning."""

import hashlib
import tarfile

import msgspec
import pytest

from tests.support.fake_ensemble import FixedServers, inventory_of
from tests.support.plans import plan
from tests.support.surveys import healthy
from zkprov.checks.blocker import Blocker
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.machines.real_machines import RealMachines
from zkprov.model.host.installed import Installed
from zkprov.model.inventory.hosts import InventoryHost, ReleaseSource
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.operations import local_archives
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind

RIGHT = hashlib.sha512(b"jars").hexdigest()
WRONG = "0" * 128
BASE = plan().base
INSTALL = Step(1, StepKind.LAY_OUT, 0, "", BASE, BASE, 0, hosts=("zk1",), release="3.8.6")
START = Step(1, StepKind.START, 1, "zk1", BASE, BASE, 0)
RESTART = Step(1, StepKind.RESTART, 1, "zk1", BASE, BASE, 0)


class MachinesWithReleases(RealMachines):
    """Archives are real files. No host is asked: each has `releases`."""

    releases: tuple[str, ...] = ()

    def installed(self, hosts, seal):
        return {host.name: Fact("installed", FactOutcome.OK, Installed({}, releases=self.releases)) for host in hosts}


@pytest.mark.parametrize(
    ("step", "file", "sha512", "installed", "refused"),
    [
        (INSTALL, "zk.tar.gz", WRONG, (), True),
        (START, "zk.tar.gz", WRONG, (), True),
        (INSTALL, "zk.tar.gz", RIGHT, (), False),
        (INSTALL, "zk.tar.gz", WRONG, ("3.8.6",), False),
        (INSTALL, "missing.tar.gz", WRONG, (), False),
        (START, "missing.tar.gz", RIGHT, (), True),
        (START, "missing.tar.gz", RIGHT, ("3.8.6",), False),
        (START, "zk.tar.gz", "", (), True),
        (RESTART, "zk.tar.gz", WRONG, (), False),
    ],
)
def test_only_a_wrong_archive_that_is_needed_is_refused(tmp_path, step, file, sha512, installed, refused):
    (tmp_path / "zk.tar.gz").write_bytes(b"jars")
    source = ReleaseSource(archive=str(tmp_path / file), sha512=sha512)
    inventory = inventory_of(InventoryHost("zk1", "zk1", release="3.8.6", releases={"3.8.6": source}))
    machines = MachinesWithReleases(inventory)
    machines.releases = installed
    ensemble = Ensemble(inventory, machines=machines, servers=FixedServers())

    found = local_archives.check_archives(ensemble, healthy(3).survey, msgspec.structs.replace(plan(), steps=(step,)))

    assert isinstance(found, Blocker) is refused
    if step is START:
        assert local_archives.check_new_hosts(ensemble, healthy(3).survey, ["zk1"]) == (found if refused else None)


SOURCE = "apache-zookeeper-3.8.6"


@pytest.mark.parametrize("step", [INSTALL, START])
@pytest.mark.parametrize(
    ("archive", "top", "refused"),
    [
        (f"{SOURCE}.tar.gz", SOURCE, True),
        ("zk.tar.gz", SOURCE, True),
        (f"{SOURCE}.tar.gz", f"{SOURCE}-bin", False),
        (f"https://ops:c4nary@example.org/dist/zookeeper/zookeeper-3.8.6/{SOURCE}.tar.gz", "", True),
        (f"https://example.org/dist/zookeeper/zookeeper-3.8.6/{SOURCE}-bin.tar.gz", "", False),
        (f"https://example.org/files/{SOURCE}.tar.gz", "", False),
    ],
)
def test_the_source_archive_is_refused_but_not_a_renamed_binary_one(tmp_path, step, archive, top, refused):
    if top:
        archive = str(tmp_path / archive)
        with tarfile.open(archive, "w:gz") as file:
            file.addfile(tarfile.TarInfo(f"{top}/README.md"))
    releases = {"3.8.6": ReleaseSource(archive=archive)}
    inventory = inventory_of(InventoryHost("zk1", "zk1", release="3.8.6", releases=releases))
    inventory = msgspec.structs.replace(inventory, variables_of={"zk1": frozenset({"zkprov_archive_keyring"})})
    ensemble = Ensemble(inventory, machines=MachinesWithReleases(inventory), servers=FixedServers())

    found = local_archives.check_archives(ensemble, healthy(3).survey, msgspec.structs.replace(plan(), steps=(step,)))

    assert isinstance(found, Blocker) is refused
    if refused:
        assert f"{SOURCE}-bin.tar.gz" in str(found.next) and "c4nary" not in str(found)
