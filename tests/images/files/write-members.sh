#!/bin/bash
# write-members FILE: writes zoo.cfg and myid. PEERS has the names of the pods, with commas between them.
set -eu

printf '%s\n' dataDir=/data clientPort=2181 tickTime=2000 initLimit=10 syncLimit=5 admin.enableServer=false \
  '4lw.commands.whitelist=*' >"$1"
id=0
for peer in ${PEERS//,/ }; do
  id=$((id + 1))
  echo "server.$id=$peer.$(hostname -d):2888:3888" >>"$1"
  if [ "$peer" = "$HOSTNAME" ]; then
    echo "$id" >/data/myid
  fi
done
