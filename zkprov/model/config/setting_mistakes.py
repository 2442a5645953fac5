"""Lines of zoo.cfg that ZooKeeper would ignore without a word: a typing mistake, or a setting of another release.

The tables come from the names in the class files of the last release of each line, from 3.4 to 3.9.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from difflib import get_close_matches

from zkprov.model.release.release import Release
from zkprov.model.text.printable import printable
from zkprov.remote.secrets.harmless_names import SETTING_FAMILIES, ZOOKEEPER_NAMES

# ruff: noqa: SIM905 — lists of words are easier to read and to extend

SIMILAR = 0.85
SIMILAR_REST = 0.75
LONGEST_NAME = 100

_FIRST_RELEASE = {
    Release(3, 5, 0): """
        admin. commitProcessor. nio. ssl. sslQuorum sslQuorumReloadCertFiles extendedTypesEnabled localSessionsEnabled
        localSessionsUpgradingEnabled portUnification secureClientPort snapshotSizeFactor znode.container.
    """,
    Release(3, 5, 6): "client.portUnification electionPortBindRetry snapshot.trust.empty",
    Release(3, 5, 9): "jvm.pause. sessionRequireClientSASLAuth",
    Release(3, 6, 0): """
        admin.forceHttps admin.httpVersion admin.portUnification audit. bitHashCacheSize clientPortListenBacklog
        closeSessionTxn. commitProcessor.maxCommitBatchSize commitProcessor.maxReadBatchSize connectToLearnerMasterLimit
        connection_ digest.enabled enableEagerACLCheck ensembleAuthName fastleader. flushDelay largeRequestMaxBytes
        largeRequestThreshold leader.maxConcurrentDiffSyncs leader.maxConcurrentSnapSyncs leader.maxTimeToWaitForEpoch
        learner. maxBatchSize maxCnxns maxGetChildrenResponseCacheSize maxResponseCacheSize maxWriteQueuePollTime
        messageTracker. metricsProvider. multiAddress. netty. observer.election.DelayMs observer.reconnectDelayMs
        observerMaster. observerMasterPort pathStats. quorumCnxnTimeoutMs request_ snapSizeLimitInKb
        snapshot.compression.method txnLogSizeLimitInKb watchManagerName
    """,
    Release(3, 7, 0): """
        DigestAuthenticationProvider.digestAlg DigestAuthenticationProvider.enabled client.certReload clientTcpKeepAlive
        enforce.auth. enforceQuota follower. kerberos.canonicalizeHostNames leader.closeSocketAsync
        learner.closeSocketAsync netty.server.earlyDropSecureConnectionHandshakes throttled_op_wait_time
    """,
    Release(3, 8, 0): "oraclePath",
    Release(3, 9, 0): "admin.rateLimiterIntervalInMS admin.restore. admin.snapshot. serializeLastProcessedZxid.",
}
"""No earlier release has these settings. A word that ends with `.` or `_` stands for all names that begin with it."""
_LACKED_FROM = {
    "leader.maxConcurrentSnapshots": Release(3, 6, 0),
    "leader.maxConcurrentSnapshotTimeout": Release(3, 6, 0),
}

_REAL_NAMES = {
    "connectionDecreaseRatio": "connection_throttle_decrease_ratio",
    "connectionDropDecrease": "connection_throttle_drop_decrease",
    "connectionDropIncrease": "connection_throttle_drop_increase",
    "connectionFreezeTime": "connection_throttle_freeze_time",
    "connectionMaxTokens": "connection_throttle_tokens",
    "connectionTokenFillCount": "connection_throttle_fill_count",
    "connectionTokenFillTime": "connection_throttle_fill_time",
    "outstandingHandshake.limit": "netty.server.outstandingHandshake.limit",
    "requestStaleConnectionCheck": "request_stale_connection_check",
    "requestStaleLatencyCheck": "request_stale_latency_check",
    "requestThrottleDropStale": "request_throttle_drop_stale",
    "requestThrottleLimit": "request_throttle_max_requests",
    "requestThrottleStallTime": "request_throttle_stall_time",
    "jute.maxbuffer": "-Djute.maxbuffer in zkprov_jvm_flags",
    "readonlymode.enabled": "-Dreadonlymode.enabled in zkprov_jvm_flags",
}
"""A name from ZooKeeper's guide that has no effect in zoo.cfg → what has."""

_STORES = [f"ssl.{scope}{store}" for scope in ("", "quorum.") for store in ("keyStore", "trustStore")]
_OF_TLS = "ciphersuites clientAuth enabledProtocols hostnameVerification protocol".split()
_KNOWN = frozenset({
    *ZOOKEEPER_NAMES,
    *(f"{store}.{part}" for store in _STORES for part in ("location", "password", "passwordPath", "type")),
    *(f"ssl.{scope}{name}" for scope in ("", "quorum.") for name in _OF_TLS),
    "DigestAuthenticationProvider.superDigest",
})  # fmt: skip
_BY_LOWER_CASE = {name.lower(): name for name in sorted(_KNOWN)}


def is_setting(name: str) -> bool:
    """Whether the name is one of ZooKeeper's settings, and no everyday word such as `version`."""
    is_word = name.isalpha() and name.islower()
    return not is_word and (name in ZOOKEEPER_NAMES or SETTING_FAMILIES.fullmatch(name) is not None)


def setting_warnings(names: Iterable[str], releases: Iterable[Release]) -> Iterator[str]:
    """A warning for each of these names in `zkprov_settings` that would have no effect with one of the releases.

    A name that is unlike all known ones gets none, because a plug-in may read it.
    """
    releases = sorted(releases)
    for name in dict.fromkeys(names):
        if likely := _likely_name(name):
            yield f"ZooKeeper has no setting {printable(name)}; did you mean {likely}?"
        elif lacking := [release for release in releases if _lacks(release, name)]:
            yield f"ZooKeeper {lacking[0]} has no setting {printable(name)}, and ignores it"


def _likely_name(name: str) -> str:
    """Empty if the name is right, or unlike all known ones."""
    if name in _REAL_NAMES:
        return _REAL_NAMES[name]
    if name in _KNOWN or SETTING_FAMILIES.fullmatch(name) or len(name) > LONGEST_NAME:
        return ""
    # ZooKeeper adds this prefix itself
    short = name.removeprefix("-D").removeprefix("zookeeper.").lower()
    close = get_close_matches(short, _BY_LOWER_CASE, n=1, cutoff=SIMILAR)
    if not close or _shares_only_prefix(short, close[0]):
        return ""
    likely = _BY_LOWER_CASE[close[0]]
    return _REAL_NAMES.get(likely, likely)


def _shares_only_prefix(name: str, known: str) -> bool:
    """A plug-in may have its own settings below a prefix of ZooKeeper, such as `metricsProvider.`."""
    prefix, _, rest = name.rpartition(".")
    known_prefix, _, known_rest = known.rpartition(".")
    return prefix == known_prefix and not get_close_matches(rest, [known_rest], cutoff=SIMILAR_REST)


def _lacks(release: Release, name: str) -> bool:
    if name in _LACKED_FROM:
        return release >= _LACKED_FROM[name]
    words = [word for first, text in _FIRST_RELEASE.items() if release < first for word in text.split()]
    return any(name == word or (word.endswith((".", "_")) and name.startswith(word)) for word in words)
