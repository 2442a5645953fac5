"""The switch of one unit changes the release of no other server on its host."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

from tests.real.driver import wait_for
from tests.unit.hosts.test_release_module import ansible_module
from zkprov.hosts.local.processes import MAIN_CLASS
from zkprov.remote.files import start_paths
from zkprov.remote.problem import Problem
from zkprov.remote.process.server_processes import read_server_command
from zkprov.remote.software import releases, shared_link, unit_files

OLD, NEW = "3.8.6", "3.9.7"
OURS = "# Written by zkprov\n"


class Host:
    """Both releases, with `current` at the old one. systemd has read the units at the last `reload`."""

    def __init__(self, top: Path) -> None:
        self.units = top / "units"
        self.opt = top / "opt"
        self.loaded: dict[str, str] = {}
        self.units.mkdir()
        for release in (OLD, NEW):
            lib = self.opt / f"apache-zookeeper-{release}-bin/lib"
            lib.mkdir(parents=True)
            (lib / "zookeeper.jar").touch()
        (self.opt / "current").symlink_to(f"apache-zookeeper-{OLD}-bin")

    def add(self, unit: str, header: str = OURS, link: str = "current", main: str = MAIN_CLASS) -> None:
        command = f"/usr/bin/java -cp {self.opt}/{link}/lib/* {main} /etc/{unit}/zoo.cfg"
        (self.units / f"{unit}.service").write_text(f"{header}[Service]\nExecStart={command}\n")
        self.reload()

    def reload(self, *_: str) -> None:
        self.loaded = {path.name: path.read_text() for path in self.units.glob("*.service")}

    def switch(self, unit: str, release: str) -> None:
        releases.switch(str(self.opt), release, "/no/zoo.cfg", unit)

    def starts(self, unit: str) -> str:
        lib = self.loaded[f"{unit}.service"].partition("-cp ")[2].partition("/*")[0]
        return Path(lib).resolve().parent.name.split("-")[2]

    @property
    def links(self) -> list[str]:
        return sorted(path.name for path in self.opt.glob("current*"))


@pytest.fixture
def host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Host:
    made = Host(tmp_path)
    monkeypatch.setattr(unit_files, "UNIT_FOLDERS", [str(made.units)])
    monkeypatch.setattr(start_paths, "START_FOLDERS", str(tmp_path / "start"))
    monkeypatch.setattr(shared_link, "UNIT_FOLDER", str(made.units))
    monkeypatch.setattr(shared_link, "systemctl", made.reload)
    monkeypatch.setattr(releases, "at_rest", lambda *_: True)
    for module in (releases, shared_link):
        monkeypatch.setattr(module, "show_unit", lambda name, _: {"ExecStart": made.loaded[name]})
    made.add("first")
    return made


@pytest.mark.guard
@pytest.mark.parametrize("other", ["ours", "of the operator", "by another link", "instance", "adopted"])
def test_a_switch_leaves_the_link_to_the_other_server(host: Host, other: str) -> None:
    if other == "by another link":
        (host.opt / "live").symlink_to("current")
        host.add("second", "", link="live")
    elif other == "instance":
        host.add("zk@", "")
        (host.units / "multi-user.target.wants").mkdir()
        (host.units / "multi-user.target.wants/zk@2.service").symlink_to("../zk@.service")
    elif other == "adopted":
        host.add("second", "", link="elsewhere")
        Path(start_paths.start_folder("second")).mkdir(parents=True)
        Path(start_paths.start_folder("second"), "current").symlink_to(host.opt / "current")
    else:
        host.add("second", OURS if other == "ours" else "")

    for release in (NEW, OLD, NEW):
        host.switch("first", release)
        assert host.starts("first") == releases.current(str(host.opt), "first") == release
        assert releases.current(str(host.opt), "second") == OLD


@pytest.mark.programs
def test_a_server_without_a_unit_keeps_the_link(host: Host) -> None:
    command = ["sh", "-c", "read line", MAIN_CLASS, "/other/zoo.cfg"]
    environment = {**os.environ, "CLASSPATH": f"{host.opt}/current/lib/*"}
    with subprocess.Popen(command, stdin=subprocess.PIPE, env=environment) as server:
        wait_for(lambda: read_server_command(server.pid), what="its command line")
        host.switch("first", NEW)
    assert host.links == ["current", "current-first"]


def test_a_single_server_keeps_current_for_the_scripts_of_its_host(host: Host) -> None:
    host.add("zk-purge", "", main="org.apache.zookeeper.server.PurgeTxnLog")
    host.add("zk-elsewhere", link="apache-zookeeper-3.8.6-bin")
    (host.units / "zk-alias.service").symlink_to("first.service")
    unit = host.loaded["first.service"]
    host.switch("first", NEW)
    assert (host.links, host.starts("zk-purge"), host.loaded["first.service"]) == (["current"], NEW, unit)


@pytest.mark.parametrize("is_written", [False, True])
def test_a_separation_that_was_cut_off_is_completed(host: Host, is_written: bool) -> None:
    host.add("second")
    (host.opt / "current-first").symlink_to(f"apache-zookeeper-{OLD}-bin")
    if is_written:
        loaded = host.loaded
        host.add("first", link="current-first")
        host.loaded = loaded
    host.switch("first", NEW)
    assert (host.starts("first"), host.starts("second")) == (NEW, OLD)


@pytest.mark.guard
@pytest.mark.parametrize("by_drop_in", [False, True])
def test_a_command_of_the_operator_is_neither_edited_nor_switched(host: Host, by_drop_in: bool) -> None:
    host.add("second")
    host.add("first", OURS if by_drop_in else "")
    if by_drop_in:
        (host.units / "first.service.d").mkdir()
        (host.units / "first.service.d/own.conf").write_text(host.loaded["first.service"])
    with pytest.raises(Problem, match=r"shares .*current with second\.service") as refusal:
        host.switch("first", NEW)
    assert (refusal.value.kind, host.links, host.starts("first")) == ("fixed", ["current"], OLD)


@pytest.mark.parametrize(("has_other_group", "mode"), [(False, "0750"), (True, "0755")])
def test_an_installation_does_not_close_the_releases_to_another_user(
    host: Host, has_other_group: bool, mode: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    differs = ansible_module("zkprov_folders", monkeypatch).differs
    host.opt.chmod(0o700)
    user = "no-such-user" if has_other_group else host.opt.owner()
    assert differs({"path": str(host.opt), "owner": "root", "mode": "0750"}, user)["after"].endswith(mode)
