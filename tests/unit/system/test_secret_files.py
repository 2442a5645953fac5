"""A key or a password from a mounted Secret is accepted, and no file that more users can read."""

from __future__ import annotations

import os
from functools import partial
from pathlib import Path

import pytest

from tests.support.authorities import Authority, key, key_pem, lay
from zkprov.connect.tls import context_of
from zkprov.inventory.read import read_password
from zkprov.model.errors import BadInput
from zkprov.model.security.tls_mode import ClientFiles


@pytest.mark.parametrize(
    ("owner", "mode", "is_accepted"),
    [(0, 0o440, True), (0, 0o640, True), (0, 0o660, False), (0, 0o644, False), (7, 0o640, False), (7, 0o600, True)],
)
def test_only_root_may_share_a_secret_with_a_group(tmp_path, monkeypatch, owner, mode, is_accepted) -> None:
    authority = Authority()
    texts = {"ca": authority.pem, "cert": authority.certificate_of("zkprov"), "key": key_pem(key("server"))}
    files = ClientFiles(**{name: str(lay(tmp_path, name, text)) for name, text in texts.items()})
    password = lay(tmp_path, "password", "secret\n")
    for file in (password, Path(files.key)):
        file.chmod(mode)
    (tmp_path / "..data").symlink_to(".")

    def with_owner(path: Path, **options: bool) -> os.stat_result:
        status = os.stat(path, **options)
        return os.stat_result((*status[:4], owner, *status[5:]))

    monkeypatch.setattr(Path, "stat", with_owner)
    for read in (partial(context_of, files), partial(read_password, str(password), "--sasl-password-file")):
        if is_accepted:
            assert read()
            continue
        with pytest.raises(BadInput, match="others can read") as raised:
            read()
        assert "defaultMode: 0440" in raised.value.remedy
