#!/bin/sh
# Starts systemd in a container that has CAP_SYS_ADMIN and a cgroup namespace of its own.
set -eu
# With cgroup v2, Docker mounts the container's own cgroups read-only, and systemd must write there.
# With v1, systemd mounts what it needs.
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then mount -o remount,bind,rw /sys/fs/cgroup; fi
[ -e /etc/ssh/ssh_host_ed25519_key ] || ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
exec /sbin/init
