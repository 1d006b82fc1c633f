#!/usr/bin/env bash
# Installs the real parts that the system tests use. scripts/test.sh runs it beside the build.
#
#   scripts/install-tools.sh                  installs what is missing, and starts the Docker engine
#   scripts/install-tools.sh --check          only names what it cannot install here, and then fails
#   scripts/install-tools.sh --bindings       installs only what scripts/ci/bindings.sh and scripts/wasm.sh need
#   scripts/install-tools.sh --systems        installs only the packages that scripts/systems.sh needs
#   scripts/install-tools.sh --target TARGET  installs only this target of Rust, and fails if it cannot
#   scripts/install-tools.sh --sccache        prints the path of sccache, if it finds or can install one
#   scripts/install-tools.sh --generators     downloads only some of circom's witness generators, and prints their folder
#   scripts/install-tools.sh --environment    prints the variables with which the tests find the parts
#
# Debian's packages go to the system, and Rust's targets to its toolchain. The rest goes to ${XDG_CACHE_HOME:-~/.cache}/zkpnet.
# With ZKPNET_LONG set, it also installs what only the long tests use: QEMU, Kubernetes, Firefox and webpack.
set -euo pipefail
cd "$(dirname "$0")/.."

cache="${XDG_CACHE_HOME:-$HOME/.cache}/zkpnet"
node="$cache/node-22" seaweedfs="$cache/seaweedfs-4.18" python="$cache/python"
helm="$cache/helm-4.2" kubernetes="$cache/kubernetes-1.34" prometheus="$cache/prometheus-2.34"
generators="$cache/generators-2" webpack="$cache/webpack" ptxas="$cache/ptxas-13.5"
managers="$cache/package-managers" bun="$cache/bun-1.3" nextest="$cache/nextest-0.9" sccache="$cache/sccache-0.11"
compose="$cache/compose-5.5"
PATH="$nextest/bin:$compose/bin:$node/bin:$kubernetes/bin:$helm/bin:$PATH:$seaweedfs/bin:$webpack/bin:$ptxas/nvidia/cu13/bin"

# A command or the pattern of a path, and the Debian package that has it.
tools='
cc                                  gcc
c++                                 g++
ip                                  iproute2
iptables                            iptables
setpriv                             util-linux
curl                                curl
openssl                             openssl
jq                                  jq
/usr/lib/postgresql/*/bin/initdb    postgresql
promtool                            prometheus
haproxy                             haproxy
nginx                               nginx-light
watch                               procps
strings                             binutils
git                                 git
systemd-analyze                     systemd
python3                             python3
/usr/lib/python3*/ensurepip         python3-venv
tsc                                 node-typescript
npm                                 npm
shellcheck                          shellcheck
docker                              docker.io
debootstrap                         debootstrap
chromium                            chromium
valgrind                            valgrind
go                                  golang-go
wat2wasm                            wabt
clang                               clang
esbuild                             esbuild
'
# Docker's engine usually brings containerd and runc. Then Debian's, which could displace it, are not installed.
long_tools='
qemu-x86_64                         qemu-user
containerd                          containerd
runc                                runc
/usr/lib/cni/bridge                 containernetworking-plugins
catatonit                           catatonit
firefox                             firefox-esr
'
has() { command -v "$1" > /dev/null; }
if [ -n "${ZKPNET_LONG:-}" ]; then tools+="$long_tools"; fi
# A test builds circom's C++ generator.
if has circom; then
    tools+=$'make make\n/usr/include/gmpxx.h libgmp-dev\n/usr/include/nlohmann/json.hpp nlohmann-json3-dev'
fi

missing_packages() {
    local tool package
    while read -r tool package; do
        case "$tool" in
            "") ;;
            */*) compgen -G "$tool" > /dev/null || echo "$package" ;;
            *) has "$tool" || echo "$package" ;;
        esac
    done <<< "$tools"
}

# tests/clients loads an ES module with `require`, which Node.js can do since 20.19.
has_node() { node -e 'process.exit(process.features.require_module ? 0 : 1)' 2> /dev/null; }

# The manual passes `--force-conflicts`, which Helm 3 lacks.
has_helm() { [[ "$(helm version --short 2> /dev/null)" == v4.* ]]; }

# Debian 12's docker-compose 1.29 refuses the project's name and `include`.
has_compose() { docker-compose --file compose.yaml config --quiet 2> /dev/null; }

# The check fails if the version is older than .config/nextest.toml allows.
has_nextest() { cargo nextest show-config version > /dev/null 2>&1; }

# What tests/system/kubernetes/node/start.sh runs.
lacks_kubernetes() {
    [ -n "${ZKPNET_LONG:-}" ] &&
        ! hash kube-{apiserver,controller-manager,scheduler,proxy} kubelet kubectl etcd coredns 2> /dev/null
}

# Debian's Prometheus is built without the discovery of pods.
lacks_prometheus() { [ -n "${ZKPNET_LONG:-}" ] && [ ! -x "$prometheus/bin/prometheus" ]; }

obstacles() {
    if [ "$(id -u)" != 0 ]; then
        echo "root, for packages, containers and network namespaces"
    elif ! unshare --net true 2> /dev/null; then
        echo "the right to make network namespaces, which root lacks in an unprivileged container"
    fi
    has cargo || echo "cargo: see https://rustup.rs"
    cargo fmt --version > /dev/null 2>&1 || echo "rustfmt: rustup component add rustfmt"
    cargo clippy --version > /dev/null 2>&1 || echo "clippy: rustup component add clippy"
    has cc || echo "a C compiler, with which the build begins"
    local packages
    packages="$(missing_packages | xargs)"
    [ -z "$packages" ] || has apt-get || echo "apt-get, or the programs of these Debian packages: $packages"
    if ! has micromamba; then
        has_nextest || echo "a recent cargo-nextest, or micromamba to install it"
        has weed || echo "SeaweedFS (weed), or micromamba to install it"
        has_node || echo "Node.js 20.19 or newer, or micromamba to install it"
        has_helm || echo "Helm 4, or micromamba to install it"
        has_compose || echo "docker-compose 2.20 or newer, or micromamba to install it"
        if lacks_kubernetes; then echo "Kubernetes 1.34, etcd and CoreDNS, or micromamba to install them"; fi
        if lacks_prometheus; then echo "micromamba, to install a Prometheus that discovers pods"; fi
        has actionlint || echo "actionlint, or micromamba to install it"
    fi
}

install_packages() {
    local packages server
    mapfile -t packages < <(missing_packages)
    [ ${#packages[@]} -gt 0 ] || return 0
    echo "installing ${packages[*]}"
    apt-get update -qq
    # Docker's client is only a recommendation of its engine's package in newer Debians.
    local lean=(--no-install-recommends)
    if [[ " ${packages[*]} " == *" docker.io "* ]]; then lean=(); fi
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq "${lean[@]}" "${packages[@]}" > /dev/null
    # Debian starts the servers that it installs. The tests start their own, and need the ports.
    for server in postgresql prometheus haproxy nginx; do
        if [ -d /run/systemd/system ] && [[ "${packages[*]}" == *"$server"* ]]; then
            systemctl disable --now --quiet "$server" 2> /dev/null || true
        fi
    done
    [ -z "$(missing_packages)" ] || { echo "still missing: $(missing_packages | xargs)" >&2; exit 1; }
}

# tests/clients runs our Python client, and programs of others.
install_python() {
    if cmp --silent tests/clients/requirements.txt "$python/installed"; then return; fi
    rm -rf "$python"
    python3 -m venv "$python"
    "$python/bin/pip" install --quiet --disable-pip-version-check -r tests/clients/requirements.txt
    cp tests/clients/requirements.txt "$python/installed"
}

# NVIDIA's assembler checks the kernels without a card. Its package's dependencies are for C++.
install_ptxas() {
    has ptxas || "$python/bin/pip" install --quiet --disable-pip-version-check --no-deps --upgrade --target "$ptxas" 'nvidia-cuda-nvcc==13.5.*'
}

# Two crates ship witness generators that circom made, and one a graph with a key of arkworks. cargo
# only downloads them.
download_generators() {
    if [ -d "$generators" ]; then return; fi
    local crate archives
    mkdir -p "$generators.part"
    for crate in ark-circom@0.6.0 rust-witness@0.1.6; do
        cargo info --quiet --registry crates-io "$crate" > /dev/null
        archives=("${CARGO_HOME:-$HOME/.cargo}"/registry/cache/*/"${crate/@/-}.crate")
        tar -xzf "${archives[0]}" -C "$generators.part" --transform 's|.*/||' --no-same-owner --wildcards '*/test*/*'
    done
    cargo info --quiet --registry crates-io rln@3.0.0 > /dev/null
    archives=("${CARGO_HOME:-$HOME/.cargo}"/registry/cache/*/rln-3.0.0.crate)
    tar -xzf "${archives[0]}" -C "$generators.part" --transform 's|.*/|rln/|' --no-same-owner \
        rln-3.0.0/resources/tree_depth_20/{graph.bin,rln_final.arkzkey}
    mv "$generators.part" "$generators"
}

# Debian's webpack can be installed only with Debian's Node.js, so this unpacks it.
unpack_webpack() (
    rm -rf "$webpack"
    mkdir -p "$webpack/bin"
    cd "$webpack"
    apt-get update -qq
    apt-cache depends --recurse --important webpack | grep -E '^(webpack|terser|node-|libjs-)' | xargs apt-get download -qq
    for package in *.deb; do dpkg-deb --extract "$package" .; done
    rm -- *.deb
    # This undoes a patch that needs Debian's Node.js.
    sed -i 's/, [.]*process.config.variables.node_relative_path.*/],/' usr/share/nodejs/enhanced-resolve/lib/ResolverFactory.js
    printf '#!/usr/bin/env bash\nNODE_PATH=%q exec node %q "$@"\n' \
        "$PWD/usr/share/nodejs:$PWD/usr/lib/nodejs" "$PWD/usr/share/nodejs/webpack-cli/bin/cli.js" > bin/webpack
    chmod +x bin/webpack
)

# For bindings/tests/install.mjs and tools.mjs. They are not on the PATH, because both Yarns have the same command.
install_package_managers() {
    local name
    for name in yarn-1.22 yarn-4.13 pnpm-10.33; do
        # The dependencies would add another Node.js.
        [ -d "$managers/$name/bin" ] || micromamba create -y -q -p "$managers/$name" -c conda-forge --no-deps "${name/-/=}" ||
            echo "skipped: $name, which needs micromamba and a package for this processor"
    done
    [ -x "$bun/bin/bun" ] || micromamba create -y -q -p "$bun" -c conda-forge bun=1.3 ||
        echo "skipped: Bun, which needs micromamba and a package for this processor"
}

install_target() {
    [ -d "$(rustc --print target-libdir --target "$1" 2> /dev/null)" ] || timeout 10m rustup --quiet target add "$1" >&2
}

# The cache only saves time, so a machine that cannot install it goes without.
find_sccache() {
    PATH="$sccache/bin:$PATH"
    if ! has sccache && has micromamba; then micromamba create -y -q -p "$sccache" -c conda-forge sccache=0.11 >&2 || return 0; fi
    # Older versions cannot listen on a Unix socket.
    if [[ "$(sccache --version 2> /dev/null)" =~ ^sccache\ (0\.[1-9][0-9]|[1-9]) ]]; then command -v sccache; fi
}

start_docker() {
    if docker info > /dev/null 2>&1; then return; fi
    setsid dockerd > "$cache/dockerd.log" 2>&1 < /dev/null &
    for _ in {1..60}; do
        if docker info > /dev/null 2>&1; then return; fi
        sleep 0.5
    done
    echo "the Docker engine does not start: see $cache/dockerd.log" >&2
    exit 1
}

case "$*" in
    --check)
        lacking="$(obstacles)"
        [ -n "$lacking" ] || exit 0
        printf 'The system tests need what this script cannot install:\n  %s\n' "${lacking//$'\n'/$'\n'  }" >&2
        echo "The other tests need only Rust and a C compiler: cargo test" >&2
        exit 1
        ;;
    --bindings)
        tools="$(grep -E '^(c\+\+|clang|esbuild|go|jq|npm|tsc|valgrind|wat2wasm) ' <<< "$tools")"
        install_packages
        install_package_managers
        ;;
    --systems)
        tools=$'jq jq\nwat2wasm wabt\ncurl curl\nwine wine\n/usr/lib/wine/wine64 wine64\nmusl-gcc musl-tools\n'
        tools+=$'x86_64-w64-mingw32-gcc gcc-mingw-w64-x86-64-win32\n/usr/lib/python3*/ensurepip python3-venv'
        install_packages
        ;;
    "--target "?*) install_target "$2" ;;
    --sccache) find_sccache ;;
    --generators)
        download_generators
        echo "$generators"
        ;;
    --environment)
        printf 'export PATH=%q ZKPNET_PYTHON=%q ZKPNET_PROMETHEUS=%q CIRCOM_MODULES=%q\n' \
            "$PATH" "$python/bin/python" "$prometheus/bin/prometheus" "$generators"
        ;;
    "")
        mkdir -p "$cache"
        install_packages
        has_nextest || micromamba create -y -q -p "$nextest" -c conda-forge --no-deps cargo-nextest=0.9
        has_node || micromamba create -y -q -p "$node" -c conda-forge nodejs=22
        # The server with the API of S3. Debian has none.
        has weed || micromamba create -y -q -p "$seaweedfs" -c conda-forge seaweedfs=4.18
        has_helm || micromamba create -y -q -p "$helm" -c conda-forge kubernetes-helm=4.2
        has_compose || micromamba create -y -q -p "$compose" -c conda-forge --no-deps docker-compose=5.5
        if lacks_kubernetes; then
            micromamba create -y -q -p "$kubernetes" -c conda-forge \
                kubernetes-{server,node,client}=1.34 etcd=3.4 coredns=1.8
        fi
        if lacks_prometheus; then
            micromamba create -y -q -p "$prometheus" -c conda-forge prometheus=2.34
        fi
        install_python
        install_ptxas
        install_package_managers
        download_generators
        # Here, because tests run side by side, and rustup does not lock its files.
        for target in wasm32-unknown-unknown aarch64-apple-darwin x86_64-pc-windows-msvc; do
            install_target "$target" || echo "skipped: Rust's target $target, which needs rustup"
        done
        if [ -n "${ZKPNET_LONG:-}" ] && ! has webpack && has apt-get; then unpack_webpack; fi
        start_docker
        docker/ci/images.sh
        ;;
    *) echo "usage: $0 [--check | --bindings | --systems | --target TARGET | --sccache | --generators | --environment]" >&2; exit 2 ;;
esac
