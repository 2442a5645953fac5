"""Which commands the pipelines of examples/ run, and on which plan. A shell script takes the place of zkprov."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.pipelines.github import FORK, Github, WorkflowRun
from tests.support.pipelines.gitlab import Gitlab
from tests.support.pipelines.gitlab_api import serving_api
from tests.support.pipelines.repository import Repository, git
from tests.support.pipelines.service import Pipeline, Service, Team

pytestmark = pytest.mark.programs

ZKPROV = """#!/bin/sh
wanted=$(cat inventory/hosts)
echo "zkprov $1 for $wanted;" >&2
[ -z "$ZKPROV_FORMER_SUPER_PASSWORD" ] || echo "$1 has the former password;" >&2
[ "$1" != resume ] || echo "with $* and the hook $(cat hooks/before-remove);" >&2
case "$1 $wanted" in
  "plan in sync") echo "in sync" ;;
  "$1 $1 fails") echo Refused; exit 3 ;;
  plan*) echo "{\\"plan\\": {\\"id\\": \\"id-$$\\"}}" | tee plan.json ;;
  "apply slow")
    trap 'trap "" INT TERM; echo Stopped; exit 7' INT TERM
    echo waiting
    while :; do sleep 0.1 || true; done ;;
  show*|apply*) cat "$2" ;;
  report*) mkdir -p run/plays; cd run; touch report.html journal.db journal.db-wal journal.db.key plays/secret ;;
esac
"""


@pytest.fixture
def team(tmp_path: Path) -> Team:
    return Team(tmp_path / "jobs", Repository(tmp_path / "repository"), zkprov=ZKPROV)


@pytest.fixture(params=["github", "gitlab"])
def service(request: pytest.FixtureRequest, team: Team) -> Iterator[Service]:
    with serving_api() as api:
        yield Github(team) if request.param == "github" else Gitlab(team, api)


def propose(team: Team, wanted: str) -> str:
    return team.repository.propose({"inventory/hosts": wanted})


def review_and_merge(service: Service, wanted: str) -> Pipeline:
    commit = propose(service.team, wanted)
    (job,) = service.open_request(commit)
    job.expect(0)
    return service.merge(commit)


def shown_plan(pipeline: Pipeline) -> str:
    return pipeline.plan.expect(0).artifacts["plan.json"].decode().strip()


def test_the_plan_of_the_comment_is_shown_again_and_applied(service: Service) -> None:
    pipeline = review_and_merge(service, "five")
    (comment,) = service.comments
    assert "zkprov plan" not in pipeline.plan.expect(0, comment.strip()).log
    assert "zkprov plan" not in service.apply(pipeline).expect(0, "zkprov apply", comment.strip()).log


def test_a_fork_gets_no_job_and_is_planned_after_the_merge(service: Service, team: Team) -> None:
    commit = propose(team, "five")
    assert service.open_request(commit, from_fork=True) == []
    pipeline = service.merge(commit)
    pipeline.plan.expect(0, "zkprov plan for five;")
    service.apply(pipeline).expect(0, shown_plan(pipeline))


def test_github_takes_no_plan_that_a_fork_has_uploaded(team: Team) -> None:
    github = Github(team)
    commit = propose(team, "five")
    github.open_request(commit)
    name = "plan-" + git(team.repository.folder, "rev-parse", f"{commit}:inventory")
    github.upload(WorkflowRun(next(team.numbers), "pull_request", commit, FORK), name, {"plan.json": b"of the fork"})
    assert shown_plan(github.merge(commit)) == github.comments[0].strip()


def test_a_merge_that_combines_two_changes_gets_a_new_plan(service: Service, team: Team) -> None:
    commit = propose(team, "five")
    service.open_request(commit)
    team.repository.merge(team.repository.propose({"inventory/group_vars/all.yml": "another change"}))
    assert shown_plan(service.merge(commit)) != service.comments[0].strip()


def test_a_manual_start_makes_a_new_plan(service: Service) -> None:
    stale = review_and_merge(service, "five")
    again = service.plan_again()
    assert shown_plan(again) != shown_plan(stale)
    service.apply(again).expect(0, shown_plan(again))


def test_a_rotation_needs_only_a_second_secret(service: Service, team: Team) -> None:
    assert "former password" not in review_and_merge(service, "five").plan.expect(0).log
    team.former_password = "c4nary"
    pipeline = service.plan_again()
    pipeline.plan.expect(0, "plan has the former password;")
    service.apply(pipeline).expect(0, "apply has the former password;")
    service.resume(pipeline).expect(0, "resume has the former password;")


def test_nothing_is_applied_without_a_difference(service: Service) -> None:
    pipeline = review_and_merge(service, "in sync")
    assert service.comments == ["in sync\n"]
    job = service.approve(pipeline)
    assert job is None or "zkprov apply" not in job.expect(0).log


def test_a_refusal_is_a_comment_and_fails_the_job(service: Service, team: Team) -> None:
    commit = propose(team, "plan fails")
    service.open_request(commit)[0].expect(3)
    assert service.comments == ["Refused\n"]
    pipeline = service.merge(commit)
    assert pipeline.plan.code == 3 and service.approve(pipeline) is None
    service.run_nightly().expect(3)


@pytest.mark.parametrize("command", ["apply", "resume", "abort"])
def test_a_failed_change_fails_its_job_and_keeps_only_journal_and_report(service: Service, command: str) -> None:
    job = getattr(service, command)(review_and_merge(service, f"{command} fails"))
    assert set(job.expect(3).artifacts) == {"run/journal.db", "run/journal.db-wal", "run/report.html"}


def test_a_missing_report_does_not_fail_the_job(service: Service) -> None:
    service.apply(review_and_merge(service, "report fails")).expect(0, "Refused")


def test_cancelling_stops_zkprov_and_keeps_its_report(service: Service, team: Team) -> None:
    job = service.apply(review_and_merge(service, "slow"), cancel=lambda: "waiting" in team.jobs[-1].log)
    assert "run/report.html" in job.expect(7, "Stopped").artifacts


def test_apply_reads_the_newest_inventory_and_resume_that_of_the_run(service: Service) -> None:
    pipeline = review_and_merge(service, "five")
    review_and_merge(service, "seven")
    service.apply(pipeline).expect(0, "zkprov apply for seven;")
    service.resume(pipeline).expect(0, "zkprov resume for five;")


def test_a_stopped_run_continues_with_a_hook_that_was_merged_afterwards(service: Service, team: Team) -> None:
    service.apply(review_and_merge(service, "five")).expect(0)
    team.repository.merge(team.repository.propose({"hooks/before-remove": "corrected"}))
    assert "--accept" not in service.resume_newest().expect(0, "the hook corrected;").log


def test_a_stopped_run_continues_without_its_stranded_clients(service: Service) -> None:
    job = service.cut_off_clients(review_and_merge(service, "five"))
    assert "run/report.html" in job.expect(0, "with resume --accept stranded-clients").artifacts


def test_a_missing_ssh_key_is_named_before_zkprov_runs(service: Service, team: Team) -> None:
    team.ssh_key = ""
    (job,) = service.open_request(propose(team, "five"))
    assert job.code and "is missing" in job.log and "zkprov plan" not in job.log
