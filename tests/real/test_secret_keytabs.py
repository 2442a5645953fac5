"""No key of a keytab reaches an output, a plan, the journal, the ledger or a backup. The debug log is on, as with `-vv`."""

from __future__ import annotations

import base64
import os
import re
import subprocess
from pathlib import Path

import pytest

from tests.real.conftest import MakeLab
from tests.real.driver import QUICK, Zkprov
from tests.real.planted import secrets_in
from zkprov.lab.kerberos import OPERATOR, SERVICE

pytestmark = pytest.mark.real


def keys_in(keytab: Path) -> list[bytes]:
    listing = subprocess.run(["klist", "-kK", str(keytab)], capture_output=True, text=True, check=True).stdout
    return [bytes.fromhex(key) for key in re.findall(r"\(0x([0-9a-f]+)\)", listing)]


def has_key(content: bytes, key: bytes) -> bool:
    """As it is, as Python or JSON would print it, in hex digits, or in base64 wherever it begins in the encoded text."""
    in_base64 = [base64.b64encode(key[skip : skip + 12]).decode() for skip in range(3)]
    texts = [key.hex(), repr(key)[2:-1], key.decode("latin-1"), *in_base64]
    return key in content or bool(secrets_in(content, dict(zip(texts, texts, strict=True))))


def test_no_key_of_a_keytab_is_written(
    make_kerberos_lab: MakeLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lab = make_kerberos_lab()
    keytab = lab.realm.keytab(SERVICE)
    keys = [*keys_in(keytab), *keys_in(lab.realm.keytab(OPERATOR))]
    assert keys and has_key(keytab.read_bytes(), keys[0]) and has_key(base64.b64encode(keytab.read_bytes()), keys[0])
    # a backup copies files from the folder of zoo.cfg
    planted = [Path(host.config_dir, "zookeeper.keytab") for host in lab.founders]
    for path in planted:
        path.write_bytes(keytab.read_bytes())

    monkeypatch.setenv("ZKPROV_VERBOSE", "2")
    zkprov = Zkprov(lab, tmp_path / "runs")
    zkprov("discover", "--connect", lab.connect, "--out", str(tmp_path / "found.yml"), inventory=False).expect(0)
    zkprov("check", "--output", "json").expect(0)
    zkprov("plan", "configure", "--diff").expect(0)
    zkprov("plan", "add-node", "zk4", *QUICK[1:], "--out", str(tmp_path / "add.plan")).expect(0)
    zkprov("apply", str(tmp_path / "add.plan"), "--yes").expect(0)
    zkprov("report", "last", "--output", "json").expect(0)
    zkprov("backup", "create").expect(0)
    lab.realm.administer("change_password", "-randkey", SERVICE)
    zkprov("restart", *QUICK).expect(4, "fails in a trial start")

    # the transaction logs of the lab have the ledger
    files = [
        Path(folder, name) for root in (tmp_path, lab.folder) for folder, _, names in os.walk(root) for name in names
    ]
    written = [path for path in files if path.is_file() and path not in planted and path.parent != lab.realm.folder]
    assert any(".backups" in str(path) for path in written)
    contents = {path: path.read_bytes().rstrip(b"\0") for path in written}
    assert [path for path, content in contents.items() if any(has_key(content, key) for key in keys)] == []
