"""A second `-i` adds to the first, for every command and for the playbooks."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator
from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from tests.support.advice import suggested
from tests.support.inventories import own_cache, refused, write
from zkprov.cli import zkprov
from zkprov.cli.options.slips import ONE_VALUE
from zkprov.hosts.ssh.playbooks import Plays
from zkprov.inventory.read import read_inventory
from zkprov.model.errors import BadInput

__all__ = ["own_cache", "write"]


@pytest.fixture
def sources(write) -> str:
    write("[zk]\nzk1 ansible_connection=local zkprov_heap=1g\n", "a/hosts.ini")
    write("zkprov_release: 3.9.5\nzkprov_unit: first\n", "a/group_vars/zk.yml")
    write("zk:\n  hosts:\n    zk1: {zkprov_heap: 2g}\n    zk2:\n", "b/hosts.yml")
    write("zkprov_unit: second\n", "b/group_vars/zk.yml")
    return "a/hosts.ini,b/hosts.yml"


def options_of(command: click.Command) -> Iterator[click.Parameter]:
    yield from command.params
    if isinstance(command, click.Group):
        ctx = click.Context(command)
        for name in command.list_commands(ctx):
            below = command.get_command(ctx, name)
            yield from options_of(below) if below else ()


@pytest.mark.programs
def test_the_later_source_counts(sources: str) -> None:
    one, two = read_inventory(sources).hosts
    assert (one.name, one.connection, one.heap, one.unit) == ("zk1", "local", "2g", "second")
    assert (two.name, two.release) == ("zk2", "3.9.5")


@pytest.mark.programs
def test_a_playbook_gets_all_sources(sources: str, write, tmp_path: Path) -> None:
    playbook = """
        - hosts: all
          gather_facts: false
          tasks:
            - ansible.builtin.set_fact: {zkprov_result: {seen: "{{ zkprov_release }} {{ zkprov_unit }}"}}
    """
    write(textwrap.dedent(playbook), "own/look.yml")
    plays = Plays(sources, playbooks=tmp_path / "own", artifacts=tmp_path / "artifacts")
    assert plays.play("look", "zk1").facts == {"seen": "3.9.5 second"}


@pytest.mark.programs
def test_a_source_that_ansible_skips_is_an_error(sources: str, write) -> None:
    write("zk:\n  hosts: [\n", "b/more.yml")
    assert str(refused("a/hosts.ini,b")).startswith("b/more.yml:2: not YAML")


def test_a_missing_source_is_named(sources: str) -> None:
    assert str(refused(f"{sources},c.yml")) == "c.yml: there is no such inventory"


def test_every_command_may_repeat_inventory_and_connect() -> None:
    options = [option for option in options_of(zkprov) if option.name in ("inventory", "connect")]
    assert len(options) > 40 and all(option.multiple for option in options)


def test_no_repeatable_option_is_refused_as_repeated() -> None:
    single = {name for option in options_of(zkprov) if not option.multiple for name in option.opts}
    assert ONE_VALUE.keys() <= single
    twice = ["--kind", "set", "--kind", "create"]
    assert "takes one value" in CliRunner().invoke(zkprov, ["history", *twice]).output
    assert "takes one value" not in CliRunner().invoke(zkprov, ["salvage", "show", "nothing", *twice]).output


@pytest.mark.parametrize("command", [["status", "--all"], ["plan", "restart"]])
def test_the_sources_keep_their_order(command: list[str], monkeypatch: pytest.MonkeyPatch) -> None:
    def stop(path: str, *_: object, **__: object) -> None:
        raise BadInput(path, remedy=suggested("zkprov check"))

    monkeypatch.setattr("zkprov.inventory.read.listing", stop)
    monkeypatch.setattr("zkprov.inventory.fleet.listing", stop)
    problem = CliRunner().invoke(zkprov, ["-i", "a", *command, "-i", "b c", "--inventory=d"]).exception
    assert isinstance(problem, BadInput)
    assert (str(problem), problem.remedy) == ("a,b c,d", "zkprov check -i a -i 'b c' -i d")


@pytest.mark.parametrize(
    "words",
    [
        "status -E a -Eb",
        "-E a --ensemble=b status",
        "status --limit a --limit b",
        "grant --to sasl:a --to sasl:b",
        "restart --playbooks . --playbooks ..",
    ],
)
def test_a_second_value_is_not_dropped_silently(words: str) -> None:
    done = CliRunner().invoke(zkprov, words.split())
    assert done.exit_code == 2 and "takes one value, but has two" in done.output


@pytest.mark.programs
def test_a_plugin_is_found_by_its_name_from_before_collections(write, tmp_path: Path, monkeypatch) -> None:
    plugin = """
        from ansible.plugins.inventory import BaseInventoryPlugin

        class InventoryModule(BaseInventoryPlugin):
            NAME = "amazon.aws.aws_ec2"

            def parse(self, inventory, loader, path, cache=True):
                inventory.add_host("from-plugin", inventory.add_group("zk"))
    """
    write(textwrap.dedent(plugin), "collections/ansible_collections/amazon/aws/plugins/inventory/aws_ec2.py")
    write("plugin: aws_ec2\n", "cloud.yml")
    monkeypatch.setenv("ANSIBLE_COLLECTIONS_PATH", str(tmp_path / "collections"))
    assert [host.name for host in read_inventory("cloud.yml").hosts] == ["from-plugin"]
