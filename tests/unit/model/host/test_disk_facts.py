"""What a survey takes from the text of a fence."""

import pytest

from zkprov.model.host.disk_facts import run_in_fence


@pytest.mark.parametrize("run", ["4f1c2a", "restore-zk1.eu-west-1.compute.example.com-4f1c2a"])
def test_reads_the_id_of_a_run(run: str) -> None:
    assert run_in_fence(f"{run} 3") == run


@pytest.mark.parametrize("text", ["", "--yes 0", "a;b 0", "a\x1b[2J 0", "a" * 81])
def test_other_text_is_no_id(text: str) -> None:
    assert run_in_fence(text) == ""
