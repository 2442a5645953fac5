"""A member without an AdminServer has counted digest mismatches. That is unsafe only while its data differs."""

import re
import struct
import zlib
from pathlib import Path

import pytest

from tests.real.driver import Zkprov, client, mode, wait_for, word
from zkprov.hosts.local.host import LocalHost

pytestmark = pytest.mark.real
FILE_HEADER, RECORD_HEADER = 16, struct.Struct(">qi")


def change_logged_data(host, old, new):
    """Changes the data of a transaction in the logs of a stopped server, and corrects its checksum."""
    for log in Path(host.data_log_dir).glob("version-2/log.*"):
        content, at = bytearray(log.read_bytes().replace(old, new)), FILE_HEADER
        while size := RECORD_HEADER.unpack_from(content, at)[1]:
            start = at + RECORD_HEADER.size
            RECORD_HEADER.pack_into(content, at, zlib.adler32(content[start : start + size]), size)
            at = start + size + 1
        log.write_bytes(content)


def test_the_count_is_harmless_once_the_data_is_equal_again(make_lab, tmp_path):
    lab = make_lab()
    follower = next(host for host in lab.founders if mode(host) == "follower")
    with client(follower) as session:
        session.create("/app", b"the right data")
    logs = Path(follower.data_log_dir) / "version-2"
    wait_for(lambda: any(b"the right data" in log.read_bytes() for log in logs.glob("log.*")), what="the logged write")
    LocalHost(follower).stop(5)
    change_logged_data(follower, b"the right data", b"the wrong data")
    with Path(follower.zoo_cfg).open("a") as zoo_cfg:
        zoo_cfg.write("admin.enableServer=false\n")
    LocalHost(follower).start()
    wait_for(lambda: mode(follower) == "follower", what="its return")
    zkprov = Zkprov(lab, tmp_path / "runs")
    zkprov("check", "--timeout", "20").expect(3, f"{follower.name}: zk_digest_mismatches_count is")

    with client(follower) as session:
        session.set("/app", b"the same on all")
    assert re.search(r"zk_digest_mismatches_count\t[1-9]", word(follower, "mntr", 30))
    zkprov("check", "--timeout", "20").expect(0)
