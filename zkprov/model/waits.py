"""A wait of a run that is not a step of its own."""

from __future__ import annotations

import msgspec

from zkprov.model.text.durations import duration_text


class Wait(msgspec.Struct, frozen=True):
    """`limit_s`: its upper limit. `when` and `reason` are for people. `is_fixed`: whether it always takes that long."""

    limit_s: float
    when: str
    reason: str
    is_fixed: bool = False

    def __str__(self) -> str:
        length = duration_text(self.limit_s) if self.is_fixed else f"up to {duration_text(self.limit_s)}"
        return f"{length} {self.when}, {self.reason}"
