# A bare Debian host: systemd starts it, and root logs in with ssh. tcpdump shows what it sends.
# tests/system/compose/systemd/hosts.rs has the options that it must be run with.
ARG BASE_IMAGE=zkp-ci/debian
FROM ${BASE_IMAGE}
# Without policy-rc.d, packages start their services as on a real host. The masked units would
# change the kernel, which belongs to the machine. Each container makes a host key of its own.
RUN apt-get update -qq \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
    systemd systemd-sysv dbus openssh-server sudo tcpdump \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/archives/*.deb /usr/sbin/policy-rc.d /etc/ssh/ssh_host_* \
 && truncate -s 0 /etc/machine-id \
 && systemctl mask systemd-sysctl.service systemd-binfmt.service systemd-modules-load.service systemd-pstore.service \
    proc-sys-fs-binfmt_misc.automount sys-kernel-config.mount sys-kernel-debug.mount sys-kernel-tracing.mount \
    sys-fs-fuse-connections.mount dev-hugepages.mount getty.target fstrim.timer apt-daily.timer apt-daily-upgrade.timer
COPY boot.sh /usr/local/sbin/boot
ENV container=docker
STOPSIGNAL SIGRTMIN+3
CMD ["/usr/local/sbin/boot"]
