#!/usr/bin/env bash
# Makes the files of a release, for x86-64 Linux, in target/release-files:
#
#   zkpnet-VERSION-linux.tar.gz      the programs zkpnet and zkpnet-bench, and example configurations
#   zkpnet_VERSION_amd64.deb         the same as a Debian package, with systemd units
#   zkp-coordinator-VERSION.tar.gz   the container image, for `docker load`
#   SHA256SUMS
#
#   scripts/release.sh                                    all of them; needs root, Docker and debootstrap
#   scripts/release.sh --deb PROGRAM FOLDER [OPTION…]     only the package, of a program that is built
#                                                         already, with options of dpkg-deb; it takes
#                                                         zkpnet-bench from the program's folder
#
# The program needs no library but the C library of the system. With micromamba, it is linked for
# glibc 2.28, so it runs on Debian 10, Ubuntu 20.04, RHEL 8 and everything newer. Without, it needs
# the glibc of this machine.
set -euo pipefail
cd "$(dirname "$0")/.."
out=$PWD/target/release-files
cache=${XDG_CACHE_HOME:-$HOME/.cache}/zkpnet

fail() { echo "release: $*" >&2; exit 1; }
[ "$(uname -sm)" = "Linux x86_64" ] || fail "releases are made on x86-64 Linux"

temporary=$(mktemp -d)
trap 'rm -rf --one-file-system "$temporary"' EXIT

version_of() { "$1" --version | awk '{ print $2; exit }'; }

# The newest glibc that a program asks for; nothing if it is static.
glibc_of() { objdump -T "$1" 2> /dev/null | grep -o 'GLIBC_[0-9.]*' | sed 's/GLIBC_//' | sort -V | tail -n 1 || true; }

# build: makes zkpnet, and zkpnet-bench beside it. Sets `program`.
build() {
    local tools=$cache/glibc-2.28 compiler=x86_64-conda-linux-gnu-gcc
    # A folder of its own: cargo does not notice another linker.
    export CARGO_TARGET_DIR=${CARGO_TARGET_DIR:-$PWD/target}/portable
    if command -v micromamba > /dev/null; then
        [ -x "$tools/bin/patchelf" ] ||
            micromamba create -y -q -p "$tools" -c conda-forge gcc_linux-64 sysroot_linux-64=2.28 patchelf
        export CC="$tools/bin/$compiler" CARGO_TARGET_X86_64_UNKNOWN_LINUX_GNU_LINKER="$tools/bin/$compiler"
    fi
    # `portable`: for every x86-64 processor, and not only for that of this machine.
    ZKPNET_COMMIT=$(git log -1 --format="%h %cs" 2> /dev/null || true) \
        cargo build --locked --profile dist --features portable -p zkpnet -p zkpnet-bench --bins
    program=$temporary/zkpnet
    cp "$CARGO_TARGET_DIR"/dist/{zkpnet,zkpnet-bench} "$temporary/"
    # This compiler makes programs search its own folder for libraries.
    if [ -x "$tools/bin/patchelf" ]; then "$tools/bin/patchelf" --remove-rpath "$program" "$program-bench"; fi
}

# examples FOLDER: copies the configurations for processes on machines of their own.
examples() {
    mkdir -p "$1"
    cp -r config/coordinator.yaml config/worker.yaml config/gateway.yaml config/prod "$1"
}

# deb PROGRAM FOLDER [OPTION…]: makes the Debian package.
deb() {
    local program=$1 folder=$2 root=$temporary/deb version glibc bench
    shift 2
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
    cat LICENSE-MIT LICENSE-APACHE > "$root/usr/share/doc/zkpnet/copyright"
    gzip -9nc CHANGELOG.md > "$root/usr/share/doc/zkpnet/changelog.gz"

    cat > "$root/DEBIAN/control" << EOF
Package: zkpnet
Version: $version
Architecture: amd64
Maintainer: The zkpnet developers
Installed-Size: $(du -sk "$root/usr" | cut -f 1)
Depends: ${glibc:+libc6 (>= $glibc), libgcc-s1 | libgcc1, }passwd
Section: net
Priority: optional
Description: self-hosted service that makes zero-knowledge proofs
 Takes proof tasks over HTTP, stores them durably on several machines, and
 proves them with Groth16 on BLS12-381 or BN254.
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
    # The tasks, the keys and their user stay, even with `purge`.
    cat > "$root/DEBIAN/prerm" << 'EOF'
#!/bin/sh
set -e
if [ "$1" = remove ] && [ -d /run/systemd/system ]; then
    systemctl disable --quiet --now zkpnet-backup.timer zkpnet-coordinator zkpnet-gateway zkpnet-worker || true
fi
EOF
    chmod 0755 "$root"/DEBIAN/{postinst,prerm}
    chmod -R u=rwX,go=rX "$root/usr"
    dpkg-deb --root-owner-group "$@" --build "$root" "$folder/zkpnet_${version}_amd64.deb"
}

if [ "${1:-}" = --deb ]; then
    [ $# -ge 3 ] || fail "usage: $0 --deb PROGRAM FOLDER [OPTION…]"
    shift
    deb "$@"
    exit
fi
[ $# = 0 ] || fail "usage: $0 [--deb PROGRAM FOLDER [OPTION…]]"

build
version=$(version_of "$program")
rm -rf "$out"
mkdir -p "$out"

folder=zkpnet-$version
examples "$temporary/$folder/config"
cp "$program" "$program-bench" LICENSE-MIT LICENSE-APACHE "$temporary/$folder/"
tar -C "$temporary" --owner 0 --group 0 -czf "$out/$folder-linux.tar.gz" "$folder"
deb "$program" "$out" -Zxz
docker/ci/images.sh --binary "$program" "$version"
docker save "zkp-coordinator:$version" | gzip > "$out/zkp-coordinator-$version.tar.gz"

echo "release: a proof with the package in a clean Debian, and one with the image"
docker run --rm --network none -v "$out:/release:ro" zkp-ci/debian sh -ec 'dpkg -i /release/*.deb; zkpnet demo; zkpnet bench --version'
docker run --rm --network none "zkp-coordinator:$version" demo
docker run --rm --network none "zkp-coordinator:$version" bench --version

(cd "$out" && sha256sum -- * > SHA256SUMS)
echo "release: zkpnet $version, which needs glibc $(glibc_of "$program"), is in $out"
