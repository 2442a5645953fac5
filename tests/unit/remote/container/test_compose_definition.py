"""Which files a Compose file may read."""

from __future__ import annotations

import pytest

from zkprov.remote.container.compose_definition import files_named_by


@pytest.mark.parametrize(("last", "is_computed"), [("last.env", False), ("${STAGE}.env", True)])
def test_a_long_list_of_files_is_searched_for_variables(tmp_path, last, is_computed):
    listed = "".join(f"      - zoo-keeper-part-{number}.env\n" for number in range(60))
    compose = tmp_path / "compose.yml"
    compose.write_text(f"services:\n  zk:\n    env_file:\n{listed}      - {last}\n")
    (tmp_path / "prod.env").touch()
    assert (str(tmp_path / "prod.env") in files_named_by([str(compose)], str(tmp_path))) == is_computed
