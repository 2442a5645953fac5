"""The timer of a runbook sets the environment with which the runbook was checked."""

from __future__ import annotations

import re
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner

import zkprov
from tests.unit.runbooks.test_runs import PASS, WINDOW, steps
from zkprov.cli import zkprov as command
from zkprov.cli.runbook.verbs import verbs
from zkprov.model.errors import BadInput
from zkprov.model.inventory.hosts import Inventory
from zkprov.notify.authorities import BUNDLE_VARIABLES
from zkprov.runbooks.schedule import cron, systemd, timer_environment
from zkprov.system.subprocesses import ProgramResult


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

    def test_cron_gets_each_variable_on_a_line_that_it_can_read(self):
        given = {"ANSIBLE_CONFIG": self.VALUE, "PATH": "/p" * 450, "PYTHONPATH": "/p" * 500, "ANSIBLE_X": "'a' b"}
        environment = timer_environment(given, for_cron=True)
        *variables, job = cron(["zkprov"], "/", "me", "r", environment).splitlines()
        assert variables == [f"{name}={given[name]}" for name in ("ANSIBLE_CONFIG", "PATH")]
        assert environment.withheld == ("ANSIBLE_X", "PYTHONPATH") and "PATH" not in job
        with pytest.raises(BadInput, match="too long for cron"):
            cron(["zkprov", "ä" * 500], "/", "me", "r")

    def test_each_variable_that_zkprov_reads_is_kept(self):
        sources = [path for path in Path(zkprov.__file__).parent.rglob("*.py") if "remote" not in path.parts]
        read = {name for path in sources for name in re.findall(r'environ\.get\("(\w+)"', path.read_text())}
        of_session = {name for name in read if name.startswith(("GITHUB_", "GITLAB_", "KUBERNETES_", "TERM", "SHELL"))}
        needed = {*read, *BUNDLE_VARIABLES, "KRB5_CLIENT_KTNAME", "KRB5CCNAME", "KRB5_CONFIG"} - of_session
        assert set(timer_environment(dict.fromkeys(needed, "x")).plain) == needed

    def test_the_trial_differs_only_by_its_option(self):
        units = systemd("r", ["zkprov", "--scheduled"], "/srv", "me", timer_environment({"TZ": "UTC"}))
        assert units["zkprov-r.trial.service"] == units["zkprov-r.service"].replace(
            "--scheduled", "--scheduled --dry-run"
        )

    @pytest.mark.parametrize(
        ("folder", "mode", "warns"),
        [("/home/me/.local", "1", True), ("/home/me/.local", "0", False), ("/opt", "1", False)],
    )
    def test_selinux_and_a_program_in_a_home_folder(self, tmp_path, monkeypatch, folder, mode, warns):
        (tmp_path / "enforce").write_text(mode)
        (tmp_path / "zkprov").symlink_to(f"{folder}/pipx/venvs/zkprov/bin/zkprov")
        (tmp_path / "r.yml").write_text(steps(PASS, top=WINDOW.replace(";COUNT=3", "")))
        monkeypatch.setattr("zkprov.cli.runbook.timer.SELINUX_MODE", tmp_path / "enforce")
        monkeypatch.setattr(sys, "argv", [str(tmp_path / "zkprov")])
        monkeypatch.setattr("zkprov.cli.runbook.command.inventory_for", lambda *_: Inventory("kafka", "hosts", (), ""))
        done = CliRunner().invoke(command, ["runbook", "schedule", str(tmp_path / "r.yml")])
        assert (done.exit_code, "PIPX_HOME=/opt/pipx" in done.stderr) == (0, warns)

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
        done = CliRunner().invoke(command, ["runbook", "schedule", str(book)])
        line = cron(["zkprov"], "/", "me", "r-kafka", timer_environment(secrets))
        assert done.exit_code == 0 and "hunter2" not in done.output + line
        assert all(name in done.stderr for name in secrets)
        for_cron = CliRunner().invoke(command, ["runbook", "schedule", str(book), "--cron", "--user", "ops"])
        assert "owner ops" in for_cron.stderr and "hunter2" not in for_cron.output
        assert "EnvironmentFile=-/etc/zkprov/r-kafka.env" in done.stdout and ". /etc/zkprov/r-kafka.env" in line


@pytest.mark.parametrize(
    ("step", "top", "code", "text"),
    [
        ("probe: {command: ['false']}", "", 0, "has passed"),
        ("probe: {command: [no-such-probe]}", "", 4, "no-such-probe: not found"),
        ("wait: {for: 1s}", "notify: {command: [no-such-mailer]}", 4, "no-such-mailer: not found"),
        ("wait: {for: 1s}", "notify: {env: ZKPROV_NOTIFY}", 4, "ZKPROV_NOTIFY"),
        ("check: {}", "", 4, "no leader"),
        ("{check: {}, on_failure: continue}", "", 0, "has passed"),
        ("restart: {}", "", 4, "refused"),
        ("backup-verify: {}", "", 0, "has passed"),  # there may be no backup yet
        ("backup-fetch: {folder: fetched}", "", 0, "has passed"),
        ("backup-fetch: {folder: /proc/sys/fetched}", "", 4, "/proc/sys: cannot be written"),
    ],
)
def test_the_trial_fails_for_what_would_fail_in_the_window(tmp_path, monkeypatch, step, top, code, text):
    """tests/hosts/test_timer.py has the credentials and the rights."""
    book = tmp_path / "r.yml"
    book.write_text(f"runbook: r\n{WINDOW.replace(';COUNT=3', '')}{top}\nsteps:\n  - {step}\n")
    monkeypatch.setattr("zkprov.cli.runbook.command.inventory_for", lambda *_: Inventory("kafka", "hosts", (), ""))
    monkeypatch.setattr("zkprov.cli.runbook.run.run_child", lambda *_, **__: ProgramResult(4, messages="no leader"))
    monkeypatch.setattr("zkprov.cli.runbook.trial.missing_access", lambda *_: ())
    words = ["--journal", str(tmp_path / "journal.db"), "runbook", "run", str(book), "--scheduled", "--dry-run"]
    done = CliRunner().invoke(command, words, catch_exceptions=False)
    assert done.exit_code == code and text in done.output, done.output


def test_a_step_is_suggested_as_its_command() -> None:
    assert all(verb.suggested({}).words == verb.command for verb in verbs().values() if verb.command)
    restart = verbs()["restart"].suggested({"config": True, "reboot": False, "accept": ["next-start"]})
    assert sorted(restart.options) == [("accept", "next-start"), ("config", None)]
