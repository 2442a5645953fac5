#!/bin/bash
# Behaves like Bitnami's image: zoo.cfg is written if it is missing, and myid if the data folder is empty.
set -euf

file=/opt/bitnami/zookeeper/conf/zoo.cfg
data=${ZOO_DATA_DIR:-/bitnami/zookeeper/data}
port=${ZOO_PORT_NUMBER:-2181}

# A server's id is its position, unless its entry ends with ::ID. A list of one server means standalone.
members() {
  local listed=${ZOO_SERVERS:-} position=0 entry
  set -- ${listed//[,;]/ }
  [ $# -gt 1 ] || return 0
  for entry; do
    position=$((position + 1))
    if [[ $entry =~ ^(.*)::([0-9]+)$ ]]; then
      echo "server.${BASH_REMATCH[2]}=${BASH_REMATCH[1]};$port"
    else
      echo "server.$position=$entry;$port"
    fi
  done
}

as_boolean() {
  case $1 in
    yes | true | 1) echo true ;;
    *) echo false ;;
  esac
}

configuration() {
  cat <<END
tickTime=${ZOO_TICK_TIME:-2000}
initLimit=${ZOO_INIT_LIMIT:-10}
syncLimit=${ZOO_SYNC_LIMIT:-5}
dataDir=$data
clientPort=$port
maxClientCnxns=${ZOO_MAX_CLIENT_CNXNS:-60}
autopurge.snapRetainCount=${ZOO_AUTOPURGE_RETAIN_COUNT:-3}
autopurge.purgeInterval=${ZOO_AUTOPURGE_INTERVAL:-0}
reconfigEnabled=$(as_boolean "${ZOO_RECONFIG_ENABLED:-no}")
quorumListenOnAllIPs=$(as_boolean "${ZOO_LISTEN_ALLIPS_ENABLED:-no}")
4lw.commands.whitelist=${ZOO_4LW_COMMANDS_WHITELIST:-srvr, mntr}
admin.enableServer=$(as_boolean "${ZOO_ENABLE_ADMIN_SERVER:-yes}")
admin.serverPort=${ZOO_ADMIN_SERVER_PORT_NUMBER:-8080}
END
  [ -z "${ZOO_DATA_LOG_DIR:-}" ] || echo "dataLogDir=$ZOO_DATA_LOG_DIR"
  members
}

if [[ $* == */run.sh* ]]; then
  if [ "$(as_boolean "${ALLOW_ANONYMOUS_LOGIN:-no}")" = false ]; then
    echo "set ALLOW_ANONYMOUS_LOGIN=yes: this image has no authentication" >&2
    exit 1
  fi
  mkdir -p "$data"
  [ -f "$file" ] || configuration >"$file"
  [ -n "$(ls -A "$data")" ] || echo "${ZOO_SERVER_ID:-1}" >"$data/myid"
fi
exec "$@"
