"""The Jinja2 sandbox for the templates of the operator, with limits on what a template reads, computes and renders."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sized
from pathlib import Path
from typing import Any

from jinja2 import Environment, FileSystemLoader, Template, pass_context
from jinja2.loaders import split_template_path
from jinja2.runtime import Context
from jinja2.sandbox import ImmutableSandboxedEnvironment, safe_range

from zkprov.model.limits import RENDERED_FILE, TEMPLATE, TEMPLATE_LOOPS, TooLarge

_FILTERS_WITH_WIDTH = ("center", "indent", "batch")
_METHODS_WITH_WIDTH = ("center", "ljust", "rjust", "zfill", "expandtabs")
_WIDTH_IN_FORMAT = re.compile(r"%[-+ #0.]{0,6}([0-9]{1,20})")


class LimitedLoader(FileSystemLoader):
    def get_source(self, environment: Environment, template: str) -> tuple[str, str, Callable[[], bool]]:
        for folder in self.searchpath:
            path = Path(folder, *split_template_path(template))
            if path.is_file():
                TEMPLATE.check(path.stat().st_size, str(path))
        return super().get_source(environment, template)


class Sandbox(ImmutableSandboxedEnvironment):
    """Refuses an operator or a width before it computes a result that no rendered file could hold."""

    intercepted_binops = frozenset(("*", "**", "%"))

    def __init__(self, **options: Any) -> None:
        super().__init__(**options)
        for name in _FILTERS_WITH_WIDTH:
            self.filters[name] = _with_limited_width(self.filters[name])
        self.filters["format"] = _with_limited_format(self.filters["format"])

    def call(self, context: Context, function: Any, /, *arguments: Any, **named: Any) -> Any:
        if isinstance(getattr(function, "__self__", None), str) and function.__name__ in _METHODS_WITH_WIDTH:
            _check_widths(context, *arguments, *named.values())
        return super().call(context, function, *arguments, **named)

    def call_binop(self, context: Context, operator: str, left: Any, right: Any) -> Any:
        if operator == "%":
            _check_format(context, left)
        elif _result_size(operator, left, right) > RENDERED_FILE.most:
            raise TooLarge(RENDERED_FILE, context.name or "")
        return super().call_binop(context, operator, left, right)


def _check_widths(context: Context, *arguments: object) -> None:
    if any(isinstance(width, int) and width > RENDERED_FILE.most for width in arguments):
        raise TooLarge(RENDERED_FILE, context.name or "")


def _check_format(context: Context, form: object) -> None:
    if isinstance(form, str):
        _check_widths(context, *map(int, _WIDTH_IN_FORMAT.findall(form.replace("%%", ""))))


def _with_limited_width(original: Callable[..., Any]) -> Callable[..., Any]:
    @pass_context
    def limited(context: Context, value: object, /, *arguments: object, **named: object) -> Any:
        _check_widths(context, *arguments, *named.values())
        return original(value, *arguments, **named)

    return limited


def _with_limited_format(original: Callable[..., Any]) -> Callable[..., Any]:
    @pass_context
    def limited(context: Context, form: object, /, *arguments: object, **named: object) -> Any:
        _check_format(context, form)
        return original(form, *arguments, **named)

    return limited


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
