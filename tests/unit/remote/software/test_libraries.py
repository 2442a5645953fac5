"""The libraries among the files that a server has open."""

from __future__ import annotations

import os
from pathlib import Path

from zkprov.remote.software.libraries import describe_libraries

WRITTEN = {
    "zookeeper-3.8.6.jar": 5000,
    "netty-transport-native-epoll-4.1.130.Final-linux-x86_64.jar": 5010,
    "jetty-util-9.4.58.v20250814.jar": 1000,
    "snappy-java-1.1.10.8.jar": 9000,
    "kafka-clients-3.6.1.jar": 9000,
}


def test_a_library_that_was_written_after_zookeeper_is_marked(tmp_path: Path) -> None:
    for name, at in WRITTEN.items():
        (tmp_path / name).touch()
        os.utime(tmp_path / name, (at, at))
    opened = [*map(str, tmp_path.iterdir()), "socket:[7]", "/gone/jline-2.14.6.jar (deleted)"]
    assert describe_libraries(opened) == {
        "libraries": {
            "jetty-util": "9.4.58.v20250814",
            "netty-transport-native-epoll": "4.1.130.Final",
            "snappy-java": "1.1.10.8",
        },
        "later_libraries": ["snappy-java"],
    }
