#!/usr/bin/env bash
# The node's first process. start.sh runs it in FOLDER/state, and gives it the process id to print.
set -euo pipefail
[ $$ = 1 ] || { echo "node: only start.sh runs this, in new namespaces" >&2; exit 2; }
here=$(dirname "$0") logs=${PWD%/*}/logs
export KUBECONFIG=${PWD%/*}/kubeconfig
# The files beside this one have these addresses too.
address=10.244.0.1 pods=10.244.0.0/24 services=10.96.0.0/16 api_service=10.96.0.1
declare -A parts
exec 3>&1 4>&2 > "$logs/init.log" 2>&1

# fail PART WHAT
fail() {
    echo "node: $1 $2" >&4
    (cd "$logs" && printf '%s.log\n' "$1" init | uniq | xargs tail -v -n 15) >&4
    exit 1
}
set -E
trap 'fail init "failed at: $BASH_COMMAND"' ERR

# start PART ARGUMENT…
start() {
    # Bash makes its jobs ignore SIGINT, which containers would inherit.
    env --default-signal "$@" > "$logs/$1.log" 2>&1 3>&- 4>&- &
    parts[$1]=$!
}

check_parts() {
    local part
    for part in "${!parts[@]}"; do [ -d "/proc/${parts[$part]}" ] || fail "$part" "has ended"; done
}

# await PART COMMAND…: until the command succeeds.
await() {
    local deadline=$((SECONDS + 180))
    until timeout 30 "${@:2}"; do
        check_parts
        ((SECONDS < deadline)) || fail "$1" "is not ready after 180 s: ${*:2}"
        sleep 0.5
    done
}

# cover FILE TEXT: only the node sees this text in the file.
cover() {
    echo "$2" > "/run/${1##*/}"
    mount --bind "/run/${1##*/}" "$1"
}

# authority NAME
authority() {
    openssl req -x509 -config /dev/null -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -keyout "$1.key" -out "$1.crt" \
        -subj "/CN=$1" -addext basicConstraints=critical,CA:TRUE -addext keyUsage=critical,keyCertSign
}

# certificate NAME AUTHORITY SUBJECT USE [OPTION…]
certificate() {
    openssl req -x509 -config /dev/null -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -keyout "$1.key" -out "$1.crt" \
        -CA "$2.crt" -CAkey "$2.key" -subj "$3" -addext "extendedKeyUsage=$4" "${@:5}"
}

# Mounted again, /sys shows the node's network, and its cgroups as the roots.
hierarchies=$(findmnt --raw --noheadings --submounts --output FSTYPE,FS-OPTIONS,TARGET /sys/fs/cgroup)
resolver=$(realpath -m /etc/resolv.conf)
mount -t tmpfs tmpfs /run
umount --lazy /sys
mount -t sysfs sysfs /sys
while read -r type options target; do
    mount --mkdir -t "$type" -o "$options,rw" "$type" "$target"
done <<< "$hierarchies"
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
    # In version 2, the parent of the pods' cgroups must have no process.
    mkdir /sys/fs/cgroup/init
    echo 1 > /sys/fs/cgroup/init/cgroup.procs
fi
mkdir lib
mount --bind lib /var/lib
mount --bind "$logs" /var/log
mount --make-rshared /
# The kubelet insists on these values, which would hold for the whole machine.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    cover "/proc/sys/${setting%=*}" "${setting#*=}"
done

hostname node
ip link set lo up
# Without a MAC address of its own, a bridge changes it as pods come and go.
ip link add pods address 02:00:00:00:00:01 up type bridge
ip address add "$address/${pods#*/}" dev pods
ip route add "$services" dev pods
# Answers from a Service's pod pass only the bridge, and must be translated back. This is a setting of the namespace.
echo 1 > /proc/sys/net/bridge/bridge-nf-call-iptables
if [[ $resolver == /run/* ]]; then install -D /dev/null "$resolver"; fi
cover "$resolver" "nameserver $address"
install -D "$here/bridge.conflist" /run/cni/bridge.conflist

authority ca
authority aggregator-ca
names=$(printf 'DNS:%s,' node kubernetes{,.default{,.svc{,.cluster.local}}})
certificate server ca /CN=node serverAuth -addext "subjectAltName=${names}IP:$address,IP:$api_service"
certificate admin ca /O=system:masters/CN=admin clientAuth
certificate aggregator aggregator-ca /CN=aggregator clientAuth
openssl genrsa -out accounts.key 2048
install -m 600 /dev/stdin "$KUBECONFIG" << END
apiVersion: v1
kind: Config
current-context: node
contexts: [{name: node, context: {cluster: node, user: admin}}]
clusters: [{name: node, cluster: {server: "https://$address:6443", certificate-authority: state/ca.crt}}]
users: [{name: admin, user: {client-certificate: state/admin.crt, client-key: state/admin.key}}]
END
# The kubelet looks for the certificates beside its configuration.
cp "$here/kubelet.yaml" .

start etcd --data-dir etcd --unsafe-no-fsync \
    --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379
start containerd --config "$here/containerd.toml"
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address "$address" \
    --service-cluster-ip-range "$services" --authorization-mode RBAC --feature-gates HPAScaleToZero=true \
    --tls-cert-file server.crt --tls-private-key-file server.key --client-ca-file ca.crt \
    --service-account-issuer https://kubernetes.default.svc.cluster.local \
    --service-account-key-file accounts.key --service-account-signing-key-file accounts.key \
    --kubelet-client-certificate admin.crt --kubelet-client-key admin.key --kubelet-preferred-address-types InternalIP \
    --proxy-client-cert-file aggregator.crt --proxy-client-key-file aggregator.key \
    --requestheader-client-ca-file aggregator-ca.crt --requestheader-allowed-names aggregator \
    --requestheader-username-headers X-Remote-User --requestheader-group-headers X-Remote-Group \
    --requestheader-extra-headers-prefix X-Remote-Extra-
await containerd ctr version
timeout 300 ctr --namespace k8s.io images import images.tar || fail containerd "cannot import the images"
rm images.tar
api=(curl --silent --show-error --fail --output /dev/null --cacert ca.crt --cert admin.crt --key admin.key)
await kube-apiserver "${api[@]}" "https://$address:6443/readyz"

# An overloaded machine would lose its leases, and its node would count as dead.
start kube-controller-manager --kubeconfig "$KUBECONFIG" --secure-port 0 --leader-elect=false --node-monitor-grace-period 1h \
    --root-ca-file ca.crt --service-account-private-key-file accounts.key --use-service-account-credentials \
    --feature-gates HPAScaleToZero=true --flex-volume-plugin-dir /var/lib/volume-plugins
start kube-scheduler --kubeconfig "$KUBECONFIG" --secure-port 0 --leader-elect=false
start kubelet --kubeconfig "$KUBECONFIG" --config kubelet.yaml --node-ip "$address"
# The size of the connection table is the machine's setting.
start kube-proxy --kubeconfig "$KUBECONFIG" --cluster-cidr "$pods" --conntrack-max-per-core 0 --oom-score-adj 0
start coredns -conf "$here/Corefile"

cp "$here/storage-class.yaml" storage.yaml
for number in {1..16}; do
    mkdir -p "/var/lib/volumes/$number"
    sed "s/NUMBER/$number/" "$here/volume.yaml" >> storage.yaml
done
await kube-apiserver kubectl apply --filename storage.yaml
await kubelet kubectl wait node/node --for condition=Ready
await kube-controller-manager kubectl get serviceaccount/default configmap/kube-root-ca.crt
await coredns getent hosts kubernetes.default.svc.cluster.local
await kube-proxy "${api[@]}" --connect-timeout 2 "https://$api_service/readyz"
check_parts
echo "ready $1" >&3

while sleep 1; do check_parts; done
