"""Each condition outside the process on which a start, an election, a sync or the first commit fails or stalls.

A serving ensemble shows none of them. `FAULTS` has those that zkprov measures, and how to plant each. `UNCHECKED` has the
others, with the words by which each plan names them. `tests/real/test_latent_faults.py` plants the faults in a lab, and
`tests/hosts/test_latent_faults.py` on systemd hosts.

The commands run on the host of the server `on`, with the variables of `Ground.shell`.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager
from enum import StrEnum
from typing import NamedTuple

from tests.real.driver import Done, Load, Zkprov, mode, wait_for
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.stored.advice import read_suggestion


class Who(StrEnum):
    LEADER = "leader"
    FOLLOWER = "follower"
    OTHER_FOLLOWER = "other follower"
    JOINER = "joiner"


class Where(StrEnum):
    LAB = "lab"
    TLS_LAB = "lab with TLS between servers"
    HOSTS = "hosts"


NEW_DATA = ""
"""As a repair: stop the server, and type the commands that zkprov suggests."""


class Fault(NamedTuple):
    """`source`: where ZooKeeper fails. `said`: a pattern for the cause. `stopped`: the member whose stop would bring the fault out.

    `stopped` is None for a fault of the joiner, despite which even the leader may stop.
    `restarts`: whether `plant` and `repair` need a restart to take effect.
    `needs_new_data`: whether zkprov suggests that, because an operator has no copy with which to undo the fault.
    `blocks_joiner`: whether this fault of a member also keeps a new server out.
    """

    source: str
    plant: str
    repair: str
    said: str
    where: Where = Where.LAB
    on: Who = Who.FOLLOWER
    stopped: Who | None = Who.FOLLOWER
    restarts: bool = False
    needs_new_data: bool = False
    blocks_joiner: bool = False


def _edit(file: str, command: str) -> tuple[str, str]:
    """Changes a file, and undoes that."""
    return f'cp -p {file} "$KEPT" && {command}', f'cp -p "$KEPT" {file}'


def _setting(line: str, former: str = "") -> tuple[str, str]:
    """Sets a line of zoo.cfg, and undoes that, also after ZooKeeper has written the file again."""
    remove = f"sed -i /^{line.partition('=')[0]}=/d {ZOO_CFG}"
    return f"{remove}; echo {line} >>{ZOO_CFG}", f"{remove}; echo {former} >>{ZOO_CFG}"


def _flag(flag: str) -> tuple[str, str]:
    return f"echo {flag} >$CONF/jvm_flags", "rm $CONF/jvm_flags"


def _firewall(rule: str, hook: str = "input") -> tuple[str, str]:
    """Connections that exist are kept, as in any firewall."""
    chain = f"chain rules {{ type filter hook {hook} priority 0; ct state established accept; {rule}; }}"
    return f'nft "table inet latent {{ {chain}; }}"', "nft delete table inet latent"


def _drop_in(section: str, line: str) -> tuple[str, str]:
    write = f"mkdir -p $UNIT.d; printf '[{section}]\\n{line}\\n' >$UNIT.d/latent.conf"
    return f"{write}; systemctl daemon-reload", "rm $UNIT.d/latent.conf; systemctl daemon-reload"


def _damage(folder: str, files: str) -> tuple[str, str]:
    """Overwrites four bytes of each file, and puts only these back, because the server may append to the file."""
    write = f"dd of={folder}/$file bs=1 seek=40 count=4 conv=notrunc status=none"
    each_file = f"cd $KEPT; for file in {files}; do"
    return (
        f"mkdir $KEPT; cp {folder}/{files} $KEPT; {each_file} printf junk | {write}; done",
        f"{each_file} {write} if=$file skip=40; done",
    )


PATIENT = ("--timeout", "20")
ZOO_CFG = "$CONF/zoo.cfg"
STATIC_LIST = (
    f"sed -i /^dynamicConfigFile=/d {ZOO_CFG} && grep -h ^server $CONF/zoo.cfg.dynamic.* | sort -u >>{ZOO_CFG}"
)
NEW_AUTHORITY = "cp -r $TLS $KEPT && $PYTHON -c 'import sys, pathlib, zkprov.lab.certificates as c; c.make(pathlib.Path(sys.argv[1]))' $TLS"
SLOW_LOG = (f"printf 'flushDelay=700\\nmaxWriteQueuePollTime=700\\n' >>{ZOO_CFG}", f"sed -i /=700$/d {ZOO_CFG}")
JAVA_SECURITY = "/etc/java-*/security/java.security"
JAR = "/opt/zookeeper/current/lib/metrics-core-4.1.12.1.jar"
LISTEN = (
    "$PYTHON -c 'import socket, sys, time; s = socket.create_server((sys.argv[1], int(sys.argv[2]))); time.sleep(900)'"
)

FAULTS = {
    # -- the start: the program
    "Java is gone": Fault(
        "the unit", "mv /usr/bin/java $KEPT", "mv $KEPT /usr/bin/java", "/usr/bin/java does not exist", Where.HOSTS
    ),
    "Java refuses an option": Fault("the JVM", *_flag("-XX:+UseConcMarkSweepGC"), "Unrecognized VM option"),
    "the unit has a mistyped heap": Fault(
        "the JVM", *_edit("$UNIT", "sed -i s/-Xmx128m/-Xmx128mb/ $UNIT"), "Invalid maximum heap size", Where.HOSTS
    ),
    "Java's security settings cannot be read": Fault(
        "the JVM",
        f"chmod 600 {JAVA_SECURITY}",
        f"chmod 644 {JAVA_SECURITY}",
        "java.security",
        Where.HOSTS,
    ),
    "a jar is truncated": Fault(
        "the JVM", f"mv {JAR} $KEPT; head -c 999 $KEPT >{JAR}", f"mv $KEPT {JAR}", "is damaged", Where.HOSTS
    ),
    "the unit requires a removed service": Fault(
        "systemd", *_drop_in("Unit", "Requires=gone.service"), "requires gone.service", Where.HOSTS
    ),
    "a condition of the unit is not met": Fault(
        "systemd", *_drop_in("Unit", "ConditionPathIsMountPoint=/srv"), "is not met", Where.HOSTS
    ),
    "the sandbox forbids compiling": Fault(
        "systemd", *_drop_in("Service", "MemoryDenyWriteExecute=yes"), "in the sandbox", Where.HOSTS
    ),
    "the sandbox hides the data": Fault(
        "systemd", *_drop_in("Service", "ReadWritePaths="), "is not writable", Where.HOSTS
    ),
    "the unit allows too few threads": Fault(
        "systemd", *_drop_in("Service", "LimitNPROC=20"), "LimitNPROC=20", Where.HOSTS
    ),
    "an agent is gone": Fault("the JVM", *_flag("-javaagent:/gone/jmx.jar"), "/gone/jmx.jar does not exist"),
    # -- the start: the configuration
    "zoo.cfg cannot be parsed": Fault(
        "QuorumPeerConfig.parse", *_setting("tickTime=soon", "tickTime=2000"), "tickTime"
    ),
    "zoo.cfg was overwritten": Fault("QuorumPeerConfig.parse", *_edit(ZOO_CFG, STATIC_LIST), "dynamicConfigFile"),
    "myid is another": Fault("QuorumPeer.start", *_edit("$DATA/myid", "echo 77 >$DATA/myid"), "its myid is 77"),
    "a class is missing": Fault(
        "QuorumPeerMain.runFromConfig", *_setting("metricsProvider.className=a.Gone"), "ClassNotFoundException: a.Gone"
    ),
    "dataLogDir was changed": Fault("FileTxnSnapLog", *_setting("dataLogDir=$DATA", "dataLogDir=$LOGS"), "/datalog"),
    # -- the start: the data
    "the snapshots were deleted": Fault(
        "FileTxnSnapLog.restore",
        "mkdir $KEPT; mv $DATA/version-2/snapshot.* $KEPT",
        "mv $KEPT/* $DATA/version-2",
        "no complete snapshot",
        needs_new_data=True,
    ),
    "the snapshots are damaged": Fault(
        "FileSnap.deserialize", *_damage("$DATA/version-2", "snapshot.*"), "correct checksum", needs_new_data=True
    ),
    "a transaction is damaged": Fault(
        "FileTxnLog.next", *_damage("$LOGS/version-2", "log.*"), "damaged transaction", needs_new_data=True
    ),
    "the logs were deleted": Fault(
        "FileTxnLog.append", "rm $LOGS/version-2/log.*", NEW_DATA, "was deleted", needs_new_data=True
    ),
    "a snapshot is among the logs": Fault(
        "FileTxnSnapLog.checkLogDir",
        "touch $LOGS/version-2/snapshot.0.bak",
        "rm $LOGS/version-2/snapshot.0.bak",
        "ZooKeeper refuses",
    ),
    "currentEpoch is empty": Fault(
        "QuorumPeer.loadDataBase",
        *_edit("$DATA/version-2/currentEpoch", ": >$DATA/version-2/currentEpoch"),
        "currentEpoch",
    ),
    # -- the election
    "a firewall drops the election port": Fault(
        "QuorumCnxManager.connectOne", *_firewall("tcp dport 3888 drop"), ":3888", Where.HOSTS, Who.LEADER
    ),
    "a name resolves to another host": Fault(
        "QuorumCnxManager.connectOne",
        *_edit("/etc/hosts", 'sed -i "s/^.* $LEADER$/$SPARE_ADDRESS $LEADER/" /etc/hosts'),
        "election port|different addresses",
        Where.HOSTS,
    ),
    "a name no longer resolves": Fault(
        "QuorumCnxManager.connectOne",
        *_edit("/etc/hosts", 'sed -i "/ $LEADER$/d" /etc/hosts'),
        "does not resolve",
        Where.HOSTS,
    ),
    "TLS was switched on in the files": Fault(
        "QuorumCnxManager.initiateConnection",
        "for conf in $ALL_CONFS; do cat $TLS_LINES >>$conf/zoo.cfg; done",
        "for conf in $ALL_CONFS; do sed -i /^ssl/d $conf/zoo.cfg; done",
        "sslQuorum",
    ),
    "TLS was switched off in the files": Fault(
        "UnifiedServerSocket",
        "sleep 2; for conf in $ALL_CONFS; do sed -i.kept /^ssl/d $conf/zoo.cfg; done",
        "for conf in $ALL_CONFS; do mv $conf/zoo.cfg.kept $conf/zoo.cfg; done",
        "sslQuorum",
        Where.TLS_LAB,
    ),
    "all certificates were replaced": Fault(
        "X509Util", NEW_AUTHORITY, "cp $KEPT/* $TLS", "rejects the certificate", Where.TLS_LAB, blocks_joiner=True
    ),
    "the password does not suit the key store": Fault(
        "X509Util",
        f"echo ssl.quorum.keyStore.password=another >>{ZOO_CFG}",
        f"sed -i /=another$/d {ZOO_CFG}",
        "ssl.quorum.keyStore.password",
        Where.TLS_LAB,
    ),
    # -- a new leader
    "a firewall drops the quorum port": Fault(
        "Learner.connectToLeader", *_firewall("tcp dport 2888 drop"), ":2888", Where.HOSTS, stopped=Who.LEADER
    ),
    "a firewall rejects the quorum port": Fault(
        "Learner.connectToLeader",
        *_firewall("tcp dport 2888 reject with tcp reset"),
        ":2888 .refused",
        Where.HOSTS,
        stopped=Who.LEADER,
    ),
    "a firewall rejects the joiner's quorum port": Fault(
        "Learner.connectToLeader", *_firewall("tcp dport 2888 reject"), ":2888", Where.HOSTS, Who.JOINER, None
    ),
    "its own name resolves to loopback": Fault(
        "Leader.createServerSocket",
        *_edit("/etc/hosts", 'sed -i "s/^.* $NAME$/127.0.1.1 $NAME/" /etc/hosts'),
        "127.0.1.1",
        Where.HOSTS,
    ),
    "a program has the quorum port": Fault(
        "Leader.createServerSocket",
        f"{LISTEN} $ADDRESS $QUORUM_PORT >/dev/null 2>&1 & echo $! >$KEPT; sleep 1",
        "kill $(cat $KEPT)",
        "another program listens",
        stopped=Who.LEADER,
    ),
    "the data folder is read-only": Fault(
        "QuorumPeer.setAcceptedEpoch",
        "mount --bind -o ro $DATA/version-2 $DATA/version-2",
        "umount $DATA/version-2",
        "read-only file system",
        Where.HOSTS,
        stopped=Who.LEADER,
    ),
    "root has left acceptedEpoch.tmp": Fault(
        "QuorumPeer.setAcceptedEpoch",
        "touch $DATA/version-2/acceptedEpoch.tmp",
        "rm $DATA/version-2/acceptedEpoch.tmp",
        "acceptedEpoch.tmp",
        Where.HOSTS,
        stopped=Who.LEADER,
    ),
    # -- the sync
    "the leader takes no new followers": Fault(
        "Learner.connectToLeader",
        *_firewall("tcp dport 2888 drop"),
        ":2888",
        Where.HOSTS,
        Who.LEADER,
        blocks_joiner=True,
    ),
    "the server's user may not connect": Fault(
        "Learner.connectToLeader",
        *_firewall("meta skuid zookeeper tcp dport 2888 reject", hook="output"),
        ":2888",
        Where.HOSTS,
    ),
    "large packets are lost": Fault(
        "LearnerHandler.syncFollower",
        "nft 'table inet latent { chain rules { type filter hook input priority 0; tcp dport 2888 meta length > 1200 drop; }; }'",
        "nft delete table inet latent",
        "large packets",
        Where.HOSTS,
        stopped=Who.LEADER,
    ),
    "acceptedEpoch is above the leader's": Fault(
        "Learner.registerWithLeader",
        *_edit("$DATA/version-2/acceptedEpoch", "printf 99 >$DATA/version-2/acceptedEpoch"),
        "acceptedEpoch is 99",
        needs_new_data=True,
    ),
    "its ticks are too short": Fault(
        "Learner.readPacket", *_setting("tickTime=2", "tickTime=2000"), "the leader pings every"
    ),
    # -- the first commit
    "a voter logs slowly": Fault(
        "SyncRequestProcessor.flush",
        *SLOW_LOG,
        "to log a write",
        stopped=Who.OTHER_FOLLOWER,
        restarts=True,
    ),
}

UNCHECKED = {
    "QuorumAuthServer: the passwords that the running servers have loaded": "loaded passwords",
    "the unit: the commands that it runs before the server": "ExecStartPre",
    "ServerCnxnFactory: firewalls and proxies before the client port": "the clients' routes",
    "LearnerHandler.syncFollower: a link that is too slow for a snapshot within initLimit": "the bandwidth for a sync",
}
"""Condition → its words in each plan. A full disk, a heap for the data and `initLimit` have their own rules and tests."""


class Ground:
    """A serving ensemble of `members`, and a host for a `joiner`. `run`: runs a shell command on a host. `stop`: stops its server."""

    def __init__(
        self,
        zkprov: Zkprov,
        members: Sequence[InventoryHost],
        joiner: InventoryHost,
        run: Callable[[InventoryHost, str], object],
        stop: Callable[[InventoryHost], object],
        variables: dict[str, str],
    ) -> None:
        self.zkprov = zkprov
        self.members = members
        self.stop = stop
        self._run = run
        self._variables = variables
        self.is_changed = False
        self.hosts = {Who.JOINER: joiner}
        self.assign_roles()

    def assign_roles(self) -> None:
        leader = wait_for(lambda: next((host for host in self.members if mode(host) == "leader"), None))
        follower, other = (host for host in self.members if host is not leader)
        self.hosts = {**self.hosts, Who.LEADER: leader, Who.FOLLOWER: follower, Who.OTHER_FOLLOWER: other}

    def shell(self, who: Who, command: str) -> None:
        host = self.hosts[who]
        variables = {
            "NAME": host.name,
            "ADDRESS": host.address,
            "QUORUM_PORT": str(host.quorum_port),
            "CONF": host.config_dir,
            "DATA": host.data_dir,
            "LOGS": host.data_log_dir,
            "ALL_CONFS": " ".join(member.config_dir for member in self.members),
            "LEADER": self.hosts[Who.LEADER].name,
            "SPARE_ADDRESS": self.hosts[Who.JOINER].address,
            **self._variables,
        }
        settings = " ".join(f"{name}={shlex.quote(value)}" for name, value in variables.items())
        self._run(host, f"set -e; {settings}; {command}")

    def all_serve(self) -> bool:
        return all(mode(host) for host in self.members)


class SharedGround:
    """One ensemble for many tests. The test after one that has failed, or has changed the members, gets a new one."""

    def __init__(self, make: Callable[[], AbstractContextManager[Ground]]) -> None:
        self._make = make
        self._ending = ExitStack()
        self._intact: Ground | None = None

    @contextmanager
    def borrow(self) -> Iterator[Ground]:
        ground = self._intact
        self._intact = None
        if ground is None:
            self.close()  # only now, so that the report of a failure still finds the logs
            ground = self._ending.enter_context(self._make())
        ground.assign_roles()
        yield ground
        self._intact = None if ground.is_changed else ground

    def close(self) -> None:
        self._ending.close()


def name_fault(ground: Ground, fault: Fault, quick: Sequence[str], asked: Sequence[str]) -> None:
    """Each of the commands `asked` refuses before it acts, and names the cause. After the repair, `check` passes."""
    commands = _commands(ground, fault, quick)
    with _under_load(ground):
        _plant(ground, fault, quick)
        try:
            for name in [*asked, "add-node"] if fault.blocks_joiner else asked:
                _expect_refusal(ground.zkprov(*commands[name], timeout_s=300), fault)
            if fault.needs_new_data and fault.repair != NEW_DATA:
                _suggested_repair(ground, fault.on)
            assert ground.all_serve()
        finally:
            _repair(ground, fault, quick)
        ground.zkprov(*commands["check"], timeout_s=300).expect(0)


def try_all_commands(ground: Ground, fault: Fault, quick: Sequence[str]) -> None:
    """Each command refuses before it acts and names the cause, or ends with all members serving. After the repair, it succeeds."""
    commands = _commands(ground, fault, quick)
    ground.is_changed = True
    with _under_load(ground):
        _plant(ground, fault, quick)
        answers = {name: ground.zkprov(*words, timeout_s=300) for name, words in commands.items()}
        refused = [name for name, done in answers.items() if done.code]
        if fault.stopped:
            assert set(refused) >= {"check", "ok-to-stop", "restart"}, answers
        else:
            assert refused == ["add-node"], answers
        for name in refused:
            _expect_refusal(answers[name], fault)
        assert ground.all_serve()

        _repair(ground, fault, quick)
        for name in refused:
            ground.zkprov(*commands[name], timeout_s=300).expect(0)
    assert mode(ground.hosts[Who.JOINER]) in ("follower", "leader")


def _commands(ground: Ground, fault: Fault, quick: Sequence[str]) -> dict[str, tuple[str, ...]]:
    stopped = ground.hosts[fault.stopped or Who.LEADER].name
    return {
        "check": ("check", *PATIENT),
        "ok-to-stop": ("ok-to-stop", stopped, *PATIENT),
        "restart": ("restart", "--only", stopped, *quick, *PATIENT),
        "add-node": ("add-node", ground.hosts[Who.JOINER].name, *quick, *PATIENT),
    }


@contextmanager
def _under_load(ground: Ground) -> Iterator[None]:
    """Afterwards, each member serves and has each acknowledged write."""
    with Load(ground.members, per_s=20) as load:
        yield
    assert ground.all_serve()
    assert load.acknowledged and not any(load.missing(host) for host in ground.members)


def _expect_refusal(done: Done, fault: Fault) -> None:
    assert done.code in (3, 4) and re.search(fault.said, done.said), done
    assert done.arguments[0] in ("check", "ok-to-stop") or "Refused" in done.said, done


def _plant(ground: Ground, fault: Fault, quick: Sequence[str]) -> None:
    _change(ground, fault, f'rm -rf "$KEPT"; {fault.plant}', quick)
    assert ground.all_serve()


def _repair(ground: Ground, fault: Fault, quick: Sequence[str]) -> None:
    if fault.repair != NEW_DATA:
        _change(ground, fault, fault.repair, quick)
        return
    move, replace = _suggested_repair(ground, fault.on)
    ground.stop(ground.hosts[fault.on])
    ground.shell(fault.on, move)
    ground.zkprov(*replace.split()[1:], *quick, *PATIENT, timeout_s=300).expect(0)


def _change(ground: Ground, fault: Fault, command: str, quick: Sequence[str]) -> None:
    ground.shell(fault.on, command)
    if fault.restarts:
        ground.zkprov("restart", "--only", ground.hosts[fault.on].name, *quick, *PATIENT).expect(0)


def _suggested_repair(ground: Ground, who: Who) -> tuple[str, str]:
    """The commands that move the data of the stopped server aside, and that give it the data of the others."""
    host = ground.hosts[who]
    (reason,) = ground.zkprov("ok-to-stop", host.name, *PATIENT, "-o", "json").json["reasons"]
    _stop, move, replace = (read_suggestion(line).text for line in reason["next"])
    assert all(f"mv {folder}/version-2 " in move for folder in (host.data_dir, host.data_log_dir)), reason
    assert replace.startswith(f"zkprov replace-node {host.name} --same-host"), reason
    return move, replace
