"""The file with the super user's password."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.inventories import own_cache, refused, write
from tests.unit.inventory.test_read import listed
from zkprov.inventory.read import read_auth, read_inventory
from zkprov.model.errors import BadInput

__all__ = ["own_cache", "write"]

pytestmark = [pytest.mark.matrix(keep=110, of="inventory"), pytest.mark.programs]


class TestAuthFile:
    @pytest.fixture
    def auth(self, tmp_path: Path) -> Path:
        file = tmp_path / "auth"
        file.write_text("digest:super:hidden\n")
        file.chmod(0o600)
        return file

    def test_the_inventory_keeps_the_path_but_not_the_content(self, write, auth: Path) -> None:
        inventory = read_inventory(write(f"[zk]\nzk1\n[zk:vars]\nzkprov_auth_file={auth}\n"))
        assert inventory.auth_file == str(auth) and "hidden" not in repr(inventory)
        assert read_auth(str(auth)) == ("digest", "super:hidden")

    @pytest.mark.parametrize("mode", [0o650, 0o604, 0o644, 0o660])
    def test_a_file_that_others_can_read_is_refused(self, auth: Path, mode: int) -> None:
        auth.chmod(mode)
        problem = refused(listed(zk1={"zkprov_auth_file": str(auth)}))
        assert f"mode {mode:04o}" in str(problem) and problem.remedy == f"chmod 600 {auth}"

    @pytest.mark.parametrize("text", ["", "digest", "digest:", ":x", "digest:a\nb", "di gest:hidden"])
    def test_invalid_content_is_refused_without_showing_it(self, auth: Path, text: str) -> None:
        auth.write_text(text)
        with pytest.raises(BadInput, match="not an auth file") as caught:
            read_auth(str(auth))
        assert "hidden" not in str(caught.value)

    def test_a_missing_relative_or_differing_path_is_refused(self, auth: Path) -> None:
        assert "No such file" in str(refused(listed(zk1={"zkprov_auth_file": "/nowhere"})))
        assert "relative" in str(refused(listed(zk1={"zkprov_auth_file": "auth"})))
        for nothing in ({"a": 1}, "/a\nb", ["/a"]):
            assert "not a path" in str(refused(listed(zk1={"zkprov_auth_file": nothing})))
        two = listed(zk1={"zkprov_auth_file": str(auth)}, zk2={"zkprov_auth_file": "/x"})
        assert "differs" in str(refused(two))
