"""How new output gets into the screens of the documentation. No server runs here: `make screens` starts them."""

from __future__ import annotations

import pytest

from tools.docs_generator.screens import SCREEN, commands, masked, renamed, renew

STATUS = """\
kafka_zk  SAFE  one leader: zk2
  3 voters, tolerates 1 failure; epoch 1, config 100000000

id  server  zxid
 1  zk1     0x100000003
 2  zk2     0x100000003

unknown  digests: none reported yet
"""


def screen(*lines: str) -> str:
    return "".join(f"{line}\n" for line in lines)


def test_only_marked_blocks_are_screens() -> None:
    block = "```\n$ zkprov status\n[…]\n$ zkprov prove\n```\n"
    page = f"# Title\n\n{block}\n<!-- screen: three -->\n{block}\n<!-- screen: tour -->\n\ntext\n\n{block}"
    ((above, scene, text),) = SCREEN.findall(page)
    assert (above, scene) == ("<!-- screen: three -->\n```\n", "three")
    assert commands(text) == ["zkprov status", "zkprov prove"]


@pytest.mark.parametrize(
    ("one", "other"),
    [
        (
            "Plan cd0b3a on kafka_zk (leader zk3, config 100000000)",
            "Plan 20e4f9 on kafka_zk (leader zk1, config 10000005a)",
        ),
        ("1  restart zk1   2.60 s   105 ms  serves again", "1  restart zk1  12.6 s  95 ms  serves\n    again"),
        ("connect  127.0.0.1:20800", "connect  127.0.0.1:9150"),
        ("20261128T235508Z-4f1c2a reaches 0x70000052f", "20261222T064212Z-6ea630 reaches 0x100000006"),
        ("from 2026-12-22 06:39:39 to 06:41 UTC", "from 2026-11-29 15:21:14 to 15:25 UTC"),
    ],
)
def test_values_of_a_run_do_not_count(one: str, other: str) -> None:
    assert masked(one) == masked(other)


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ("members {1,2,3}", "members {1,2,4}"),
        ("3 voters", "5 voters"),
        ("release 3.9.5", "release 3.8.6"),
        ("R2", "R4"),
    ],
)
def test_facts_count(one: str, other: str) -> None:
    assert masked(one) != masked(other)


def test_an_equal_output_keeps_the_values_of_the_page() -> None:
    page = screen("$ zkprov status", *STATUS.replace("100000003", "2000000ff").splitlines())
    assert renew(page, [STATUS]) == (page, [])


def test_without_a_mark_the_whole_output_is_shown() -> None:
    new = screen("$ zkprov status", *STATUS.splitlines())
    assert renew(screen("$ zkprov status"), [STATUS]) == (new, [])
    assert renew(screen("$ zkprov status", "kafka_zk  DEGRADED", "of the past"), [STATUS]) == (new, [])


def test_what_the_page_left_out_stays_out() -> None:
    page = screen("$ zkprov status", "kafka_zk  SAFE  one leader: zk3", "[…]", " 2  zk2     0x1000000aa", "[…]")
    assert renew(page, [STATUS]) == (page, [])


def test_a_new_wording_takes_the_place_of_the_old_one() -> None:
    page = screen("$ zkprov status", "[…]", "  3 voters, 1 may fail; epoch 1, config 100000000", "[…]")
    new = screen("$ zkprov status", "[…]", "  3 voters, tolerates 1 failure; epoch 1, config 100000000", "[…]")
    assert renew(page, [STATUS]) == (new, [])


def test_a_line_that_is_no_longer_printed_is_reported() -> None:
    page = screen("$ zkprov status", "kafka_zk  SAFE  one leader: zk2", "[…]", "Longest pause of a client", "[…]")
    new = screen("$ zkprov status", "kafka_zk  SAFE  one leader: zk2", "[…]")
    assert renew(page, [STATUS]) == (new, ["Longest pause of a client"])


def test_a_line_stays_cut_where_the_page_cuts_it() -> None:
    page = screen("$ zkprov status", "[…]", "  3 voters, tolerates 1 failure; […]", "[…]")
    assert renew(page, [STATUS]) == (page, [])


def test_an_output_that_changed_leaves_the_others_alone() -> None:
    page = screen("$ zkprov status", "[…]", " 2  zk2     0x1000000aa", "[…]", "$ zkprov lab down", "lab lab: ended")
    new = page.replace("ended", "stopped and removed")
    assert renew(page, [STATUS, "lab lab: stopped and removed\n"]) == (new, [])


def test_no_path_of_the_machine_is_shown() -> None:
    names = {"/tmp/tmp1234": "~", "@host7": "@admin"}
    assert renamed("in /tmp/tmp1234/labs by ops@host7", names) == "in ~/labs by ops@admin"
    assert renamed("next  see /tmp/tm\n      p1234/labs", names) == "next  see ~/labs"
