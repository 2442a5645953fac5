"""An operator who patches a library goes from `discover` to a downgrade. The jars stay the operator's as long as they can."""

import hashlib
import re
import subprocess

import pytest

from tests.hosts.archive import archive
from tests.hosts.layouts import DEBIAN, MAIN, ROLE, Layout, write
from tests.hosts.operator import BRIEF, QUICK
from tests.hosts.test_adopted_start import ALONE, UPGRADE
from tests.hosts.vendor_layouts import CONFLUENT
from tests.hosts.years import ADOPT, Years
from tests.real.driver import word

pytestmark = [pytest.mark.real, pytest.mark.timeout(1500)]
LIB = f"{ROLE.home}/lib"
UNIT = "/etc/systemd/system/zookeeper.service"
PATCHED = "snappy-java-1.1.10.99.jar"
HIDDEN = "zkprov mounts its own jars there"


class ListLayout(Layout):
    """The classpath names each jar, as ClickHouse advises."""

    def install(self, machine):
        super().install(machine)
        classpath = ":".join([self.config_dir, *machine.shell(f"ls {LIB}/*.jar").split()])
        start = f"ExecStart=/usr/bin/java -Xmx128m {BRIEF} -cp {classpath} {MAIN} {self.zoo_cfg}"
        write(machine, UNIT, re.sub("ExecStart=.*", start, machine.shell(f"cat {UNIT}")))


LIST = ListLayout(*ROLE._replace(name="list"))
OF_2_0 = ROLE._replace(name="adopted by 2.0")
OWN_JARS = {CONFLUENT: "/usr/share/java/kafka", DEBIAN: ""}
"""Where the libraries are, unless in `LIB`. Debian's belong to packages of their own."""


def replace_snappy(machine, folder):
    """The newer jar is a renamed copy. A list of jars is corrected."""
    machine.shell(f"""
        mv {folder}/snappy-java-*.jar {folder}/{PATCHED}
        [ ! -f {UNIT} ] || sed -i 's,{folder}/snappy-java-[0-9.]*jar,{folder}/{PATCHED},' {UNIT}
        systemctl daemon-reload
    """)


def has_patch(machine):
    return PATCHED in machine.shell("ls -l /proc/$(pgrep -x java)/fd")


def has_drop_in(machine):
    return bool(machine.shell("find /etc/systemd/system -name zkprov-release.conf"))


def largest_heap(machine):
    """Java reads `_JAVA_OPTIONS` after its command line, and the last flag counts."""
    flags = machine.shell(
        "cd /proc/$(pgrep -x java); (cat cmdline; grep -z ^_JAVA_OPTIONS= environ || :) | tr '\\0' ' '"
    )
    return re.findall(r"-Xmx(\w+)", flags)[-1]


def patched_archive(release, folder):
    subprocess.run(["tar", "-xzf", archive(release)[0], "-C", folder], check=True)
    top = f"apache-zookeeper-{release}-bin"
    next((folder / top / "lib").glob("snappy-java-*.jar")).rename(folder / top / "lib" / PATCHED)
    path = folder / f"{top}.tar.gz"
    subprocess.run(["tar", "-czf", path, "-C", folder, top], check=True)
    return {"archive": str(path), "sha512": hashlib.sha512(path.read_bytes()).hexdigest()}


def adopt_without_archive(old):
    member = old.machines[0]
    replace_snappy(member, LIB)
    member.shell("systemctl restart zookeeper")
    old.wait_until_all_serve()
    old.made.of(1, zkprov_releases={})
    old.change(*ADOPT, *ALONE).expect(0, "zkprov can change the members")
    old.zkprov("plan", "sync", "--detailed-exitcode", "--timeout", "20").expect(0)
    old.made.of(2, zkprov_releases={})("plan", "add-node", "zk2").expect(4, "of 3.8.6 in zkprov_releases")
    old.made.of(1)("plan", "adopt").expect(0, "nothing to do")


def patch_beneath_the_mount(old):
    """`check` names the patch, until it is where the manual says."""
    member = old.machines[0]
    if folder := OWN_JARS.get(old.layout, LIB):
        assert HIDDEN not in old.zkprov("check", "--timeout", "20").expect(0).said
        replace_snappy(member, folder)
        old.zkprov("check", "--timeout", "20").expect(0, PATCHED, HIDDEN)
    replace_snappy(member, old.made.variables.get("zkprov_install_dir", "/opt/zookeeper") + "/current/lib")
    old.change("restart", *QUICK, *ALONE).expect(0)
    assert HIDDEN not in old.zkprov("check", "--timeout", "20").expect(0).said


def replace_the_list(old):
    member = old.machines[0]
    pid = member.shell("pgrep -x java")
    old.zkprov(*UPGRADE).expect(4, f"write {LIB}/* in the place of the single jars")
    assert member.shell("pgrep -x java") == pid
    member.shell(f"sed -i 's,{LIB}/[^ ]*,{LIB}/*,' {UNIT}; systemctl daemon-reload")


@pytest.mark.parametrize(
    "layout", [ROLE, LIST, DEBIAN, CONFLUENT, OF_2_0], ids=["tarball", "list", "debian", "confluent", "of-2.0"]
)
def test_a_patched_ensemble_grows_and_changes_its_heap_and_release(make_machines, tmp_path, layout):
    old = Years(make_machines, tmp_path, layout, 1, spares=1)
    member, new = old.machines
    release = old.adopted_release
    keeps_jars = layout in (ROLE, LIST)

    def running():
        return {word(host).partition("version: ")[2].partition("-")[0] for host in old.hosts}

    old.made.of(1)
    if keeps_jars:
        adopt_without_archive(old)
    elif layout is OF_2_0:
        old.adopt_as_2_0(*ALONE)
    else:
        old.change(*ADOPT, *ALONE).expect(0, "zkprov mounts its jars over yours")
    if not keeps_jars:
        patch_beneath_the_mount(old)
    assert has_patch(member) and has_drop_in(member) != keeps_jars

    old.made.variables["zkprov_releases"][release] = patched_archive(release, tmp_path)
    old.made.of(2)
    old.change("add-node", "zk2", *QUICK).expect(0, "has the members {1,2}")
    assert has_patch(new)

    old.made.variables["zkprov_heap"] = "160m"
    old.made.of(2)
    old.change("sync", "--no-backup", *QUICK, *ALONE).expect(0)
    for machine in old.machines:
        assert largest_heap(machine) == "160m"

    if layout is LIST:
        replace_the_list(old)
    done = old.change(*UPGRADE, "--no-backup").expect(0)
    assert (f"zk1: zkprov mounts its jars over {LIB}" in done.said) == keeps_jars
    assert running() == {"3.9.7"} and has_drop_in(member)

    old.change("downgrade", "--to", release, "--soak", "0s", "--no-backup", *QUICK, *ALONE).expect(0)
    assert running() == {release} and has_drop_in(member) != keeps_jars
    assert has_patch(member) and has_patch(new)
    old.zkprov("plan", "sync", "--detailed-exitcode", "--timeout", "20").expect(0)
