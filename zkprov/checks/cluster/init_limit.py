"""How long a server waits for a new leader, and a leader for a sync: initLimit × tickTime."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from zkprov.model.survey.facts import ServerFacts
from zkprov.model.text.durations import duration_text


class InitLimit(msgspec.Struct, frozen=True):
    """initLimit and tickTime of one server."""

    ticks: int
    tick_ms: int

    @property
    def seconds(self) -> float:
        return self.ticks * self.tick_ms / 1000

    def __str__(self) -> str:
        return f"initLimit {self.ticks} × tickTime {self.tick_ms} ms = {duration_text(self.seconds)}"


def init_limit_in(settings: Mapping[str, str]) -> InitLimit | None:
    """None unless both settings are numbers above 0."""
    texts = [settings.get(name, "").strip() for name in ("initLimit", "tickTime")]
    if not all(text.isdecimal() and int(text) > 0 for text in texts):
        return None
    return InitLimit(*map(int, texts))


def present_init_limit(facts: ServerFacts) -> InitLimit | None:
    """The limit that the server reports, otherwise the one on its disk."""
    for source in (facts.conf.value, facts.disk.value):
        if source and (limit := init_limit_in(source.settings)):
            return limit
    return None


def shorter_than(seconds: float, limits: Mapping[int, InitLimit | None]) -> dict[int, InitLimit]:
    return {server_id: limit for server_id, limit in limits.items() if limit and limit.seconds < seconds}
