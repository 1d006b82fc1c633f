//! Converts the configuration to the settings of the parts.

use super::NodeError;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use zkpnet_actors::coordinator::archivist::ArchiveParts;
use zkpnet_actors::coordinator::circuits::{CircuitLimits, CircuitSettings};
use zkpnet_actors::coordinator::disk_space::DiskSpace;
use zkpnet_actors::coordinator::raft_node::RaftNodeHandle;
use zkpnet_actors::coordinator::requirements::Requirements;
use zkpnet_actors::coordinator::tasks::WaitLimits;
use zkpnet_actors::coordinator::worker_registry::LeaseTimes;
use zkpnet_actors::runtime::Loops;
use zkpnet_actors::runtime::SupervisorHandle;
use zkpnet_archive::{
    ArchiveSettings, ArchiveSslMode, ArchiveStore, RetentionRule, RetentionRules,
};
use zkpnet_base::common::millis;
use zkpnet_base::telemetry::{cores, disk_space, memory, table};
use zkpnet_base::tls::{ClusterToken, TlsFiles, TlsMaterial, random_secret};
use zkpnet_config::ByteSize;
use zkpnet_config::{
    AuthConfig, CircuitName, Config, DatabaseConfig, InputChecker, KeyRequirement, SslMode,
};
use zkpnet_http::{Access, AdminGate, HttpOptions, IdentityProvider, TokenRules};
use zkpnet_ledger::stored::CAPABILITIES_FOR_OLD_RULES;
use zkpnet_ledger::{
    ArchivePolicy, CheckInputs, CircuitId, KeyRole, Policy, Restriction, RulesVersion,
    WORKER_CAPACITY_MAX, WorkerId,
};
use zkpnet_proof::circom::GENERATOR_LIMITS;
use zkpnet_proof::{KeyOrigin, catalog};
use zkpnet_raft::{NodeId, RaftConfig};
use zkpnet_sealing::DataKey;
use zkpnet_store::Store;
use zkpnet_system::git::write_secret;
use zkpnet_witness::CodeCache;
use zkpnet_worker::prover_pool::{CurrentCircuit, Groth16Prover, Limits, Preloader};
use zkpnet_worker::session::WorkerProfile;

/// The limit of open files that is requested from the system.
const FILES_WANTED: u64 = 65_536;
/// Open files that connections may not use. They are for logs, stores, snapshots and keys.
const FILES_KEPT: usize = 256;
/// Maximum number of open connections to webhooks.
const WEBHOOK_CONNECTIONS_MAX: usize = 1024;
/// Maximum number of open connections per HTTP thread.
const CONNECTIONS_PER_THREAD_MAX: usize = 4096;

pub(super) fn raft_config(node: NodeId, config: &Config) -> RaftConfig {
    let raft = &config.raft;
    RaftConfig {
        heartbeat: raft.heartbeat_interval,
        election_timeout_min: raft.election_timeout_min,
        election_timeout_max: raft.election_timeout_max,
        entry_commands_max: raft.batch_commands_max,
        entry_bytes_max: raft.batch_bytes_max.bytes(),
        snapshot_after_entries: raft.snapshot_entries,
        snapshot_after_bytes: raft.snapshot_log_bytes.bytes(),
        rules_max: raft
            .ledger_rules_max
            .map_or(RulesVersion::NEWEST, RulesVersion)
            .min(RulesVersion::NEWEST),
        ..RaftConfig::new(node, raft.data_dir.clone())
    }
}

pub(super) fn policy(config: &Config) -> Policy {
    let tasks = &config.tasks;
    Policy {
        max_attempts_default: tasks.max_attempts,
        retry_backoff_base_ms: millis(tasks.retry_backoff_base),
        retry_backoff_max_ms: millis(tasks.retry_backoff_max),
        open_tasks_max: tasks.queued_tasks_max,
        open_input_bytes_max: tasks.queued_input_bytes_max.bytes(),
        retention_min_ms: millis(tasks.retention_min),
        retention_age_ms: millis(tasks.retention_age),
        retention_count: tasks.retention_count,
    }
}

/// The archive, if a database is configured. This does not contact the database, which may be
/// unavailable now.
pub(super) fn archive(config: &Config) -> Result<Option<ArchiveParts>, NodeError> {
    let database = &config.database;
    let Some(host) = &database.host else { return Ok(None) };
    let settings = ArchiveSettings {
        host: host.to_string(),
        port: database.port,
        user: database.user.clone(),
        password: database.password.as_ref().map(|password| password.expose().to_owned()),
        database: database.name.clone(),
        ssl_mode: match database.ssl_mode {
            SslMode::Disable => ArchiveSslMode::Disable,
            SslMode::Prefer => ArchiveSslMode::Prefer,
            SslMode::Require => ArchiveSslMode::Require,
            SslMode::VerifyCa => ArchiveSslMode::VerifyCa,
            SslMode::VerifyFull => ArchiveSslMode::VerifyFull,
        },
        ca_file: database.ca_file.clone(),
        connections_max: database.connections_max as usize,
        connect_timeout: database.connect_timeout,
        statement_timeout: database.statement_timeout,
    };
    let store =
        ArchiveStore::open(settings).map_err(|error| NodeError::Config(error.to_string()))?;
    let policy = ArchivePolicy { backlog_max: database.backlog_max };
    Ok(Some(ArchiveParts { store, policy, retention: retention(database) }))
}

/// The authorities in the CA file of the setting `key`, if it is set.
pub(super) fn authorities(
    key: &str,
    file: Option<&std::path::Path>,
) -> Result<Option<zkpnet_base::tls::Authorities>, NodeError> {
    let read = file.map(zkpnet_base::tls::follow_authorities).transpose();
    read.map_err(|error| NodeError::Config(format!("`{key}`: {error}")))
}

fn retention(database: &DatabaseConfig) -> RetentionRules {
    let rule = |age, count: Option<u64>| {
        let count = count.unwrap_or(database.retention_count);
        RetentionRule { age: Some(age), count: Some(count) }
    };
    RetentionRules {
        completed: rule(database.retention_completed, database.retention_count_completed),
        failed: rule(database.retention_failed, database.retention_count_failed),
        cancelled: rule(database.retention_cancelled, database.retention_count_cancelled),
    }
}

pub(super) const fn requirements(config: &Config) -> Requirements {
    Requirements {
        key_origin_min: match config.keys.require {
            KeyRequirement::Any => KeyOrigin::Dev,
            KeyRequirement::Imported => KeyOrigin::Imported,
            KeyRequirement::Ceremony => KeyOrigin::Ceremony,
        },
        built_in_dev_keys: config.keys.built_in_dev_keys,
        allow_bn254: config.keys.allow_bn254,
        check_inputs: match config.tasks.check_inputs {
            InputChecker::Auto => CheckInputs::Auto,
            InputChecker::Coordinator => CheckInputs::Coordinator,
            InputChecker::Worker => CheckInputs::Worker,
        },
    }
}

pub(super) fn lease_times(config: &Config) -> LeaseTimes {
    LeaseTimes {
        lease: config.tasks.lease_duration,
        attempt_max: config.tasks.attempt_time_max,
        stall_max: wait_limit(config).stall_max(),
    }
}

pub(super) const fn wait_limit(config: &Config) -> WaitLimits {
    WaitLimits {
        wait: config.cluster.worker_wait,
        lease: config.tasks.lease_duration,
        backup_age_max: config.cluster.backup_age_max,
    }
}

/// Starts to monitor the free space on the disk with Raft's files.
pub(super) fn watch_disk_space(config: &Config, loops: &Loops) -> DiskSpace {
    // Makes the metric visible before the first refusal.
    table::STORAGE_REFUSALS.counter(&[]).increment(0);
    let folder = config.raft.data_dir.clone();
    let probe = move || disk_space(&folder).map(|space| space.free_bytes);
    DiskSpace::watch_in(loops, config.storage.free_bytes_min.bytes(), probe)
}

/// Number of threads for all proofs together.
fn proving_threads(config: &Config) -> usize {
    config.prover.threads.map_or_else(cores, |threads| threads as usize)
}

/// Number of proofs made at the same time. The default is one per thread: a busy worker then spends
/// no time on splitting a proof between threads.
pub(super) fn slots(config: &Config) -> usize {
    config.prover.slots.map_or_else(|| proving_threads(config), |slots| slots as usize)
}

/// Creates rayon's global thread pool. Keys are made on it if they cannot use the prover's threads.
/// It has the configured size, and a panic in a job does not end the process, as it would with
/// rayon's default. Proofs have their own pools (`actors::prover_pool`).
///
/// The pool belongs to the process: a second node in the same process shares it.
pub(super) fn build_proving_threads(config: &Config) {
    let built = rayon::ThreadPoolBuilder::new()
        .num_threads(proving_threads(config))
        .thread_name(|number| format!("keys-{number}"))
        .panic_handler(|_| tracing::error!("a job of a key's making panicked"))
        .build_global();
    if let Err(error) = built {
        tracing::debug!(%error, "the proving threads are there already");
    }
}

/// Raises the limit of open files as far as the system allows. Connections and the store share this
/// limit, usually 1024, and a store that cannot open a file ends the node. Windows has no such low
/// limit for files or sockets.
pub(super) fn raise_file_limit() {
    if let Err(error) = rlimit::increase_nofile_limit(FILES_WANTED) {
        tracing::warn!(%error, "cannot raise the limit of open files");
    }
}

/// Number of threads that serve HTTP.
fn http_threads(config: &Config) -> usize {
    config.http.workers.map_or_else(cores, |threads| threads as usize).max(1)
}

fn open_files_max() -> usize {
    usize::try_from(zkpnet_system::open_files_max().unwrap_or(FILES_WANTED)).unwrap_or(usize::MAX)
}

/// Maximum number of connections to webhooks. Slow receivers must not use up the node's files.
pub(super) fn webhook_connections() -> usize {
    (open_files_max() / 8).clamp(8, WEBHOOK_CONNECTIONS_MAX)
}

/// Maximum number of connections per HTTP thread. It leaves enough file descriptors for the node
/// itself.
fn connections_per_thread(config: &Config) -> usize {
    let for_http = open_files_max().saturating_sub(FILES_KEPT + webhook_connections()).max(16);
    (for_http / http_threads(config)).clamp(8, CONNECTIONS_PER_THREAD_MAX)
}

/// The prover for a store, with its memory limits and its cards.
pub(super) fn prover(store: Store, config: &Config) -> Result<Groth16Prover, NodeError> {
    let memory_bytes_max = config.prover.proofs_memory_bytes_max.bytes();
    Ok(Groth16Prover::new(store)
        .with_cards(super::cards::cards(config)?)
        .with_memory_limit(config.prover.keys_memory_bytes_max.bytes())
        .with_tables(config.prover.tables_memory_bytes_max.bytes())
        .with_circuits_up_to(circuit_memory(config))
        .with_generator_cache(generator_cache(config))
        .with_generator_limits(generator_limits(config))
        .with_limits(Limits { threads: proving_threads(config), memory_bytes_max }))
}

fn generator_limits(config: &Config) -> zkpnet_witness::Limits {
    let set = &config.prover;
    let size = |size: ByteSize| usize::try_from(size.bytes()).unwrap_or(usize::MAX);
    let module = size(set.generator_bytes_max);
    // The time for compiling grows with the size.
    let times = module.div_ceil(GENERATOR_LIMITS.module) as u32;
    zkpnet_witness::Limits {
        module,
        compilation: GENERATOR_LIMITS.compilation * times,
        time: set.generator_time_max,
        memory: size(set.generator_memory_bytes_max),
        wires: set.generator_wires_max,
    }
}

pub(super) fn circuit_settings(config: &Config, is_for_development: bool) -> CircuitSettings {
    CircuitSettings {
        compiled: generator_cache(config),
        request_time: config.http.request_timeout,
        limits: CircuitLimits {
            file_bytes: config.storage.file_bytes_max.bytes(),
            public_signals: config.tasks.public_signals_max,
            generator: generator_limits(config),
        },
        requirements: requirements(config),
        is_for_development,
    }
}

/// `None` if it is turned off or cannot be used. Generators are then compiled for every load.
fn generator_cache(config: &Config) -> Option<CodeCache> {
    let folder = config.storage.data_dir.join("generator-cache");
    let bytes_max = config.prover.generator_cache_bytes_max.bytes();
    if bytes_max == 0 {
        return None;
    }
    let mut random = [0; 32];
    let filled = getrandom::fill(&mut random).map_err(std::io::Error::other);
    let cache = filled
        .and_then(|()| {
            zkpnet_system::git::create_ignored(&folder, zkpnet_system::create_private_folders)
        })
        .and_then(|()| CodeCache::open(&folder, bytes_max, random));
    let folder = folder.display();
    cache.inspect_err(|error| tracing::warn!(%folder, %error, "no generator is cached")).ok()
}

/// The memory that a user's circuit may need on this worker. `u64::MAX` if it is not known.
fn circuit_memory(config: &Config) -> u64 {
    let available = memory().map_or(u64::MAX, |memory| memory.size_bytes);
    let configured = config.prover.circuit_memory_bytes_max;
    configured.map_or(available, |bytes_max| bytes_max.bytes().min(available))
}

/// Default number of leases per proof slot of a worker. While one task is proved, the next one is
/// already there and does not have to wait until the last result is committed.
const LEASES_PER_SLOT: u32 = 2;

pub(super) fn profile(config: &Config) -> Result<WorkerProfile, NodeError> {
    let worker = WorkerId::new(config.worker.id.as_str())
        .map_err(|error| NodeError::Config(format!("worker.id {error}")))?;
    let slots = u32::try_from(slots(config)).unwrap_or(u32::MAX);
    let usual = slots.saturating_mul(LEASES_PER_SLOT).min(WORKER_CAPACITY_MAX);
    let circuits = catalog::all()
        .iter()
        .map(|spec| spec.name)
        .chain([CircuitId::USERS])
        .chain(CAPABILITIES_FOR_OLD_RULES);
    let circuits = circuits.filter_map(|name| CircuitId::new(name).ok());
    let circuits = circuits.chain(super::programs::capabilities(config)).collect();
    let capacity = config.worker.capacity.unwrap_or(usual);
    let restriction = Restriction::parse(
        config.worker.tenants.iter().map(|tenant| tenant.as_str()),
        config.worker.circuits.iter().map(|circuit| circuit.as_str()),
    );
    let restriction = restriction
        .map_err(|error| NodeError::Config(format!("worker.tenants or worker.circuits {error}")))?;
    let memory_bytes = circuit_memory(config);
    Ok(WorkerProfile { worker, capacity, memory_bytes, circuits, restriction })
}

/// The circuits of `prover.preload` whose keys a coordinator makes before their first tasks.
pub(super) fn preload(config: &Config) -> Vec<CircuitId> {
    if !config.keys.built_in_dev_keys {
        return Vec::new();
    }
    let specs = config.prover.preload.iter().filter_map(|name| catalog::find(name.as_str()));
    specs.filter_map(|spec| CircuitId::new(spec.name).ok()).collect()
}

/// Begins to load the circuits of `prover.preload`. `find` looks one up, and may block.
pub(super) async fn start_preloading(
    config: &Config,
    supervisor: &SupervisorHandle,
    prover: Arc<Groth16Prover>,
    find: impl Fn(&str) -> Option<CurrentCircuit> + Send + Sync + 'static,
) -> Result<(), NodeError> {
    let profile = profile(config)?;
    let names = config.prover.preload.iter().map(CircuitName::to_string);
    let (names, foreign): (Vec<_>, Vec<_>) = names.partition(|name| profile.may_preload(name));
    for circuit in foreign {
        tracing::info!(circuit, "is not preloaded: the worker's restriction does not allow it");
    }
    if !names.is_empty() {
        Preloader::launch(supervisor, prover, super::pool("preload", 1, 1)?, names, find).await;
    }
    Ok(())
}

pub(super) fn http_options(config: &Config) -> Result<HttpOptions, NodeError> {
    let http = &config.http;
    let tls = match (&http.tls_cert_file, &http.tls_key_file) {
        (Some(cert), Some(key)) => {
            let files = TlsFiles { cert: cert.clone(), key: key.clone(), ca: None };
            let opened = TlsMaterial::open(files);
            Some(opened.map_err(|error| NodeError::Config(format!("HTTPS: {error}")))?)
        }
        _ => None,
    };
    Ok(HttpOptions {
        host: http.host.as_str().to_owned(),
        port: http.port,
        tls,
        threads: http_threads(config),
        connections_per_thread_max: connections_per_thread(config),
        host_names: (!config.auth.required).then(|| config.host_names()),
        cors_origins: http.cors_origins.iter().map(|origin| origin.as_str().to_owned()).collect(),
        trusted_proxies: http.trusted_proxies.clone(),
        body_limit_bytes: http.body_limit_bytes.bytes(),
        witness_bytes_max: http.witness_bytes_max.bytes(),
        wait_max: http.wait_max,
        request_timeout: http.request_timeout,
        shutdown_grace: config.shutdown.grace,
    })
}

/// The URL of this process, for people. `addr` is the address that it listens on.
pub(super) fn url(config: &Config, addr: SocketAddr) -> String {
    let scheme = if config.http.tls_cert_file.is_some() { "https" } else { "http" };
    // Browsers and many other clients refuse `[::]`, and Windows refuses `0.0.0.0`.
    if (addr.is_ipv6() || cfg!(windows)) && addr.ip().is_unspecified() {
        return format!("{scheme}://localhost:{}", addr.port());
    }
    format!("{scheme}://{addr}")
}

/// The cluster's token, if there is one.
pub(super) fn token(config: &Config) -> Result<Option<ClusterToken>, NodeError> {
    let read =
        |path| ClusterToken::follow(path).map_err(|error| NodeError::Config(error.to_string()));
    config.cluster.token_file.as_deref().map(read).transpose()
}

/// Decides how clients are authenticated. What this needs in the background runs in `loops`.
pub(super) fn access(
    config: &Config,
    raft: &RaftNodeHandle,
    data_key: DataKey,
    loops: &Loops,
) -> Result<Access, NodeError> {
    let provider = identity_provider(&config.auth)?;
    let access = Access::new(config.auth.required, provider, move || data_key.login_secret());
    let uses = access.clone();
    let raft = raft.clone();
    loops.spawn("record of API key uses", move || uses.store_uses(raft));
    Ok(access)
}

fn identity_provider(auth: &AuthConfig) -> Result<Option<IdentityProvider>, NodeError> {
    // The rules of the configuration demand all three together.
    let (Some(key_file), Some(issuer), Some(audience)) =
        (auth.jwt_key_file.clone(), auth.jwt_issuer.clone(), auth.jwt_audience.clone())
    else {
        return Ok(None);
    };
    let tenant_claim = auth.jwt_tenant_claim.clone();
    let role_claim = auth.jwt_role_claim.clone();
    let subjects = auth.jwt_subjects.iter().filter_map(|grant| {
        let role = KeyRole::ALL.into_iter().find(|role| role.as_str() == grant.role)?;
        Some((grant.subject.clone(), (grant.tenant.clone(), role)))
    });
    let subjects = subjects.collect();
    let rules = TokenRules { key_file, issuer, audience, tenant_claim, role_claim, subjects };
    IdentityProvider::open(rules).map(Some).map_err(|error| NodeError::Config(error.to_string()))
}

/// The file with the token that permits administration, such as creating the first API key.
pub(super) fn admin_token_file(config: &Config) -> PathBuf {
    let own = || config.storage.data_dir.join("admin.token");
    config.cluster.token_file.clone().unwrap_or_else(own)
}

/// Decides who may change the cluster. With a token, only its holders may. A node that requires API
/// keys and has no token creates one in `storage.data_dir`, so that its operator can create the
/// first key. Otherwise everyone who can reach the HTTP port may change the cluster.
pub(super) fn admin_gate(
    config: &Config,
    token: Option<ClusterToken>,
) -> Result<AdminGate, NodeError> {
    let token = match token {
        Some(token) => token,
        None if config.auth.required => own_token(&admin_token_file(config))?,
        None => return Ok(AdminGate::open()),
    };
    Ok(AdminGate::for_holders_of(move |shown| token.matches(shown)))
}

fn own_token(path: &Path) -> Result<ClusterToken, NodeError> {
    let wrong = |error: &dyn std::fmt::Display| NodeError::Config(error.to_string());
    if !path.exists() {
        let written = random_secret()
            .and_then(|token| write_secret(path, format!("{}\n", *token).as_bytes()));
        written.map_err(|error| wrong(&format!("cannot write {}: {error}", path.display())))?;
        tracing::info!(file = %path.display(), "created a token, with which to create API keys");
    }
    ClusterToken::follow(path).map_err(|error| wrong(&error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_config::{LoadRequest, Role, load};

    fn rules(settings: &[(&str, &str)]) -> [Option<u64>; 3] {
        let mut request = LoadRequest::new(Role::Dev);
        let variable = |key: &str| format!("ZKPNET_DATABASE__{}", key.to_uppercase()).into();
        request.env = settings.iter().map(|(key, value)| (variable(key), value.into())).collect();
        let rules = retention(&load(&request).unwrap().config.database);
        [rules.completed.count, rules.failed.count, rules.cancelled.count]
    }

    #[test]
    fn a_worker_holds_one_task_ahead_for_each_slot() {
        let mut request = LoadRequest::new(Role::Worker);
        let settings = [("ZKPNET_PROVER__SLOTS", "3"), ("ZKPNET_WORKER__ID", "worker-1")];
        request.env = settings.map(|(key, value)| (key.into(), value.into())).into();
        assert_eq!(profile(&load(&request).unwrap().config).unwrap().capacity, 6);
    }

    #[test]
    fn each_status_has_a_count_of_its_own_and_one_key_is_the_default_of_all() {
        assert_eq!(rules(&[]), [Some(100_000_000); 3]);
        assert_eq!(rules(&[("retention_count", "7")]), [Some(7); 3]);
        let own = [
            ("retention_count", "7"),
            ("retention_count_failed", "5"),
            ("retention_count_cancelled", "3"),
        ];
        assert_eq!(rules(&own), [Some(7), Some(5), Some(3)]);
        assert_eq!(rules(&[("retention_count_completed", "9")])[0], Some(9));
    }
}
