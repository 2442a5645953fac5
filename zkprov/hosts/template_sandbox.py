"""The Jinja2 sandbox for the templates of the operator, with limits on what a template reads, computes and renders."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sized
from pathlib import Path
from typing import Any

from jinja2 import Environment, FileSystemLoader, Template
from jinja2.loaders import split_template_path
from jinja2.runtime import Context
from jinja2.sandbox import ImmutableSandboxedEnvironment, safe_range

from zkprov.model.limits import RENDERED_FILE, TEMPLATE, TEMPLATE_LOOPS, TooLarge


class LimitedLoader(FileSystemLoader):
    def get_source(self, environment: Environment, template: str) -> tuple[str, str, Callable[[], bool]]:
        for folder in self.searchpath:
            path = Path(folder, *split_template_path(template))
            if path.is_file():
                TEMPLATE.check(path.stat().st_size, str(path))
        return super().get_source(environment, template)


class Sandbox(ImmutableSandboxedEnvironment):
    """Refuses `*` and `**` before they compute a result that no rendered file could hold."""

    intercepted_binops = frozenset(("*", "**"))

    def call_binop(self, context: Context, operator: str, left: Any, right: Any) -> Any:
        if _result_size(operator, left, right) > RENDERED_FILE.most:
            raise TooLarge(RENDERED_FILE, context.name or "")
        return super().call_binop(context, operator, left, right)


def _result_size(operator: str, left: object, right: object) -> int:
    """About the length of the result; for a number, in bits."""
    if isinstance(left, int) and isinstance(right, int):
        bits = left.bit_length()
        return (bits - 1) * right if operator == "**" and bits else bits + right.bit_length()
    for repeated, times in ((left, right), (right, left)):
        if isinstance(repeated, Sized) and isinstance(times, int):
            return len(repeated) * times
    return 0


def render(template: Template, variables: Mapping[str, Any]) -> str:
    """The text of a template. Raises `TooLarge`, and whatever the template raises."""
    place = template.filename or template.name or ""
    rounds = 0

    def counted_range(*arguments: int) -> range:
        # the sandbox limits each range, but not ranges within each other
        nonlocal rounds
        numbers = safe_range(*arguments)
        rounds += len(numbers)
        if rounds > TEMPLATE_LOOPS.most:
            raise TooLarge(TEMPLATE_LOOPS, place)
        return numbers

    pieces = []
    size = 0
    for piece in template.generate({**variables, "range": counted_range}):
        size += len(piece.encode(errors="replace"))
        if size > RENDERED_FILE.most:
            raise TooLarge(RENDERED_FILE, place)
        pieces.append(piece)
    return "".join(pieces)
