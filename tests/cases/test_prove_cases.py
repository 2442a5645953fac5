"""What `zkprov prove DIR` prints, in full, for folders that are written out file by file; and how it exits.

A line of a case is a server's folder: `zk1 1 {1,2,3}` (its id, and the list in its zoo.cfg). A list may have observers
(`+4o`), groups (`{1,2|3,4}`), weights (`*5:2`) and a version (`@500000003`): then it lies in a dynamic file. More words: `next LIST`,
`empty` (a `version-2` with nothing in it), `initialize`, any `key=value` of zoo.cfg, `-myid` and the like (without that file),
`FILE:TEXT` (a file with that text instead). The last line is the command.
"""

from __future__ import annotations

import re
import shlex
from pathlib import Path

import pytest
from click.testing import CliRunner

from tests.cases.cases import check
from zkprov.cli.inspect.prove import prove
from zkprov.model.errors import ZkprovError

FILES = sorted((Path(__file__).parent / "prove").glob("*.txt"))
LIST = re.compile(r"\{(?P<voters>[\d,|]*)\}(?P<observers>(\+\d+o)*)(?P<weights>(\*\d+:\d+)*)(@(?P<version>[0-9a-f]+))?")


def lines_of(text: str) -> tuple[list[str], str | None]:
    """(lines of the list, version or None)."""
    found = LIST.fullmatch(text)
    assert found, text
    groups = [[int(i) for i in g.split(",") if i] for g in found["voters"].split("|")]
    voters = sorted(i for g in groups for i in g)
    observers = [int(i) for i in re.findall(r"\+(\d+)o", found["observers"])]
    lines = [f"server.{i}=zk{i}:2888:3888:participant;2181" for i in voters]
    lines += [f"server.{i}=zk{i}:2888:3888:observer;2181" for i in observers]
    if len(groups) > 1:
        lines += [f"group.{n}={':'.join(map(str, g))}" for n, g in enumerate(groups, 1)]
    lines += [f"weight.{i}={w}" for i, w in re.findall(r"\*(\d+):(\d+)", found["weights"])]
    return lines, found["version"]


class ServerFolder:
    """The folder that one line of a case describes."""

    def __init__(self, words: list[str]) -> None:
        self.settings = {"tickTime": "2000", "initLimit": "10", "syncLimit": "5", "dataDir": "/var/lib/zookeeper"}
        self.static_lines: list[str] = []
        self.files: dict[str, str] = {}
        self.omitted: list[str] = []
        self.has_empty_data = False
        while words:
            self._read_next(words)

    def _read_next(self, words: list[str]) -> None:
        word = words.pop(0)
        if word.isdecimal():
            self.files["myid"] = word + "\n"
        elif word == "next":
            lines, version = lines_of(words.pop(0))
            self.files["zoo.cfg.dynamic.next"] = "\n".join([*lines, f"version={version}"]) + "\n"
        elif word == "empty":
            self.has_empty_data = True
        elif word == "initialize":
            self.files["initialize"] = ""
        elif word.startswith("{"):
            self._set_configuration(word)
        elif word.startswith("-"):
            self.omitted.append(word[1:])
        elif ":" in word:
            file, _, text = word.partition(":")
            self.files[file] = text.replace("\\n", "\n")
        else:
            key, _, value = word.partition("=")
            self.settings[key] = value

    def _set_configuration(self, word: str) -> None:
        lines, version = lines_of(word)
        if version is None:
            self.static_lines = lines
            return
        self.settings["reconfigEnabled"] = "true"
        self.settings["dynamicConfigFile"] = f"/etc/zookeeper/zoo.cfg.dynamic.{version}"
        self.files[f"zoo.cfg.dynamic.{version}"] = "\n".join(lines) + "\n"

    def write(self, folder: Path) -> None:
        folder.mkdir()
        if self.has_empty_data:
            (folder / "version-2").mkdir()
        settings = [f"{key}={value}" for key, value in self.settings.items()]
        zoo_cfg = "\n".join([*settings, *self.static_lines]) + "\n"
        for file, text in {"zoo.cfg": zoo_cfg, **self.files}.items():
            if file not in self.omitted:
                (folder / file).write_text(text)


def write_server(root: Path, line: str) -> None:
    name, *words = shlex.split(line)
    ServerFolder(words).write(root / name)


@pytest.mark.parametrize("file", FILES, ids=lambda f: f.stem)
def test_the_output_of_prove_matches_the_case(file: Path, tmp_path: Path) -> None:
    number = 0

    def run(lines: tuple[str, ...]) -> str:
        nonlocal number
        number += 1
        root = tmp_path / str(number)
        root.mkdir()
        *servers, command = lines
        for line in servers:
            write_server(root, line)
        word, *options = shlex.split(command)
        assert word == "prove"
        result = CliRunner().invoke(prove, [str(root), *options])
        if isinstance(result.exception, ZkprovError):
            return f"exit {result.exception.exit_code}\n{result.exception}".replace(str(root), "DIR")
        assert result.exception is None or isinstance(result.exception, SystemExit), result.exception
        printed = re.sub('"took_s": [0-9.e-]+', '"took_s": 0', result.output.replace(str(root), "DIR"))
        return f"exit {result.exit_code}\n{printed}"

    check(file, run)


THREE = "\\n".join(["dataDir=/d", *lines_of("{1,2,3}")[0]])
SEVEN = "{1,2,3,4,5,6,7}"
UNREADABLE = {
    "a blank after a line": f"'zoo.cfg:{THREE} '",
    "a quoted value": f"'zoo.cfg:{THREE}\\nserver.4=\"zk4:2888:3888\"'",
    "an empty value": f"'zoo.cfg:{THREE}\\nserver.4='",
    "both kinds of configuration": f"'zoo.cfg:{THREE}\\ndynamicConfigFile=/x'",
    "no zoo.cfg": "-zoo.cfg",
    "two candidates for zoo.cfg": f"-zoo.cfg 'a.cfg:{THREE}' 'b.cfg:{THREE}'",
    "no dynamic file": "{1,2,3}@100000000 -zoo.cfg.dynamic.100000000",
    "a broken dynamic file": "{1,2,3}@100000000 zoo.cfg.dynamic.100000000:server.1=x",
    "an empty folder": "-zoo.cfg -myid",
    "files of other names": f"-zoo.cfg -myid 'zoo.cfg.txt:{THREE}'",
}


def exit_code_of(root: Path, *servers: str) -> int:
    for line in servers:
        write_server(root, line)
    return CliRunner().invoke(prove, [str(root)]).exit_code


@pytest.mark.parametrize("files", UNREADABLE.values(), ids=list(UNREADABLE))
@pytest.mark.parametrize(
    ("readable", "exit_code"),
    [
        pytest.param([f"zk{i} {i} {SEVEN}" for i in (4, 5, 6, 7)], 4, id="members"),
        pytest.param([f"zk{i} {i} {{4,5,6}}" for i in (4, 5, 6)], 4, id="not listed by the others"),
        pytest.param(["zk4 4 {4}", "zk5 5 {5}"], 3, id="two leaders without them"),
    ],
)
def test_unread_files_are_never_safe(tmp_path: Path, files: str, readable: list[str], exit_code: int) -> None:
    unread = [f"zk{i} {i} {files}" for i in (1, 2, 3)]
    assert exit_code_of(tmp_path, *unread, *readable) == exit_code


def test_an_observer_needs_its_files_too(tmp_path: Path) -> None:
    assert exit_code_of(tmp_path, *(f"zk{i} {i} {{1,2,3}}+4o" for i in (1, 2, 3))) == 4
    assert exit_code_of(tmp_path, "zk4 4 {1,2,3}+4o") == 0


def test_the_note_on_a_folder_of_no_server_leads_to_an_answer(tmp_path: Path) -> None:
    (tmp_path / "backups").mkdir()
    assert exit_code_of(tmp_path, *(f"zk{i} {i} {{1,2,3}}" for i in (1, 2, 3))) == 4
    assert "belongs to no server: backups" in " ".join(CliRunner().invoke(prove, [str(tmp_path)]).output.split())
    (tmp_path / "backups").rmdir()
    assert exit_code_of(tmp_path) == 0


def test_there_are_cases() -> None:
    assert len(FILES) >= 5
