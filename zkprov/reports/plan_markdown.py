"""A plan as Markdown, for a comment on a pull request in GitHub or GitLab."""

from __future__ import annotations

from zkprov.plan.plan import Plan
from zkprov.reports.markdown import fenced
from zkprov.reports.plan_summary import summary_lines


def summary_markdown(plan: Plan) -> str:
    """The plan's differences, its duration, its waits and its weakest moment, without a heading."""
    return fenced(summary_lines(plan))
