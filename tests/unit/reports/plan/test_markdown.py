"""A plan as a comment on a pull request, and its summary in other reports."""

from __future__ import annotations

import re

import pytest
from markdown_it import MarkdownIt
from msgspec.structs import replace

from tests.support.plans import plan
from zkprov.model.rules import Rule
from zkprov.model.waits import Wait
from zkprov.plan.difference import Difference
from zkprov.plan.forecast import Forecast
from zkprov.plan.plan import HostChange, Plan
from zkprov.plan.refusal import Refusal
from zkprov.reports.ci.account import CiAccount
from zkprov.reports.ci.github import summary
from zkprov.reports.plan.markdown import plan_markdown, refusal_markdown
from zkprov.reports.plan.summary import summary_lines

GITHUB_LIMIT = 65_536
OWN_TAGS = {"h3", "p", "pre", "code", "ul", "li", "strong", "details", "summary"}
TABLE_TAGS = {"table", "thead", "tbody", "tr", "th", "td"}
TEXTS = [
    "```\n# heading",
    "````` [link](https://example.org) ![](x)",
    "</details><img src=x>",
    "a\n/merge",
    "\x1b[2J\r\u202e",
    "a | b",
    "@team",
]


def plan_with(text: str, times: int = 1) -> Plan:
    """A plan with this text wherever a file or the ledger can have any, and `times` as many lines."""
    steps = [replace(plan().steps[0], number=number, host=text) for number in range(1, times + 1)]
    return plan(
        ensemble=text,
        made_by=text,
        zkprov=text,
        steps=tuple(steps),
        differences=tuple(Difference("~", f"{number}{text}", text, "", (text[:300],)) for number in range(times)),
        notes=(text,) * times,
        warnings=(text + "!",) * times,
        waits=(Wait(1.0, text, text),) * times,
        on_hosts=(HostChange(text, text, (text,)),) * times,
    )


def tags_in(markdown: str) -> set[str]:
    html = MarkdownIt("commonmark").enable(["table", "strikethrough"]).render(markdown)
    return set(re.findall(r"<(\w+)", html))


def test_a_plan_has_its_differences_its_forecast_and_its_steps() -> None:
    shown = plan_markdown(plan(notes=("a note",)))
    assert shown.startswith(
        "### Plan for kafka: add zk4\n\n```diff\n+ member zk4: voter, id 4, at zk4:2888:3888;2181\n```\n"
    )
    assert "- **waits:** 30 s to see that the ensemble is stable\n" in shown
    assert "- **weakest:** the ensemble tolerates no failure during step 3 (make zk4 a voter)\n" in shown
    assert "| 3 | make zk4 a voter | {1,2,3,4} | one quorum | 1 failure |\n" in shown
    assert "- **note:** a note\n" in shown


@pytest.mark.parametrize("text", TEXTS)
def test_any_text_of_a_plan_stays_text(text: str) -> None:
    shown = plan_markdown(plan_with(text))
    assert tags_in(shown) == OWN_TAGS | TABLE_TAGS
    assert shown.count("\n### ") == 0 and "\n/" not in shown
    assert shown.replace("\n", "").isprintable()
    assert all(line.isprintable() for line in summary_lines(plan_with(text)))


@pytest.mark.parametrize("text", TEXTS)
def test_any_text_of_a_refusal_stays_text(text: str) -> None:
    shown = refusal_markdown(Refusal(Rule.SPARE_VOTER, text, (text,), (("zkprov status", text),)))
    assert tags_in(shown) == {"h3", "p", "pre", "code"}
    assert shown.startswith("### Refused (R4): ")


def test_a_name_after_an_at_sign_notifies_no_user() -> None:
    shown = plan_markdown(plan(notes=("ask @team",)))
    assert "ask \\@&#8203;team" in shown and "you\\@here" in shown


@pytest.mark.slow
@pytest.mark.parametrize("text", ["x" * 40, "`" * 190, "*" * 600, " @a" * 200], ids=["x", "`", "*", "@"])
def test_a_huge_plan_fits_into_a_comment_and_says_what_is_left_out(text: str) -> None:
    shown = plan_markdown(plan_with(text, times=400))
    assert len(shown) < GITHUB_LIMIT
    assert "more differences" in shown and "more rows" in shown and "more lines" in shown
    assert "**weakest:**" in shown
    assert len(refusal_markdown(Refusal(Rule.NONE, text, (text,) * 800))) < GITHUB_LIMIT


def test_numbers_out_of_range_are_shown() -> None:
    forecast = Forecast(1e308, 1e308, -1, -(10**18), (77,), None)
    assert "takes    about" in "\n".join(summary_lines(plan(forecast=forecast)))
    assert "made by" in plan_markdown(plan(made_at=1e308, forecast=forecast))


def test_the_summary_of_a_job_has_the_differences() -> None:
    account = CiAccount("zkprov plan add-node")
    account.planned(plan())
    assert "```diff\n+ member zk4: voter" in summary(account)


def test_the_summary_of_a_job_says_that_the_ensemble_is_in_sync() -> None:
    account = CiAccount("zkprov plan sync")
    account.found_unchanged("kafka", "in sync")
    assert summary(account) == "### zkprov plan sync kafka\n\n**done** (exit 0): in sync\n\n"
