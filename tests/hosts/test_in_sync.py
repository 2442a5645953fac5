"""After `discover` and `adopt`, a sync finds nothing. Nor does it after a new server and an upgrade, and all servers run alike.

The operator adds only the archives, the password, the new host, and what `discover` lists as missing.
"""

from __future__ import annotations

import re
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.hosts.layouts import DEBIAN, LINKED, MAIN, TARBALL, Layout, write
from tests.hosts.machine import Machine
from tests.hosts.operator import DIGEST, QUICK
from tests.hosts.test_adopted_start import ALONE
from tests.hosts.test_followed_advice import JAAS, JAAS_FLAG, LOGINS
from tests.hosts.vendor_layouts import BIGTOP, CONFLUENT, KAFKA
from tests.hosts.years import ADOPT, MakeMachines, Years
from tests.real.driver import word
from zkprov.model.security.sasl import LEVEL_SETTINGS, PROVIDER

pytestmark = [pytest.mark.real, pytest.mark.timeout(1800)]
OWN_FLAGS = (
    "-Xmx160m",
    "-XX:MaxMetaspaceSize=200m",
    "-Djute.maxbuffer=4194304",
    "-Duser.timezone=UTC",
    "-Dzookeeper.4lw.commands.whitelist=ruok,srvr",
)
DIGEST_FLAG = f"-Dzookeeper.DigestAuthenticationProvider.superDigest=super:{DIGEST}"
SASL = "".join(f"{key}=true\n" for key in LEVEL_SETTINGS) + f"authProvider.1={PROVIDER}\n"
NO_ADMIN_SERVER = "admin.enableServer=false\n"
COMPARED = re.compile(r"-Xm[xs]|-XX:(?!\+?(Exit)?OnOutOf|\+Ignore)|-D(jute|user|java\.security)\.")
"""The other flags belong to a start script or to zkprov's unit, or are lines of zoo.cfg on some servers."""


class Row(NamedTuple):
    """`layout`: with its own flags, JAAS file and AdminServer. `prepared`: whether the new host has all that too."""

    layout: Layout
    prepared: bool
    adds_by_sync: bool = False
    members: int = 1


def varied(layout: Layout, *flags: str, jaas: bool = False, admin_server: bool = False) -> Layout:
    settings = layout.settings.replace(NO_ADMIN_SERVER, "")
    if not admin_server and not layout.packages:  # Debian's jars have none
        settings += NO_ADMIN_SERVER
    if jaas:
        return layout._replace(settings=settings + SASL, flags=(*flags, JAAS_FLAG), files=((JAAS, LOGINS),))
    return layout._replace(settings=settings, flags=flags)


ROWS = {
    "debian-flags-prepared": Row(varied(DEBIAN, *OWN_FLAGS), prepared=True),
    "debian-jaas-bare": Row(varied(DEBIAN, "-Xmx128m", jaas=True), prepared=False, adds_by_sync=True),
    "kafka-jaas-admin-prepared": Row(varied(KAFKA, jaas=True, admin_server=True), prepared=True),
    "confluent-jaas-flags-bare": Row(varied(CONFLUENT, *OWN_FLAGS, jaas=True), prepared=False, members=3),
    "confluent-prepared": Row(varied(CONFLUENT), prepared=True, adds_by_sync=True),
    "bigtop-admin-digest-prepared": Row(varied(BIGTOP, DIGEST_FLAG, admin_server=True), prepared=True),
    "bigtop-flags-bare": Row(varied(BIGTOP, *OWN_FLAGS), prepared=False, adds_by_sync=True),
    "tarball-admin-flags-bare": Row(varied(TARBALL, *OWN_FLAGS, admin_server=True), prepared=False),
    "tarball-jaas-prepared": Row(varied(LINKED, jaas=True), prepared=True, adds_by_sync=True),
}


def process_of(machine: Machine, old: Years) -> dict[str, object]:
    """What the running server has, by its command line, its sockets, its open files and its answers."""
    pid = machine.shell(f"pgrep -f '[j]ava.*{MAIN}'").strip()
    words = machine.shell(f"tr '\\0' '\\n' </proc/{pid}/cmdline").splitlines()
    flags = [flag for one in words for flag in (machine.shell(f"cat {one[1:]}").split() if one[0] == "@" else [one])]
    zoo_cfg = machine.shell(f"cat {words[-1]}")
    sockets = re.findall(rf"(\S+):(\d+) .*pid={pid},", machine.shell("ss -ltnp"))
    logs = re.findall(r"-> (/\S+\.log)$", machine.shell(f"ls -l /proc/{pid}/fd"), re.MULTILINE)
    host = old.hosts[old.machines.index(machine)]
    return {
        "release": word(host).partition("version: ")[2].partition("-")[0],
        "flags": {re.sub(r"=.*|(?<=-Xm.).*", "", flag): flag for flag in flags if COMPARED.match(flag)},
        "logins": sorted(re.findall(r"(?m)^(?:quorum\.auth|authProvider)\..*", zoo_cfg)),
        "logs INFO to a file": any("Server environment" in machine.shell(f"cat {log}") for log in logs),
        # only the leader has the quorum port
        "ports": {port: at in ("*", "0.0.0.0") for at, port in sockets if port in ("2181", "8080")},
        "answers ruok": word(host, "ruok") == "imok",
    }


def usable_by_others(machine: Machine, layout: Layout) -> list[str]:
    """The files beside zoo.cfg that any user can read, and what `zkServer.sh status` tells that user."""
    anybody = "runuser -u nosudo --"
    usable = machine.shell(f"{anybody} find -L {layout.config_dir}/ -type f -readable ! -name '{layout.file}*' || :")
    script = "/usr/bin/zookeeper-server" if layout.name == BIGTOP.name else f"{layout.home}/bin/zkServer.sh"
    status = machine.shell(f"cd /; {anybody} {script} status 2>&1 || :")
    return [*usable.split(), *re.findall("Mode", status)]


def expect_in_sync(old: Years, count: int) -> None:
    done = old.made.of(count)("plan", "sync", "--detailed-exitcode", "--timeout", "20", timeout_s=300).expect(0)
    assert not any(
        note in done.said for note in ("has no effect", "not in force", "do not reach", "is not zkprov's")
    ), done


@pytest.mark.parametrize("row", ROWS.values(), ids=ROWS)
def test_a_discovered_ensemble_is_in_sync_and_stays_so(make_machines: MakeMachines, tmp_path: Path, row: Row) -> None:
    layout = row.layout
    old = Years(make_machines, tmp_path, layout, row.members, spares=1, prepared=row.prepared)
    first, *_, new = old.machines
    before = process_of(first, old)
    usable = usable_by_others(first, layout)
    assert ("Mode" in usable) == (layout.file == "zoo.cfg" and not layout.packages)
    for path, text in layout.files:
        assert f"{path} on each new host" in (tmp_path / "discovered.yml").read_text()
        write(new, path, text)

    old.made.of(row.members)
    old.change(*ADOPT, *ALONE, timeout_s=900).expect(0)
    expect_in_sync(old, row.members)
    assert set(usable) <= set(usable_by_others(first, layout))
    assert process_of(first, old) == before | {"release": old.adopted_release}
    of_root = f"{layout.config_dir}/later"
    first.shell(f"umask 022; touch {of_root}; runuser -u $(stat -Lc %U {layout.data_dir}) -- cat {of_root}")

    old.made.of(row.members + 1)
    add = ("sync", "--no-backup") if row.adds_by_sync else ("add-node", new.name)
    added = old.change(*add, *QUICK, timeout_s=900).expect(0)
    assert "would undo that" not in added.said, added
    expect_in_sync(old, row.members + 1)
    assert process_of(new, old) == process_of(first, old)
    assert not first.shell(f"runuser -u nosudo -- grep -Rls superDigest= {layout.config_dir}/{layout.file}* || :")

    old.made.variables["zkprov_release"] = "3.9.7"
    old.made.of(row.members + 1)
    old.change("sync", "--no-backup", "--soak", "0s", *QUICK, *ALONE, timeout_s=900).expect(0)
    expect_in_sync(old, row.members + 1)
    for machine in old.machines:
        assert process_of(machine, old) == before | {"release": "3.9.7"}, machine.name
