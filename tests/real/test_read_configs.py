"""Configuration files as ZooKeeper itself reads them, and as zkprov does: does a server start, and with which id and member list."""

from __future__ import annotations

import os
import random
import subprocess
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.real.maven_jars import compile_java
from tests.support.pace import patient
from zkprov.lab.provision import java, provision
from zkprov.model.cluster.members import Members
from zkprov.model.config.dynamic_config import read_members
from zkprov.model.config.java_properties import scan
from zkprov.model.errors import BadInput
from zkprov.model.host.disk_facts import Disk
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.release.release import Release
from zkprov.observe.host.disk import read_host

pytestmark = pytest.mark.real
RELEASES = ("3.5.10", "3.6.4", "3.7.2", "3.8.6", "3.9.7")
GENERATED = 5000 if os.environ.get("ZKPROV_WHOLE") else 250


class Reading(NamedTuple):
    """`id` and `members` of a server that starts; `why` of one that does not."""

    starts: bool
    id: int | None = None
    members: str = ""
    why: str = ""

    @property
    def said(self) -> tuple[bool, int | None, str]:
        return self.starts, self.id, self.members


Read = Callable[[str, Path], dict[str, Reading]]


@pytest.fixture(scope="module")
def zookeeper(software: None, tmp_path_factory: pytest.TempPathFactory) -> Read:
    """`zookeeper(release, folder)`: what that release makes of the zoo.cfg in each folder of `folder`, by one process for all."""
    home = tmp_path_factory.mktemp("reader")
    compile_java(Path(__file__).with_name("ReadConfigs.java"), provision(RELEASES[0]).classpath, home)
    (home / "logback.xml").write_text('<configuration><root level="OFF"/></configuration>')
    (home / "names").write_text("10.0.0.1 zk1\n10.0.0.2 zk2\n10.0.0.3 zk3\n127.0.0.1 localhost\n")

    def read(release: str, folder: Path) -> dict[str, Reading]:
        options = {
            "logback.configurationFile": home / "logback.xml",
            "jdk.net.hosts.file": home / "names",
            "zookeeper.multiAddress.enabled": "true",
        }
        flags = ["-Xshare:auto", "-XX:TieredStopAtLevel=1", *(f"-D{k}={v}" for k, v in options.items())]
        command = [java(), *flags, "-cp", f"{home}:{provision(release).classpath}", "ReadConfigs", str(folder)]
        done = subprocess.run(command, check=True, capture_output=True, text=True, timeout=patient(60))
        found = {}
        for line in done.stdout.split("\n")[:-1]:
            name, verdict, *more = line.split("\t")
            if verdict == "starts":
                try:
                    members = read_members(scan(more[1].replace("\v", "\n"), name), name)
                except BadInput as bad:
                    # zkprov refuses a weight that nobody can vote with; see `model.config.dynamic_config`
                    assert "no participant" in bad.problem, bad
                    found[name] = Reading(False, why=str(bad))
                    continue
                found[name] = Reading(True, max(int(more[0]), -1), config_text(members))
            else:
                found[name] = Reading(False, why=more[0])
        return found

    return read


def config_text(members: Members) -> str:
    return "\n".join([*members.canonical.lines, f"version={members.version:x}"])


def ours(disk: Disk, release: str) -> Reading:
    """What zkprov makes of the files of a host."""
    problems = [str(x) for x in disk.start_problems if x.stops(Release.parse(release))]
    problems += [x for x in disk.problems if "does not start" in x]
    if disk.start_config is None or problems:
        return Reading(False, why="; ".join(problems or disk.problems))
    return Reading(True, -1 if disk.my_id is None else disk.my_id, config_text(disk.start_config.members))


def compare(zookeeper: Read, folder: Path, files: Mapping[str, Mapping[str, str]]) -> None:
    """`files`: case → name → text, in which `@` is the case's folder."""
    disks = {}
    for case, texts in files.items():
        where = folder / case
        where.mkdir()
        for name, text in texts.items():
            (where / name).write_bytes(text.replace("@", str(where)).encode("latin-1"))
        disks[case] = read_host(InventoryHost("zk", "10.0.0.1", config_dir=str(where), data_dir=str(where))).value
    wrong = []
    for release in RELEASES:
        for case, theirs in zookeeper(release, folder).items():
            here = ours(disks.pop(case) if release == RELEASES[-1] else disks[case], release)
            if here.said != theirs.said:
                wrong.append(f"{release} {case}: {here}\n  ZooKeeper: {theirs}\n  {files[case]}")
    assert not disks, "ZooKeeper said nothing of these"
    assert not wrong, f"{len(wrong)} readings differ\n" + "\n".join(wrong[:10])


SETTINGS = {"dataDir": "@", "tickTime": "2000", "initLimit": "10", "syncLimit": "5"}
BOOLEANS = (
    "standaloneEnabled reconfigEnabled syncEnabled sslQuorum localSessionsEnabled quorumListenOnAllIPs jvm.pause.monitor "
    "quorum.auth.enableSasl quorum.auth.serverRequireSasl quorum.auth.learnerRequireSasl multiAddress.enabled"
)
INTEGERS = (
    "tickTime initLimit syncLimit maxClientCnxns minSessionTimeout maxSessionTimeout autopurge.snapRetainCount clientPort "
    "autopurge.purgeInterval electionAlg observerMasterPort clientPortListenBacklog connectToLearnerMasterLimit secureClientPort "
    "quorum.cnxn.threads.size multiAddress.reachabilityCheckTimeoutMs jvm.pause.sleep.time.ms jvm.pause.info-threshold.ms"
)
OTHERS = {
    "peerType": ("observer", "PARTICIPANT", "voter", ""),
    "clientPortAddress": ("10.0.0.1", "0.0.0.0", "zk2", "::1", "localhost"),
    "secureClientPortAddress": ("10.0.0.1",),
    "metricsProvider.className": (
        "org.apache.zookeeper.metrics.impl.NullMetricsProvider",
        "org.apache.zookeeper.X",
        "",
    ),
    "ssl.authProvider": ("x509", "own"),
    "authProvider.own": ("com.example.Own",),
    "some.other": ("1 # one",),
    "version": ("100000000", "0"),
}
VALUES = (
    "3",
    "0",
    "-1",
    "+2181",
    "2181",
    "40000",
    "65536",
    "2000000000",
    "2147483648",
    "99999999999999999999",
    "",
    "10s",
    "5 # s",
    "\u00a05",
)
TRUTHS = ("true", "false", "TRUE", "False ", "yes", "1", "")
LINES = (
    "zk{0}:2888:3888", "10.0.0.{0}:2888:3888", "10.0.0.{0}:2888:3888;2181", "zk{0}:2888:3888:observer", "zk{0}:2888:3888:observer;2181",
    "zk{0}:2888:3888:participant;10.0.0.1:2181", "[::{0}]:2888:3888;[::1]:2181", ":288{0}:3888", "zk{0}:2888:3888;2181;2281",
    "zk{0}:2888:3888;;2281", "zk{0}:2888:3888|10.0.0.{0}:2889:3889", "zk{0}:2888", "zk{0}:2888:2888", "zk{0}:2888:3888:voter",
    "zk{0}:2888:3888;2181x", "zk{0}:70000:3888", "zk{0}:2888:3888;",
)  # fmt: skip


def drawn(rng: random.Random) -> dict[str, str]:
    """Files that are mostly in order."""
    settings = dict(SETTINGS)
    for _ in range(rng.choice((0, 0, 1, 1, 2, 3))):
        kind = rng.random()
        if kind < 0.4:
            settings[rng.choice(INTEGERS.split())] = rng.choice(VALUES)
        elif kind < 0.7:
            settings[rng.choice(BOOLEANS.split())] = rng.choice(TRUTHS)
        elif kind < 0.8:
            settings.pop(rng.choice(sorted(SETTINGS)), None)
        else:
            key = rng.choice(sorted(OTHERS))
            settings[key] = rng.choice(OTHERS[key])
    count = rng.choice((0, 1, 2, 3, 3, 3, 5))
    plain = rng.choice(LINES[:3])
    members = {
        f"server.{i}": (rng.choice(LINES) if rng.random() < 0.15 else plain).format(i) for i in range(1, count + 1)
    }
    if count > 2 and rng.random() < 0.2:
        members |= {"group.1": "1:2", "group.2": ":".join(str(i) for i in range(3, count + rng.choice((1, 1, 1, 2))))}
        members |= {f"weight.{rng.randint(1, count)}": str(rng.randint(0, 3))} if rng.random() < 0.5 else {}
    files = {"myid": rng.choice(("1\n", "1", "2\r\n", "9\n", "x\n", "1 \n", "")) if rng.random() < 0.2 else "1\n"}
    if rng.random() < 0.04:
        del files["myid"]
    if not members:
        settings.pop("version", None)  # of no list
    if members and rng.random() < 0.3:
        settings.pop("version", None)
        settings["dynamicConfigFile"] = "@/zoo.cfg.dynamic.1f"
        files["zoo.cfg.dynamic.1f"] = text_of(members)
        members = {}
    lines = [*settings.items(), *members.items()]
    rng.shuffle(lines)
    mark = "\u00ef\u00bb\u00bf" if rng.random() < 0.05 else ""
    return files | {"zoo.cfg": mark + text_of(dict(lines))}


BASE = "dataDir=@\ninitLimit=10\nsyncLimit=5\n"
THREE = "server.1=zk1:2888:3888\nserver.2=zk2:2888:3888\nserver.3=zk3:2888:3888\n"
POINTER = "dynamicConfigFile=@/zoo.cfg.dynamic\n"
WRITTEN = {
    "mark before a comment": {"zoo.cfg": "\u00ef\u00bb\u00bf# shop\n" + BASE + THREE},
    "mark before a server": {"zoo.cfg": "\u00ef\u00bb\u00bf" + THREE + BASE, "myid": "2"},
    "mark in the dynamic file": {"zoo.cfg": BASE + POINTER, "zoo.cfg.dynamic": "\u00ef\u00bb\u00bf" + THREE},
    "a setting in the dynamic file": {"zoo.cfg": BASE + POINTER, "zoo.cfg.dynamic": THREE + "tickTime=2000\n"},
    "a version in the dynamic file": {"zoo.cfg": BASE + POINTER, "zoo.cfg.dynamic": THREE + "version=1\n"},
    "two lists": {"zoo.cfg": BASE + THREE + POINTER, "zoo.cfg.dynamic": THREE},
    "no dynamic file": {"zoo.cfg": BASE + POINTER},
    "comment behind a server": {"zoo.cfg": BASE + THREE.replace("3888\n", "3888 # the shop\n", 1)},
    "comment behind a path": {"zoo.cfg": BASE.replace("@", "@ # data") + THREE},
    "a line that goes on": {"zoo.cfg": BASE + THREE.replace("zk2:", "zk2\\\n   :")},
    "other separators": {"zoo.cfg": BASE.replace("=", " : ") + THREE.replace("=", " ")},
    "a server twice": {"zoo.cfg": BASE + THREE + "server.3=zk1:2889:3889\n"},
    "a server in two groups": {"zoo.cfg": BASE + THREE + "group.1=1:2\ngroup.2=2:3\n"},
    "observers alone": {"zoo.cfg": BASE + THREE.replace("3888", "3888:observer")},
    "one voter and an observer": {"zoo.cfg": BASE + "server.1=zk1:1:2\nserver.2=zk2:1:2:observer\n"},
    "a path of Windows": {
        "zoo.cfg": BASE + "dynamicConfigFile=C:\\\\zk\\\\zoo.cfg.dynamic\n",
        "zoo.cfg.dynamic": THREE,
    },
    "a bad escape": {"zoo.cfg": BASE + THREE + "other=C:\\users\n"},
}


def text_of(lines: Mapping[str, str]) -> str:
    return "".join(f"{key}={value}\n" for key, value in lines.items())


def test_files_are_read_as_zookeeper_reads_them(zookeeper: Read, tmp_path: Path, rng: random.Random) -> None:
    written = {case: {"myid": "1\n", **files} for case, files in WRITTEN.items()}
    compare(zookeeper, tmp_path, written | {f"{n:04}": drawn(rng) for n in range(GENERATED)})
