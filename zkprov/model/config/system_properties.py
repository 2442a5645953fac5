"""ZooKeeper's system properties: which of them all servers should have alike, and when two values mean the same.

Source: the servers' code of 3.4 to 3.10. The defaults that have changed between these releases are in `releases.toml`.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterable, Mapping, Sequence
from functools import lru_cache
from statistics import mode

from zkprov.model.config.jvm_flags import FROM_FILE
from zkprov.model.config.zoo_cfg import OF_VOTERS, why_not_settable
from zkprov.model.disclosure import HIDDEN, is_harmless, without_passwords
from zkprov.model.release.release import Release, changing_default
from zkprov.model.security.admin_access import COMMAND_URL

PREFIX = "zookeeper."
_NO_PROPERTY = re.compile(r"(quorum\.auth|metricsProvider)\..+|peerType")
"""Besides `FROM_FILE`, ZooKeeper parses these lines of zoo.cfg itself."""
_OF_ONE_HOST = re.compile(
    r"(log|root|console|tracelog|auditlog|jmx|datadir|authProvider)\..+|ssl\.(quorum\.)?(key|trust)Store\..+"
)
"""What the start scripts set, and the key stores. The names of providers have no meaning: the gate `logins` compares those."""
_MAY_DIFFER = re.compile(
    r"zookeeper\.(4lw\.commands\.whitelist|snapshot\.trust\.empty|.+\.num\w+Threads"
    r"|jute\.maxbuffer|readonlymode\.enabled|requireClientAuthScheme)"
)
"""These concern only their own server. No release reads those of the second line, although guides name them."""
_DEFAULTS_TEXT = """
    jute.maxbuffer=1048575 forceSync=yes leaderServes=yes skipACL=no snapCount=100000 preAllocSize=65536 cnxTimeout=5000
    globalOutstandingLimit=1000 commitLogCount=500 snapshotSizeFactor=0.33 snapSizeLimitInKb=4194304 maxCnxns=0
    txnLogSizeLimitInKb=-1 fsync.warningthresholdms=1000 electionPortBindRetry=3 quorumCnxnTimeoutMs=-1 flushDelay=0
    maxBatchSize=1000 maxResponseCacheSize=400 maxGetChildrenResponseCacheSize=400 largeRequestThreshold=-1
    largeRequestMaxBytes=104857600 request_throttle_max_requests=0 connection_throttle_tokens=0 throttled_op_wait_time=0
    commitProcessor.maxCommitBatchSize=1 commitProcessor.maxReadBatchSize=-1 observer.reconnectDelayMs=0
    leader.maxConcurrentSnapSyncs=10 leader.maxConcurrentDiffSyncs=100 leader.maxTimeToWaitForEpoch=-1
    znode.container.checkIntervalMs=60000 znode.container.maxPerMinute=10000 admin.commandURL=/commands
    admin.idleTimeout=30000 serverCnxnFactory=org.apache.zookeeper.server.NIOServerCnxnFactory
    DigestAuthenticationProvider.digestAlg=SHA1 sasl.serverconfig=Server ssl.clientAuth=need ssl.quorum.clientAuth=need
    DigestAuthenticationProvider.enabled=true serializeLastProcessedZxid.enabled=true
    multiAddress.reachabilityCheckEnabled=true observer.syncEnabled=true request_stale_connection_check=true
    request_throttle_drop_stale=true leader.nodelay=true follower.nodelay=true sasl.client=true
    ssl.hostnameVerification=true ssl.quorum.hostnameVerification=true ssl.quorum.clientHostnameVerification=true
"""
_DEFAULTS = dict(word.split("=") for word in _DEFAULTS_TEXT.split())
"""Without the prefix. Every other switch of ZooKeeper is off by default."""


def common_properties(flags: Mapping[str, str], zoo_cfg: Mapping[str, str]) -> dict[str, str]:
    """Name → value of a server's properties, without those of one host. Only passwords are hidden.

    `flags`: the properties of its Java. A line of `zoo_cfg` replaces such a one.
    """
    properties = {**flags, **{PREFIX + key: value for key, value in zoo_cfg.items()}}
    return without_passwords({name: value for name, value in properties.items() if _is_common(name, value)})


def _is_common(name: str, value: str) -> bool:
    key = name.removeprefix(PREFIX)
    is_parsed = key in FROM_FILE or _NO_PROPERTY.fullmatch(key)
    is_decided_by_zkprov = why_not_settable(key) or key in OF_VOTERS
    is_path = value.startswith(("/", "file:")) and key != COMMAND_URL
    return not (is_parsed or is_decided_by_zkprov or is_path or _OF_ONE_HOST.fullmatch(key))


def may_differ(name: str) -> bool:
    """Whether a new server takes this property, but servers that differ in it still behave alike as the leader."""
    return _MAY_DIFFER.fullmatch(name) is not None


@lru_cache(maxsize=1024)  # each survey compares each property of all servers
def meaning(name: str, value: str | None, release: Release | None) -> str:
    """A text that is equal for values with the same effect. `value`: None if the property is not set."""
    if value is None:
        key = name.removeprefix(PREFIX)
        value = changing_default(key, release) or _DEFAULTS.get(key, "false" if is_harmless(key) else "")
    with contextlib.suppress(ValueError):
        return str(int(value, 0))
    return HIDDEN if HIDDEN in value else comparable_value(value)


def usual_settings(servers: Sequence[Mapping[str, str]], keys: Iterable[str]) -> dict[str, str]:
    """The most frequent value of each key. A key is left out if its absence is the most frequent."""
    usual = {key: mode(settings.get(key) for settings in servers) for key in keys if servers}
    return {key: value for key, value in usual.items() if value is not None}


def comparable_value(value: str | None) -> str:
    """A setting's value for a comparison: ZooKeeper ignores blanks after commas, and mostly upper case."""
    parts = (value or "").split(",")
    return ",".join(part.strip() for part in parts).lower()
