#!/usr/bin/env bash
# Makes the files of a release in target/release-files. On x86-64 Linux, these are:
#
#   zkpnet-VERSION-linux.tar.gz           the programs zkpnet and zkpnet-bench, example configurations, the manual
#   zkpnet_VERSION_amd64.deb              the same as a Debian package, with systemd units
#   zkp-coordinator-VERSION.tar.gz        the container image, for `docker load`
#   zkpnet-offline-VERSION-linux.tar.gz   the small program without the service
#   zkpnet-c-VERSION-linux.tar.gz         the C library and its headers
#   zkpnet-prover-VERSION-linux.tgz       the library for Node.js and browsers
#   zkpnet-rust-VERSION.tar.gz            the Rust library and the crates that it needs
#   zkpnet-VERSION-py3-none-any.whl       the Python client
#   zkpnet-VERSION.tgz                    the JavaScript client
#   zkpnet-chart-VERSION.tgz              the Helm chart
#   SHA256SUMS
#
# On aarch64 Linux, they are the files for that architecture. Both sets fit into one folder.
#
#   zkpnet-VERSION-linux-arm64.tar.gz
#   zkpnet_VERSION_arm64.deb
#   zkp-coordinator-VERSION-arm64.tar.gz
#   zkpnet-offline-VERSION-linux-arm64.tar.gz
#   zkpnet-c-VERSION-linux-arm64.tar.gz
#   zkpnet-prover-VERSION-linux-arm64.tgz
#   SHA256SUMS-arm64
#
# With --systems, they are the files for macos-arm64, macos-x64, windows-x64 and musl-x64.
#
#   zkpnet-VERSION-SYSTEM.tar.gz          not for musl
#   zkpnet-offline-VERSION-SYSTEM.tar.gz
#   zkpnet-c-VERSION-SYSTEM.tar.gz
#   zkpnet-prover-VERSION-SYSTEM.tgz
#   SHA256SUMS-systems
#
#   scripts/release.sh                                    all of them; needs root, Docker, debootstrap,
#                                                         python3-venv, npm, and Rust's wasm32 target or micromamba
#   scripts/release.sh --tag TAG                          the same, after the checks that gate a release;
#                                                         on x86-64, also needs valgrind and the advisory database
#   scripts/release.sh --systems FOLDER                   builds for musl, and packs that and the builds
#                                                         of scripts/systems/native.sh in FOLDER
#   scripts/release.sh --wasm                             only bindings/node/dist, which every zkpnet-prover has;
#                                                         with WASM_IS_BUILT=1, the forms above take it as it is
#   scripts/release.sh --clients FOLDER                   only the clients
#   scripts/release.sh --chart FOLDER                     only the chart
#   scripts/release.sh --deb PROGRAM FOLDER [OPTION…]     only the package, of a program that is built
#                                                         already, with options of dpkg-deb; it takes
#                                                         zkpnet-bench from the program's folder
#
# The program needs no library but the C library of the system. With micromamba, it is linked for
# glibc 2.28, so it runs on Debian 10, Ubuntu 20.04, RHEL 8 and everything newer. Without, it needs
# the glibc of this machine.
set -euo pipefail
caller=$PWD
cd "$(dirname "$0")/.."
out=$PWD/target/release-files
cache=${XDG_CACHE_HOME:-$HOME/.cache}/zkpnet

fail() { echo "release: $*" >&2; exit 1; }
usage() { fail "usage: $0 [--tag TAG | --systems FOLDER | --wasm | --clients FOLDER | --chart FOLDER | --deb PROGRAM FOLDER [OPTION…]]"; }
# The names for x86-64 have no suffix, because users' scripts download them.
case "$(uname -sm)" in
    "Linux x86_64") machine=x86_64 architecture=amd64 conda=linux-64 suffix="" ;;
    "Linux aarch64") machine=aarch64 architecture=arm64 conda=linux-aarch64 suffix=-arm64 ;;
    *) fail "releases are made on x86-64 or aarch64 Linux" ;;
esac

temporary=$(mktemp -d)
trap 'rm -rf --one-file-system "$temporary"' EXIT

# absolute PATH: what a path means in the caller's folder.
absolute() { if [[ "$1" == /* ]]; then echo "$1"; else echo "$caller/$1"; fi; }

version_of() { "$1" --version | awk '{ print $2; exit }'; }
version_of_source() { sed -n '/^\[workspace.package\]/,/^$/s/^version = "\(.*\)"/\1/p' Cargo.toml; }

# The newest glibc that a program asks for; nothing if it is static.
glibc_of() { objdump -T "$1" 2> /dev/null | grep -o 'GLIBC_[0-9.]*' | sed 's/GLIBC_//' | sort -V | tail -n 1 || true; }

# gates TAG: ends the script unless this commit may be released. The quick checks come first.
gates() {
    local version
    version=$(version_of_source)
    [ "$1" = "v$version" ] || fail "the tag is $1, but the version in Cargo.toml needs the tag v$version"
    if [ "$machine" = aarch64 ]; then
        # The other gates run on x86-64. These crates have code that depends on the processor.
        cargo test --locked --package=zkpnet-{algebra,groth16-core,ceremony,bellman,groth16,witness}
        cargo test --locked --package=zkpnet-{algebra,groth16-core,ceremony,bellman,groth16,witness} -- --ignored $(scripts/ci/slow-tests.sh)
        # NEON against the portable code, without the overflow checks of the other tests.
        cargo test --locked --release --package=zkpnet-algebra --lib the_times_of_both -- --nocapture
        return
    fi
    scripts/ci/deny.sh
    scripts/sanitize.sh
    scripts/contracts.sh
    scripts/ci/from-git.sh
}

# build: makes the programs and libraries, in $temporary. Sets `program`.
build() {
    local tools=$cache/glibc-2.28 compiler=$machine-conda-linux-gnu-gcc patchelf=""
    # A folder of its own: cargo does not notice another linker.
    export CARGO_TARGET_DIR=${CARGO_TARGET_DIR:-$PWD/target}/portable
    if command -v micromamba > /dev/null; then
        [ -x "$tools/bin/$compiler" ] ||
            micromamba create -y -q -p "$tools" -c conda-forge "gcc_$conda" "sysroot_$conda=2.28"
        patchelf=$(command -v patchelf || echo "$tools/bin/patchelf")
        [ -x "$patchelf" ] || micromamba install -y -q -p "$tools" -c conda-forge patchelf
        export CC="$tools/bin/$compiler" "CARGO_TARGET_${machine^^}_UNKNOWN_LINUX_GNU_LINKER=$tools/bin/$compiler"
    fi
    ZKPNET_COMMIT=$(git log -1 --format="%h %cs" 2> /dev/null || true) \
        cargo build --locked --profile dist -p zkpnet -p zkpnet-bench -p zkpnet-offline -p zkpnet-c -p zkpnet-node
    program=$temporary/zkpnet
    cp "$CARGO_TARGET_DIR"/dist/{zkpnet{,-bench,-offline},libzkpnet_{c.a,c.so,node.so}} "$temporary/"
    # This compiler makes programs search its own folder for libraries.
    if [ -n "$patchelf" ]; then "$patchelf" --remove-rpath "$program"{,-bench,-offline} "$temporary"/*.so; fi
}

# wasm: makes the prover for browsers. Tests may skip it, but a release may not.
wasm() {
    local file
    if [ "${WASM_IS_BUILT:-}" != 1 ]; then
        scripts/install-tools.sh --bindings
        scripts/wasm.sh || fail "scripts/wasm.sh did not build the prover for browsers"
    fi
    for file in bindings/node/dist/{module.js,browser.js,browser.mjs}; do
        [ -s "$file" ] || fail "$file is missing: scripts/wasm.sh makes it"
    done
}

# examples FOLDER: copies the configurations for processes on machines of their own, and for Kubernetes.
examples() {
    mkdir -p "$1"
    cp -r config/coordinator.yaml config/worker.yaml config/gateway.yaml config/prod "$1"
    cp -r config/kubernetes "$1"
}

# manual FOLDER: copies the pages and the licence notices. The program's messages name pages as `docs/….md`.
manual() {
    scripts/book.sh --pages "$1"
    rm "$1"/docs/book.{css,toml}
    scripts/notices.sh "$1" zkpnet zkpnet-bench
}

# programs SYSTEM PROGRAM…: packs the programs with the manual and the examples.
programs() {
    local folder=zkpnet-$version
    rm -rf "${temporary:?}/$folder"
    manual "$temporary/$folder"
    examples "$temporary/$folder/config"
    install "${@:2}" "$temporary/$folder/"
    tar -C "$temporary" --owner 0 --group 0 -czf "$out/$folder-$1.tar.gz" "$folder"
}

# native BUILD SYSTEM [EXTENSION]: packs a build for macOS or Windows. Its folder has its target's name.
native() {
    [ -d "$1" ] || fail "$1 is missing: scripts/systems/native.sh makes it on $2"
    CARGO_BUILD_TARGET=${1##*/} programs "$2" "$1"/zkpnet{,-bench}"${3:-}"
    scripts/libraries.sh "$1" "$out" "${1##*/}"
}

# systems FOLDER: makes the files for macOS, Windows and musl.
systems() {
    wasm
    version=$(version_of_source)
    rm -rf "$out"
    mkdir -p "$out"
    native "$1/aarch64-apple-darwin" macos-arm64
    native "$1/x86_64-apple-darwin" macos-x64
    native "$1/x86_64-pc-windows-msvc" windows-x64 .exe
    scripts/install-tools.sh --systems
    scripts/systems/musl.sh "$out"
    (cd "$out" && sha256sum -- * > SHA256SUMS-systems)
}

# clients FOLDER: makes the wheel and npm's package. ZKPNET_PYTHON may name a Python with flit_core.
clients() {
    local python=${ZKPNET_PYTHON:-} pip=(-m pip --quiet --disable-pip-version-check) client
    if [ -z "$python" ]; then
        python3 -m venv "$temporary/venv"
        python=$temporary/venv/bin/python
        "$python" "${pip[@]}" install "$(grep '^flit_core==' tests/clients/requirements.txt)"
    fi
    mkdir -p "$1"
    for client in python js; do
        cp -r "clients/$client" "$temporary/$client"
        cat LICENSE-MIT LICENSE-APACHE > "$temporary/$client/LICENSE"
        # A registry shows this page without the manual that it links to.
        sed -Ei 's/\[([^]]+)\]\([^):]+\)/\1/g' "$temporary/$client/README.md"
    done
    "$python" "${pip[@]}" wheel --no-deps --no-index --no-build-isolation --wheel-dir "$1" "$temporary/python"
    (cd "$temporary/js" && npm pack --offline --loglevel error --cache "$temporary/npm" --pack-destination "$1")
    scripts/npm.sh --client "$1/zkpnet-$(version_of_source).tgz"
}

# chart FOLDER: packs the Helm chart. Helm's own name for it is that of the JavaScript client.
chart() {
    mkdir -p "$1"
    tar -C config --dereference --transform 's/^helm/zkpnet/' --owner 0 --group 0 \
        -czf "$1/zkpnet-chart-$(sed -n 's/^version: //p' config/helm/Chart.yaml).tgz" helm
}

# deb PROGRAM FOLDER [OPTION…]: makes the Debian package.
deb() {
    local program=$1 folder=$2 root=$temporary/deb version glibc bench
    shift 2
    [ -f "$program" ] && [ -x "$program" ] || fail "$program is no program"
    mkdir -p "$folder"
    version=$(version_of "$program")
    glibc=$(glibc_of "$program")
    mkdir -p "$root/DEBIAN" "$root"/usr/{bin,lib/systemd/system,share/doc/zkpnet,share/man/man1} \
        "$root"/usr/share/{bash-completion/completions,zsh/vendor-completions,fish/vendor_completions.d}
    objcopy --strip-debug "$program" "$root/usr/bin/zkpnet"
    bench=$(dirname "$program")/zkpnet-bench
    if [ -x "$bench" ]; then
        objcopy --strip-debug "$bench" "$root/usr/bin/zkpnet-bench"
    else
        echo "release: $bench is missing, so the package has no \`zkpnet bench\`" >&2
    fi
    cp config/systemd/zkpnet-thin-backups.sh "$root/usr/bin/zkpnet-thin-backups"
    chmod 0755 "$root"/usr/bin/*
    # The units in the tree are for a program that was installed by hand.
    for unit in config/systemd/*.{service,timer}; do
        sed 's#/usr/local/bin/#/usr/bin/#g; s/ Install with: cp .*//' "$unit" > "$root/usr/lib/systemd/system/${unit##*/}"
    done
    examples "$root/usr/share/zkpnet/config"
    "$program" completion bash > "$root/usr/share/bash-completion/completions/zkpnet"
    "$program" completion zsh > "$root/usr/share/zsh/vendor-completions/_zkpnet"
    "$program" completion fish > "$root/usr/share/fish/vendor_completions.d/zkpnet.fish"
    "$program" man --out "$root/usr/share/man/man1"
    gzip -9n "$root"/usr/share/man/man1/*
    manual "$root/usr/share/doc/zkpnet"
    cat LICENSE-MIT LICENSE-APACHE > "$root/usr/share/doc/zkpnet/copyright"
    gzip -9nc CHANGELOG.md > "$root/usr/share/doc/zkpnet/changelog.gz"

    # dpkg ranks 1.0.0~rc.1 below 1.0.0, but 1.0.0-rc.1 above it. The file's name keeps the hyphen,
    # because GitHub renames a file with a tilde.
    cat > "$root/DEBIAN/control" << EOF
Package: zkpnet
Version: $(tr - '~' <<< "$version")
Architecture: $architecture
Maintainer: The zkpnet developers
Installed-Size: $(du -sk "$root/usr" | cut -f 1)
Depends: ${glibc:+libc6 (>= $glibc), libgcc-s1 | libgcc1, }passwd
Section: net
Priority: optional
Description: self-hosted service that makes zero-knowledge proofs
 Takes proof tasks over HTTP, stores them durably on several machines, and
 proves them with Groth16 on BLS12-381 or BN254.
 .
 The manual begins at /usr/share/doc/zkpnet/docs/README.md.
EOF
    cat > "$root/DEBIAN/postinst" << 'EOF'
#!/bin/sh
set -e
getent passwd zkp > /dev/null ||
    useradd --system --user-group --home-dir /var/lib/zkp --no-create-home --shell /usr/sbin/nologin zkp
install -d -m 0750 -o root -g zkp /etc/zkp /etc/zkp/tls
install -d -m 0700 -o zkp -g zkp /var/lib/zkp /var/backups/zkpnet
# An upgrade restarts nothing: all machines of a cluster may be upgraded at the same time, but must
# be restarted one after the other.
if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
EOF
    cat > "$root/DEBIAN/prerm" << 'EOF'
#!/bin/sh
set -e
if [ "$1" = remove ] && [ -d /run/systemd/system ]; then
    systemctl disable --quiet --now zkpnet-backup.timer zkpnet-coordinator zkpnet-gateway zkpnet-worker || true
fi
EOF
    # Even `purge` deletes nothing that the package did not bring: without the data key, a restore
    # loses the open tasks.
    cat > "$root/DEBIAN/postrm" << 'EOF'
#!/bin/sh
set -e
if [ "$1" = remove ] && [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi
if [ "$1" = purge ]; then
    cat << 'END'
zkpnet: the user zkp stays, and so do these secrets and data:
  /etc/zkp             the configuration, the cluster's token, the data key, and private keys for TLS
  /var/lib/zkp         tasks, circuits and proving keys
  /var/backups/zkpnet  backups, whose open tasks need the data key
To delete them for good: rm -r /etc/zkp /var/lib/zkp /var/backups/zkpnet && userdel zkp
END
fi
EOF
    chmod 0755 "$root"/DEBIAN/{postinst,prerm,postrm}
    chmod -R u=rwX,go=rX "$root/usr"
    dpkg-deb --root-owner-group "$@" --build "$root" "$folder/zkpnet_${version}_$architecture.deb"
}

case ${1:-} in
    --deb)
        [ $# -ge 3 ] || usage
        deb "$(absolute "$2")" "$(absolute "$3")" "${@:4}"
        exit
        ;;
    --clients | --chart | --systems)
        [ $# = 2 ] || usage
        "${1#--}" "$(absolute "$2")"
        exit
        ;;
    --wasm)
        [ $# = 1 ] || usage
        wasm
        exit
        ;;
    --tag)
        [ $# = 2 ] || usage
        gates "$2"
        ;;
    *) [ $# = 0 ] || usage ;;
esac

build
wasm
version=$(version_of "$program")
rm -rf "$out"
mkdir -p "$out"
# These are the same for every architecture.
if [ "$machine" = x86_64 ]; then
    clients "$out"
    chart "$out"
fi
scripts/libraries.sh "$temporary" "$out"
scripts/install-tools.sh --bindings
scripts/ci/bindings.sh "$out"

programs "linux$suffix" "$program" "$program-bench"
deb "$program" "$out" -Zxz
docker/ci/images.sh --binary "$program" "$version"
docker save "zkp-coordinator:$version" | gzip > "$out/zkp-coordinator-$version$suffix.tar.gz"

echo "release: the main job with the package in a clean Debian, and a proof with the image"
docker run --rm --network none -v "$out:/release:ro" -v "$PWD/scripts/ci/main-job.sh:/main-job.sh:ro" \
    -v "$PWD/tests/fixtures/circom/bn128/age_check:/circuit:ro" zkp-ci/debian \
    sh -ec 'dpkg -i /release/*.deb; /main-job.sh zkpnet /circuit; zkpnet demo; zkpnet bench --version'
docker run --rm --network none "zkp-coordinator:$version" demo
docker run --rm --network none "zkp-coordinator:$version" bench --version
docker run --rm --network none --entrypoint ls "zkp-coordinator:$version" /usr/share/doc/zkpnet/THIRD-PARTY-NOTICES{.txt,-rust.html}

(cd "$out" && sha256sum -- * > "SHA256SUMS$suffix")
echo "release: zkpnet $version, which needs glibc $(glibc_of "$program"), is in $out"
