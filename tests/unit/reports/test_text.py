"""The layout of labelled texts."""

from __future__ import annotations

import io

from rich.console import Console

from zkprov.reports.text import labelled


def test_an_item_of_a_list_stays_beside_its_dash_and_is_indented_below() -> None:
    path = "/var/lib/docker/volumes/" + "a" * 64
    out = io.StringIO()
    labelled(Console(file=out, width=80), [("changes", "on zk1:"), ("changes", f"- {path} marks the disk")])
    assert out.getvalue().splitlines() == ["changes  on zk1:", f"         - {path}", "           marks the disk"]
