"""The release and the user of an image, from its files; and a unit's command with another image."""

from __future__ import annotations

import io
import tarfile

import pytest

from zkprov.remote.container.by_unit import with_image
from zkprov.remote.container.images import owner_in, read_archive
from zkprov.remote.problem import Problem

PASSWD = "root:x:0:0::/root:/bin/sh\nzookeeper:x:1000:999::/home:/bin/sh\nappuser:x:1200:1300::/home:/bin/sh\n"


def exported(*paths: str) -> bytes:
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w") as archive:
        for path in paths:
            member = tarfile.TarInfo(path)
            member.size = len(PASSWD)
            archive.addfile(member, io.BytesIO(PASSWD.encode()))
    return stream.getvalue()


def server_jar(*paths: str) -> tuple[str, str]:
    content = read_archive(io.BytesIO(exported(*paths)))
    assert content is not None
    return content.server_jar("image")


def test_finds_the_jar_among_its_libraries() -> None:
    paths = ("zk/zookeeper-3.9.5.jar", "./zk/lib/zookeeper-3.9.5.jar", "zk/lib/zookeeper-jute-3.9.4.jar")
    assert server_jar(*paths) == ("/zk/lib", "3.9.5")


def test_prefers_the_jar_of_kafka() -> None:
    assert server_jar("java/cp-base/zookeeper-3.6.3.jar", "java/kafka/zookeeper-3.8.4.jar") == ("/java/kafka", "3.8.4")


@pytest.mark.parametrize(
    ("paths", "words"),
    [
        (["usr/bin/clickhouse"], "has no ZooKeeper"),
        (["a/zookeeper-3.8.6.jar", "b/zookeeper-3.9.5.jar"], "3.8.6 and 3.9.5"),
    ],
)
def test_an_unknown_release_is_a_problem(paths: list[str], words: str) -> None:
    with pytest.raises(Problem, match=words):
        server_jar(*paths)


def test_reads_the_users_and_notices_a_broken_export() -> None:
    content = read_archive(io.BytesIO(exported("etc/passwd")))
    assert content is not None and content.passwd == PASSWD
    assert read_archive(io.BytesIO(exported("etc/passwd")[:530])) is None


@pytest.mark.parametrize(
    ("user", "owner"),
    [
        ("", (1000, 999)),
        ("root", (1000, 999)),
        ("appuser", (1200, 1300)),
        ("1200", (1200, 1300)),
        ("1001", (1001, 0)),
        ("1001:7", (1001, 7)),
    ],
)
def test_owner_of_the_files(user: str, owner: tuple[int, int]) -> None:
    assert owner_in(PASSWD, user) == owner


def test_an_image_without_that_user() -> None:
    assert owner_in("", "") == (0, 0)
    with pytest.raises(Problem, match="no user kafka"):
        owner_in(PASSWD, "kafka")


@pytest.mark.parametrize(
    ("unit", "command"),
    [
        ("ExecStartPre=podman pull zk:new\nExecStart=podman run \\\n# why\n--rm zk:new", "podman run  --rm zk:old"),
        ("ExecStart=podman run zk:older\n[Service]\nExecStart=\nExecStart=podman run 'zk:new'", "podman run 'zk:old'"),
        ("Environment=IMAGE=zk:new\nExecStart=podman run ${IMAGE}", ""),
        ("ExecStart=podman run other/zk:new", ""),
        ("ExecStart=podman run --name zk:new zk:new", ""),
        ("ExecStart=podman create zk:new\nExecStart=podman start zk", ""),
    ],
)
def test_the_command_of_a_unit_with_the_former_image(unit: str, command: str) -> None:
    assert with_image(unit, "zk:new", "zk:old") == command
