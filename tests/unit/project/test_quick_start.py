"""Every block of the quick start is run by a test."""

from __future__ import annotations

from tests.support.quick_start import (
    HOSTS_HEADING,
    HOSTS_PAGE,
    LAB_SCREEN,
    PAGE,
    Block,
    Place,
    Typed,
    blocks,
    commands_for,
)


def test_every_block_is_run() -> None:
    untested = [block.text for block in blocks(PAGE.read_text()) if block.place is Place.NOWHERE]
    assert untested == []


def test_both_tests_find_their_commands() -> None:
    page = PAGE.read_text()
    assert commands_for(Place.LAB, page)[0].command == "zkprov lab up"
    assert "zkprov bootstrap" in [typed.command for typed in commands_for(Place.HOSTS, HOSTS_PAGE.read_text())]


def test_reads_commands_and_their_output() -> None:
    page = (
        f"## A\n{LAB_SCREEN}\n```\n$ lab\n[…]\nup\n```\n"
        f"## {HOSTS_HEADING}\n```\n$ one  two\n  a   b\n…\n\nc\n$ three\n```\nwords\n```\n$ four\n```\n"
        "## B\n```\n$ no\n```\n"
    )
    assert commands_for(Place.LAB, page) == [Typed("lab", ("up",))]
    assert commands_for(Place.HOSTS, page) == [Typed("one  two", ("a b", "c")), Typed("three", ()), Typed("four", ())]


def test_finds_untested_blocks_in_lists_and_with_a_language() -> None:
    page = "## A\n- item\n  ```sh\n  one\n  ```\n~~~\n## two\n~~~\n"
    assert blocks(page) == [Block(Place.NOWHERE, "  one\n"), Block(Place.NOWHERE, "## two\n")]
