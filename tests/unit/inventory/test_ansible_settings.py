"""Without settings of its own, zkprov takes the inventory that Ansible would take."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner

from tests.support.inventories import own_cache, write
from zkprov.cli import zkprov
from zkprov.cli.options.selected_ensemble import NoEnsemble
from zkprov.inventory import search_settings
from zkprov.inventory.search_settings import ansible_inventory
from zkprov.lab.fleet import INVENTORY_FILE, labs_home
from zkprov.model.errors import BadInput
from zkprov.model.suggestion import Verb

__all__ = ["own_cache", "write"]
ASK_ANSIBLE = "import json, ansible.constants as settings; print(json.dumps(settings.DEFAULT_HOST_LIST))"


@pytest.fixture(autouse=True)
def repository(tmp_path: Path, write, own_cache, monkeypatch: pytest.MonkeyPatch) -> Path:
    write("[defaults]\ninventory = hosts.ini\n", "repository/ansible.cfg")
    write("[zookeeper]\nzk1\n[web]\nweb1\n", "repository/hosts.ini")
    write("[defaults]\ninventory = ../other/, ~/a.yml,$HOME/b , {{CWD}}/c ; a comment\n", "conf/ansible.cfg")
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setattr(search_settings, "DEFAULT_INVENTORY", tmp_path / "etc-hosts")
    monkeypatch.chdir(tmp_path / "repository")
    return tmp_path / "repository"


@pytest.mark.programs
@pytest.mark.parametrize(
    ("variables", "mode"),
    [
        ({}, 0o755),
        ({}, 0o777),
        ({"ANSIBLE_CONFIG": "../conf"}, 0o755),
        ({"ANSIBLE_CONFIG": "ansible.cfg"}, 0o777),
        ({"ANSIBLE_CONFIG": "missing.cfg"}, 0o777),
        ({"ANSIBLE_CONFIG": "$HOME/conf/ansible.cfg", "ANSIBLE_INVENTORY": "a, ../b"}, 0o755),
    ],
)
def test_the_sources_are_those_of_ansible(repository: Path, write, monkeypatch, variables, mode: int) -> None:
    write("[defaults]\ninventory: at-home\n", ".ansible.cfg")
    repository.chmod(mode)
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    by_ansible = subprocess.run([sys.executable, "-c", ASK_ANSIBLE], capture_output=True, check=True).stdout
    assert ansible_inventory().sources == json.loads(by_ansible)


def test_the_default_file_counts_only_with_hosts(write) -> None:
    Path("ansible.cfg").unlink()
    write("# [webservers]\n\n", "etc-hosts")
    assert ansible_inventory() is None
    default = write("[zk]\nzk1\n", "etc-hosts")
    assert ansible_inventory().sources == [default]


@pytest.fixture
def failure(monkeypatch: pytest.MonkeyPatch):
    """Runs `status`. If it gets as far as an ensemble, it fails with that, and suggests `check`."""
    from zkprov.cli.common.suggested import completed

    def stop(inventory, *_, **__):
        raise BadInput(f"{inventory.path} {inventory.ensemble}", remedy=completed([Verb.CHECK.suggest()]))

    monkeypatch.setattr("zkprov.ensemble.ensemble.Ensemble.__init__", lambda _, *more, **__: stop(*more))

    def run(line: str = "status") -> BadInput:
        error = CliRunner().invoke(zkprov, line.split()).exception
        assert isinstance(error, BadInput), error
        return error

    return run


@pytest.mark.programs
def test_suggested_commands_name_the_inventory_and_the_group(repository: Path, write, failure) -> None:
    write("[defaults]\ninventory = missing,hosts.ini\n", "repository/ansible.cfg")
    assert failure().remedy == f"zkprov check -i {repository}/hosts.ini -E zookeeper"


@pytest.mark.programs
def test_the_only_group_is_not_taken_without_evidence(repository: Path, write, failure) -> None:
    write("[web]\nweb1\nweb2\nweb3\n", "repository/hosts.ini")
    assert "nothing shows that web is an ensemble" in str(failure())


@pytest.mark.programs
def test_zkprovs_own_settings_come_first(write, failure, monkeypatch: pytest.MonkeyPatch) -> None:
    own = write("[own]\nzk1\n", "own.ini")
    with monkeypatch.context() as patch:
        patch.setenv("ZKPROV_INVENTORY", own)
        assert str(failure()) == f"{own} own"
    monkeypatch.setenv("ZKPROV_CONFIG", write(f'inventory = "{own}"\n', "zkprov.toml"))
    assert str(failure()) == f"{own} own"


@pytest.fixture
def lab(write, monkeypatch: pytest.MonkeyPatch):
    """Creates a lab, and returns its inventory."""

    def create(name: str = "drill", *, is_running: bool = True) -> str:
        path = write(f"[{name}]\nzk1\n", str(labs_home() / name / INVENTORY_FILE))
        monkeypatch.setattr("zkprov.lab.fleet.running_labs", lambda: {name: path} if is_running else {})
        return path

    return create


@pytest.mark.guard
@pytest.mark.programs
@pytest.mark.parametrize("is_running", [True, False])
def test_no_command_chooses_between_a_lab_and_ansibles_ensemble(repository: Path, lab, failure, is_running) -> None:
    of_lab = lab(is_running=is_running)
    looks = ("status", "check", "status --all", "connect-string", "plan restart", "backup fetch .")
    for line in (*looks, "backup create", "backup verify", "restart --yes", "restart --all --yes", "resume"):
        error = failure(line)
        assert isinstance(error, NoEnsemble), line
        assert f"-i {of_lab}" in error.remedy and f"-i {repository}/hosts.ini" in error.remedy, line
    assert str(failure(f"status -i {of_lab}")) == str(failure("status -E drill")) == f"{of_lab} drill"
    assert str(failure("status -E zookeeper")) == f"{repository}/hosts.ini zookeeper"


@pytest.mark.programs
@pytest.mark.parametrize(
    ("hosts", "name", "line", "is_refused"),
    [
        ("[web]\nweb1\n[db]\ndb1\n", "lab", "status", False),
        (None, "lab", "status", False),
        ("[web]\nweb1\n[kafka]\nk1 zkprov_heap=1g\n", "lab", "status", True),
        ("[web\n", "lab", "status", True),
        ("[kafka]\nk1\n", "kafka", "status -E kafka", True),
    ],
)
def test_a_running_lab_is_used_unless_ansible_may_have_an_ensemble(lab, failure, hosts, name, line, is_refused) -> None:
    Path("hosts.ini").unlink() if hosts is None else Path("hosts.ini").write_text(hosts)
    of_lab = lab(name)
    error = failure(line)
    assert isinstance(error, NoEnsemble) if is_refused else str(error) == f"{of_lab} {name}"


@pytest.mark.programs
def test_a_look_at_the_configured_inventory_mentions_the_lab(write, lab, failure, monkeypatch) -> None:
    monkeypatch.setenv("ZKPROV_CONFIG", write('inventory = "repository/hosts.ini"\n', "zkprov.toml"))
    assert "lab" not in CliRunner().invoke(zkprov, ["status"]).stderr
    lab()
    assert CliRunner().invoke(zkprov, ["status"]).stderr.count("a lab is running") == 1
    assert str(failure()).endswith("hosts.ini zookeeper")


def test_an_ignored_file_is_explained(repository: Path, failure) -> None:
    repository.chmod(0o777)
    assert failure().remedy.startswith("chmod o-w .")


@pytest.mark.parametrize(
    ("text", "told"),
    [
        ("[defaults]\ninventory = gone\n", "gone: there is no such inventory"),
        ("inventory = hosts.ini\n", "ansible.cfg:1: Ansible cannot read this line"),
        ("[defaults]\nc4nary\n", "ansible.cfg:2: Ansible cannot read this line"),
        ("[defaults]\nforks = 1\nforks = 2\n", "ansible.cfg:3: Ansible cannot read this line"),
    ],
)
def test_a_fault_in_the_settings_is_named(write, failure, text: str, told: str) -> None:
    write(text, "repository/ansible.cfg")
    assert str(failure()).endswith(told)
