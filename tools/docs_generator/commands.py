"""Makes the pages about the commands from their help, in Markdown that mkdocs and git hosts show alike."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from functools import cache
from pathlib import Path

from tools.docs_generator import man_page
from zkprov.cli import SECTIONS
from zkprov.cli.help.layout import KEEPS_LINES
from zkprov.cli.help.pages import CONTENTS, page_of

RULES = Path(__file__).resolve().parents[2] / "docs/reference/rules.md"
SHARED_FROM = 6
"""An option that so many commands have, with the same help, is explained once, on the overview."""

Option = tuple[str, str]
"""Its names with their value, and its help."""


def pages() -> dict[str, str]:
    """File name → Markdown: the overview, then a page for each command with its subcommands."""
    root, *commands = man_page.commands()
    by_name = {"index.md": _overview(root)}
    for command in commands:
        name = f"{command.path[0]}.md"
        by_name[name] = by_name.get(name, "") + "\n".join(_section(command)) + "\n"
    return by_name


@cache
def shared_options() -> dict[Option, str]:
    """Option → the heading of its group. Of several helps for one option, only the most frequent is shared."""
    _, *commands = man_page.commands()
    groups = [group for command in commands for group in command.groups]
    counted = Counter(option for group in groups for option in group.options)
    by_name: dict[str, Option] = {}
    for option, count in counted.most_common():
        if count >= SHARED_FROM:
            by_name.setdefault(_long_name(option), option)
    return {option: group.heading for group in groups for option in group.options if option in by_name.values()}


def _long_name(option: Option) -> str:
    """`--inventory` for `-i, --inventory FILE`."""
    return next(word for word in option[0].replace(",", " ").split() if word.startswith("--"))


def _shared_section() -> Iterator[str]:
    yield from ("## Shared options", "", "The page of a command says which of these it has.", "")
    shared = shared_options()
    for heading in dict.fromkeys(shared.values()):
        options = tuple(option for option, group in shared.items() if group == heading)
        yield from (f"**{heading}**", "", *_options(options))


def _overview(root: man_page.Command) -> str:
    lines = [
        "# Commands",
        "",
        f"```\n{root.usage}\n```",
        "",
        *_prose(root.text),
    ]
    for heading, section in SECTIONS.items():
        lines += [f"## {heading}", "", "| command | what it does |", "|---|---|"]
        lines += [f"| [`zkprov {name}`]({name}.md) | {_inline_markdown(text)} |" for name, (_, text) in section.items()]
        lines.append("")
    lines += [
        "`man zkprov` and the `--help` of each command say the same. See [Exit codes](../reference/scripting.md#exit-codes).",
        "",
    ]
    lines += [
        "## Options before the command",
        "",
        "These options stand between `zkprov` and the command. After the command, only those work that its page lists.",
        "",
        *_options(root.options),
        *_shared_section(),
        "## Examples",
        "",
        *_examples(root),
        "## Environment",
        "",
        "| variable | meaning |",
        "|---|---|",
    ]
    lines += [f"| `{name}` | {_inline_markdown(text)} |" for name, text in man_page.ENVIRONMENT.items()]
    return "\n".join(lines) + "\n"


def _section(command: man_page.Command) -> Iterator[str]:
    heading_mark = "#" * min(len(command.path), 3)
    yield from (f"{heading_mark} {command.name}", "", f"```\n{command.usage}\n```", "")
    yield from _prose(command.text)
    # bold, not a heading: the table of contents is for commands
    for group in command.groups:
        if own := tuple(option for option in group.options if option not in shared_options()):
            yield from (f"**{group.heading}**", "", *_options(own))
    if shared := [f"`{_long_name(option)}`" for option in command.options if option in shared_options()]:
        yield from (f"**[Shared options](index.md#shared-options):** {', '.join(shared)}", "")
    yield from ("**Examples**", "", *_examples(command))
    page = page_of(command.path)
    # not by its title, so that a new title leaves these pages valid
    if page not in (CONTENTS, page_of(command.path[:-1])):
        yield from (f"The manual explains the task in [{page}](../{page}.md).", "")


def _examples(command: man_page.Command) -> Iterator[str]:
    blocks = [f"# {purpose}\n{line}" for purpose, line in command.examples]
    yield from ("```sh", "\n\n".join(blocks), "```", "")


def _prose(text: tuple[str, ...]) -> Iterator[str]:
    for paragraph in text:
        # Before Python 3.13, a docstring keeps its indentation.
        lines = [line.strip() for line in paragraph.splitlines()]
        if lines[0] == KEEPS_LINES:
            yield from ("```", *lines[1:], "```", "")
        else:
            yield from (_inline_markdown(paragraph), "")


def _options(options: tuple[Option, ...]) -> Iterator[str]:
    """A list, because git hosts have no definition lists, and a table cannot hold `[text|json]` in both dialects."""
    for option, text in options:
        first, *values = text.split("\n")
        yield f"- `{option}`: {_inline_markdown(first)}" if text else f"- `{option}`"
        yield from (f"    - {_inline_markdown(value)}" for value in values)
    yield ""


def _inline_markdown(text: str) -> str:
    """The text on one line. Outside backticks, Markdown is escaped and each rule links to docs/reference/rules.md."""
    parts = re.split(r"(`[^`]+`)", " ".join(text.split()))
    return "".join(part if part.startswith("`") else _plain_markdown(part) for part in parts)


def _plain_markdown(text: str) -> str:
    """Text outside backticks. The name of an option becomes code, which is not broken at its hyphens."""
    return re.sub(r"(?<![\w-])--[a-z][a-z-]*", r"`\g<0>`", _link_rules(_escape_markdown(text)))


def _link_rules(text: str) -> str:
    return re.sub(r"\bR\d+\b", lambda rule: f"[{rule[0]}](../reference/rules.md#{_anchors()[rule[0]]})", text)


@cache
def _anchors() -> dict[str, str]:
    """`R2` → its anchor in docs/reference/rules.md."""
    headings = re.findall(r"^## ((R\d+): .*)$", RULES.read_text(encoding="utf-8"), re.MULTILINE)
    return {rule: re.sub(r"\W+", "-", heading.lower()) for heading, rule in headings}


def _escape_markdown(text: str) -> str:
    without_tags = text.replace("<", "&lt;").replace(">", "&gt;")
    return re.sub(r"([\\*_\[\]|])", r"\\\1", without_tags)
