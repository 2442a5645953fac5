"""The operator's hooks are checked and named while a change is planned."""

from __future__ import annotations

import shlex

import pytest

from tests.unit.plan.test_time_window import ROLL
from zkprov.model.errors import BadInput
from zkprov.operations.hook_checks import check_hooks


def test_a_hook_that_is_not_executable_is_refused(tmp_path):
    hook = tmp_path / "before-restart"
    hook.write_text("#!/bin/sh\n")
    with pytest.raises(BadInput, match="not executable") as caught:
        check_hooks(tmp_path, ROLL)
    assert shlex.split(caught.value.remedy) == ["chmod", "+x", str(hook)]
    hook.chmod(0o755)
    (tmp_path / "after-restart.yml").touch()
    assert check_hooks(tmp_path, ROLL).notes[-1] == f"hooks in {tmp_path}: before-restart, after-restart.yml"


def test_other_files_and_hooks_of_other_steps_are_no_obstacle(tmp_path):
    (tmp_path / "before-you-begin").touch()
    assert check_hooks(tmp_path, ROLL) == ROLL
    (tmp_path / "before-promote").touch()
    assert check_hooks(tmp_path, ROLL).steps == ROLL.steps


def test_files_that_never_run_get_a_warning(tmp_path) -> None:
    for name in (
        "retire.yml",
        "preflight.yml",
        "start.yaml",
        "before-restrat.yml",
        "after-stop.sh",
        "stop.yml",
        "vars.yml",
    ):
        (tmp_path / name).touch()
    ignored = "after-stop.sh, before-restrat.yml, preflight.yml, retire.yml, start.yaml"
    assert check_hooks(tmp_path, ROLL).notes[-1].startswith(f"warning: zkprov never runs {ignored} in")
