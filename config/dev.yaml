# zkpnet dev: the whole service in one process, for development.
#
# This file holds every key that dev uses, at its built-in default. Delete what you do not change:
# dev also runs without this file. `zkpnet config check --role dev --config <file>` prints the
# resulting values, or all errors. The variable ZKPNET_<SECTION>__<KEY> overrides a key.
# docs/configuration.md describes the details.
#
# Generated from the table of keys: `REGENERATE=1 cargo test --lib published::`.

# This coordinator's identity.
coordinator:
  # Unique name of this coordinator, shown in the logs and as `coordinator_id` in `/health`.
  # Default: `coordinator-local` for demo and dev, else the host's name.
  # id:

# Authentication between a cluster's processes, and their health.
cluster:
  # File with the cluster token, at least 16 characters. Further lines hold other accepted tokens. A
  # token admits members and workers, and opens the admin routes. Certificates (`raft.tls_enabled`,
  # `worker.tls_enabled`) are the alternative.
  # token_file:
  # Start even if others on the network can reach this process without a token or certificate.
  insecure: false
  # Start even if inputs or credentials leave loopback without TLS. Set it only on a network that
  # you trust.
  allow_plaintext: false

# Authentication of the API's clients.
auth:
  # Refuse requests without an API key (`zkpnet keys create`). A gateway can require keys even if
  # its coordinators do not. Default: true, unless `http.host` is a loopback address.
  # required:
  # Your identity provider's public keys, as a JWKS or one PEM key, reloaded when they change.
  # Clients can then send its tokens (JWT) instead of API keys. The `jwt_` settings must be the same
  # on every coordinator.
  # jwt_key_file:
  # The `iss` that tokens must have. Needed with `jwt_key_file`.
  # jwt_issuer:
  # The `aud` that tokens must include. Needed with `jwt_key_file`.
  # jwt_audience:
  # Claim with the client's tenant. Dots lead into nested claims.
  jwt_tenant_claim: zkpnet_tenant
  # Claim with the client's role: read, prove or admin. Of a list, or of the words of `scope` or
  # `scp`, the highest role counts. Dots lead into nested claims: `realm_access.roles`.
  jwt_role_claim: zkpnet_role
  # Tenants and roles by the claim `sub`, for providers that cannot add claims, such as Kubernetes
  # and Google. For a listed subject, the two claims above do not count.
  # jwt_subjects:

# The HTTP server: API, health and metrics.
http:
  # Where to listen. `::` is every IPv6 and IPv4 address. Without sockets for both, the default is
  # `0.0.0.0` (IPv4 only). It is loopback for a coordinator that advertises a loopback address and
  # has no token, certificates or `cluster.insecure`.
  host: 127.0.0.1
  # Port to listen on. 0 selects any free port.
  port: 8080
  # Certificate chain for HTTPS, reloaded when its files change. If not set: plain HTTP.
  # tls_cert_file:
  # The certificate's private key.
  # tls_key_file:
  # Web pages that may use the API (CORS). `*` allows all, but without the browser's credentials. If
  # not set, no other origin can read a response.
  # cors_origins:
  # Proxies whose `X-Forwarded-For` is trusted for the client address in the logs, and whose
  # `X-Forwarded-Prefix` is added to `Location`. On a coordinator, list the gateways: a leader that
  # most of them cannot reach then hands over. A node that requires no API keys refuses the requests
  # of other proxies.
  # trusted_proxies:
  # Further names of a node that requires no API keys, such as `host.docker.internal`. To prevent
  # DNS rebinding, it accepts only these, its own names, IP addresses and `localhost`.
  # allowed_hosts:
  # Threads that serve HTTP. If not set: one per core.
  # workers:
  # Largest request body. 100,000 leaves of 66 characters are about 7 MB.
  body_limit_bytes: 10MiB
  # Largest binary witness, at 32 bytes per wire. Gateways leave this limit to the leader.
  witness_bytes_max: 1GiB
  # Longest time from a request's first byte to its response, not counting `?wait=`. A witness
  # larger than `body_limit_bytes` has this time for each 128 KiB.
  request_timeout: 30s
  # Longer values of `?wait=` are reduced to this.
  wait_max: 1m

# Consensus: the replicated log and its members.
raft:
  # This member's unique name. A node that has lost its disk may join under the same name after
  # `zkpnet cluster remove`. Default: `coordinator.id`.
  # node_id:
  # Port to listen on.
  raft_port: 7000
  # Where the other members reach this node. Default: this node's entry in `raft.peers`, else
  # `raft.node_id` for demo and dev or the host's name, with `raft.raft_port`.
  # advertise_address:
  # Directory of the Raft log and the ledger. Default: `raft` in `storage.data_dir`.
  # data_dir:
  # Create a new cluster if the disk is empty. Set it on one coordinator, or on all that have the
  # same `raft.peers`. demo and dev always create one.
  bootstrap: true
  # Interval between the leader's heartbeats.
  heartbeat_interval: 100ms
  # How long a candidate waits for votes.
  election_timeout_min: 400ms
  # How long a leader may be silent before the others elect a new one.
  election_timeout_max: 700ms
  # Log entries between snapshots.
  snapshot_entries: 10000
  # Bytes of log between snapshots. A larger snapshot is replaced only when the log has a quarter of
  # its size.
  snapshot_log_bytes: 64MiB
  # Newest version of the ledger's rules that this coordinator supports. If not set: the newest of
  # its release. An older version keeps the whole cluster on it, which allows a downgrade.
  # ledger_rules_max:
  # Most commands in one log entry.
  batch_commands_max: 256
  # Largest log entry, unless a single command is larger.
  batch_bytes_max: 4MiB

# Files on this machine's disk.
storage:
  # Directory of all stored data. Only one process at a time can use it.
  data_dir: data/dev
  # Directory of proving and verifying keys, and of a coordinator's circuit files and large inputs.
  # Default: `keys` in `storage.data_dir`.
  # keys_dir:
  # File with the data key, which encrypts the inputs of tasks. It must exist, and be the same on
  # every coordinator. Further lines hold earlier data keys. If not set, a node without other
  # members creates `data.key` in `storage.data_dir`.
  # key_file:
  # Space reserved for finishing, archiving and deleting tasks. New tasks are refused (503) unless a
  # majority of the coordinators has it free in `raft.data_dir`. No file is stored that would leave
  # less in `keys_dir`. 0 turns the check off.
  free_bytes_min: 256MiB
  # How often a coordinator checks the files in `keys_dir` against their digests. It reads at most
  # 16 MiB per second, and fetches damaged files again.
  scrub_interval: 6h
  # Largest uploaded file, such as a `.zkey`. It should be the same on every coordinator.
  file_bytes_max: 16GiB

# Which proving keys the service accepts.
keys:
  # The weakest accepted key origin. Other keys prove nothing, verify nothing, and replace no
  # accepted key (409). `any` also accepts development keys: whoever controlled the machine that
  # knew their toxic waste can forge proofs. For `ceremony`, add circuits with `--ptau`. It must be
  # the same on every coordinator.
  require: any
  # Make a development key for a built-in circuit that has none, with its first task. Otherwise such
  # a task gets 409 `no_key_yet`. Stored keys stay in use. It must be the same on every coordinator.
  built_in_dev_keys: true
  # Accept new circuits on BN254, which is reported to be unsafe. Otherwise they get 400. Stored
  # circuits still prove, and take other keys. It must be the same on every coordinator.
  allow_bn254: true

# Limits, retries and retention of tasks.
tasks:
  # Attempts before a task fails, unless its submission sets another number.
  max_attempts: 5
  # Back-off before the second attempt. It doubles with each further attempt.
  retry_backoff_base: 500ms
  # Longest back-off between two attempts.
  retry_backoff_max: 1m
  # How long a worker can hold a task without a heartbeat.
  lease_duration: 30s
  # How long a worker that reports no progress (with a program, or outside Linux) can prove a task
  # before another gets it. Waiting inside the worker does not count. It should far exceed the
  # slowest proof.
  attempt_time_max: 10m
  # Most open tasks: those that wait or are being proved. Further tasks are refused (429), unless
  # their tenant uses less than an equal share.
  queued_tasks_max: 100000
  # Limit on the inputs of all open tasks, without witnesses that are larger than a JSON request.
  # Further tasks are refused as for `queued_tasks_max`.
  queued_input_bytes_max: 1GiB
  # Limit on one tenant's large inputs and witnesses in open tasks. Further ones are refused (429).
  tenant_input_bytes_max: 16GiB
  # How long the ledger keeps a finished task.
  retention_age: 7d
  # Most results in the ledger. The oldest of the tenant with the most are deleted first, but no
  # unread proof. Cancelled tasks and those past their deadline have an additional sixteenth.
  retention_count: 100000
  # Minimum time that a result and its idempotency key are kept. If the ledger is full of newer
  # results, tasks are refused (429), unless their tenant has less than an equal share. So
  # `retention_count`, divided by this time, is the highest lasting rate.
  retention_min: 1m
  # Who checks the inputs of circuits that were added without `--check-inputs`. `coordinator`
  # computes each witness before it accepts the task. `worker` leaves that to the workers, and
  # trusts their outputs. `auto` decides by the circuit's size and cost. It should be the same on
  # every coordinator.
  check_inputs: auto
  # Most public signals of a new circuit. Each takes 32 bytes of memory per stored task, on every
  # coordinator.
  public_signals_max: 2048

# Messages to the servers of tenants when their tasks end.
webhooks:
  # Allow webhooks at private addresses, and over `http`. Every user who may add a webhook can then
  # send requests into the coordinators' network. It must be the same on every coordinator. Default:
  # true for demo and dev on a loopback address, else false.
  # allow_private:
  # CAs for the receivers' HTTPS, besides those that browsers trust.
  # ca_file:

# The prover's threads and memory.
prover:
  # Proofs made at the same time. One proof uses all threads, and several share them. If not set:
  # `threads`.
  # slots:
  # Threads for all proofs together. If not set: one per core.
  # threads:
  # Where to prove. `auto` uses an [NVIDIA card](gpu.md) where that is faster. With `gpu`, or with
  # cards such as `gpu:0,2`, a worker does not start without them.
  device: auto
  # The fastest vector instructions to use. Those that fail a check at start are never used.
  instructions: auto
  # Disk space for compiled witness generators, in `generator-cache` in `storage.data_dir`. They
  # shorten the first task after a restart. 0 turns this cache off.
  generator_cache_bytes_max: 1GiB
  # Memory for all proving keys. A `.zkey` takes about its file size, or a third with 60 terms per
  # constraint. A Merkle circuit's key takes up to 5 times its size. The least recently used keys
  # are evicted first. A single larger key is still loaded.
  keys_memory_bytes_max: 2GiB
  # The part of `keys_memory_bytes_max` for precomputed MSM tables. Keys that are used often get
  # them, up to 2^16 constraints. 0 turns the tables off.
  tables_memory_bytes_max: 512MiB
  # Memory for proofs in progress, without proving keys. A proof waits until there is enough. One
  # that needs more than this runs alone.
  proofs_memory_bytes_max: 4GiB
  # Memory that a user's circuit may need for its proving key and one proof. Tasks of larger
  # circuits wait for another worker. If not set: the memory of the machine or container. Set it if
  # other processes need much of that.
  # circuit_memory_bytes_max:
  # Circuits to load at start, or as soon as they exist: a built-in one, `NAME:TAG`, or
  # `TENANT/NAME:TAG`. With `keys.built_in_dev_keys`, missing Merkle keys are generated first.
  preload: [merkle-poseidon-4]
  # Largest witness generator: a `.wasm` or a graph. This limit and the next two should be the same
  # on every coordinator and worker.
  generator_bytes_max: 256MiB
  # Most wires that a generator computes.
  generator_wires_max: 16777216
  # Memory for one run of a generator. A `.wasm` cannot use more than 4 GiB.
  generator_memory_bytes_max: 2GiB
  # CPU time for one run of a generator on a worker.
  generator_time_max: 2m

# Verification of proofs from worker processes and `POST /api/v1/proofs/verify`.
verifier:
  # Threads that verify proofs. 0 means one per core.
  threads: 0
  # Most proofs that wait for verification. Further ones are refused (503).
  queue: 2048

# This worker and its connection to the coordinators.
worker:
  # Unique name of this worker, shown in tasks as `worker_id`. Default: `worker-1` for demo and dev,
  # else the host's name.
  # id:
  # Most tasks that the worker holds, including those being proved. If not set: twice
  # `prover.slots`, so that the next task is always ready.
  # capacity:
  # The only tenants whose work the worker gets. If not set: all without dedicated workers.
  # tenants:
  # The only circuits that the worker proves, as `NAME`, `NAME:TAG` or `TENANT/NAME`.
  # `docs/access.md` explains both restrictions.
  # circuits:
  # Witness programs and provers on this machine, each for one circuit of one tenant. An entry has
  # `digest`, and `witness` or `prover` or both. It can have `tenant`, `environment`, `time_max` and
  # `memory_bytes_max` (see `docs/programs.md`).
  # programs:

# PostgreSQL, which archives finished tasks and their attempts.
database:
  # The server. A folder begins with `/`, as in `/run/postgresql`, and is used without TLS. If not
  # set, only the ledger keeps tasks.
  # host:
  # Port of the server.
  port: 5432
  # Role to log in as.
  user: zkp_user
  # That role's password.
  # password:
  # Name of the database.
  name: zkp_network
  # Beyond loopback, `disable` and `prefer` need `cluster.allow_plaintext`. Default: `verify-full`;
  # `prefer` on loopback, and with `cluster.allow_plaintext` but no `ca_file`.
  # ssl_mode:
  # CAs for the server's certificate. `verify-ca` and `verify-full` need them. With them, `require`
  # is the same as `verify-ca`.
  # ca_file:
  # Most connections from each coordinator. Two are reserved for archiving (one if the maximum is
  # 2), and the others serve reads.
  connections_max: 8
  # Longest time to open a connection, or to wait for a free one.
  connect_timeout: 3s
  # Longest time for one statement.
  statement_timeout: 10s
  # Most tasks, circuits and workers that wait to be archived. Beyond it, new tasks are refused
  # (503). Each takes about two kilobytes of disk and memory on every coordinator.
  backlog_max: 200000
  # How long completed tasks are kept.
  retention_completed: 365d
  # How long failed tasks are kept.
  retention_failed: 365d
  # How long cancelled tasks are kept.
  retention_cancelled: 90d
  # Most tasks of each status. The oldest of the tenant with the most are deleted first.
  retention_count: 100000000
  # Overrides `retention_count` for completed tasks.
  # retention_count_completed:
  # Overrides `retention_count` for failed tasks.
  # retention_count_failed:
  # Overrides `retention_count` for cancelled tasks.
  # retention_count_cancelled:

# The log on standard error.
log:
  # The least severe level that is logged.
  level: info
  # `console` is for people, and `json` for log collectors.
  format: console

# Export of traces. Log lines contain the trace id even if no traces are exported.
tracing:
  # The OpenTelemetry collector that receives spans over HTTP (OTLP, protobuf). `/v1/traces` is
  # appended. If not set, no spans are sent.
  # otlp_endpoint:
  # Headers for the collector, such as `Authorization=Bearer%20TOKEN`. Values are percent-decoded,
  # as in `OTEL_EXPORTER_OTLP_HEADERS`.
  # otlp_headers:
  # CAs for the collector's HTTPS. If not set: those that browsers trust.
  # ca_file:
  # Export one in this many traces that begin in this process. A client decides for its own traces.
  sample_one_in: 1

# Shutdown of the process.
shutdown:
  # Time to shut down after SIGTERM. A worker finishes its proofs in this time. On a spot machine,
  # set it a little below the notice.
  grace: 20s

# Witness generators.
witness:
  # Rewrite circom's generators, so that they compile and run faster. `false` runs them unchanged.
  # The witnesses are the same.
  rewrite: true

# ARM processors. Others ignore this section.
arm:
  # Prove on BN254 with NEON, unless `prover.instructions` is `portable`. If not set, a short timing
  # at start decides.
  # neon:
