#!/bin/bash
# Behaves like Confluent's image: the configuration and myid are written at every start. Ids are positions in the list.
set -euf

file=/etc/kafka/zookeeper.properties
data=/var/lib/zookeeper/data

# setting KEY VALUE: a line, unless the value is empty
setting() {
  [ -z "$2" ] || echo "$1=$2"
}

configuration() {
  local listed=${ZOOKEEPER_SERVERS:-} position=0 entry
  setting dataDir "$data"
  setting dataLogDir /var/lib/zookeeper/log
  setting clientPort "${ZOOKEEPER_CLIENT_PORT:?is required}"
  setting tickTime "${ZOOKEEPER_TICK_TIME:-}"
  setting maxClientCnxns "${ZOOKEEPER_MAX_CLIENT_CNXNS:-}"
  setting reconfigEnabled "${ZOOKEEPER_RECONFIG_ENABLED:-}"
  setting standaloneEnabled "${ZOOKEEPER_STANDALONE_ENABLED:-}"
  setting admin.enableServer "${ZOOKEEPER_ADMIN_ENABLE_SERVER:-}"
  [ -n "$listed" ] || return 0
  setting initLimit "${ZOOKEEPER_INIT_LIMIT:-10}"
  setting syncLimit "${ZOOKEEPER_SYNC_LIMIT:-5}"
  for entry in ${listed//;/ }; do
    position=$((position + 1))
    setting "server.$position" "$entry"
  done
}

configuration >"$file"
if [ -n "${ZOOKEEPER_SERVERS:-}" ]; then
  echo "${ZOOKEEPER_SERVER_ID:?is required}" >"$data/myid"
fi
exec java @FAST_JVM@ ${KAFKA_HEAP_OPTS:-} -cp '/usr/bin/../share/java/kafka/*:/etc/kafka' ${KAFKA_OPTS:-} \
  org.apache.zookeeper.server.quorum.QuorumPeerMain "$file"
