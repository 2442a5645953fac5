"""The last error in a server's log: the one that explains why it does not serve, and no secret."""

from __future__ import annotations

import os
import time
from pathlib import Path

import pytest

from zkprov.remote.server_error import MOST, last_error, worst_in

NOW = time.strftime("%Y-%m-%d %H:%M:%S")
PEER = "[QuorumPeer[myid=5](plain=127.0.0.1:10070)(secure=disabled):o.a.z.s.q.Follower@127]"
FOLLOWS = f"""\
{NOW},571 [myid:] - WARN  {PEER} - Exception when following the leader
java.io.IOException: Unreasonable length = 3500000
\tat org.apache.jute.BinaryInputArchive.checkLength(BinaryInputArchive.java:166)
"""
ENDS = """\
[myid:] - ERROR [main:o.a.z.s.q.QuorumPeer@1201] - Unable to load database on disk
java.io.IOException: Found garbage in /var/lib/zookeeper/version-2/currentEpoch
\tat org.apache.zookeeper.server.quorum.QuorumPeer.readLongFromFile(QuorumPeer.java:2247)
[myid:] - ERROR [main:o.a.z.s.q.QuorumPeerMain@114] - Unexpected exception, exiting abnormally
java.lang.RuntimeException: Unable to run quorum server
\tat org.apache.zookeeper.server.quorum.QuorumPeer.loadDataBase(QuorumPeer.java:1204)
Caused by: java.io.IOException: Found garbage in /var/lib/zookeeper/version-2/currentEpoch
\t... 4 more
[myid:] - ERROR [main:o.a.z.u.ServiceUtils@42] - Exiting JVM with code 1
"""
# Logback without a configuration
DENIED = """\
14:00:33.776 [main] ERROR org.apache.zookeeper.server.quorum.QuorumPeerMain -- Unable to access datadir, exiting abnormally
org.apache.zookeeper.server.persistence.FileTxnSnapLog$DatadirException: Cannot write to data directory /data/version-2
\tat org.apache.zookeeper.server.persistence.FileTxnSnapLog.<init>(FileTxnSnapLog.java:140)
14:00:33.786 [main] ERROR org.apache.zookeeper.util.ServiceUtils -- Exiting JVM with code 3
"""
KAFKA = f"""\
[{NOW},102] ERROR Unexpected exception, exiting abnormally (org.apache.zookeeper.server.quorum.QuorumPeerMain)
java.net.BindException: Address already in use
"""
JAVA = """\
Unrecognized VM option 'Nonsense'
Error: Could not create the Java Virtual Machine.
Error: A fatal exception has occurred. Program will exit.
"""
CLASS = """\
Exception in thread "main" java.lang.NoClassDefFoundError: org/slf4j/LoggerFactory
\tat org.apache.zookeeper.server.quorum.QuorumPeerMain.<clinit>(QuorumPeerMain.java:66)
"""
SYSTEMD = "zookeeper.service: Failed to locate executable /opt/java: No such file or directory\n"
# what a healthy member logs while the members change
USUAL = f"""\
{NOW},163 [myid:] - WARN  [RecvWorker:1:o.a.z.s.q.QuorumCnxManager$RecvWorker@1399] - Connection broken for id 1, my id = 4
java.io.EOFException: null
{NOW},214 [myid:] - WARN  {PEER} - Exception when following the leader
java.lang.Exception: changes proposed in reconfig
{NOW},263 [myid:] - WARN  {PEER} - Restarting Leader Election
"""


@pytest.mark.parametrize(
    ("text", "error"),
    [
        (FOLLOWS + USUAL, "IOException: Unreasonable length = 3500000"),
        (FOLLOWS + ENDS, "IOException: Found garbage in /var/lib/zookeeper/version-2/currentEpoch"),
        (
            DENIED,
            "Unable to access datadir, exiting abnormally: DatadirException: Cannot write to data directory /data/version-2",
        ),
        (KAFKA, "BindException: Address already in use"),
        (JAVA, "Unrecognized VM option 'Nonsense'"),
        (CLASS, "NoClassDefFoundError: org/slf4j/LoggerFactory"),
        (SYSTEMD, SYSTEMD.strip()),
        (USUAL, ""),
        (f"{NOW},300 [myid:] - ERROR {PEER} - Missing AuthenticationProvider for super\n", ""),
        ("", ""),
        ("\0\n[[[[\nERROR\n", ""),
    ],
)
def test_the_error_that_explains_most(text: str, error: str) -> None:
    assert worst_in(text, 36_000)[1] == error


def test_files_of_the_log_folder(tmp_path: Path) -> None:
    """The newest ones, without secrets; entries and files that are older than the start do not count."""
    assert last_error(str(tmp_path / "none"), "", 60) == ""
    (tmp_path / "zookeeper.log").write_text(FOLLOWS.replace(NOW, "2020-01-01 00:00:00"))
    (tmp_path / "old.log").write_text(ENDS)
    os.utime(tmp_path / "old.log", (0, 0))
    assert last_error(str(tmp_path), "", 60) == ""
    (tmp_path / "zk.out").write_text(f"Error: -Dx.password=c4nary ssl.secret: c4nary \x1b[31m{'x' * 999}\n")
    said = last_error(str(tmp_path), "", 60)
    assert said.startswith("Error: -Dx.password=(hidden) ssl.secret: (hidden)") and said.isprintable()
    assert len(said) == MOST
