"""The timer of a runbook sets the environment with which the runbook was checked."""

from __future__ import annotations

import re
import subprocess
import sys

import pytest
from click.testing import CliRunner

from tests.unit.runbooks.test_runs import PASS, WINDOW, steps
from zkprov.cli import zkprov as command
from zkprov.model.inventory.hosts import Inventory
from zkprov.runbooks.schedule import cron, systemd, timer_environment


class TestTimer:
    VALUE = '/a b/100%/$HOME/it\'s "q"\\n x'

    def test_the_systemd_unit_keeps_the_environment(self):
        given = {
            "ANSIBLE_CONFIG": self.VALUE,
            "XDG_STATE_HOME": "/s",
            "EDITOR": "vi",
            "ANSIBLE_VAULT_PASSWORD_FILE": "/v",
        }
        service = systemd("r-k", ["zkprov"], "/", "me", timer_environment(given))["zkprov-r-k.service"]
        lines = [line.removeprefix("Environment=") for line in service.splitlines() if line.startswith("Environment=")]
        # systemd.syntax(7): quotes around the whole, backslashes as in C, %% for %; systemd.exec(5): $ means nothing
        read = [re.sub(r"\\(.)", r"\1", line[1:-1]).replace("%%", "%") for line in lines]
        assert dict(one.split("=", 1) for one in read) == {k: v for k, v in given.items() if k != "EDITOR"}

    @pytest.mark.programs
    def test_the_cron_line_keeps_the_environment(self, tmp_path):
        show = [sys.executable, "-c", "import os; print(os.environ['ANSIBLE_CONFIG'], end='')"]
        line = cron(show, str(tmp_path), "me", "r", timer_environment({"ANSIBLE_CONFIG": self.VALUE}))
        command = line.split(" me ", 1)[1].replace("\\%", "%")  # as crontab(5) has it
        assert subprocess.run(["sh", "-c", command], capture_output=True, text=True, check=True).stdout == self.VALUE

    def test_secrets_are_named_and_not_printed(self, tmp_path, monkeypatch):
        secrets = {
            "ZKPROV_SUPER_PASSWORD": "hunter2",
            "ZKPROV_NOTIFY": "https://h/hunter2",
            "AWS_SECRET_ACCESS_KEY": "hunter2",
            "https_proxy": "http://me:hunter2@proxy",
            "ANSIBLE_X": "two\nlines hunter2",
        }
        for name, value in secrets.items():
            monkeypatch.setenv(name, value)
        book = tmp_path / "r.yml"
        read = Inventory("kafka", "hosts", (), "")
        book.write_text(steps(PASS, top=WINDOW.replace(";COUNT=3", "")))
        monkeypatch.setattr("zkprov.cli.runbook.command.inventory_for", lambda *_: read)
        done = CliRunner().invoke(command, ["runbook", "schedule", str(book), "--print"])
        line = cron(["zkprov"], "/", "me", "r-kafka", timer_environment(secrets))
        assert done.exit_code == 0 and "hunter2" not in done.output + line
        assert all(name in done.stderr for name in secrets)
        assert "EnvironmentFile=-/etc/zkprov/r-kafka.env" in done.stdout and ". /etc/zkprov/r-kafka.env" in line
