"""The names whose values are known to hold no secret. `disclosure` hides the values of all other names.

ZooKeeper's names are those that the servers of 3.4.14, 3.5.10, 3.6.4, 3.7.2, 3.8.6 and 3.9.5 read, and those of their
administrator's guides. A name that is missing here costs only that its value is not shown.
"""

import re

# ruff: noqa: SIM905 — lists of words are easier to read and to extend

_OF_SERVERS = """
    4lw.commands.whitelist advancedFlowControlEnabled autopurge.purgeInterval autopurge.snapRetainCount bitHashCacheSize
    clientPort clientPortAddress clientPortListenBacklog clientTcpKeepAlive closeSessionTxn.enabled cnxTimeout
    commitLogCount connectToLearnerMasterLimit dataDir dataLogDir datadir.autocreate db.autocreate digest.enabled
    dynamicConfigFile electionAlg electionPortBindRetry emulate353TTLNodes enableEagerACLCheck enforceQuota
    extendedTypesEnabled flushDelay forceSnapshotSync forceSync fsync.warningthresholdms globalOutstandingLimit initLimit
    intBufferStartingSizeBytes ipReachableTimeout jute.maxbuffer jute.maxbuffer.extrasize largeRequestMaxBytes
    largeRequestThreshold leaderConnectDelayDuringRetryMs leaderServes localSessionsEnabled localSessionsUpgradingEnabled
    maxBatchSize maxClientCnxns maxCnxns maxConcurrentDiffSyncs maxConcurrentSnapSyncs maxGetChildrenResponseCacheSize
    maxInProcessingDeadWatchers maxResponseCacheSize maxSessionTimeout maxTimeToWaitForEpoch maxWriteQueuePollTime
    minSessionTimeout observerMaster.sizeLimit observerMasterPort oraclePath outstandingHandshake.limit peerType
    preAllocSize quorum.cnxn.threads.size quorumCnxnTimeoutMs quorumListenOnAllIPs readonlymode.enabled reconfigEnabled
    serializeLastProcessedZxid.enabled serverCnxnFactory snapCount snapSizeLimitInKb snapshot.compression.method
    snapshot.trust.empty snapshotSizeFactor standaloneEnabled syncEnabled syncLimit tcpKeepAlive tickTime
    txnLogSizeLimitInKb version watchManagerName watcherCleanIntervalInSeconds watcherCleanThreadsNum watcherCleanThreshold

    commitProcessor.maxCommitBatchSize commitProcessor.maxReadBatchSize commitProcessor.numWorkerThreads
    commitProcessor.shutdownTimeout fastleader.maxNotificationInterval fastleader.minNotificationInterval
    follower.skipLearnerRequestToNextProcessor forward_learner_requests_to_commit_processor_disabled
    jvm.pause.info-threshold.ms jvm.pause.monitor jvm.pause.sleep.time.ms jvm.pause.warn-threshold.ms
    leader.ackLoggingFrequency leader.closeSocketAsync leader.maxConcurrentDiffSyncs leader.maxConcurrentSnapSyncs
    leader.maxConcurrentSnapshotTimeout leader.maxConcurrentSnapshots leader.maxTimeToWaitForEpoch learner.asyncSending
    learner.closeSocketAsync messageTracker.BufferSize messageTracker.Enabled multiAddress.enabled
    multiAddress.reachabilityCheckEnabled multiAddress.reachabilityCheckTimeoutMs netty.advancedFlowControl.enabled
    netty.server.earlyDropSecureConnectionHandshakes netty.server.outstandingHandshake.limit nio.directBufferBytes
    nio.numSelectorThreads nio.numWorkerThreads nio.sessionlessCnxnTimeout nio.shutdownTimeout observer.election.DelayMs
    observer.reconnectDelayMs observer.syncEnabled pathStats.delay pathStats.enabled pathStats.initialDelay
    pathStats.maxDepth pathStats.sampleRate pathStats.slotCapacity pathStats.slotDuration pathStats.topPathMax
    znode.container.checkIntervalMs znode.container.maxNeverUsedIntervalMs znode.container.maxPerMinute
"""
_OF_THROTTLING = """
    connectionDecreaseRatio connectionDropDecrease connectionDropIncrease connectionFreezeTime connectionMaxTokens
    connectionTokenFillCount connectionTokenFillTime connection_throttle_decrease_ratio connection_throttle_drop_decrease
    connection_throttle_drop_increase connection_throttle_fill_count connection_throttle_fill_time
    connection_throttle_freeze_time connection_throttle_global_session_weight connection_throttle_local_session_weight
    connection_throttle_renew_session_weight connection_throttle_tokens connection_throttle_weight_enabled
    requestStaleConnectionCheck requestStaleLatencyCheck requestThrottleDropStale requestThrottleLimit
    requestThrottleStallTime request_stale_connection_check request_stale_latency_check request_throttle_drop_stale
    request_throttle_max_requests request_throttle_stall_time request_throttler.shutdownTimeout throttledOpWaitTime
    throttled_op_wait_time
"""
_OF_MONITORING = """
    admin.commandURL admin.enableServer admin.forceHttps admin.httpVersion admin.idleTimeout admin.needClientAuth
    admin.portUnification admin.rateLimiterIntervalInMS admin.restore.enabled admin.serverAddress admin.serverPort
    admin.snapshot.enabled audit.enable audit.impl.class jmx.log4j.disable jmx.log4j.mbean metricsProvider.className
    metricsProvider.exportJvmInfo metricsProvider.httpHost metricsProvider.httpPort metricsProvider.httpsPort
    metricsProvider.httpVersion metricsProvider.maxQueueSize metricsProvider.numWorkerThreads
    metricsProvider.workerShutdownTimeoutMs
"""
_OF_SECURITY = """
    DigestAuthenticationProvider.digestAlg DigestAuthenticationProvider.enabled IPAuthenticationProvider.usexforwardedfor
    X509AuthenticationProvider.superUser allowSaslFailedClients client.certReload client.portUnification client.secure
    clientCnxnSocket enforce.auth.enabled enforce.auth.schemes ensembleAuthName fips-mode kerberos.canonicalizeHostNames
    jaasLoginRenew kerberos.minReLoginTimeMs kerberos.removeHostFromPrincipal kerberos.removeRealmFromPrincipal kinit
    letAnySaslUserDoX
    portUnification quorum.auth.enableSasl quorum.auth.kerberos.servicePrincipal quorum.auth.learner.saslLoginContext
    quorum.auth.learnerRequireSasl quorum.auth.server.saslLoginContext quorum.auth.serverRequireSasl
    requireClientAuthScheme requireKerberosConfig sasl.client sasl.client.username sasl.clientconfig sasl.serverconfig
    secureClientPort secureClientPortAddress security.auth_to_local server.principal server.realm
    sessionRequireClientSASLAuth skipACL sslQuorum sslQuorumReloadCertFiles superUser
"""
_OF_LOGGING = """
    console.threshold log.dir log.file log.maxbackupindex log.maxfilesize log.threshold root.logger tracelog.dir
    tracelog.file auditlog.file auditlog.threshold zkprov.log.dir zkprov.log.level kafka.logs.dir log4j.configuration
    log4j.configurationFile log4j2.configurationFile log4j2.formatMsgNoLookups logback.configurationFile
"""
_OF_JAVA = """
    file.encoding java.awt.headless java.class.path java.io.tmpdir java.library.path java.net.preferIPv4Stack
    java.net.preferIPv6Addresses java.rmi.server.hostname java.security.auth.login.config java.security.egd
    java.security.krb5.conf java.security.krb5.kdc java.security.krb5.realm sun.security.jgss.lib sun.security.krb5.rcache
    java.security.properties java.util.logging.config.file javax.net.debug jdk.net.hosts.file
    jdk.tls.ephemeralDHKeySize networkaddress.cache.negative.ttl networkaddress.cache.ttl sun.net.inetaddr.negative.ttl
    sun.net.inetaddr.ttl user.country user.dir user.home user.language user.name user.timezone
"""
ZOOKEEPER_NAMES = frozenset(" ".join((_OF_SERVERS, _OF_THROTTLING, _OF_MONITORING, _OF_SECURITY)).split())
SETTING_NAMES = ZOOKEEPER_NAMES | frozenset((_OF_LOGGING + _OF_JAVA).split())
"""Lines of zoo.cfg and system properties, without the prefix `zookeeper.`."""

PROPERTY_FLAGS = (
    "-Dzookeeper.", "-Djute.", "-Dznode.container.", "-Dreadonlymode.", "-Dleader.", "-Dlearner.", "-Dfollower.",
)  # fmt: skip
"""How the flags for ZooKeeper's own system properties begin."""
HEAP_FLAGS = ("-Xmx", "-Xms", "-XX:MaxHeapSize=", "-XX:InitialHeapSize=", "-XX:MaxRAM")
WHOLE_HEAP_FLAG = re.compile(r"(?:-Xm[xs]|-XX:(?:MaxHeapSize|InitialHeapSize|MaxRAM\w*)=)[\w.]+")
GUARDING_FLAGS = ("-Djdk.tls.", "-Djava.security.properties=", "-Dsun.net.inetaddr.")
"""The same for the flags of Java that restrict its TLS, or let it notice a new address of another server."""

SETTING_FAMILIES = re.compile(
    r"""
    (server|group|weight)\.\d+ | (authProvider|superUser)\.\w+
    | (metricsProvider\.)?ssl\.(quorum\.)?
      ( (key|trust)Store\.(location|type|passwordPath) | allowReverseDnsLookup | authProvider | ciphersuites | clientAuth
      | clientHostnameVerification | context\.supplier\.class | crl | enabledProtocols | handshakeDetectionTimeoutMillis
      | hostnameVerification | (need|want)\.client\.auth | ocsp | protocol | sslProvider )
    | sun\.(net\.(client|inetaddr)|rmi\.(dgc|transport))\.[\w.]+
    | javax\.net\.ssl\.(key|trust)Store(Type)?
    | com\.sun\.management\.jmxremote(\.(port|rmi\.port|host|access\.file|password\.file))?
    | log4j\.(rootLogger|threshold|(logger|additivity)\.[\w.$]+)
    | log4j\.appender\.\w+
      (\.(File|MaxFileSize|MaxBackupIndex|DatePattern|Threshold|Target|layout|layout\.ConversionPattern))?
    """,
    re.VERBOSE,
)
"""The same, for names with a variable part."""

VARIABLE_NAMES = re.compile(
    r"""
    LANG | LC_[A-Z]+ | TZ | PATH | HOME | USER | CLASSPATH | MALLOC_ARENA_MAX | JAVA | JAVA_HOME | LOG_DIR
    | JMX(AUTH|DISABLE|HOSTNAME|LOCALONLY|LOG4J|PORT|SSL|_PORT) | ZK_SERVER_HEAP
    | ZOO(BINDIR|CFG|CFGDIR|MAIN|PIDFILE|KEEPER_HOME|KEEPER_PREFIX)
    | ZOO_(LOG_DIR|LOG_FILE|LOG4J_PROP|DATADIR_AUTOCREATE_DISABLE)
    """,
    re.VERBOSE,
)
"""Environment variables."""

FLAG_VARIABLE_NAMES = re.compile(
    r"(SERVER_)?JVMFLAGS|JAVA_OPTS|JAVA_TOOL_OPTIONS|JDK_JAVA_OPTIONS|EXTRA_ARGS|KAFKA(_[A-Z0-9]+)*_OPTS"
)
"""Environment variables with JVM flags, which are judged one by one."""

DIRECTIVE_NAMES = re.compile(
    r"""
    After | Alias | Before | BindsTo | Conflicts | Description | Documentation | OnFailure | PartOf | RequiredBy
    | Requires | RequiresMountsFor | WantedBy | Wants | Type | User | Group | SupplementaryGroups | UMask | Nice | Slice
    | EnvironmentFile | PIDFile | RemainAfterExit | SuccessExitStatus | StandardOutput | StandardError | TasksMax
    | AmbientCapabilities | CapabilityBoundingSet | KeyringMode | LockPersonality | NoNewPrivileges | RemoveIPC
    | (Assert|Condition|CPU|IO|Kill|Limit|Memory|OOM|Private|Protect|Restrict|StartLimit|Syslog|SystemCall|Timeout)[A-Z]\w*
    | Restart\w* | [A-Z]\w*(Directory|DirectoryMode|Paths)
    """,
    re.VERBOSE,
)
"""Directives of systemd units. `Environment` and `Exec…` are judged word by word."""

MARKUP_NAMES = frozenset(
    """
    additivity append charset class debug file filenamepattern immediateflush level maxfilesize maxhistory maxindex
    minindex name onmatch onmismatch pattern queuesize ref resource scan scanperiod scope target totalsizecap
    encoding version
    """.split()
)
"""Elements and attributes of logback.xml, in lower case."""

LOGGED_NAMES = frozenset(
    "addr address code electionAddr error errno length myid path plain secure sessionid sid state status type zxid".split()
)
"""What ZooKeeper, Java and systemd write before `=` in their messages."""
