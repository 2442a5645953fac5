"""One try names all obstacles of new hosts, and each remedy that it prints cures its obstacle."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any, NamedTuple

import pytest

from tests.hosts.machine import Machine
from tests.hosts.machines import Machines
from tests.hosts.operator import BRIEF, QUICK, Operator
from tests.real.driver import Done

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]


class WithFirewalls(Machines):
    def _prepare(self, machine: Machine) -> None:
        machine.allow_firewall()
        (machine.root / "etc/systemd/system/multi-user.target.wants/firewalld.service").unlink()


class Mirror(SimpleHTTPRequestHandler):
    """Refuses HEAD. It has `/once` only for the first request."""

    has_once = True

    def do_HEAD(self) -> None:
        self.send_error(405)

    def do_GET(self) -> None:
        if self.path == "/once" and Mirror.has_once:
            Mirror.has_once = False
            self.path = "/"
        with suppress(ConnectionError):  # the trial reads no content
            super().do_GET()


class Site:
    """The member zk1, and the new hosts zk2 and zk3. `variables`: host → its own ones."""

    def __init__(self, made: Operator, mirror: str) -> None:
        self.made = made
        self.machines = made.machines
        self.mirror = mirror
        self.variables: dict[str, dict[str, Any]] = {"zk1": {}, "zk2": {}, "zk3": {}}

    def zkprov(self, *words: str) -> Done:
        return self.made.of(3, host_vars=self.variables)(*words, timeout_s=300)

    def plan(self, *names: str) -> Done:
        return self.zkprov("plan", "add-node", *names, "--role", "observer", "--output", "json")

    def name_archive(self, name: str, archive: str) -> None:
        source = {"archive": archive, "sha512": self.made.variables["zkprov_archive_sha512"]}
        self.variables[name]["zkprov_releases"] = {"3.9.7": source}

    def paste(self, refused: Done) -> None:
        """Runs each printed command where its purpose says."""
        for command, purpose in refused.json["refusal"]["next"]:
            if not command or command.startswith("zkprov") or "to compare" in purpose:
                continue
            if "on this machine" in purpose:
                subprocess.run(["sh", "-ec", command], check=True)
            else:
                for name in re.findall(r"zk\d", purpose.partition(":")[0]):
                    self.machines[name].shell(command)


@pytest.fixture
def site(can_have_machines: None, zookeeper_archive: tuple[Path, str], tmp_path: Path) -> Iterator[Site]:
    with WithFirewalls(tmp_path / "machines", 3, packages=("ufw", "firewalld")) as machines:
        made = Operator(machines, zookeeper_archive, tmp_path, BRIEF)
        made.of(1)("bootstrap", *QUICK, timeout_s=300).expect(0)
        handler = partial(Mirror, directory=zookeeper_archive[0].parent)
        with ThreadingHTTPServer((machines.gateway, 0), handler) as server:
            Thread(target=server.serve_forever, daemon=True).start()
            yield Site(made, f"http://{machines.gateway}:{server.server_port}")
            server.shutdown()


class Failure(NamedTuple):
    """`fault`: a script for the host. `cure`: what the words of `advice` tell, besides the printed commands."""

    says: str
    advice: str
    fault: str = ":"
    variables: dict[str, Any] | None = None
    cure: Callable[[Site], object] = lambda site: site.variables["zk3"].clear()


def on_host(script: str) -> Callable[[Site], object]:
    return lambda site: site.machines["zk3"].shell(script)


FAILURES = (
    Failure("cannot log in to zk3", "name another key or user", variables={"ansible_user": "none"}),
    Failure("cannot log in to zk3", "check that sshd runs there", variables={"ansible_port": 2181}),
    Failure("cannot become root", "!requiretty", "echo 'Defaults:ops requiretty' >/etc/sudoers.d/a", cure=on_host(":")),
    Failure("no sudo", "install sudo", "mv /usr/bin/sudo /root/", cure=on_host("mv /root/sudo /usr/bin/")),
    Failure("is not root on zk3", "ansible_become: true", variables={"ansible_become": False}),
    Failure("cannot start Python", "correct ansible_python_int", variables={"ansible_python_interpreter": "/opt/py"}),
    Failure("is not on this machine", "correct zkprov_archive", variables={"zkprov_archive": "/none/zk.tar.gz"}),
    Failure("cannot fetch", "check zkprov_archive", variables={"zkprov_archive": "http://localhost:1/zk.tar.gz"}),
)


def test_a_firewall_that_rejects_gets_commands(site: Site) -> None:
    with_ufw = site.machines["zk2"]
    with_ufw.shell("ufw default reject incoming && ufw allow ssh && ufw --force enable")
    refused = site.plan("zk2").expect(4, f"{with_ufw.address}:2181, 2888, 3888", "sudo ufw allow 2181/tcp")
    assert "--accept" not in refused.said
    site.paste(refused)
    site.plan("zk2").expect(0)


def test_one_try_shows_all_and_each_remedy_cures(site: Site, zookeeper_archive: tuple[Path, str]) -> None:
    member, with_ufw, with_firewalld = site.machines
    known = site.machines.known_hosts
    known.write_text("".join(line for line in known.read_text().splitlines(True) if "zk2" not in line))
    with_ufw.shell("ufw allow ssh && ufw --force enable")
    with_firewalld.shell("systemctl start firewalld && firewall-cmd --state")
    site.variables["zk3"] = {"ansible_user": "nosudo", "zkprov_java": "/opt/java"}
    site.name_archive("zk3", f"{site.mirror}/dropped.tar.gz")

    first = site.plan("zk2", "zk3").expect(
        4,
        "cannot log in to zk2",
        "cannot become root on zk3",
        "no executable /opt/java",
        "HTTP 404",
        "the archive of 3.9.7 in zkprov_releases",
        "https://archive.apache.org/",
        f"{with_ufw.address}:2181, 2888, 3888",
        f"{with_firewalld.address}:2181, 2888, 3888",
        "not examined yet",
    )
    assert "free port" not in first.said and "readable" not in first.said
    site.paste(first)
    del site.variables["zk3"]["zkprov_java"]
    site.name_archive("zk3", f"{site.mirror}/{zookeeper_archive[0].name}")

    # the kind of firewall was hidden behind the login
    second = site.plan("zk2", "zk3").expect(4, "sudo ufw allow proto tcp")
    assert "obstacles" not in second.said and "firewall-cmd" not in second.said
    site.paste(second)
    site.plan("zk2", "zk3").expect(0)
    rules = [line for line in with_ufw.shell("ufw status").splitlines() if "2888" in line]
    assert {line.split()[-1] for line in rules} == {member.address, with_firewalld.address}

    site.name_archive("zk2", f"{site.mirror}/once")
    failed = site.zkprov("add-node", "zk2", *QUICK).expect(4, "HTTP 404", "the archive of 3.9.7 in zkprov_releases")
    assert "changed nothing" not in failed.said and with_ufw.shell("id -un zookeeper") == "zookeeper\n"

    site.variables["zk3"].clear()
    for failure in FAILURES:
        with_firewalld.shell(failure.fault)
        site.variables["zk3"] |= failure.variables or {}
        site.paste(site.plan("zk3").expect(4, failure.says, failure.advice))
        failure.cure(site)
        site.plan("zk3").expect(0)

    # the printed line for sudoers is enough for a change, also on a member
    site.variables["zk1"]["ansible_user"] = site.variables["zk3"]["ansible_user"] = "nosudo"
    site.paste(site.plan("zk3").expect(4, "zk1: cannot become root"))
    site.name_archive("zk3", f"{site.mirror}/{zookeeper_archive[0].name}")
    site.zkprov("add-node", "zk3", *QUICK).expect(0, "has the members")
