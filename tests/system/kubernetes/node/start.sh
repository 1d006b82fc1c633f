#!/usr/bin/env bash
# Runs a real Kubernetes of one node, in namespaces of its own and with no route out.
# Needs root, and what `ZKPNET_LONG=1 scripts/install-tools.sh` installs.
#
#   tests/system/kubernetes/node/start.sh FOLDER [IMAGE…]
#
# Each start makes an empty cluster in FOLDER/state, with these images from the Docker engine. Logs go to FOLDER/logs.
# It prints `ready PID`, and runs until its standard input closes or it gets SIGTERM or SIGINT. Meanwhile:
#
#   nsenter --net=/proc/PID/ns/net kubectl --kubeconfig FOLDER/kubeconfig get nodes
#
# Pods and Services can be reached in that network. Pods reach its servers at 10.244.0.1.
set -euo pipefail
case ${1:--} in -*) sed -n '2,/^set/{/^#/s/^# \{0,1\}//p}' "$0" >&2; exit 2 ;; esac
here=$(dirname "$(realpath "$0")")
folder=$(realpath -m "$1")
shift

fail() { echo "node: $*" >&2; exit 1; }
[ "$(id -u)" = 0 ] || fail "needs root"
eval "$("$here/../../../../scripts/install-tools.sh" --environment)"
for program in kube-{apiserver,controller-manager,scheduler,proxy} kubelet kubectl etcd coredns \
    containerd ctr runc catatonit /usr/lib/cni/bridge; do
    command -v "$program" > /dev/null || fail "missing: $program; run ZKPNET_LONG=1 scripts/install-tools.sh"
done
case $folder/ in /run/* | /var/lib/* | /var/log/*) fail "the node's own /run, /var/lib and /var/log would hide $folder" ;; esac

mkdir -p "$folder/logs"
exec 9> "$folder/lock"
flock --nonblock 9 || fail "another node runs in $folder"
rm -rf --one-file-system "$folder/state"
mkdir -m 700 "$folder/state"
cd "$folder/state"

# The first process of each pod only waits. The usual image for it would need a registry.
if ! timeout 60 docker image inspect zkp-ci/pause > /dev/null 2>&1; then
    tar -chC "$(dirname "$(command -v catatonit)")" catatonit |
        timeout 60 docker import --change 'ENTRYPOINT ["/catatonit", "-P"]' - zkp-ci/pause > /dev/null
fi
timeout 300 docker save --output images.tar zkp-ci/pause "$@" || fail "docker cannot save the images: $*"

# The node's cgroups are below ours, so that our limits hold for it.
# Version 2 gives no controllers to the children of a cgroup with processes, except to those of the root.
parents=(/sys/fs/cgroup)
if [ ! -e /sys/fs/cgroup/cgroup.controllers ]; then
    parents=()
    while IFS=: read -r _ controllers path; do
        name=${controllers#name=}
        parent=/sys/fs/cgroup/${name:-unified}$path
        if [ -d "$parent" ]; then parents+=("$parent"); fi
    done < /proc/self/cgroup
fi
cgroups=("${parents[@]/%//zkpnet-node-$$}")

remove_cgroup() { [ ! -d "$1" ] || find "$1" -depth -type d -delete 2> /dev/null; }

stop() {
    trap '' TERM INT
    local job cgroup deadline=$((SECONDS + 60))
    for job in $(jobs -pr); do
        disown "$job" # or Bash reports the signal
        kill -KILL "$job" || true
    done 2> /dev/null
    # A cgroup can be removed once its last process has ended.
    for cgroup in "${cgroups[@]}"; do
        until remove_cgroup "$cgroup"; do
            ((SECONDS < deadline)) || fail "processes remain in $cgroup"
            sleep 0.1
        done
    done
}
trap stop EXIT
trap 'exit 0' TERM INT

for parent in "${parents[@]}"; do
    # SIGKILL leaves empty cgroups behind.
    for old in "$parent"/zkpnet-node-*; do [ -d "/proc/${old##*-}" ] || remove_cgroup "$old" || true; done
    mkdir -p "$parent/zkpnet-node-$$"
    # A new cpuset has no CPUs, and so takes no process.
    if [[ $parent == /sys/fs/cgroup/cpuset/* ]]; then cp "$parent"/cpuset.{cpus,mems} "$parent/zkpnet-node-$$"; fi
done

# However this script ends, the kernel then kills `unshare`, the node's first process, and with that all others.
(
    for cgroup in "${cgroups[@]}"; do echo "$BASHPID" > "$cgroup/cgroup.procs"; done
    # The caller's variables, such as a proxy's address, are not for the node.
    exec env -i PATH="$PATH" HOME="$PWD" setpriv --pdeathsig KILL setsid \
        unshare --net --mount --pid --uts --ipc --cgroup --mount-proc --kill-child "$here/init.sh" "$BASHPID"
) < /dev/null &
setpriv --pdeathsig KILL cat <&0 > /dev/null &
wait -n
