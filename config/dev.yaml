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
  # Name of this coordinator, shown in `/health` as `coordinator_id` and in the logs. It must differ
  # on every coordinator. Default: `coordinator-local` for demo and dev, else the host's name.
  # id:

# The processes of a cluster, and the authentication between them.
cluster:
  # File with the cluster token, at least 16 characters. A process with the token can connect as a
  # member or a worker, and can use the admin routes. Certificates (`raft.tls_enabled`,
  # `worker.tls_enabled`) are the alternative. Further lines hold other tokens that are accepted,
  # too.
  # token_file:
  # Start even if others on the network can reach this process without a token or certificate.
  insecure: false
  # Start even if inputs or credentials cross the network unencrypted. Without it, every link beyond
  # loopback that carries them needs TLS. Set it only on a network that you trust.
  allow_plaintext: false

# Authentication of the API's clients.
auth:
  # Refuse API requests without an API key (`zkpnet keys create`). A gateway that requires API keys
  # does so even if its coordinators do not. Default: true, unless `http.host` is a loopback
  # address.
  # required:
  # File with the public keys of your identity provider: a JWKS, or one key as PEM. Clients can then
  # send its tokens (JWT) instead of API keys. The file is reloaded when it changes. The `jwt_`
  # settings must be the same on every coordinator.
  # jwt_key_file:
  # Issuer that tokens must have as `iss`. Needed with `auth.jwt_key_file`.
  # jwt_issuer:
  # Audience that tokens must have in `aud`. Needed with `auth.jwt_key_file`.
  # jwt_audience:
  # Claim with the name of the client's tenant. Dots lead into nested claims.
  jwt_tenant_claim: zkpnet_tenant
  # Claim with the client's role: read, prove or admin. Of a list, or of the words of `scope` or
  # `scp`, the highest role counts. Dots lead into nested claims: `realm_access.roles`.
  jwt_role_claim: zkpnet_role
  # Tenants and roles by the claim `sub`, for providers that cannot add claims, such as Kubernetes
  # and Google. For a listed subject, the two claims above do not count.
  # jwt_subjects:

# The HTTP server: API, health and metrics.
http:
  # Host name or IP address to listen on. `::` is every address of IPv6 and IPv4, and `0.0.0.0`
  # every address of IPv4. Where the system has no sockets for both, `0.0.0.0` replaces the default
  # `::`. The default is the loopback address for a coordinator that advertises a loopback address
  # and has neither a token nor certificates, unless `cluster.insecure` is set.
  host: 127.0.0.1
  # Port to listen on. 0 selects any free port.
  port: 8080
  # Certificate chain for HTTPS, PEM. If not set, the port serves plain HTTP, which beyond loopback
  # needs `cluster.allow_plaintext`. The certificate is reloaded when its files change.
  # tls_cert_file:
  # Private key of the certificate, PEM.
  # tls_key_file:
  # Origins of the web pages that may use the API (CORS). `*` allows all, but without the browser's
  # credentials. If not set, no other origin can read a response.
  # cors_origins:
  # Proxies whose `X-Forwarded-For` is trusted for the client address in the logs, and whose
  # `X-Forwarded-Prefix` is added to `Location`. On a coordinator, list the gateways: a leader that
  # most of them cannot reach then hands over. A node that requires no API keys refuses the requests
  # of other proxies.
  # trusted_proxies:
  # Additional host names of a node that requires no API keys, such as `host.docker.internal`. It
  # refuses other names, to prevent DNS rebinding. Its own names, IP addresses and `localhost` are
  # always accepted.
  # allowed_hosts:
  # Threads that serve HTTP. If not set: one per core.
  # workers:
  # Largest request body. 100,000 leaves of 66 characters are about 7 MB.
  body_limit_bytes: 10MiB
  # Largest binary witness. A witness has 32 bytes per wire. Gateways leave this limit to the
  # leader.
  witness_bytes_max: 1GiB
  # Longest time from a request's first byte to its response, not counting the time that `?wait=`
  # asks for. A witness larger than `http.body_limit_bytes` has this time for each 128 KiB.
  request_timeout: 30s
  # Longest time that `?wait=` can ask for. Larger values are reduced to this.
  wait_max: 1m

# Consensus: the replicated log and its members.
raft:
  # This node's name among the members. It must be unique. A node that has lost its disk may join
  # again under the same name after `zkpnet cluster remove`. Default: `coordinator.id`.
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
  # Bytes of log after which a snapshot is made. A snapshot larger than this is replaced only when
  # the log has a quarter of its size.
  snapshot_log_bytes: 64MiB
  # Newest version of the ledger's rules that this coordinator supports. If not set: the newest of
  # its release. An older version keeps the whole cluster on it, which allows a downgrade.
  # ledger_rules_max:
  # Maximum number of commands in one log entry.
  batch_commands_max: 256
  # Maximum bytes of commands in one log entry. Only a single larger command may exceed it.
  batch_bytes_max: 4MiB

# Files on this machine's disk.
storage:
  # Directory of all stored data. Only one process at a time can use it.
  data_dir: data/dev
  # Directory of proving and verifying keys. A coordinator also stores circuit files and large
  # inputs there. Default: `keys` in `storage.data_dir`.
  # keys_dir:
  # File with the data key, which encrypts the inputs of tasks. It must exist, and be the same on
  # every coordinator. Further lines hold earlier data keys. If not set, a node without other
  # members creates `data.key` in `storage.data_dir`.
  # key_file:
  # Minimum free space on the disk of `raft.data_dir`. New tasks are refused (503) unless a majority
  # of the coordinators has it. The reserve is for finishing, archiving and deleting existing tasks.
  # No file is stored that would leave less on the disk of `storage.keys_dir`. 0 turns the check
  # off.
  free_bytes_min: 256MiB
  # How often a coordinator checks its proving keys, circuit files and large inputs against their
  # digests. It reads at most 16 MiB per second, and fetches damaged files again.
  scrub_interval: 6h
  # Maximum size of an uploaded file, such as a `.zkey`. It should be the same on every coordinator.
  file_bytes_max: 16GiB

# Which proving keys the service accepts.
keys:
  # The weakest accepted origin of a circuit's proving key. Other keys prove nothing, verify
  # nothing, and replace no accepted key (409). `any` also accepts development keys, whose toxic
  # waste one machine knew: an attacker who controlled it can forge proofs. For `ceremony`, add
  # circuits with `--ptau`. It must be the same on every coordinator.
  require: any

# Limits, retries and retention of tasks.
tasks:
  # Number of attempts before a task fails for good, unless its submission sets another number.
  max_attempts: 5
  # Back-off before the second attempt. It doubles with each further attempt.
  retry_backoff_base: 500ms
  # Longest back-off between two attempts.
  retry_backoff_max: 1m
  # How long a worker can hold a task without a heartbeat.
  lease_duration: 30s
  # How long a worker can prove a task before another worker gets it, if it does not report its
  # progress, because it runs a program or is not on Linux. Waiting inside the worker does not
  # count. It should be far longer than the slowest proof takes.
  attempt_time_max: 10m
  # Maximum number of open tasks: those that wait or are being proved. Further tasks are refused
  # (429), unless their tenant uses less than an equal share of the limit.
  queued_tasks_max: 100000
  # Maximum size of the inputs of all open tasks, without witnesses that are larger than a JSON
  # request. Further tasks are refused (429), unless their tenant uses less than an equal share of
  # the limit.
  queued_input_bytes_max: 1GiB
  # Maximum size of one tenant's large inputs and witnesses in open tasks. Further ones are refused
  # (429).
  tenant_input_bytes_max: 16GiB
  # How long the ledger keeps a finished task.
  retention_age: 7d
  # Maximum number of results in the ledger. The oldest results of the tenant with the most are
  # deleted first, but no unread proof. Cancelled tasks and those past their deadline have an
  # additional sixteenth of this number.
  retention_count: 100000
  # Minimum time that a result and its idempotency key are kept. If the ledger is full of newer
  # results, tasks are refused (429), unless their tenant has less than an equal share of
  # `tasks.retention_count`. So that number, divided by this time, is the highest lasting rate.
  retention_min: 1m
  # Who checks the inputs of circuits that were added without `--check-inputs`. `coordinator`
  # computes each witness before it accepts the task. `worker` leaves that to the workers, and
  # trusts their outputs. `auto` decides by the circuit's size and cost. It should be the same on
  # every coordinator.
  check_inputs: auto
  # Maximum number of public signals of a circuit that is added. Each takes 32 bytes of memory for
  # each stored task, on every coordinator.
  public_signals_max: 2048

# Messages to the servers of tenants when their tasks end.
webhooks:
  # Allow webhooks at private addresses, and over `http`. Every user who may add a webhook can then
  # send requests into the coordinators' network. It must be the same on every coordinator. Default:
  # true for demo and dev on a loopback address, else false.
  # allow_private:
  # CA certificates for the receivers' HTTPS, PEM. They are trusted in addition to the CAs that
  # browsers trust.
  # ca_file:

# The prover: its threads and memory.
prover:
  # Number of proofs made at the same time. If not set: `prover.threads`. A single proof uses all
  # threads, several share them.
  # slots:
  # Number of threads for all proofs together. If not set: one per core.
  # threads:
  # The fastest vector instructions to use. Those that fail a check at start are never used.
  instructions: auto
  # Maximum disk space for compiled witness generators, in `generator-cache` in `storage.data_dir`.
  # They shorten the first task after a restart. 0 turns this cache off.
  generator_cache_bytes_max: 1GiB
  # Maximum memory for the proving keys of all circuits. A `.zkey` takes about its file size. With
  # 60 terms in a constraint, it takes a third. The key of a Merkle circuit takes up to 5 times its
  # size. The least recently used keys are evicted first. A single larger key is still loaded.
  keys_memory_bytes_max: 2GiB
  # Maximum memory for precomputed MSM tables. Keys that are used often get them, a `.zkey` up to
  # 2^16 constraints. It is part of `prover.keys_memory_bytes_max`. 0 turns the tables off.
  tables_memory_bytes_max: 512MiB
  # Maximum memory for proofs in progress, without proving keys. A proof waits until there is
  # enough. One that needs more than the maximum runs alone.
  proofs_memory_bytes_max: 4GiB
  # Maximum memory that a user's circuit may need for its proving key and one proof. Tasks of larger
  # circuits go to other workers, or wait for one. If not set: the memory of the machine or
  # container. Set it if other processes need much of that.
  # circuit_memory_bytes_max:
  # Circuits that are loaded at start, or as soon as they exist: a built-in one, `NAME:TAG`, or
  # `TENANT/NAME:TAG`. Missing proving keys of Merkle circuits are generated first.
  preload: [merkle-poseidon-4]
  # Maximum size of a witness generator: a `.wasm` or a witness graph. This limit and the next two
  # should be the same on every coordinator and worker.
  generator_bytes_max: 256MiB
  # Maximum number of wires that a witness generator computes.
  generator_wires_max: 16777216
  # Maximum memory for one run of a witness generator. A `.wasm` cannot use more than 4 GiB.
  generator_memory_bytes_max: 2GiB
  # Maximum CPU time for one run of a witness generator on a worker.
  generator_time_max: 2m

# Verification of proofs from worker processes, and of those sent to `POST /api/v1/proofs/verify`.
verifier:
  # Maximum number of threads that verify proofs. 0 means one per core.
  threads: 0
  # Maximum number of proofs that wait for verification. Further ones are refused (503).
  queue: 2048

# This worker and its connection to the coordinators.
worker:
  # Name of this worker, shown in tasks as `worker_id`. It must differ on every worker. Default:
  # `worker-1` for demo and dev, else the host's name.
  # id:
  # Maximum number of tasks that the worker holds, including those being proved. If not set: twice
  # `prover.slots`, so that the next task is ready when a proof is done.
  # capacity:
  # The only tenants whose work the worker gets. If not set: all without dedicated workers.
  # tenants:
  # The only circuits that the worker proves, as `NAME`, `NAME:TAG` or `TENANT/NAME`.
  # `docs/access.md` explains both restrictions.
  # circuits:
  # Witness programs and provers on this machine, each for one circuit of one tenant. An entry has
  # `digest`, and `witness` or `prover` or both. It can have `tenant`, `environment`, `time_max` and
  # `memory_bytes_max`. `docs/programs.md` explains them.
  # programs:

# PostgreSQL, which stores finished tasks and their attempts. Without `database.host` no database is
# used, and the ledger keeps them.
database:
  # The server. A folder, such as `/run/postgresql`, begins with `/`, and its socket is used without
  # TLS. If not set, no database is used.
  # host:
  # Port of the server.
  port: 5432
  # Role to log in as.
  user: zkp_user
  # Password of that role. It is always text, never a number or a boolean.
  # password:
  # Name of the database.
  name: zkp_network
  # TLS mode of the connection: disable, prefer, require, verify-ca or verify-full. Beyond loopback,
  # the first two need `cluster.allow_plaintext`. Default: `verify-full`; `prefer` on loopback, and
  # with `cluster.allow_plaintext` but no `ca_file`.
  # ssl_mode:
  # CA certificates for the server's certificate, PEM. `verify-ca` and `verify-full` need them. With
  # them, `require` is the same as `verify-ca`.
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
  # Maximum number of tasks of each status in the database, unless one of the next settings
  # overrides it. The oldest tasks of the tenant with the most are deleted first.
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
  # Headers for the collector, such as `Authorization=Bearer%20TOKEN`. Values are percent-decoded,
  # as in `OTEL_EXPORTER_OTLP_HEADERS`.
  # otlp_headers:
  # CA certificates for the collector's HTTPS, PEM. If not set: the CAs that browsers trust.
  # ca_file:
  # Export one in this many traces that begin in this process. For traces that a client began, the
  # client decides.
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
  # Prove on BN254 with the vector instructions NEON, unless `prover.instructions` is `portable`. If
  # not set, a short timing at start decides.
  # neon:
