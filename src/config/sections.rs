//! All keys with their defaults and descriptions: the typed `Config`.
//!
//! Rules that need more than one key live in `rules.rs`.

use super::Roles;
use super::keys::BuiltIn::{Derived, PerRole, Same, Unset};
use super::keys::Limits::{Between, Type, UsualPort};
use super::keys::{KeySpec, Source, section};
use super::values::{
    Address, BucketEndpoint, BucketUrl, ByteSize, CircuitName, CircuitPrograms, DatabaseHost, Host,
    HttpUrl, Id, InputChecker, KeyRequirement, LogFormat, LogLevel, NamedCircuit, NamedTenant,
    Network, Peer, Secret, SecretHeaders, SslMode, SubjectGrant, VectorInstructions, WebOrigin,
};
use std::path::PathBuf;
use std::time::Duration;
use zkpnet_system::device_choice::Choice;

section! {
    /// This coordinator's identity.
    CoordinatorConfig = "coordinator"
    /// Unique name of this coordinator, shown in the logs and as `coordinator_id` in `/health`.
    id: Id = Derived("`coordinator-local` for demo and dev, else the host's name"),
        Type, Roles::LEDGER;
}

section! {
    /// Authentication between a cluster's processes, and their health.
    ClusterConfig = "cluster"
    /// File with the cluster token, at least 16 characters. Further lines hold other accepted
    /// tokens. A token admits members and workers, and opens the admin routes. Certificates
    /// (`raft.tls_enabled`, `worker.tls_enabled`) are the alternative.
    token_file: Option<PathBuf> = Unset, Type, Roles::ALL;
    /// Start even if others on the network can reach this process without a token or certificate.
    insecure: bool = Same("false"), Type, Roles::ALL;
    /// Start even if inputs or credentials leave loopback without TLS. Set it only on a network
    /// that you trust.
    allow_plaintext: bool = Same("false"), Type, Roles::ALL;
    /// How long waiting tasks, webhooks and the archive may make no progress before `/health`
    /// reports it. An autoscaler starts a worker in this time. A worker that makes no progress for
    /// half of it, and for `tasks.lease_duration`, loses its tasks.
    worker_wait: Duration = Same("5m"), Between("0ms", "24h"), Roles::CLUSTER;
    /// `/health` reports `backup_old` if no coordinator has sent a backup for this long. Set it if
    /// a job takes backups.
    backup_age_max: Option<Duration> = Unset, Between("1s", "365d"), Roles::CLUSTER;
}

section! {
    /// Authentication of the API's clients.
    AuthConfig = "auth"
    /// Refuse requests without an API key (`zkpnet keys create`). A gateway can require keys even
    /// if its coordinators do not.
    required: bool = Derived("true, unless `http.host` is a loopback address"), Type, Roles::API;
    /// Your identity provider's public keys, as a JWKS or one PEM key, reloaded when they change.
    /// Clients can then send its tokens (JWT) instead of API keys. The `jwt_` settings must be the
    /// same on every coordinator.
    jwt_key_file: Option<PathBuf> = Unset, Type, Roles::LEDGER;
    /// The `iss` that tokens must have. Needed with `jwt_key_file`.
    jwt_issuer: Option<String> = Unset, Type, Roles::LEDGER;
    /// The `aud` that tokens must include. Needed with `jwt_key_file`.
    jwt_audience: Option<String> = Unset, Type, Roles::LEDGER;
    /// Claim with the client's tenant. Dots lead into nested claims.
    jwt_tenant_claim: String = Same("zkpnet_tenant"), Type, Roles::LEDGER;
    /// Claim with the client's role: read, prove or admin. Of a list, or of the words of `scope`
    /// or `scp`, the highest role counts. Dots lead into nested claims: `realm_access.roles`.
    jwt_role_claim: String = Same("zkpnet_role"), Type, Roles::LEDGER;
    /// Tenants and roles by the claim `sub`, for providers that cannot add claims, such as
    /// Kubernetes and Google. For a listed subject, the two claims above do not count.
    jwt_subjects: Vec<SubjectGrant> = Unset, Type, Roles::LEDGER;
}

section! {
    /// The HTTP server: API, health and metrics.
    HttpConfig = "http"
    /// Where to listen. `::` is every IPv6 and IPv4 address. Without sockets for both, the default
    /// is `0.0.0.0` (IPv4 only). It is loopback for a coordinator that advertises a loopback
    /// address and has no token, certificates or `cluster.insecure`.
    host: Host = PerRole {
        demo: "127.0.0.1", dev: "127.0.0.1",
        coordinator: "::", worker: "::", gateway: "::",
    }, Type, Roles::ALL;
    /// Port to listen on. 0 selects any free port.
    port: u16 = PerRole {
        demo: "0", dev: "8080",
        coordinator: "8090", worker: "8070", gateway: "8080",
    }, Type, Roles::ALL;
    /// Where clients and the other coordinators reach this server.
    advertise_address: Address = Derived("the host of `raft.advertise_address` with `http.port`"),
        UsualPort(8090), Roles::CLUSTER;
    /// Certificate chain for HTTPS, reloaded when its files change. If not set: plain HTTP.
    tls_cert_file: Option<PathBuf> = Unset, Type, Roles::ALL;
    /// The certificate's private key.
    tls_key_file: Option<PathBuf> = Unset, Type, Roles::ALL;
    /// Web pages that may use the API (CORS). `*` allows all, but without the browser's
    /// credentials. If not set, no other origin can read a response.
    cors_origins: Vec<WebOrigin> = Unset, Type, Roles::API;
    /// Proxies whose `X-Forwarded-For` is trusted for the client address in the logs, and whose
    /// `X-Forwarded-Prefix` is added to `Location`. On a coordinator, list the gateways: a leader
    /// that most of them cannot reach then hands over. A node that requires no API keys refuses
    /// the requests of other proxies.
    trusted_proxies: Vec<Network> = Unset, Type, Roles::API;
    /// Further names of a node that requires no API keys, such as `host.docker.internal`. To
    /// prevent DNS rebinding, it accepts only these, its own names, IP addresses and `localhost`.
    allowed_hosts: Vec<Host> = Unset, Type, Roles::API;
    /// Threads that serve HTTP. If not set: one per core.
    workers: Option<u32> = Unset, Between("1", "256"), Roles::ALL;
    /// Largest request body. 100,000 leaves of 66 characters are about 7 MB.
    body_limit_bytes: ByteSize = Same("10MiB"), Between("1KiB", "1GiB"), Roles::API;
    /// Largest binary witness, at 32 bytes per wire. Gateways leave this limit to the leader.
    witness_bytes_max: ByteSize = Same("1GiB"), Between("1KiB", "8GiB"), Roles::LEDGER;
    /// Longest time from a request's first byte to its response, not counting `?wait=`. A witness
    /// larger than `body_limit_bytes` has this time for each 128 KiB.
    request_timeout: Duration = Same("30s"), Between("100ms", "1h"), Roles::ALL;
    /// Longer values of `?wait=` are reduced to this.
    wait_max: Duration = Same("1m"), Between("0ms", "1h"), Roles::API;
}

section! {
    /// The port that workers connect to.
    GrpcConfig = "grpc"
    /// Where to listen. The default changes as for `raft.host`.
    host: Host = Same("::"), Type, Roles::CLUSTER;
    /// Port to listen on.
    port: u16 = Same("9090"), Between("1", "65535"), Roles::CLUSTER;
    /// Where workers reach this coordinator. The other coordinators pass it on to them.
    advertise_address: Address = Derived("the host of `raft.advertise_address` with `grpc.port`"),
        UsualPort(9090), Roles::CLUSTER;
}

section! {
    /// Consensus: the replicated log and its members.
    RaftConfig = "raft"
    /// This member's unique name. A node that has lost its disk may join under the same name after
    /// `zkpnet cluster remove`.
    node_id: Id = Derived("`coordinator.id`"), Type, Roles::LEDGER;
    /// Where to listen. The default changes as for `http.host`. It is also loopback for a loopback
    /// address without TLS, unless `cluster.allow_plaintext` is set.
    host: Host = Same("::"), Type, Roles::CLUSTER;
    /// Port to listen on.
    raft_port: u16 = Same("7000"), Between("1", "65535"), Roles::LEDGER;
    /// Where the other members reach this node.
    advertise_address: Address = Derived(
        "this node's entry in `raft.peers`, else `raft.node_id` for demo and dev or the host's \
         name, with `raft.raft_port`",
    ), Type, Roles::LEDGER;
    /// Directory of the Raft log and the ledger.
    data_dir: PathBuf = Derived("`raft` in `storage.data_dir`"), Type, Roles::LEDGER;
    /// Create a new cluster if the disk is empty. Set it on one coordinator, or on all that have
    /// the same `raft.peers`. demo and dev always create one.
    bootstrap: bool = PerRole {
        demo: "true", dev: "true",
        coordinator: "false", worker: "false", gateway: "false",
    }, Type, Roles::LEDGER;
    /// Members of a running cluster that this node asks to join.
    join: Vec<Address> = Unset, Type, Roles::CLUSTER;
    /// The cluster's first members, including this node. All of them need the same list.
    peers: Vec<Peer> = Unset, Type, Roles::CLUSTER;
    /// Interval between the leader's heartbeats.
    heartbeat_interval: Duration = Same("100ms"), Between("10ms", "1m"), Roles::LEDGER;
    /// How long a candidate waits for votes.
    election_timeout_min: Duration = Same("400ms"), Between("50ms", "5m"), Roles::LEDGER;
    /// How long a leader may be silent before the others elect a new one.
    election_timeout_max: Duration = Same("700ms"), Between("100ms", "10m"), Roles::LEDGER;
    /// Log entries between snapshots.
    snapshot_entries: u64 = Same("10000"), Between("10", "10000000"), Roles::LEDGER;
    /// Bytes of log between snapshots. A larger snapshot is replaced only when the log has a
    /// quarter of its size.
    snapshot_log_bytes: ByteSize = Same("64MiB"), Between("1MiB", "16GiB"), Roles::LEDGER;
    /// Newest version of the ledger's rules that this coordinator supports. If not set: the newest
    /// of its release. An older version keeps the whole cluster on it, which allows a downgrade.
    ledger_rules_max: Option<u32> = Unset, Between("9", "1000000"), Roles::LEDGER;
    /// Most commands in one log entry.
    batch_commands_max: u32 = Same("256"), Between("1", "65536"), Roles::LEDGER;
    /// Largest log entry, unless a single command is larger.
    batch_bytes_max: ByteSize = Same("4MiB"), Between("64KiB", "16MiB"), Roles::LEDGER;
    /// Use mutual TLS with the other members and with workers.
    tls_enabled: bool = Same("false"), Type, Roles::CLUSTER;
    /// This member's certificate chain.
    cert_file: Option<PathBuf> = Unset, Type, Roles::CLUSTER;
    /// The certificate's private key.
    key_file: Option<PathBuf> = Unset, Type, Roles::CLUSTER;
    /// Trusted CAs.
    ca_file: Option<PathBuf> = Unset, Type, Roles::CLUSTER;
}

section! {
    /// Files on this machine's disk.
    StorageConfig = "storage"
    /// Directory of all stored data. Only one process at a time can use it.
    data_dir: PathBuf = PerRole {
        // `zkpnet demo` replaces its default with a temporary folder.
        demo: "data/demo", dev: "data/dev",
        coordinator: "/var/lib/zkp", worker: "/var/lib/zkp", gateway: "/var/lib/zkp",
    }, Type, Roles::KEYS;
    /// Directory of proving and verifying keys, and of a coordinator's circuit files and large
    /// inputs.
    keys_dir: PathBuf = Derived("`keys` in `storage.data_dir`"), Type, Roles::KEYS;
    /// File with the data key, which encrypts the inputs of tasks. It must exist, and be the same
    /// on every coordinator. Further lines hold earlier data keys. If not set, a node without other
    /// members creates `data.key` in `storage.data_dir`.
    key_file: Option<PathBuf> = Unset, Type, Roles::LEDGER;
    /// Space reserved for finishing, archiving and deleting tasks. New tasks are refused (503)
    /// unless a majority of the coordinators has it free in `raft.data_dir`. No file is stored that
    /// would leave less in `keys_dir`. 0 turns the check off.
    free_bytes_min: ByteSize = Same("256MiB"), Between("0", "1TiB"), Roles::LEDGER;
    /// How often a coordinator checks the files in `keys_dir` against their digests. It reads at
    /// most 16 MiB per second, and fetches damaged files again.
    scrub_interval: Duration = Same("6h"), Between("1s", "365d"), Roles::LEDGER;
    /// Largest uploaded file, such as a `.zkey`. It should be the same on every coordinator.
    file_bytes_max: ByteSize = Same("16GiB"), Between("1MiB", "64GiB"), Roles::LEDGER;
}

section! {
    /// S3-compatible storage for proving keys, circuit files and large inputs. Without it, every
    /// coordinator keeps them all on its disk.
    BucketConfig = "bucket"
    /// The cluster adds its id to the prefix. It uses the bucket once every coordinator has the
    /// same URL.
    url: Option<BucketUrl> = Unset, Type, Roles::CLUSTER;
    /// The server, from which workers download too. A host that begins with `{bucket}.` selects
    /// virtual-hosted addresses. If not set: Amazon S3.
    endpoint: Option<HttpUrl> as Option<BucketEndpoint> = Unset, Type, Roles::CLUSTER;
    /// The bucket's region. If not set: us-east-1.
    region: Option<Id> = Unset, Type, Roles::CLUSTER;
    /// Id of the access key. If not set: the `AWS_` variables, then the role of the pod or
    /// instance.
    access_key_id: Option<String> = Unset, Type, Roles::CLUSTER;
    /// That key's secret.
    secret_access_key: Option<Secret> = Unset, Type, Roles::CLUSTER;
    /// CAs for the server's HTTPS. If not set: those that browsers trust.
    ca_file: Option<PathBuf> = Unset, Type, Roles::BUCKET;
    /// Disk space for local copies of the bucket's files. The least recently used are deleted
    /// first. Files in use may exceed it.
    cache_bytes_max: ByteSize = Same("20GiB"), Between("0B", "64TiB"), Roles::CLUSTER;
    /// How long a file stays after the cluster has released it. It should be longer than a backup
    /// takes.
    delete_after: Duration = Same("1h"), Between("1s", "365d"), Roles::CLUSTER;
    /// Move the files back to the disks. The bucket is then only read.
    leave: bool = Same("false"), Type, Roles::CLUSTER;
}

section! {
    /// Which proving keys the service accepts.
    KeysConfig = "keys"
    /// The weakest accepted key origin. Other keys prove nothing, verify nothing, and replace no
    /// accepted key (409). `any` also accepts development keys: whoever controlled the machine that
    /// knew their toxic waste can forge proofs. For `ceremony`, add circuits with `--ptau`. It must
    /// be the same on every coordinator.
    require: KeyRequirement = Same("any"), Type, Roles::LEDGER;
    /// Make a development key for a built-in circuit that has none, with its first task. Otherwise
    /// such a task gets 409 `no_key_yet`. Stored keys stay in use. It must be the same on every
    /// coordinator.
    built_in_dev_keys: bool = PerRole {
        demo: "true", dev: "true",
        coordinator: "false", worker: "false", gateway: "false",
    }, Type, Roles::LEDGER;
    /// Accept new circuits on BN254, which is reported to be unsafe. Otherwise they get 400. Stored
    /// circuits still prove, and take other keys. It must be the same on every coordinator.
    allow_bn254: bool = Same("true"), Type, Roles::LEDGER;
}

section! {
    /// Limits, retries and retention of tasks.
    TasksConfig = "tasks"
    /// Attempts before a task fails, unless its submission sets another number.
    max_attempts: u32 = Same("5"), Between("1", "16"), Roles::LEDGER;
    /// Back-off before the second attempt. It doubles with each further attempt.
    retry_backoff_base: Duration = Same("500ms"), Between("1ms", "1h"), Roles::LEDGER;
    /// Longest back-off between two attempts.
    retry_backoff_max: Duration = Same("1m"), Between("1ms", "24h"), Roles::LEDGER;
    /// How long a worker can hold a task without a heartbeat.
    lease_duration: Duration = Same("30s"), Between("1s", "1h"), Roles::LEDGER;
    /// How long a worker that reports no progress (with a program, or outside Linux) can prove a
    /// task before another gets it. Waiting inside the worker does not count. It should far exceed
    /// the slowest proof.
    attempt_time_max: Duration = Same("10m"), Between("1s", "7d"), Roles::LEDGER;
    /// Most open tasks: those that wait or are being proved. Further tasks are refused (429),
    /// unless their tenant uses less than an equal share.
    queued_tasks_max: u64 = Same("100000"), Between("1", "10000000"), Roles::LEDGER;
    /// Limit on the inputs of all open tasks, without witnesses that are larger than a JSON
    /// request. Further tasks are refused as for `queued_tasks_max`.
    queued_input_bytes_max: ByteSize = Same("1GiB"), Between("1MiB", "1TiB"), Roles::LEDGER;
    /// Limit on one tenant's large inputs and witnesses in open tasks. Further ones are refused
    /// (429).
    tenant_input_bytes_max: ByteSize = Same("16GiB"), Between("1MiB", "1TiB"), Roles::LEDGER;
    /// How long the ledger keeps a finished task.
    retention_age: Duration = Same("7d"), Between("1m", "3650d"), Roles::LEDGER;
    /// Most results in the ledger. The oldest of the tenant with the most are deleted first, but no
    /// unread proof. Cancelled tasks and those past their deadline have an additional sixteenth.
    retention_count: u64 = Same("100000"), Between("1", "10000000"), Roles::LEDGER;
    /// Minimum time that a result and its idempotency key are kept. If the ledger is full of newer
    /// results, tasks are refused (429), unless their tenant has less than an equal share. So
    /// `retention_count`, divided by this time, is the highest lasting rate.
    retention_min: Duration = Same("1m"), Between("0ms", "30d"), Roles::LEDGER;
    /// Who checks the inputs of circuits that were added without `--check-inputs`. `coordinator`
    /// computes each witness before it accepts the task. `worker` leaves that to the workers, and
    /// trusts their outputs. `auto` decides by the circuit's size and cost. It should be the same
    /// on every coordinator.
    check_inputs: InputChecker = Same("auto"), Type, Roles::LEDGER;
    /// Most public signals of a new circuit. Each takes 32 bytes of memory per stored task, on
    /// every coordinator.
    public_signals_max: u32 = Same("2048"), Between("1", "8192"), Roles::LEDGER;
}

section! {
    /// Messages to the servers of tenants when their tasks end.
    WebhooksConfig = "webhooks"
    /// Allow webhooks at private addresses, and over `http`. Every user who may add a webhook can
    /// then send requests into the coordinators' network. It must be the same on every coordinator.
    allow_private: bool = Derived("true for demo and dev on a loopback address, else false"),
        Type, Roles::LEDGER;
    /// CAs for the receivers' HTTPS, besides those that browsers trust.
    ca_file: Option<PathBuf> = Unset, Type, Roles::LEDGER;
}

section! {
    /// The prover's threads and memory.
    ProverConfig = "prover"
    /// Proofs made at the same time. One proof uses all threads, and several share them. If not
    /// set: `threads`.
    slots: Option<u32> = Unset, Between("1", "1024"), Roles::PROVING;
    /// Threads for all proofs together. If not set: one per core.
    threads: Option<u32> = Unset, Between("1", "1024"), Roles::PROVING;
    /// Where to prove. `auto` uses an [NVIDIA card](gpu.md) where that is faster. With `gpu`, or
    /// with cards such as `gpu:0,2`, a worker does not start without them.
    device: Choice = Same("auto"), Type, Roles::PROVING;
    /// The fastest vector instructions to use. Those that fail a check at start are never used.
    instructions: VectorInstructions = Same("auto"), Type, Roles::KEYS;
    /// Disk space for compiled witness generators, in `generator-cache` in `storage.data_dir`. They
    /// shorten the first task after a restart. 0 turns this cache off.
    generator_cache_bytes_max: ByteSize = Same("1GiB"), Between("0B", "1TiB"), Roles::KEYS;
    /// Memory for all proving keys. A `.zkey` takes about its file size, or a third with 60 terms
    /// per constraint. A Merkle circuit's key takes up to 5 times its size. The least recently used
    /// keys are evicted first. A single larger key is still loaded.
    keys_memory_bytes_max: ByteSize = Same("2GiB"), Between("16MiB", "1TiB"), Roles::PROVING;
    /// The part of `keys_memory_bytes_max` for precomputed MSM tables. Keys that are used often get
    /// them, up to 2^16 constraints. 0 turns the tables off.
    tables_memory_bytes_max: ByteSize = Same("512MiB"), Between("0B", "1TiB"), Roles::PROVING;
    /// Memory for proofs in progress, without proving keys. A proof waits until there is enough.
    /// One that needs more than this runs alone.
    proofs_memory_bytes_max: ByteSize = Same("4GiB"), Between("16MiB", "1TiB"), Roles::PROVING;
    /// Memory that a user's circuit may need for its proving key and one proof. Tasks of larger
    /// circuits wait for another worker. If not set: the memory of the machine or container. Set it
    /// if other processes need much of that.
    circuit_memory_bytes_max: Option<ByteSize> = Unset, Between("1MiB", "64TiB"), Roles::PROVING;
    /// Circuits to load at start, or as soon as they exist: a built-in one, `NAME:TAG`, or
    /// `TENANT/NAME:TAG`. With `keys.built_in_dev_keys`, missing Merkle keys are generated first.
    preload: Vec<CircuitName> = Same("merkle-poseidon-4"), Type, Roles::KEYS;
    /// Largest witness generator: a `.wasm` or a graph. This limit and the next two should be the
    /// same on every coordinator and worker.
    generator_bytes_max: ByteSize = Same("256MiB"), Between("1MiB", "2GiB"), Roles::KEYS;
    /// Most wires that a generator computes.
    generator_wires_max: u32 = Same("16777216"), Between("1", "268435456"), Roles::KEYS;
    /// Memory for one run of a generator. A `.wasm` cannot use more than 4 GiB.
    generator_memory_bytes_max: ByteSize = Same("2GiB"), Between("16MiB", "1TiB"), Roles::KEYS;
    /// CPU time for one run of a generator on a worker.
    generator_time_max: Duration = Same("2m"), Between("1s", "24h"), Roles::KEYS;
}

section! {
    /// Verification of proofs from worker processes and `POST /api/v1/proofs/verify`.
    VerifierConfig = "verifier"
    /// Threads that verify proofs. 0 means one per core.
    threads: u32 = Same("0"), Between("0", "256"), Roles::LEDGER;
    /// Most proofs that wait for verification. Further ones are refused (503).
    queue: u32 = Same("2048"), Between("1", "65536"), Roles::LEDGER;
}

section! {
    /// This worker and its connection to the coordinators.
    WorkerConfig = "worker"
    /// Unique name of this worker, shown in tasks as `worker_id`.
    id: Id = Derived("`worker-1` for demo and dev, else the host's name"), Type, Roles::PROVING;
    /// The gRPC ports of one or more coordinators, through which the worker finds the leader.
    coordinator_address: Vec<Address> = Same("127.0.0.1:9090"),
        UsualPort(9090), Roles::REMOTE_WORKER;
    /// Most tasks that the worker holds, including those being proved. If not set: twice
    /// `prover.slots`, so that the next task is always ready.
    capacity: Option<u32> = Unset, Between("1", "1024"), Roles::PROVING;
    /// The only tenants whose work the worker gets. If not set: all without dedicated workers.
    tenants: Vec<NamedTenant> = Unset, Type, Roles::PROVING;
    /// The only circuits that the worker proves, as `NAME`, `NAME:TAG` or `TENANT/NAME`.
    /// `docs/access.md` explains both restrictions.
    circuits: Vec<NamedCircuit> = Unset, Type, Roles::PROVING;
    /// Disk space for users' circuits, in `circuit-cache` in `storage.data_dir`. The least recently
    /// used files are deleted first. Files in use always stay.
    circuit_files_bytes_max: ByteSize = Same("20GiB"), Between("0B", "64TiB"), Roles::REMOTE_WORKER;
    /// Witness programs and provers on this machine, each for one circuit of one tenant. An entry
    /// has `digest`, and `witness` or `prover` or both. It can have `tenant`, `environment`,
    /// `time_max` and `memory_bytes_max` (see `docs/programs.md`).
    programs: Vec<CircuitPrograms> = Unset, Type, Roles::PROVING;
    /// Use mutual TLS with the coordinators.
    tls_enabled: bool = Same("false"), Type, Roles::REMOTE_WORKER;
    /// This worker's certificate chain.
    cert_file: Option<PathBuf> = Unset, Type, Roles::REMOTE_WORKER;
    /// The certificate's private key.
    key_file: Option<PathBuf> = Unset, Type, Roles::REMOTE_WORKER;
    /// Trusted CAs.
    ca_file: Option<PathBuf> = Unset, Type, Roles::REMOTE_WORKER;
}

section! {
    /// The gateway's connection to the coordinators.
    GatewayConfig = "gateway"
    /// HTTP addresses of one or more coordinators. The gateway discovers the others and the leader.
    coordinators: Vec<Address> = Same("127.0.0.1:8090"), UsualPort(8090), Roles::GATEWAY_ONLY;
    /// CAs for the coordinators' HTTPS. If not set: plain HTTP.
    ca_file: Option<PathBuf> = Unset, Type, Roles::GATEWAY_ONLY;
    /// How long a request waits for a new leader before it gets 503.
    failover_wait: Duration = Same("10s"), Between("0ms", "1h"), Roles::GATEWAY_ONLY;
}

section! {
    /// PostgreSQL, which archives finished tasks and their attempts.
    DatabaseConfig = "database"
    /// The server. A folder begins with `/`, as in `/run/postgresql`, and is used without TLS. If
    /// not set, only the ledger keeps tasks.
    host: Option<Host> as Option<DatabaseHost> = Unset, Type, Roles::LEDGER;
    /// Port of the server.
    port: u16 = Same("5432"), Between("1", "65535"), Roles::LEDGER;
    /// Role to log in as.
    user: String = Same("zkp_user"), Type, Roles::LEDGER;
    /// That role's password.
    password: Option<Secret> = Unset, Type, Roles::LEDGER;
    /// Name of the database.
    name: String = Same("zkp_network"), Type, Roles::LEDGER;
    /// Beyond loopback, `disable` and `prefer` need `cluster.allow_plaintext`.
    ssl_mode: SslMode = Derived(
        "`verify-full`; `prefer` on loopback, and with `cluster.allow_plaintext` but no `ca_file`",
    ), Type, Roles::LEDGER;
    /// CAs for the server's certificate. `verify-ca` and `verify-full` need them. With them,
    /// `require` is the same as `verify-ca`.
    ca_file: Option<PathBuf> = Unset, Type, Roles::LEDGER;
    /// Most connections from each coordinator. Two are reserved for archiving (one if the maximum
    /// is 2), and the others serve reads.
    connections_max: u32 = Same("8"), Between("2", "256"), Roles::LEDGER;
    /// Longest time to open a connection, or to wait for a free one.
    connect_timeout: Duration = Same("3s"), Between("100ms", "1h"), Roles::LEDGER;
    /// Longest time for one statement.
    statement_timeout: Duration = Same("10s"), Between("100ms", "1h"), Roles::LEDGER;
    /// Most tasks, circuits and workers that wait to be archived. Beyond it, new tasks are refused
    /// (503). Each takes about two kilobytes of disk and memory on every coordinator.
    backlog_max: u64 = Same("200000"), Between("1", "10000000"), Roles::LEDGER;
    /// How long completed tasks are kept.
    retention_completed: Duration = Same("365d"), Between("1m", "36500d"), Roles::LEDGER;
    /// How long failed tasks are kept.
    retention_failed: Duration = Same("365d"), Between("1m", "36500d"), Roles::LEDGER;
    /// How long cancelled tasks are kept.
    retention_cancelled: Duration = Same("90d"), Between("1m", "36500d"), Roles::LEDGER;
    /// Most tasks of each status. The oldest of the tenant with the most are deleted first.
    retention_count: u64 = Same("100000000"), Between("1", "1000000000000"), Roles::LEDGER;
    /// Overrides `retention_count` for completed tasks.
    retention_count_completed: Option<u64> = Unset, Between("1", "1000000000000"), Roles::LEDGER;
    /// Overrides `retention_count` for failed tasks.
    retention_count_failed: Option<u64> = Unset, Between("1", "1000000000000"), Roles::LEDGER;
    /// Overrides `retention_count` for cancelled tasks.
    retention_count_cancelled: Option<u64> = Unset, Between("1", "1000000000000"), Roles::LEDGER;
}

section! {
    /// The log on standard error.
    LogConfig = "log"
    /// The least severe level that is logged.
    level: LogLevel = PerRole {
        demo: "warn", dev: "info",
        coordinator: "info", worker: "info", gateway: "info",
    }, Type, Roles::ALL;
    /// `console` is for people, and `json` for log collectors.
    format: LogFormat = Same("console"), Type, Roles::ALL;
}

section! {
    /// Export of traces. Log lines contain the trace id even if no traces are exported.
    TracingConfig = "tracing"
    /// The OpenTelemetry collector that receives spans over HTTP (OTLP, protobuf). `/v1/traces` is
    /// appended. If not set, no spans are sent.
    otlp_endpoint: Option<HttpUrl> = Unset, Type, Roles::ALL;
    /// Headers for the collector, such as `Authorization=Bearer%20TOKEN`. Values are
    /// percent-decoded, as in `OTEL_EXPORTER_OTLP_HEADERS`.
    otlp_headers: Option<SecretHeaders> = Unset, Type, Roles::ALL;
    /// CAs for the collector's HTTPS. If not set: those that browsers trust.
    ca_file: Option<PathBuf> = Unset, Type, Roles::ALL;
    /// Export one in this many traces that begin in this process. A client decides for its own
    /// traces.
    sample_one_in: u32 = Same("1"), Between("1", "1000000"), Roles::ALL;
}

section! {
    /// Shutdown of the process.
    ShutdownConfig = "shutdown"
    /// Time to shut down after SIGTERM. A worker finishes its proofs in this time. On a spot
    /// machine, set it a little below the notice.
    grace: Duration = Same("20s"), Between("0ms", "1h"), Roles::ALL;
}

section! {
    /// Witness generators.
    WitnessConfig = "witness"
    /// Rewrite circom's generators, so that they compile and run faster. `false` runs them
    /// unchanged. The witnesses are the same.
    rewrite: bool = Same("true"), Type, Roles::KEYS;
}

section! {
    /// ARM processors. Others ignore this section.
    ArmConfig = "arm"
    /// Prove on BN254 with NEON, unless `prover.instructions` is `portable`. If not set, a short
    /// timing at start decides.
    neon: Option<bool> = Unset, Type, Roles::KEYS;
}

macro_rules! config {
    ($($(#[doc = $doc:literal])+ $field:ident: $ty:ident,)+) => {
        /// The whole configuration of a process. Every value is present and checked.
        ///
        /// Sections that have no effect for the role hold defaults.
        #[derive(Debug, Clone)]
        pub struct Config {
            $($(#[doc = $doc])+ pub $field: $ty,)+
        }

        impl Config {
            /// Reads every section before returning, so that the source can report all missing
            /// keys.
            pub(crate) fn fill(source: &mut impl Source) -> Option<Self> {
                $(let $field = $ty::fill(source);)+
                Some(Config { $($field: $field?,)+ })
            }
        }

        /// The sections in the order of the documentation: name, description, keys.
        pub(crate) const SECTIONS: &[(&str, &str, &[KeySpec])] = &[
            $((stringify!($field), $ty::DOC, $ty::KEYS),)+
        ];
    };
}

config! {
    /// This coordinator's identity.
    coordinator: CoordinatorConfig,
    /// Authentication.
    cluster: ClusterConfig,
    /// Authentication of clients.
    auth: AuthConfig,
    /// The HTTP server.
    http: HttpConfig,
    /// The port for workers.
    grpc: GrpcConfig,
    /// Consensus.
    raft: RaftConfig,
    /// Files.
    storage: StorageConfig,
    /// Object storage.
    bucket: BucketConfig,
    /// The origin of keys.
    keys: KeysConfig,
    /// Limits, retries and retention of tasks.
    tasks: TasksConfig,
    /// Webhooks.
    webhooks: WebhooksConfig,
    /// The prover: its threads and memory.
    prover: ProverConfig,
    /// The verifier.
    verifier: VerifierConfig,
    /// This worker.
    worker: WorkerConfig,
    /// The gateway.
    gateway: GatewayConfig,
    /// PostgreSQL.
    database: DatabaseConfig,
    /// Logs.
    log: LogConfig,
    /// Traces.
    tracing: TracingConfig,
    /// Shutdown.
    shutdown: ShutdownConfig,
    /// Witness generators.
    witness: WitnessConfig,
    /// ARM processors.
    arm: ArmConfig,
}

pub(crate) fn keys() -> impl Iterator<Item = &'static KeySpec> {
    SECTIONS.iter().flat_map(|(_, _, keys)| keys.iter())
}

pub(crate) fn key(path: &str) -> Option<&'static KeySpec> {
    keys().find(|spec| spec.path == path)
}
