"""Finds runs in a journal, for `zkprov history`."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime, timedelta

from zkprov.engine.journal.store import Journal, Run
from zkprov.model.exit_codes import ExitCode
from zkprov.model.text.durations import with_units_s
from zkprov.plan.run_state import State

REFUSED = "refused"
"""The outcome of a run that a rule or a danger stopped (exit 3), whatever its state is."""
OUTCOMES = (*(str(state) for state in State), REFUSED)
DATE = re.compile(r"\d{4}-?\d{2}-?\d{2}|\d{4}-?W\d{2}(?:-?\d)?")


def find_runs(  # noqa: PLR0913 - one keyword for each filter of `zkprov history`
    journal: Journal,
    ensemble: str | None = None,
    *,
    kinds: Sequence[str] = (),
    since: float | None = None,
    until: float | None = None,
    outcome: str | None = None,
    limit: int | None = None,
) -> Iterator[Run]:
    """Like `Journal.each`. `outcome`: one of `OUTCOMES`."""
    refused = outcome == REFUSED
    states = (State(outcome),) if outcome and not refused else tuple(State)
    code = ExitCode.UNSAFE if refused else None
    return journal.iter_runs(ensemble, states, kinds=kinds, since=since, until=until, limit=limit, exit_code=code)


def parse_time(text: str, now: float, *, end: bool = False) -> float:
    """Seconds since 1970 of a date, a date and time (UTC by default), or an age such as `7d` or `12h`.

    `end`: return the end of a date, not its beginning

    Raises `ValueError`.
    """
    text = text.strip()
    with contextlib.suppress(ValueError):
        return now - with_units_s(text)
    moment = datetime.fromisoformat(text)
    try:
        if end and DATE.fullmatch(text):
            moment += timedelta(days=1)
        if moment.tzinfo is None:
            moment = moment.replace(tzinfo=UTC)
        return moment.timestamp()
    except OverflowError as error:
        raise ValueError(str(error)) from None
