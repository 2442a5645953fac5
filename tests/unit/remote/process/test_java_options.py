"""The options of a running Java, from all of their sources."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from zkprov.remote.process.java_options import started_options
from zkprov.remote.process.server_processes import MAIN_CLASS, ServerCommand, read_server_command

pytestmark = pytest.mark.programs

PROGRAM = ["-c", "print(flush=True); input()"]


@contextmanager
def server(folder: Path, *words: str, **variables: str) -> Iterator[ServerCommand]:
    command = [sys.executable, *PROGRAM, *words, MAIN_CLASS.decode(), "zoo.cfg"]
    with subprocess.Popen(command, cwd=folder, env=variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        try:
            yield read_server_command(process.pid)
        finally:
            process.kill()


def write(path: Path, text: str, ago_s: int = 60) -> None:
    path.write_text(text)
    os.utime(path, (time.time() - ago_s,) * 2)


def test_variables_and_files_count_in_the_order_of_java(tmp_path: Path) -> None:
    write(tmp_path / "relative", """# it's mine\n-Dd="4 # four" '-De=5' # -Dx=0\n""")
    write(tmp_path / "of-vm", "-Df=6")
    variables = {"JAVA_TOOL_OPTIONS": "-Da=1 '-Db=2 2'", "JDK_JAVA_OPTIONS": "-Dc=3", "_JAVA_OPTIONS": "-Dg=7"}
    with server(tmp_path, "@relative", f"-XX:VMOptionsFile={tmp_path}/of-vm", **variables) as running:
        options = started_options(running)
        assert "@relative" in started_options(running, reads_files=False)
    assert options == ["-Da=1", "-Db=2 2", "-Dc=3", *PROGRAM, "-Dd=4 # four", "-De=5", "-Df=6", "-Dg=7"]


def test_a_source_that_cannot_be_read_remains(tmp_path: Path) -> None:
    write(tmp_path / "edited", "-Da=1", ago_s=-60)
    write(tmp_path / "escapes", '-Da="1\\n2"')
    with server(tmp_path, "@edited", "@escapes", "@gone") as running:
        assert started_options(running) == [*PROGRAM, "@edited", "@escapes", "@gone"]
    assert started_options(running)[-1] == f"@/proc/{running.pid}/environ"
