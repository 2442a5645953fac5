"""A member has counted digest mismatches. That is unsafe only while its data differs."""

import re
import struct
import zlib
from pathlib import Path

import pytest

from tests.real.busy import make_busy
from tests.real.driver import Zkprov, client, mode, wait_for, word
from zkprov.hosts.local.host import LocalHost
from zkprov.lab.busy.sizes import Data, Load

pytestmark = pytest.mark.real
FILE_HEADER = 16
RECORD_HEADER = struct.Struct(">qi")


def change_logged_data(host, old, new):
    """Changes the data of a transaction in the logs of a stopped server, and corrects its checksum."""
    for log in Path(host.data_log_dir).glob("version-2/log.*"):
        content = bytearray(log.read_bytes().replace(old, new))
        at = FILE_HEADER
        while size := RECORD_HEADER.unpack_from(content, at)[1]:
            start = at + RECORD_HEADER.size
            RECORD_HEADER.pack_into(content, at, zlib.adler32(content[start : start + size]), size)
            at = start + size + 1
        log.write_bytes(content)


def damage_a_follower(lab, more_settings=""):
    """Restarts a follower with other data in `/app`, and returns it."""
    follower = next(host for host in lab.founders if mode(host) == "follower")
    with client(follower) as session:
        session.create("/app", b"the right data")
    logs = Path(follower.data_log_dir) / "version-2"
    wait_for(lambda: any(b"the right data" in log.read_bytes() for log in logs.glob("log.*")), what="the logged write")
    LocalHost(follower).service.stop(5)
    change_logged_data(follower, b"the right data", b"the wrong data")
    with Path(follower.zoo_cfg).open("a") as zoo_cfg:
        zoo_cfg.write(more_settings)
    LocalHost(follower).service.start()
    wait_for(lambda: mode(follower) == "follower", 90, what="its return")
    return follower


def test_data_that_differs_is_unsafe_on_a_busy_ensemble(make_lab, tmp_path):
    data = Data(20_000)
    # without a snapshot meanwhile, the follower reads the damaged log and receives only what it has missed
    lab = make_lab(start=False, data=data, settings={"snapshotSizeFactor": "1000", "snapCount": "10000000"})
    make_busy(lab, data, Load(writes_per_s=200, sessions=20))
    follower = damage_a_follower(lab)
    with client(follower) as session:
        assert session.get("/app")[0] == b"the wrong data"
    zkprov = Zkprov(lab, tmp_path / "runs")
    zkprov("check", "--timeout", "20").expect(3, "merged", follower.name)
    zkprov("add-node", "zk4", "--yes", "--timeout", "20").expect(3)
    zkprov("heal", "--plan", "--timeout", "20").expect(0, f"fence {follower.name}")


def test_without_mntr_zkprov_causes_the_digests_that_show_a_difference(make_lab, tmp_path):
    lab = make_lab(settings={"4lw.commands.whitelist": "srvr"})
    follower = damage_a_follower(lab)
    assert "not in the whitelist" in word(follower, "mntr", 30)
    with client(follower) as session:
        for _ in range(128):
            session.set("/", b"")
    Zkprov(lab, tmp_path / "runs")("check", "--timeout", "20").expect(3, "its data differs")


def test_the_count_is_harmless_once_the_data_is_equal_again(make_lab, tmp_path):
    lab = make_lab()
    follower = damage_a_follower(lab, "admin.enableServer=false\n")
    zkprov = Zkprov(lab, tmp_path / "runs")
    zkprov("check", "--timeout", "20").expect(3, f"{follower.name}: zk_digest_mismatches_count is")

    with client(follower) as session:
        session.set("/app", b"the same on all")
    assert re.search(r"zk_digest_mismatches_count\t[1-9]", word(follower, "mntr", 30))
    zkprov("check", "--timeout", "20").expect(0)
