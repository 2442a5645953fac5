"""A plan fits while the operator's own templates and playbooks are the same; those that come with zkprov may change."""

from __future__ import annotations

from pathlib import Path

import pytest

from zkprov.hosts.own_files import own_files_digest, same_own_files

NONE = own_files_digest(None, None)
RELEASED = {
    "a lab": "c3cc5b52317181c8d89add80450509ad4f75c7bc214996b12bb346df67509eb9",
    "hosts by SSH": "2699e75d711d82ace83fd5a1e89767225856e6f8131dfaf4aae482849455e239",
}
"""In plans of commit 77e3139."""


def test_the_digest_changes_with_each_file_but_hidden_ones(tmp_path: Path) -> None:
    templates = tmp_path / "templates"
    playbooks = tmp_path / "playbooks"
    seen = [own_files_digest(templates, playbooks)]
    for name, text in (("templates/myid", "4"), ("templates/myid", "5"), ("playbooks/vars/a.yml", "a: 1")):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
        seen.append(own_files_digest(templates, playbooks))
    assert seen[0] == NONE and len(set(seen)) == 4
    (playbooks / ".hidden").write_text("x")
    assert own_files_digest(templates, playbooks) == seen[-1]
    assert same_own_files(seen[-1], seen[-1])
    assert not any(same_own_files(one, seen[-1]) or same_own_files(seen[-1], one) for one in seen[:-1])


@pytest.mark.parametrize("hosts", RELEASED)
def test_a_released_plan_without_own_files_can_be_applied(hosts: str, tmp_path: Path) -> None:
    (tmp_path / "myid.j2").write_text("4")
    assert same_own_files(RELEASED[hosts], NONE)
    assert not same_own_files(RELEASED[hosts], own_files_digest(tmp_path, None))


def test_a_released_plan_with_own_files_needs_some(tmp_path: Path) -> None:
    (tmp_path / "myid.j2").write_text("4")
    assert same_own_files("ab" * 32, own_files_digest(tmp_path, None))
    assert not same_own_files("ab" * 32, NONE)
