"""The real Ansible runs `examples/move-clients` on this machine. Scripts stand in for systemd, Solr and Kafka."""

from __future__ import annotations

import os
import sys
from pathlib import Path

import pytest

from zkprov.hosts.ssh.playbooks import PlayFailed, Plays

pytestmark = [pytest.mark.programs, pytest.mark.matrix(keep=1, of="runs of the example")]

EXAMPLE = Path(__file__).parents[3] / "examples" / "move-clients"
OLD = "zk1:2181,zk2:2181,zk3:2181"
NEW = "zk4:2181,[2001:db8::5]:2181,zk6:2181"
FILES = {
    "s1": '#ZK_HOST=""\nZK_HOST="{}/solr" # ours\nSOLR_HEAP=1g\n',
    "s2": "export ZK_HOST={}\n",
    "k1": "zookeeper.connect={}/prod/kafka\nzookeeper.connection.timeout.ms=18000\n",
    "k2": "broker.id=2\nzookeeper.connect = {}/prod/kafka\n",
}
SYSTEMCTL = """#!/bin/sh
case $1 in
  show) printf 'LoadState=loaded\\nActiveState=active\\n' ;;
  restart) echo "restart $2" >>FOLDER/log ;;
esac
"""
READY = """#!/bin/sh
echo "ask $1" >>FOLDER/log
if [ -e "FOLDER/$1.down" ]; then exit 1; fi
if [ -e "FOLDER/$1.behind" ]; then rm "FOLDER/$1.behind"; echo 'Topic: orders Isr: 2'; fi
"""


class Site:
    """Each instance has its file in `folder`, and a unit of its own name."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.folder = folder
        for name, text in FILES.items():
            (folder / name).write_text(text.format(OLD))
        for name, script in (("systemctl", SYSTEMCTL), ("ready", READY)):
            (folder / name).write_text(script.replace("FOLDER", str(folder)))
            (folder / name).chmod(0o755)
        monkeypatch.setenv("PATH", f"{folder}{os.pathsep}{os.environ['PATH']}")
        local = f"ansible_connection=local\nansible_become=false\nansible_python_interpreter={sys.executable}"
        hosts = f"[zk]\nzk1\n[solr]\ns1\ns2\n[kafka]\nk1\nk2\n[all:vars]\n{local}\nansible_remote_tmp={folder}/tmp\n"
        (folder / "hosts.ini").write_text(hosts)
        self._adapt_example()

    def _adapt_example(self) -> None:
        changes = {
            "/etc/default/solr.in.sh": f"{self.folder}/{{{{ instance }}}}",
            "/etc/kafka/server.properties": f"{self.folder}/{{{{ instance }}}}",
            "unit: solr": "unit: '{{ instance }}'",
            "unit: kafka": "unit: '{{ instance }}'",
            "curl": "ready {{ instance }}",
            "/opt/kafka/bin/kafka-topics.sh": "ready {{ instance }}",
            "retries: 60": "retries: 1",
            "delay: 5": "delay: 0",
        }
        (self.folder / "hooks").mkdir()
        for path in EXAMPLE.iterdir():
            text = path.read_text()
            for old, new in changes.items():
                text = text.replace(old, new)
            (self.folder / "hooks" / path.name).write_text(text)

    def run_hook(self) -> list[str]:
        """Returns what the hook has done to the instances."""
        (self.folder / "log").write_text("")
        inventory = str(self.folder / "hosts.ini")
        plays = Plays(inventory, playbooks=self.folder / "hooks", artifacts=self.folder / "plays", connect_string=NEW)
        assert plays.hooks("before", "remove", "zk1", "r1")
        return (self.folder / "log").read_text().splitlines()

    def text_of(self, name: str) -> str:
        return (self.folder / name).read_text()


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Site:
    return Site(tmp_path, monkeypatch)


def test_each_instance_moves_once_and_keeps_its_chroot(site: Site) -> None:
    (site.folder / "k1.behind").touch()
    solr = ["restart s1", "ask s1", "restart s2", "ask s2"]
    assert site.run_hook() == [*solr, "restart k1", "ask k1", "ask k1", "restart k2", "ask k2"]
    assert {name: site.text_of(name) for name in FILES} == {name: text.format(NEW) for name, text in FILES.items()}
    assert site.run_hook() == []


def test_an_instance_that_stays_down_ends_the_hook_and_is_restarted_by_the_next(site: Site) -> None:
    (site.folder / "s2.down").touch()
    with pytest.raises(PlayFailed, match="Wait for s2"):
        site.run_hook()
    assert OLD in site.text_of("k1")
    (site.folder / "s2.down").unlink()
    assert [line for line in site.run_hook() if "restart" in line] == ["restart s2", "restart k1", "restart k2"]


@pytest.mark.parametrize(
    "text", ['#ZK_HOST="zk1:2181"\n', "ZK_HOST=zk1:2181,\\\nzk2:2181/solr\n"], ids=["none", "two lines"]
)
def test_a_file_without_a_plain_connect_string_ends_the_hook(site: Site, text: str) -> None:
    (site.folder / "s1").write_text(text)
    with pytest.raises(PlayFailed, match="must set ZK_HOST once"):
        site.run_hook()
