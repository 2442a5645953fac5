"""A plan fits while the operator's own templates and playbooks are the same; those that come with zkprov may change."""

from __future__ import annotations

from pathlib import Path

from zkprov.hosts.own_files import own_files_digest

NONE = own_files_digest(None, None)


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
