"""Ways in which one member of an adopted ensemble is out, and an operator who does what `zkprov status` says."""

from __future__ import annotations

import re
from typing import Any, NamedTuple

from tests.hosts.layouts import LOG
from tests.hosts.operator import QUICK
from tests.hosts.years import Years
from tests.real.driver import wait_for
from tests.support.advice import pasted_words
from zkprov.stored.advice import read_suggestion

PRELUDE = """
    DATA=/var/lib/zookeeper/version-2
    CFG=$(readlink -f /etc/zookeeper/conf/zoo.cfg)
    DYNAMIC=$(sed -n s/^dynamicConfigFile=//p $CFG)
    NEWEST=$(ls -t $DATA/log.* | head -1)
    keep() { cp -p $1 /root/kept; echo $1 >/root/kept.name; }
    put_back() { cp -p /root/kept $(cat /root/kept.name); }
    setting() { keep $CFG; printf '%s\\n' "$@" >>$CFG; }
    flag() { keep /etc/default/zookeeper; echo "JAVA_OPTS=\\"\\$JAVA_OPTS $1\\"" >>/etc/default/zookeeper; }
    own_disk() { cp -a $DATA /root/data; mount -t tmpfs -o $1 disk $DATA; cp -a /root/data/. $DATA; rm -r /root/data; }
    block() { nft "table inet out { chain rules { type filter hook $1 priority 0; $2 drop; }; }"; }
    take() {
        systemd-run -q -u taker python3 -c "import signal, socket; s = socket.create_server(('', $1)); signal.pause()"
        until ss -ltn | grep -q :$1; do sleep 0.1; done
    }
"""
ROUTES = "for peer in zk2 zk3; do ip route {} unreachable $(getent hosts $peer | cut -d' ' -f1); done"
UNBLOCK = "nft delete table inet out"
FREE_PORT = "systemctl stop taker"


class Outage(NamedTuple):
    """`fault`: is run between a stop and a start, unless it happens `while_running`. `cause`: a pattern for `KIND: TEXT`.

    `correction`: what the operator does for the manual step of the advice; empty if the printed commands are enough
    """

    fault: str
    cause: str
    correction: str = ""
    while_running: bool = False


OUTAGES = {
    "stopped": Outage("systemctl stop zookeeper", "stopped: its unit was stopped", while_running=True),
    "killed": Outage(
        f"date '+%F %T,000 INFO serves%n%F %T,000 ERROR unrelated' >>{LOG}; chown zookeeper {LOG}; "
        "systemctl kill -s KILL zookeeper",
        "(crashed|unknown): (?!.*its log)",
        while_running=True,
    ),
    "frozen": Outage("systemctl kill -s STOP zookeeper", "frozen: .*SIGSTOP", while_running=True),
    "damaged log": Outage(
        "printf XXXXXXXX | dd of=$NEWEST bs=1 seek=40 conv=notrunc", "damaged-data: .*/log.* damaged transaction"
    ),
    "data of root": Outage("chown -R root: $DATA", "cannot-start: .*cannot write into", "chown -R zookeeper: $DATA"),
    "read-only disk": Outage("mount --bind -o ro $DATA $DATA", "cannot-start: .*read-only", "umount $DATA"),
    "client port taken": Outage("take 2181", "port-taken: python3 .* client port 2181", FREE_PORT),
    "no names": Outage(
        "keep /etc/hosts; grep -v 'zk[23]' /root/kept >/etc/hosts", "network: .*does not resolve", "put_back"
    ),
    "no route": Outage(ROUTES.format("add"), "network: .*[Nn]o route", ROUTES.format("del")),
    "no Java": Outage("mv /usr/bin/java /root", "cannot-start: .*java", "mv /root/java /usr/bin"),
    "empty currentEpoch": Outage(": >$DATA/currentEpoch", "damaged-data: .*currentEpoch"),
    "no snapshots": Outage("rm $DATA/snapshot.*", "damaged-data: .*no complete snapshot"),
    "old currentEpoch": Outage("printf 0 >$DATA/currentEpoch", "damaged-data: .*currentEpoch is 0"),
    "old acceptedEpoch": Outage("printf 0 >$DATA/acceptedEpoch", "damaged-data: .*acceptedEpoch is 0"),
    "no initLimit": Outage("keep $CFG; sed -i /^initLimit/d $CFG", "configuration: .*initLimit", "put_back"),
    "empty log": Outage(
        "install -o zookeeper /dev/null $DATA/log.ff00000001", "cannot-start: .*is empty", "rm $DATA/log.ff00000001"
    ),
    "no dynamic file": Outage("keep $DYNAMIC; rm $DYNAMIC", "configuration: .*dynamic", "put_back"),
    "bad dynamic file": Outage("keep $DYNAMIC; echo server.4=zk4 >>$DYNAMIC", "configuration: .*dynamic", "put_back"),
    "bad myid": Outage("keep $DATA/../myid; echo one >$DATA/../myid", "configuration: .*myid", "put_back"),
    "no key store": Outage(
        "setting sslQuorum=true ssl.quorum.keyStore.location=/etc/gone.jks", ".*(gone.jks|sslQuorum)", "put_back"
    ),
    "foreign address": Outage(
        "setting clientPort=2181 clientPortAddress=192.0.2.7",
        ".*(192.0.2.7|clientPortAddress)",
        "put_back",
    ),
    "leftover of root": Outage("touch $DATA/acceptedEpoch.tmp $DATA/currentEpoch.tmp", ".*Epoch.tmp", "rm $DATA/*.tmp"),
    "new dataLogDir": Outage(
        "install -d -o zookeeper /srv/log /srv/log/version-2; setting dataLogDir=/srv/log",
        "configuration: .*/srv/log",
        "put_back",
    ),
    "session limits": Outage(
        "setting minSessionTimeout=9000 maxSessionTimeout=5000", "configuration: .*minimum session timeout", "put_back"
    ),
    "electionAlg": Outage("setting electionAlg=1", "configuration: .*electionAlg", "put_back"),
    "election port taken": Outage("take 3888", "port-taken: .*election port 3888", FREE_PORT),
    "quorum port blocked": Outage("block output 'tcp dport 2888'", "network: .*quorum port", UNBLOCK),
    "unknown flag": Outage("flag -XX:+NoSuchFlag", "cannot-start: .*NoSuchFlag", "put_back"),
    "small maxbuffer": Outage(
        "flag -Djute.maxbuffer=5000", "(cannot-start|logged-error): .*jute.maxbuffer", "put_back"
    ),
    "no inodes": Outage(
        "own_disk nr_inodes=200; seq -f $DATA/f%g 200 | xargs touch || true", ".*(inodes|No space)", "rm $DATA/f*"
    ),
    "full disk": Outage(
        "own_disk size=64m; cat /dev/zero >$DATA/filler || true", "full-disk: .*/version-2", "rm $DATA/filler"
    ),
}


class Victim:
    """zk1 of an adopted ensemble with Debian's packages."""

    def __init__(self, old: Years) -> None:
        self.zkprov = old.zkprov
        self._machine = old.machines[0]

    def shell(self, command: str) -> str:
        return self._machine.shell(PRELUDE + command)

    def take_out(self, outage: Outage, *, has_log: bool) -> None:
        if outage.while_running:
            self.shell(outage.fault)
            return
        self.shell(f"""
            systemctl stop zookeeper
            ! mountpoint -q $DATA || {{ cp -a $DATA /root/data; umount $DATA; rm -r $DATA; mv /root/data $DATA; }}
            echo log4j.threshold={"ALL" if has_log else "OFF"} >>/etc/zookeeper/conf/log4j.properties
            {"" if has_log else "rm -f " + LOG}
            {outage.fault}
            systemctl start zookeeper || true
        """)

    def _look(self) -> Any:
        """The document of `status`. If that advises `check` for the cause, the one of `check`."""
        document = self.zkprov("status", "-o", "json").json
        if any(line.startswith("zkprov check") and "the cause" in line for line in document["next"]):
            return self.zkprov("check", "-o", "json", timeout_s=300).json
        return document

    def status(self) -> Any:
        """The first document that does not advise to wait."""

        def settled() -> Any:
            document = self._look()
            return document if re.match(r"(?!starting)\w", cause_in(document)) else None

        return wait_for(settled, 60, "a cause")

    def follow(self, document: Any, outage: Outage) -> None:
        """Follows the advice, without its alternatives, until the ensemble is safe."""
        self.shell(outage.correction)
        if any(line.startswith("zkprov status") for line in document["next"]):
            document = self._look()
        for step in map(read_suggestion, document["next"]):
            if step.purpose.startswith("if it has stopped") and self.shell("pgrep -x java || true").strip():
                continue
            if pasted_words(step)[:1] in (["restart"], ["replace-node"]) and "NEW" not in pasted_words(step):
                self.zkprov(*pasted_words(step), *QUICK, timeout_s=400).expect(0)
            elif step.purpose.startswith("on zk1") and not outage.correction:
                self.shell(step.text)
        wait_for(lambda: self.zkprov("status", "-o", "json").json["ensemble"]["verdict"] == "safe", 150, "SAFE")


def cause_in(document: Any) -> str:
    """`KIND: TEXT` of zk1; empty if it has no cause."""
    cause = next(server["cause"] for server in document["servers"] if server["name"] == "zk1")
    return f"{cause['kind']}: {cause['text']}" if cause else ""
