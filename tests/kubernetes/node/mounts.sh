#!/bin/bash
# Runs first in the node's new namespaces: builds its file system, and enters it.
# DISK: a folder in memory, with the node's own files in upper/. BASE: the Debian system. PROGRAMS, LOGS: folders.
# HIERARCHIES: names of control groups. The arguments are folders of this machine that appear below /machine.
set -eu

root=$DISK/root
mkdir "$root" "$DISK/work" "$DISK/state"
mount -t overlay -o "lowerdir=$BASE,upperdir=$DISK/upper,workdir=$DISK/work" node "$root"
cd "$root"

# show FOLDER PLACE [OPTIONS]
show() {
  mkdir -p "$2"
  mount --bind -o "${3:-rw}" "$1" "$2"
}

# containerd's overlays cannot be on an overlay.
show "$DISK/state" var/lib
show "$LOGS" var/log/node
show "$PROGRAMS" opt/kubernetes ro
for folder; do
  show "$folder" "machine$folder" ro
done

mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
mount -t tmpfs run run
mount -t tmpfs groups sys/fs/cgroup
for hierarchy in $HIERARCHIES; do
  mkdir "sys/fs/cgroup/$hierarchy"
  mount -t cgroup -o "${hierarchy/systemd/none,name=systemd}" cgroup "sys/fs/cgroup/$hierarchy"
done

mount -t tmpfs dev dev
cp -a /dev/{null,zero,full,random,urandom,tty} dev/
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
ln -s null dev/kmsg
ln -s /proc/self/fd dev/fd

# The kubelet requires six settings of the kernel, which would hold for this whole machine.
# So the real settings are read-only here, and the kubelet reads files with the values that it wants.
for area in kernel vm fs; do
  show "proc/sys/$area" "proc/sys/$area" ro
done
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  name=${setting%=*}
  echo "${setting#*=}" >"run/${name##*/}"
  mount --bind "run/${name##*/}" "proc/sys/$name"
done

mkdir old
pivot_root . old
cd /
hash -r
umount --lazy /old
mount --make-rshared /
exec env -i PATH=/opt/kubernetes/bin:/usr/sbin:/usr/bin HOME=/root catatonit -- bash /etc/kubernetes/services.sh
