"""What an approver must know about a plan, as plain lines."""

from __future__ import annotations

from zkprov.model.text.printable import printable
from zkprov.plan.difference import Difference
from zkprov.plan.plan import Plan


def summary_lines(plan: Plan) -> list[str]:
    """The plan's differences, its duration, its waits and its weakest moment. The lines are printable, and not wrapped."""
    return difference_lines(plan)


def difference_lines(plan: Plan) -> list[str]:
    """A printable line for each difference, which begins with its sign."""
    return [difference_line(difference) for difference in plan.differences]


def difference_line(difference: Difference) -> str:
    """Such as `~ zoo.cfg tickTime: 2000 → 3000 (on zk1, zk2)`."""
    line = f"{difference.sign} {difference.what}"
    if difference.sign == "~":
        line += f": {difference.old or '(empty)'} → {difference.new or '(empty)'}"
    elif value := difference.new or difference.old:
        line += f": {value}"
    if difference.hosts:
        line += f" (on {', '.join(difference.hosts)})"
    return printable(line)
