# zkpnet dev: the whole service in one process, for development.
#
# This file holds every key that dev uses, at its built-in default. Delete what you do not change:
# dev also runs without this file. `zkpnet config check --role dev --config <file>` prints the
# resulting values, or all errors. The variable ZKPNET_<SECTION>__<KEY> overrides a key.
# docs/configuration.md describes the details.
#
# Generated from the table of keys: `REGENERATE=1 cargo test --lib config::`.

# This coordinator's identity.
coordinator:
  # Name of this coordinator, shown in `/health` as `coordinator_id` and in the logs. It must differ
  # on every coordinator. Default: `coordinator-local` for demo and dev, else the host's name.
  # id:

# Authentication between the processes of a cluster.
cluster:
  # File with the cluster's token, at least 16 characters. A process with the token can connect as a
  # member or as a worker, and can use the admin routes. Certificates (`raft.tls_enabled`,
  # `worker.tls_enabled`) are the alternative.
  # token_file:
  # Start even if others on the network can reach this process without a token or certificate.
  insecure: false

# Authentication of the API's clients.
auth:
  # Refuse API requests without an API key (`zkpnet keys create`). A gateway that requires keys does
  # so even if its coordinators do not. Default: true, unless `http.host` is a loopback address.
  # required:
  # File with the public keys of your identity provider: a JWKS, or one key as PEM. With it, clients
  # can send tokens of the provider (JWT) instead of API keys. The file is read again when it
  # changes. Set the `jwt_` keys the same on every coordinator.
  # jwt_key_file:
  # Issuer that tokens must have as `iss`. Needed with `auth.jwt_key_file`.
  # jwt_issuer:
  # Audience that tokens must have in `aud`. Needed with `auth.jwt_key_file`.
  # jwt_audience:
  # Claim with the name of the client's tenant.
  jwt_tenant_claim: zkpnet_tenant
  # Claim with the client's role: read, prove or admin. It can be a list, and then the highest role
  # counts.
  jwt_role_claim: zkpnet_role

# The HTTP server: API, health and metrics.
http:
  # Host name or IP address to listen on. The default is the loopback address for a coordinator that
  # advertises a loopback address and has neither a token nor certificates, unless
  # `cluster.insecure` is set.
  host: 127.0.0.1
  # Port to listen on. 0 selects any free port.
  port: 8080
  # Certificate chain for HTTPS, PEM. If not set, the port serves plain HTTP. The process uses a new
  # certificate as soon as its files are replaced.
  # tls_cert_file:
  # Private key of the certificate, PEM.
  # tls_key_file:
  # Origins of the web pages that may use the API from a browser. `*` allows all pages, but they
  # cannot send credentials of the browser. If not set, no page can read an answer.
  # cors_origins:
  # Proxies in front of this process. Only their `X-Forwarded-For` is believed, and says whose
  # address the logs show. On a coordinator, list the gateways.
  # trusted_proxies:
  # Additional host names that a development node accepts, such as `host.docker.internal`. It
  # refuses requests for other names, so that a web page cannot read it through a host name of its
  # own. IP addresses and `localhost` are always accepted.
  # allowed_hosts:
  # Threads that serve HTTP. If not set: one per core.
  # workers:
  # Largest request body. 100,000 leaves of 66 characters are about 7 MB.
  body_limit_bytes: 10MiB
  # Largest witness that is sent as binary. It has 32 bytes for each wire. Gateways leave this limit
  # to the leader.
  witness_bytes_max: 1GiB
  # Longest time from a request's first byte to its response, not counting the time that `?wait=`
  # asks for. A witness larger than `http.body_limit_bytes` has this time for each 128 KiB.
  request_timeout: 30s
  # Longest time that `?wait=` can ask for. Larger values are reduced to this.
  wait_max: 1m

# Consensus: the replicated log and its members.
raft:
  # This node's name among the members. Never give it to another node, and never reuse it after this
  # node's disk is lost. Default: `coordinator.id`.
  # node_id:
  # Port for Raft connections between the members.
  raft_port: 7000
  # Address at which the other members reach this node, as `host:port`. Wildcards such as 0.0.0.0
  # are refused. Default: this node's entry in `raft.peers`, else `raft.node_id` for demo and dev or
  # the host's name, with `raft.raft_port`.
  # advertise_address:
  # Directory of the Raft log and the ledger. Default: `raft` in `storage.data_dir`.
  # data_dir:
  # Create a new cluster if the disk is empty. Set it on one coordinator, or on all that have the
  # same `raft.peers`. demo and dev always create one.
  bootstrap: true
  # Interval between the leader's heartbeats.
  heartbeat_interval: 100ms
  # How long a candidate waits for votes. It must be more than twice the heartbeat interval.
  election_timeout_min: 400ms
  # How long a leader may be silent before the other members elect a new one.
  election_timeout_max: 700ms
  # Number of log entries after which a snapshot is made.
  snapshot_entries: 10000
  # Bytes of log after which a snapshot is made.
  snapshot_log_bytes: 64MiB
  # Newest version of the ledger's rules that this coordinator supports. If not set: the newest that
  # its release knows. An older version here keeps the whole cluster on that version, so that the
  # previous release can be installed again.
  # ledger_rules_max:
  # Maximum number of commands in one log entry.
  batch_commands_max: 256
  # Maximum bytes of commands in one log entry. Only a single larger command may exceed it.
  batch_bytes_max: 4MiB

# Files on this machine's disk.
storage:
  # Directory of all stored data. Only one process at a time can use it.
  data_dir: data/dev
  # Directory of proving and verifying keys. Default: `keys` in `storage.data_dir`.
  # keys_dir:
  # File with the data key, which encrypts the inputs of tasks. It must be the same on every
  # coordinator. Further lines hold earlier keys. If not set, a node without other members creates
  # `data.key` in `storage.data_dir`.
  # key_file:
  # Minimum free space on the disk of `raft.data_dir`. A coordinator with less reports this to the
  # others. New tasks are refused (503) unless a majority of the coordinators has enough space. The
  # remaining space is for finishing, archiving and removing existing tasks. No file is stored that
  # would leave less on the disk of `storage.keys_dir`. 0 turns this check off.
  free_bytes_min: 256MiB
  # How often a coordinator begins to check all its keys, circuit files and large inputs against
  # their digests. It reads at most 16 MiB in a second, and fetches damaged files again.
  scrub_interval: 6h

# Which keys the service proves with.
keys:
  # The weakest accepted origin of a circuit's key. Tasks for circuits with a weaker key are refused
  # (409). `any` also accepts keys for development: an attacker who controlled the machine that made
  # such a key can forge proofs. For `ceremony`, add circuits with `--ptau`. Set the same on every
  # coordinator.
  require: any

# Limits, retries and retention of tasks.
tasks:
  # Number of attempts before a task fails for good, unless its submission sets another number.
  max_attempts: 5
  # Wait before the second attempt. It doubles before each further attempt.
  retry_backoff_base: 500ms
  # Longest wait between two attempts.
  retry_backoff_max: 1m
  # How long a worker can hold a task without a heartbeat.
  lease_duration: 30s
  # How long a worker can hold a task in total before another worker gets it. It should be far
  # longer than the slowest proof takes.
  attempt_time_max: 10m
  # Maximum number of waiting tasks. Further tasks are refused with 429.
  queued_tasks_max: 100000
  # Maximum bytes of inputs of all tasks that wait or are being proved, without witnesses that are
  # larger than a JSON request. Further tasks are refused with 429.
  queued_input_bytes_max: 1GiB
  # Maximum bytes of one tenant's large inputs and witnesses in tasks that wait or are being proved.
  # Further ones are refused with 429.
  tenant_input_bytes_max: 16GiB
  # How long the ledger keeps a finished task.
  retention_age: 7d
  # Maximum number of finished tasks in the ledger. Cancelled tasks and those past their deadline
  # are removed first, then the oldest results.
  retention_count: 100000
  # Minimum time that a result is kept. If `tasks.retention_count` results are all more recent than
  # this, new tasks are refused with 429.
  retention_min: 10m

# Messages to the servers of tenants when their tasks end.
webhooks:
  # Also send messages to private addresses, and over `http`. Everyone who may add a webhook can
  # then send requests to the network of the coordinators. Set the same on every coordinator.
  # Default: true for demo and dev on a loopback address, else false.
  # allow_private:

# The prover: its threads and memory.
prover:
  # Number of proofs made at the same time. If not set: `prover.threads`. A single proof uses all
  # threads, several share them.
  # slots:
  # Number of threads for all proofs together. If not set: one per core.
  # threads:
  # Maximum memory for the proving keys of all circuits together. A key takes up to five times the
  # size of its file. The least recently used keys are removed first.
  keys_memory_bytes_max: 2GiB
  # Maximum memory for tables that speed up proofs with frequently used keys. It is part of
  # `prover.keys_memory_bytes_max`. 0 turns the tables off.
  tables_memory_bytes_max: 512MiB
  # Maximum memory for proofs in progress, not counting keys. A proof waits until there is enough
  # memory. A proof that needs more than the maximum is made alone.
  proofs_memory_bytes_max: 4GiB
  # Maximum memory that a user's circuit may need, with its key and a proof. Tasks of larger
  # circuits go to other workers, or wait for one. If not set: the memory of the machine, or the
  # limit of the container. Set it if other processes need much of that.
  # circuit_memory_bytes_max:
  # Circuits that are loaded at start, or as soon as they exist: a built-in one, `NAME:TAG`, or
  # `TENANT/NAME:TAG`. Missing keys of Merkle circuits are created first.
  preload: [merkle-poseidon-4]

# The verifier. It checks proofs from worker processes before they are accepted, and proofs sent to
# `POST /proofs/verify`.
verifier:
  # Number of threads that check proofs.
  threads: 2
  # Maximum number of proofs that wait to be checked. Further ones are refused with 503.
  queue: 256

# This worker and its connection to the coordinators.
worker:
  # Name of this worker, shown in tasks as `worker_id`. It must differ on every worker. Default:
  # `worker-1` for demo and dev, else the host's name.
  # id:
  # Maximum number of tasks that the worker holds, including those being proved. If not set: twice
  # `prover.slots`, so that the next task is ready when a proof is done.
  # capacity:

# PostgreSQL, which stores finished tasks and the audit trail. Without `database.host` no database
# is used, and the ledger keeps them.
database:
  # Host name or IP address of the server. If not set, no database is used.
  # host:
  # Port of the server.
  port: 5432
  # Role to log in as.
  user: zkp_user
  # Password of that role. It is always text, never a number or a boolean.
  # password:
  # Name of the database.
  name: zkp_network
  # TLS mode of the connection: disable, prefer, require, verify-ca or verify-full.
  ssl_mode: prefer
  # Certificates of the authorities that may have issued the server's certificate, PEM. `verify-ca`
  # and `verify-full` need them.
  # ca_file:
  # Maximum number of connections from each coordinator to the server. Two of them are reserved for
  # archiving (one if the maximum is 2). The others serve reads.
  connections_max: 8
  # Longest time to open a connection, and longest time to wait for a free one.
  connect_timeout: 3s
  # Longest time that the server may work on one statement.
  statement_timeout: 10s
  # Maximum number of finished tasks, circuits and workers that wait to be archived. When it is
  # reached, new tasks are refused (503). Each waiting item takes about two kilobytes of disk and
  # memory on every coordinator.
  backlog_max: 200000
  # How long the database keeps completed tasks.
  retention_completed: 365d
  # How long the database keeps failed tasks.
  retention_failed: 365d
  # How long the database keeps cancelled tasks.
  retention_cancelled: 90d
  # Maximum number of tasks of each status in the database, unless one of the following keys sets
  # another. The oldest are removed first.
  retention_count: 100000000
  # Maximum number of completed tasks in the database. If not set: `retention_count`.
  # retention_count_completed:
  # Maximum number of failed tasks in the database. If not set: `retention_count`.
  # retention_count_failed:
  # Maximum number of cancelled tasks in the database. If not set: `retention_count`.
  # retention_count_cancelled:

# The log, which is written to standard error.
log:
  # The least severe level that is logged: error, warn, info, debug or trace.
  level: info
  # Format of the log: console for people, json for log collectors.
  format: console

# Export of traces. Log lines contain the trace id even if no traces are exported.
tracing:
  # URL of the OpenTelemetry collector that receives spans over HTTP (OTLP, protobuf). `/v1/traces`
  # is appended to it. If not set, no spans are sent.
  # otlp_endpoint:
  # One in this many traces is sent, if the trace begins in this process. For traces that a client
  # began, the client decides.
  sample_one_in: 1

# Shutdown of the process.
shutdown:
  # Time that the process has to shut down after SIGTERM. It does not wait longer for proofs in
  # progress.
  grace: 20s
