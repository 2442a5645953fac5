"""Writes the help of a command: its usage and description, its options under headings, then examples and its page."""

from __future__ import annotations

import inspect
import re
import shutil
import textwrap

import click

from zkprov.cli import ASKS_FOR_ONE_SCREEN
from zkprov.cli.common.arguments import command_path
from zkprov.cli.help.examples import examples_of
from zkprov.cli.help.options import OptionGroup, command_groups, option_groups, own_options
from zkprov.cli.help.pages import page_of

KEEPS_LINES = "\b"
"""Click's mark at the start of a paragraph that must not be wrapped."""

INDENT = "  "
TEXT_COLUMN = 30
"""The help of options begins at most this far to the right. A longer option gets a line of its own."""

PHRASE = re.compile(r"`[^`]+`\S*|\[[^\]]{1,200}\]\S*")
"""What stays on one line if it fits: a command in backticks, or a note such as [default: 30s]."""
NO_BREAK = "\N{NO-BREAK SPACE}"
SHORT_NAME = re.compile(r"^-\w, ")

SCREEN_LINES = 24
"""The height of a screen if the terminal is lower, or if there is none."""
SIZES = ((None, 3), (2, 3), (2, 2), (1, 2), (1, 1))
"""The numbers of paragraphs and of examples that `-h` tries, until the text fits. None means all."""


def help_text(ctx: click.Context) -> str:
    """The help of the context's command, for the width of the terminal."""
    width = ctx.make_formatter().width
    if ctx.meta.get(ASKS_FOR_ONE_SCREEN):
        return _one_screen(ctx, width)
    parts = [ctx.get_usage()]
    parts += [_paragraph(text, width) for text in paragraphs(ctx.command.help)]
    parts += [*_tables(command_groups(ctx), width), *_tables(option_groups(ctx), width)]
    parts += [_paragraph(text, width, indent="") for text in paragraphs(ctx.command.epilog)]
    parts.append("Examples:\n" + "\n\n".join(_examples(ctx, width)))
    parts.append(f"In the manual: zkprov help {page_of(command_path(ctx))}")
    return "\n\n".join(parts)


def _one_screen(ctx: click.Context, width: int) -> str:
    """The help of `-h`: as much as fits above the next prompt. A list that is too long has only its names."""
    height = max(shutil.get_terminal_size().lines, SCREEN_LINES)
    is_overview = ctx.parent is None
    groups = command_groups(ctx)[:1] if is_overview else (*command_groups(ctx), own_options(ctx))
    groups = tuple(group for group in groups if group.options)
    description = [_paragraph(text, width) for text in paragraphs(ctx.command.help)]
    examples = _examples(ctx, width)
    manual = f"`zkprov help {page_of(command_path(ctx))}`"
    more = f"See also `{ctx.command_path} --help` and {manual}."
    if is_overview:
        more = f"`zkprov --help` lists all commands, and {manual} all pages."

    for lists in (_tables(groups, width), [_names(group, width) for group in groups]):
        for paragraph_count, example_count in SIZES:
            parts = [
                ctx.get_usage() + "\n" + "\n\n".join(description[:paragraph_count]),
                *lists,
                "\n".join(["Examples:", *examples[:example_count]]),
                wrapped(more, width, "", ""),
            ]
            text = "\n\n".join(parts)
            if len(text.splitlines()) < height:
                return text
    return text


def paragraphs(text: str | None) -> tuple[str, ...]:
    return tuple(filter(None, re.split(r"\n\s*\n", inspect.cleandoc(text or ""))))


def _paragraph(text: str, width: int, indent: str = INDENT) -> str:
    if text.startswith(KEEPS_LINES):
        return textwrap.indent(text.partition("\n")[2], indent)
    return wrapped(text, width, indent, indent)


def _tables(groups: tuple[OptionGroup, ...], width: int) -> list[str]:
    return [_options(group, _text_column(groups), width) for group in groups]


def _names(group: OptionGroup, width: int) -> str:
    names = ", ".join(SHORT_NAME.sub("", written).split()[0] for written, _ in group.options)
    return f"{group.heading}:\n{wrapped(names, width, INDENT, INDENT)}"


def _text_column(groups: tuple[OptionGroup, ...]) -> int:
    """Where the help of options begins, the same under all headings."""
    needed = [len(INDENT + written + INDENT) for group in groups for written, _ in group.options]
    return max((column for column in needed if column <= TEXT_COLUMN), default=TEXT_COLUMN)


def _options(group: OptionGroup, column: int, width: int) -> str:
    lines = [f"{group.heading}:"]
    for written, text in group.options:
        start = INDENT + written
        if len(start + INDENT) > column:
            lines.append(start)
            start = ""
        first, *items = text.split("\n")
        margin = " " * column
        lines.append(wrapped(first, width, start.ljust(column), margin) or start)
        lines += [wrapped(item, width, f"{margin}- ", f"{margin}  ") for item in items]
    return "\n".join(lines)


def _examples(ctx: click.Context, width: int) -> list[str]:
    """Each example is a shell comment and a command, so that both can be pasted. A command is never wrapped."""
    comment = f"{INDENT}# "
    examples = examples_of(command_path(ctx))
    return [f"{wrapped(purpose, width, comment, comment)}\n{INDENT}{line}" for purpose, line in examples]


def wrapped(text: str, width: int, first: str, others: str) -> str:
    """`first`, `others`: how the lines begin. Names such as `--step-timeout` stay whole, so that they can be copied."""
    room = width - len(others)

    def tied(phrase: re.Match[str]) -> str:
        return phrase[0].replace(" ", NO_BREAK) if len(phrase[0]) <= room else phrase[0]

    lines = textwrap.fill(
        PHRASE.sub(tied, " ".join(text.split())),
        width,
        initial_indent=first,
        subsequent_indent=others,
        break_on_hyphens=False,
        break_long_words=False,
    )
    return lines.replace(NO_BREAK, " ")
