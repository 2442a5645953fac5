"""The limits of zkprov's inputs, and the refusal of an input that is beyond its limit.

Each limit is far above real use. docs/limits.md lists all of them, and a test compares that page with this module.
"""

from __future__ import annotations

from dataclasses import dataclass

from zkprov.model.errors import BadInput
from zkprov.model.sizes import short_size

BYTES = "bytes"
KB, MB, GB = 1_000, 1_000_000, 1_000_000_000


@dataclass(frozen=True)
class Limit:
    """The most that zkprov accepts of one kind of input.

    `what`: the input, with its article. `unit`: `BYTES`, or the plural of what is counted.
    `remedy`: what to do about an input that is beyond the limit.
    """

    what: str
    most: int
    unit: str = BYTES
    remedy: str = "check that this is the right file"

    def __str__(self) -> str:
        return self.amount_text(self.most)

    def amount_text(self, amount: int) -> str:
        """`4 MB` or `1,000 values`."""
        if self.unit == BYTES:
            return short_size(amount).replace(".0 ", " ")
        return f"{amount:,} {self.unit}"

    def check(self, amount: int, place: str) -> None:
        """Raise `TooLarge` if `amount` is beyond the limit."""
        if amount > self.most:
            raise TooLarge(self, place, amount)


class TooLarge(BadInput):
    """An input is beyond its limit. `amount`: None if zkprov stopped counting at the limit."""

    def __init__(self, limit: Limit, place: str, amount: int | None = None) -> None:
        found = str(limit) if amount is None else limit.amount_text(amount)
        if found == str(limit):
            problem = f"too large for {limit.what}: more than {limit}"
        else:
            problem = f"too large for {limit.what}: {found}; the limit is {limit}"
        super().__init__(problem, place=place, remedy=limit.remedy)
        self.limit = limit


INVENTORY_FILE = Limit("an inventory file", 16 * MB)
YAML_VALUES = Limit(
    "a YAML document with its aliases expanded",
    1_000_000,
    "values",
    remedy="remove the aliases that refer to other aliases",
)
RUNBOOK = Limit("a runbook", 256 * 1024, remedy="split it into several runbooks")
