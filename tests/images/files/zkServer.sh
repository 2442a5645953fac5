#!/bin/bash
# Stands in for the script of a release, which is not on Maven Central: zkServer.sh start-foreground|status|version [FILE]
set -eu

bin=$(dirname "$(readlink -f "$0")")
folder=${ZOOCFGDIR:-$bin/../conf}
configuration=${2:-$folder/zoo.cfg}
if [ -f "$folder/java.env" ]; then
  . "$folder/java.env"
fi
classpath=$(printf '%s:' "$bin"/../lib/*.jar)$folder

case ${1:-} in
  start-foreground)
    exec java "-Dzookeeper.log.dir=${ZOO_LOG_DIR:-$bin/../logs}" -cp "$classpath" \
      @FAST_JVM@ ${SERVER_JVMFLAGS:-} ${JVMFLAGS:-} \
      org.apache.zookeeper.server.quorum.QuorumPeerMain "$configuration"
    ;;
  status)
    port=$(sed -n 's/^clientPort=//p' "$configuration")
    exec 3<>"/dev/tcp/127.0.0.1/${port:-2181}"
    echo srvr >&3
    grep '^Mode: ' <&3
    ;;
  version)
    exec java -cp "$classpath" @FAST_JVM@ org.apache.zookeeper.version.VersionInfoMain
    ;;
  *)
    echo "usage: zkServer.sh start-foreground|status|version [FILE]" >&2
    exit 2
    ;;
esac
