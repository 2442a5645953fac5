"""A signal before anything was begun: exit 7 and one line, wherever Python is just then."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time

import pytest

from tests.pace import patient
from tests.signals import hears

BOTH = pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM], ids=["int", "term"])
STOPPED = (7, "", "stopped; nothing was changed\n")


def ended(command: subprocess.Popen[str]) -> tuple[int, str, str]:
    out, err = command.communicate(timeout=patient(20))
    return command.returncode, out, err


@BOTH
def test_while_the_command_is_still_being_imported(number: signal.Signals) -> None:
    """A module that the command line needs never comes to an end of its import."""
    code = (
        "import sys, time\n"
        "class Slow:\n"
        "    def find_spec(self, name, *_):\n"
        "        if name == 'click': time.sleep(60)\n"
        "sys.meta_path.insert(0, Slow())\n"
        "from zkprov.__main__ import main; main()"
    )
    command = subprocess.Popen([sys.executable, "-c", code], stdout=-1, stderr=-1, text=True)
    while not hears(command.pid, signal.SIGTERM):
        time.sleep(0.005)
    command.send_signal(number)
    assert ended(command) == STOPPED


@BOTH
def test_in_the_midst_of_a_finalizer(number: signal.Signals) -> None:
    """Python prints what is raised there, and goes on: into a change that somebody had just stopped."""
    code = (
        "import os, time, zkprov.cli as cli\n"
        "class Dying:\n"
        "    def __del__(self):\n"
        f"        os.kill(os.getpid(), {int(number)}); time.sleep(1)\n"
        "def command(**_):\n"
        "    Dying(); time.sleep(15); print('it went on')\n"
        "cli.zkprov.main = command\n"
        "cli.main()"
    )
    command = subprocess.Popen([sys.executable, "-c", code], stdout=-1, stderr=-1, text=True)
    assert ended(command) == STOPPED


def test_what_else_a_finalizer_raises_is_not_shown() -> None:
    code = (
        "import zkprov.cli as cli\n"
        "class Dying:\n"
        "    def __del__(self): raise ValueError\n"
        "cli.zkprov.main = lambda **_: Dying() and None\n"
        "cli.main()"
    )
    assert ended(subprocess.Popen([sys.executable, "-c", code], stdout=-1, stderr=-1, text=True)) == (0, "", "")


@pytest.mark.parametrize(
    ("words", "said"),
    [
        ("lab demo", "stopped; all servers of the tour were removed\n"),
        ("lab up", "stopped; the lab may be incomplete\nnext   zkprov lab down\n"),
        ("lab up --name x", "stopped; the lab may be incomplete\nnext   zkprov lab down --name x\n"),
    ],
)
def test_a_lab_that_was_changed_already(tmp_path, words, said):
    code = (
        "import os, signal, sys, time, zkprov.cli as cli, zkprov.cli.lab.demo as demo, zkprov.lab.asked as asked\n"
        "def stopped(*_, **__): os.kill(os.getpid(), signal.SIGINT); time.sleep(60)\n"
        "demo._tour = asked.make_or_open = stopped\n"
        f"sys.argv = {['zkprov', *words.split()]}\n"
        "cli.main()"
    )
    environment = {**os.environ, "XDG_STATE_HOME": str(tmp_path)}
    command = subprocess.Popen([sys.executable, "-c", code], stdout=-1, stderr=-1, text=True, env=environment)
    code, _, err = ended(command)
    assert (code, err.lstrip("\n")) == (7, said)
