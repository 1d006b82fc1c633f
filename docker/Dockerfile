# One image for every role of zkpnet. From the root of the repository:
#
#   docker build -f docker/Dockerfile -t zkp-coordinator .
#   docker run --rm -p 127.0.0.1:8080:8080 -e ZKPNET_CLUSTER__ALLOW_PLAINTEXT=true zkp-coordinator
#
# That runs all in one process. For one role, add `coordinator`, `worker` or `gateway`.
#
# Both the classic builder and BuildKit work. The base images are arguments, so that images from a
# mirror or your own images can replace them. docker/ci/ does this where no registry can be reached.
ARG RUST_IMAGE=rust:1.100-slim-bookworm
ARG BASE_IMAGE=debian:bookworm-slim

# Everything except the binary. This stage comes first, so that `--target runtime` builds only this
# stage. An existing binary can then be added to it.
FROM ${BASE_IMAGE} AS runtime
# A base image is older than Debian's latest security updates. Docker caches this step until UPDATED
# gets another value, such as today's date.
ARG UPDATED
RUN if command -v apt-get; then \
        apt-get update -o APT::Update::Error-Mode=any \
     && DEBIAN_FRONTEND=noninteractive apt-get upgrade --yes --with-new-pkgs --no-install-recommends \
     && apt-get clean \
     && rm -rf /var/lib/apt/lists/*; \
    fi
# The id is above those of a distribution's own users. It must never change, because files in
# volumes belong to it.
RUN groupadd --gid 10001 zkp \
 && useradd --uid 10001 --gid zkp --home-dir /var/lib/zkp --no-create-home --shell /usr/sbin/nologin zkp \
 && install -d -o zkp -g zkp -m 0750 /var/lib/zkp /var/lib/zkp/raft \
 && install -d -o zkp -g zkp -m 0700 /var/lib/zkp/secrets /var/lib/zkp/token \
 && install -d /app
COPY docker/entrypoint.sh /usr/local/bin/zkpnet-entrypoint
COPY config /app/configs
# `zkpnet dev` stores its data below the working directory.
WORKDIR /var/lib/zkp
USER zkp
# HTTP: 8080 gateway and dev, 8090 coordinator, 8070 worker. gRPC for workers: 9090. Raft: 7000.
EXPOSE 8080 8090 8070 9090 7000
# The allocator returns memory to the system after three seconds, not at once. A busy coordinator
# would soon request it again.
ENV MIMALLOC_PURGE_DELAY=3000
# Checks the port of the role that runs. If you change a role's port, set ZKPNET_SERVER.
HEALTHCHECK --interval=10s --timeout=6s --start-period=30s --retries=3 CMD ["zkpnet", "healthcheck"]
STOPSIGNAL SIGTERM
ENTRYPOINT ["zkpnet-entrypoint"]
CMD ["dev", "--http-host", "0.0.0.0"]

FROM ${RUST_IMAGE} AS manifests
WORKDIR /build
COPY . .
RUN find . -type f ! -name 'Cargo.*' ! -name lib.rs ! -name main.rs -delete \
 && find . -type d -empty -delete \
 && find . -name lib.rs -exec truncate -s 0 {} + \
 && find . -name main.rs | while read -r main; do echo 'fn main() {}' > "$main"; done \
 && sed -n '/^\[\[bench\]\]/{n;s/^name = "\(.*\)"/\1/p}' Cargo.toml | while read -r bench; do touch "benches/$bench.rs"; done

FROM ${RUST_IMAGE} AS build
# `dist` is the release profile with link-time optimisation.
ARG PROFILE=dist
# As in .cargo/config.toml.
ENV AWS_LC_SYS_USE_SYSTEM=0 AWS_LC_SYS_NO_JITTER_ENTROPY=1
WORKDIR /build
# The dependencies have their own layer, compiled for empty crates with the same manifests. It is
# rebuilt when a manifest or the lock file changes, but not when the source does.
COPY --from=manifests /build .
RUN cargo build --locked --profile "$PROFILE" -p zkpnet -p zkpnet-bench
COPY LICENSE-* ./
COPY scripts/notices.sh scripts/
RUN bash scripts/notices.sh /notices zkpnet zkpnet-bench && cp LICENSE-* /notices/
# Everything that .dockerignore allows: the source, and the files that it includes.
COPY . .
# The files have the times of the checkout, which may be older than the build of the empty crates.
# `touch` makes cargo compile them.
RUN find src crates benches -name '*.rs' -exec touch {} + \
 && cargo build --locked --profile "$PROFILE" -p zkpnet -p zkpnet-bench \
 && built="target/$(test "$PROFILE" = dev && echo debug || echo "$PROFILE")" \
 && mkdir /out \
 && cp "$built/zkpnet" "$built/zkpnet-bench" /out/ \
 && /out/zkpnet --version \
 && /out/zkpnet bench --version

FROM runtime
COPY --from=build /notices /usr/share/doc/zkpnet
COPY --from=build /out/zkpnet /out/zkpnet-bench /usr/local/bin/
