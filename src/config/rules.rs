//! Rules that involve several values, and advice about valid but unusual values.
//!
//! A rule is checked only if each of its keys has a valid value, and only for roles that read these
//! keys.

use super::keys::KeySpec;
use super::layers::Layers;
use super::quoting::shown_file;
use super::sections::{self, Config, key};
use super::values::SslMode;
use super::{ConfigError, ConfigErrors, Loaded, Notice, Origin};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::io::{self, ErrorKind, Read as _};
use std::net::IpAddr;

pub(crate) fn check(config: &Config, layers: &mut Layers) {
    raft_timing(config, layers);
    membership(config, layers);
    own_address(config, layers);
    raft_tls(config, layers);
    worker_tls(config, layers);
    https(config, layers);
    shared_key(config, layers);
    who_may_speak(config, layers);
    families(config, layers);
    tasks(config, layers);
    ports(config, layers);
    required_lists(config, layers);
    database(config, layers);
    bucket(config, layers);
    exposure(config, layers);
    identity_provider(config, layers);
}

/// Records a conflict between keys if `wrong` is true.
fn conflict(layers: &mut Layers, keys: &[&'static str], wrong: bool, reason: impl Into<String>) {
    if wrong && applies(layers, keys) {
        let keys = keys.iter().map(|path| (*path, layers.origin(path))).collect();
        layers.errors.push(ConfigError::Conflict { keys, reason: reason.into() });
    }
}

/// Whether the role reads all of the keys and none of them is broken.
fn applies(layers: &Layers, keys: &[&'static str]) -> bool {
    keys.iter().all(|path| {
        !layers.is_broken(path) && key(path).is_some_and(|spec| spec.roles.contains(layers.role))
    })
}

fn advise(layers: &mut Layers, path: &'static str, text: &str) {
    let origin = layers.origin(path);
    layers.notices.push(Notice::Advice { key: path, origin, text: text.to_owned() });
}

fn raft_timing(config: &Config, layers: &mut Layers) {
    let raft = &config.raft;
    let min = raft.election_timeout_min;
    let max = raft.election_timeout_max;
    conflict(
        layers,
        &["raft.election_timeout_min", "raft.election_timeout_max"],
        min >= max,
        "the shortest election timeout must be less than the longest, or several members start \
         elections at the same time",
    );
    conflict(
        layers,
        &["raft.election_timeout_min", "raft.heartbeat_interval"],
        min <= raft.heartbeat_interval * 2,
        "the shortest election timeout must be more than twice the heartbeat, or a single late \
         heartbeat triggers an election",
    );
}

fn membership(config: &Config, layers: &mut Layers) {
    let raft = &config.raft;
    duplicates("raft.peers", "id", raft.peers.iter().map(|peer| &peer.id), layers);
    duplicates("raft.peers", "address", raft.peers.iter().map(|peer| &peer.address), layers);
    duplicates("raft.join", "address", raft.join.iter(), layers);
    duplicates(
        "worker.coordinator_address",
        "address",
        config.worker.coordinator_address.iter(),
        layers,
    );
    duplicates("gateway.coordinators", "address", config.gateway.coordinators.iter(), layers);
    duplicates("prover.preload", "circuit", config.prover.preload.iter(), layers);
    duplicates("worker.programs", "binding of", super::programs::bindings(config), layers);
    conflict(
        layers,
        &["worker.tenants", "worker.circuits"],
        config.worker.circuits.iter().any(|circuit| circuit.is_outside(&config.worker.tenants)),
        "a circuit belongs to a tenant that the worker does not serve",
    );
    conflict(
        layers,
        &["raft.bootstrap", "raft.join"],
        raft.bootstrap && !raft.join.is_empty(),
        "a node either makes a new cluster or joins one that runs",
    );
    let member = raft.peers.iter().any(|peer| peer.id == raft.node_id);
    conflict(
        layers,
        &["raft.bootstrap", "raft.peers", "raft.node_id"],
        raft.bootstrap && !raft.peers.is_empty() && !member,
        format!(
            "the node that makes the cluster must be among its first members, and {} is not",
            raft.node_id
        ),
    );
}

/// Records each value that occurs more than once in a list.
fn duplicates<T: Ord + Display>(
    path: &'static str,
    what: &str,
    values: impl Iterator<Item = T>,
    layers: &mut Layers,
) {
    let mut counts: BTreeMap<T, usize> = BTreeMap::new();
    for value in values {
        *counts.entry(value).or_default() += 1;
    }
    for (value, _) in counts.into_iter().filter(|(_, count)| *count > 1) {
        conflict(
            layers,
            &[path],
            true,
            format!("the {what} {value} stands in the list more than once"),
        );
    }
}

fn own_address(config: &Config, layers: &mut Layers) {
    let raft = &config.raft;
    let listed = raft.peers.iter().find(|peer| peer.id == raft.node_id);
    let Some(listed) = listed.filter(|peer| peer.address != raft.advertise_address) else { return };
    let reason = format!(
        "this node advertises {}, but their list says {} for {}; if the node has moved, correct \
         its entry or delete raft.peers",
        raft.advertise_address, listed.address, raft.node_id
    );
    conflict(layers, &["raft.advertise_address", "raft.peers"], true, reason);
}

fn raft_tls(config: &Config, layers: &mut Layers) {
    let raft = &config.raft;
    let files = [
        ("raft.cert_file", &raft.cert_file),
        ("raft.key_file", &raft.key_file),
        ("raft.ca_file", &raft.ca_file),
    ];
    for (path, file) in files {
        let reason = format!("TLS needs `{path}`");
        conflict(layers, &["raft.tls_enabled", path], raft.tls_enabled && file.is_none(), reason);
        if !raft.tls_enabled && file.is_some() && applies(layers, &["raft.tls_enabled", path]) {
            advise(layers, path, "without `raft.tls_enabled: true` this file is not used");
        }
    }
}

fn worker_tls(config: &Config, layers: &mut Layers) {
    let worker = &config.worker;
    let files = [
        ("worker.cert_file", &worker.cert_file),
        ("worker.key_file", &worker.key_file),
        ("worker.ca_file", &worker.ca_file),
    ];
    for (path, file) in files {
        let reason = format!("TLS needs `{path}`");
        conflict(
            layers,
            &["worker.tls_enabled", path],
            worker.tls_enabled && file.is_none(),
            reason,
        );
    }
}

fn https(config: &Config, layers: &mut Layers) {
    let http = &config.http;
    conflict(
        layers,
        &["http.tls_cert_file", "http.tls_key_file"],
        http.tls_cert_file.is_some() != http.tls_key_file.is_some(),
        "HTTPS needs both the certificate and its key",
    );
}

/// Coordinators of one cluster must share the data key: each must be able to decrypt what another
/// one encrypted.
fn shared_key(config: &Config, layers: &mut Layers) {
    let raft = &config.raft;
    let others = raft.peers.iter().any(|peer| peer.id != raft.node_id) || !raft.join.is_empty();
    conflict(
        layers,
        &["storage.key_file", "raft.peers", "raft.join"],
        others && config.storage.key_file.is_none(),
        "coordinators of one cluster share the key that encrypts tasks' inputs: make it with \
         `zkpnet tls data-key --out FILE`, copy it to each of them and name it in \
         `storage.key_file`",
    );
}

/// Requires authentication for a coordinator that others on the network can reach, unless
/// `cluster.insecure` is set. Both its listening and its advertised addresses count, since an
/// advertised address beyond loopback is meant to be used.
fn who_may_speak(config: &Config, layers: &mut Layers) {
    if config.raft.tls_enabled || config.cluster.token_file.is_some() || config.cluster.insecure {
        return;
    }
    let raft = &config.raft;
    let grpc = &config.grpc;
    let http = &config.http;
    let hosts = [
        ("raft.advertise_address", raft.advertise_address.host()),
        ("grpc.advertise_address", grpc.advertise_address.host()),
        ("http.advertise_address", http.advertise_address.host()),
        ("raft.host", &raft.host),
        ("grpc.host", &grpc.host),
        ("http.host", &http.host),
    ];
    let Some((path, host)) = hosts.into_iter().find(|(_, host)| !host.is_loopback()) else {
        return;
    };
    let reason = format!(
        "{host} is beyond loopback, and neither certificates (`raft.tls_enabled`) nor a token \
         (`cluster.token_file`) would say who may speak there; `cluster.insecure: true` starts all \
         the same"
    );
    conflict(layers, &[path, "raft.tls_enabled", "cluster.token_file"], true, reason);
}

/// Warns about a port that listens on IPv4 and advertises IPv6, or the reverse. It is no error,
/// because a proxy may translate between them.
fn families(config: &Config, layers: &mut Layers) {
    let raft = &config.raft;
    let grpc = &config.grpc;
    let http = &config.http;
    for (keys, host, address) in [
        (["raft.host", "raft.advertise_address"], &raft.host, &raft.advertise_address),
        (["grpc.host", "grpc.advertise_address"], &grpc.host, &grpc.advertise_address),
        (["http.host", "http.advertise_address"], &http.host, &http.advertise_address),
    ] {
        let ips = [host, address.host()].map(|host| host.as_str().parse::<IpAddr>());
        let [Ok(own), Ok(advertised)] = ips else { continue };
        let takes_both = own.is_ipv6() && own.is_unspecified();
        if own.is_ipv6() != advertised.is_ipv6() && !takes_both && applies(layers, &keys) {
            let (family, all) =
                if advertised.is_ipv6() { ("IPv6", "\"::\"") } else { ("IPv4", "0.0.0.0") };
            let text = format!(
                "{host} takes no connections over {family}, but `{}` is {address}; set it to {all}",
                keys[1]
            );
            advise(layers, keys[0], &text);
        }
    }
}

fn tasks(config: &Config, layers: &mut Layers) {
    let tasks = &config.tasks;
    conflict(
        layers,
        &["tasks.retry_backoff_base", "tasks.retry_backoff_max"],
        tasks.retry_backoff_base > tasks.retry_backoff_max,
        "the first wait must not be longer than the longest",
    );
    conflict(
        layers,
        &["tasks.retention_min", "tasks.retention_age"],
        tasks.retention_min > tasks.retention_age,
        "the shortest time must not be longer than the longest",
    );
}

fn ports(config: &Config, layers: &mut Layers) {
    let pairs = [
        (("http.port", config.http.port), ("raft.raft_port", config.raft.raft_port)),
        (("http.port", config.http.port), ("grpc.port", config.grpc.port)),
        (("grpc.port", config.grpc.port), ("raft.raft_port", config.raft.raft_port)),
    ];
    for ((first, first_port), (second, second_port)) in pairs {
        let reason = format!("two listeners on port {first_port}");
        conflict(layers, &[first, second], first_port == second_port, reason);
    }
}

fn required_lists(config: &Config, layers: &mut Layers) {
    let lists = [
        ("worker.coordinator_address", config.worker.coordinator_address.is_empty()),
        ("gateway.coordinators", config.gateway.coordinators.is_empty()),
    ];
    for (path, empty) in lists {
        conflict(layers, &[path], empty, "at least one address is needed");
    }
}

fn database(config: &Config, layers: &mut Layers) {
    let is_used = config.database.host.is_some();
    let verifies = matches!(config.database.ssl_mode, SslMode::VerifyCa | SslMode::VerifyFull);
    let paths = ["database.ssl_mode", "database.ca_file"];
    let reason = "checking the server's certificate needs the authorities that may have issued it";
    // `check_links` reports this for the default, which depends on `cluster.allow_plaintext`.
    let is_chosen = |layers: &Layers, path| !matches!(layers.origin(path), Origin::Derived(_));
    let lacks_ca = verifies && config.database.ca_file.is_none() && is_chosen(layers, paths[0]);
    conflict(layers, &paths, is_used && lacks_ca, reason);
    let is_ignored = matches!(config.database.ssl_mode, SslMode::Disable | SslMode::Prefer);
    if is_used && is_ignored && config.database.ca_file.is_some() && applies(layers, &paths) {
        let text = "this file is not used with `disable` or `prefer`; set `database.ssl_mode` to \
                    verify-full";
        advise(layers, "database.ca_file", text);
    }
    // psql takes a URL as the database's name. Here, the server's refusal would log its password.
    for (path, text) in
        [("database.name", &config.database.name), ("database.user", &config.database.user)]
    {
        let reason = "this is a URL or a connection string: write its parts as `host`, `port`, \
                      `user`, `password` and `name`";
        conflict(layers, &[path], text.contains("://") || text.contains("password="), reason);
    }
    if is_used || layers.is_broken("database.host") {
        return;
    }
    // Values equal to the default give no advice: they may come from a commented file of defaults.
    let is_changed =
        |spec: &KeySpec| layers.normal(spec).as_deref() != spec.default.text(layers.role);
    let set = super::sections::keys()
        .filter(|spec| {
            spec.section == "database" && spec.name != "host" && layers.is_set(spec.path)
        })
        .filter(|spec| is_chosen(layers, spec.path))
        .find(|spec| is_changed(spec));
    if let Some(spec) = set.filter(|spec| spec.roles.contains(layers.role)) {
        advise(layers, spec.path, "without `database.host` no database is used");
    }
}

fn bucket(config: &Config, layers: &mut Layers) {
    let bucket = &config.bucket;
    conflict(
        layers,
        &["bucket.access_key_id", "bucket.secret_access_key"],
        bucket.url.is_some()
            && bucket.access_key_id.is_some() != bucket.secret_access_key.is_some(),
        "an access key needs both its id and its secret",
    );
    let path = bucket.endpoint.as_ref().map(|url| url.as_str().trim_end_matches('/'));
    let last = path.and_then(|url| url.split_once("://")?.1.rsplit_once('/')).map(|(_, last)| last);
    conflict(
        layers,
        &["bucket.endpoint", "bucket.url"],
        bucket.url.as_ref().is_some_and(|url| last == Some(url.bucket())),
        "the endpoint is the server's address without the bucket's name",
    );
    let is_meant = bucket.endpoint.is_some() || bucket.access_key_id.is_some();
    if is_meant && bucket.url.is_none() && applies(layers, &["bucket.url"]) {
        let path =
            if bucket.endpoint.is_some() { "bucket.endpoint" } else { "bucket.access_key_id" };
        advise(layers, path, "without `bucket.url` no bucket is used");
    }
}

/// Warns about a node that others can reach, and that requires no API keys.
fn exposure(config: &Config, layers: &mut Layers) {
    let has_api = key("auth.required").is_some_and(|spec| spec.roles.contains(layers.role));
    if has_api && !config.auth.required && !config.http.host.is_loopback() {
        advise(
            layers,
            "auth.required",
            "everyone who can reach this node's HTTP port can submit, read and cancel tasks",
        );
    }
}

/// Tokens are accepted only from one issuer and for one audience. Providers sign the tokens of many
/// services with the same keys.
fn identity_provider(config: &Config, layers: &mut Layers) {
    let auth = &config.auth;
    for (path, text) in
        [("auth.jwt_issuer", &auth.jwt_issuer), ("auth.jwt_audience", &auth.jwt_audience)]
    {
        let is_missing = auth.jwt_key_file.is_some() && text.is_none();
        conflict(layers, &["auth.jwt_key_file", path], is_missing, format!("tokens need `{path}`"));
        let paths = ["auth.jwt_key_file", path];
        if auth.jwt_key_file.is_none() && text.is_some() && applies(layers, &paths) {
            advise(layers, path, "without `auth.jwt_key_file` no tokens are accepted");
        }
    }
    let mut seen = std::collections::BTreeSet::new();
    let is_repeated = !auth.jwt_subjects.iter().all(|grant| seen.insert(&grant.subject));
    conflict(layers, &["auth.jwt_subjects"], is_repeated, "a subject is listed twice".to_owned());
}

/// Opens every file that the role would read, with the permissions of the current user.
///
/// # Errors
/// Each file that is missing or that the current user may not read, with its key. An I/O error of
/// the disk is not reported here. It is not a mistake in the configuration, and the disk may work
/// again when the file is needed.
pub fn check_files(loaded: &Loaded) -> Result<(), ConfigErrors> {
    let named = sections::keys()
        .filter(|spec| spec.name.ends_with("_file") && spec.roles.contains(loaded.role));
    let errors = named.filter_map(|spec| {
        let file = loaded.effective.get(spec.path)?.as_ref()?;
        let error = read(file).err().filter(|error| is_mistake(error.kind()))?;
        if !is_used(&loaded.config, spec.path) {
            return None;
        }
        let origin = loaded.origins.get(spec.path).cloned().unwrap_or(Origin::Default);
        Some(ConfigError::Invalid {
            key: spec.path.to_owned(),
            origin,
            reason: format!("cannot read {}: {error}", shown_file(file)),
        })
    });
    let errors: Vec<ConfigError> = errors.chain(super::programs::unusable(loaded)).collect();
    if errors.is_empty() { Ok(()) } else { Err(ConfigErrors(errors)) }
}

impl Loaded {
    /// The files that the settings name and the process reads.
    pub fn files_read(&self) -> impl Iterator<Item = &str> {
        let named = sections::keys()
            .filter(|spec| spec.name.ends_with("_file") && spec.roles.contains(self.role));
        let used = named.filter(|spec| is_used(&self.config, spec.path));
        used.filter_map(|spec| self.effective.get(spec.path)?.as_deref())
    }
}

/// Whether an error lasts until an operator fixes it.
#[must_use]
pub const fn is_mistake(kind: ErrorKind) -> bool {
    matches!(
        kind,
        ErrorKind::NotFound
            | ErrorKind::PermissionDenied
            | ErrorKind::NotADirectory
            | ErrorKind::IsADirectory
            | ErrorKind::InvalidFilename
    )
}

fn read(file: &str) -> io::Result<()> {
    // On Unix a directory can be opened, but not read.
    std::fs::File::open(file)?.read(&mut [0]).map(drop)
}

/// Whether the process reads this file, given the other settings.
fn is_used(config: &Config, key: &str) -> bool {
    match key.split('.').next() {
        Some("raft") => config.raft.tls_enabled,
        Some("worker") => config.worker.tls_enabled,
        Some("database") => config.database.host.is_some(),
        Some("tracing") => config.tracing.otlp_endpoint.is_some(),
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{LoadRequest, Role, load};
    use std::path::Path;

    /// The keys whose files are reported.
    fn told(role: Role, settings: &[(&str, &Path)]) -> Vec<String> {
        let mut request = LoadRequest::new(role);
        request.hostname = Some("coordinator-1".to_owned());
        request.env = settings
            .iter()
            .map(|(name, value)| (format!("ZKPNET_{name}").into(), value.into()))
            .collect();
        let errors = check_files(&load(&request).unwrap()).err();
        let key = |error: &ConfigError| match error {
            ConfigError::Invalid { key, reason, .. } => {
                let file = reason.strip_prefix("cannot read ");
                assert!(file.is_some_and(|path| Path::new(path).has_root()), "{reason}");
                key.clone()
            }
            other => other.to_string(),
        };
        errors.iter().flat_map(|errors| errors.errors().iter().map(key)).collect()
    }

    #[test]
    fn every_file_that_the_role_reads_must_be_there() {
        let folder = tempfile::tempdir().unwrap();
        let there = folder.path().join("there");
        let missing = folder.path().join("missing");
        std::fs::write(&there, "x").unwrap();
        let yes = Path::new("true");
        let coordinator = |key: &Path, tls: &Path, cert: &Path| {
            let settings = [
                ("CLUSTER__TOKEN_FILE", there.as_path()),
                ("STORAGE__KEY_FILE", key),
                ("RAFT__TLS_ENABLED", tls),
                ("RAFT__CERT_FILE", cert),
                ("RAFT__KEY_FILE", folder.path()),
                ("RAFT__CA_FILE", &there),
            ];
            told(Role::Coordinator, &settings)
        };
        assert_eq!(coordinator(&there, yes, &there), ["raft.key_file"], "a folder is no file");
        assert_eq!(
            coordinator(&missing, yes, &missing),
            ["raft.cert_file", "raft.key_file", "storage.key_file"]
        );
        assert_eq!(coordinator(&missing, Path::new("false"), &missing), ["storage.key_file"]);
        assert_eq!(
            told(Role::Worker, &[("CLUSTER__TOKEN_FILE", &missing)]),
            ["cluster.token_file"]
        );
        assert_eq!(told(Role::Gateway, &[("CLUSTER__TOKEN_FILE", &there)]), [""; 0]);
    }

    #[test]
    fn a_configured_data_key_must_exist_also_on_a_node_that_is_alone() {
        let missing = Path::new("/nowhere/data.key");
        assert_eq!(told(Role::Dev, &[("STORAGE__KEY_FILE", missing)]), ["storage.key_file"]);
        let settings = [("STORAGE__KEY_FILE", missing), ("CLUSTER__INSECURE", Path::new("true"))];
        assert_eq!(told(Role::Coordinator, &settings), ["storage.key_file"]);
        let founds = [&settings[..], &[("RAFT__BOOTSTRAP", Path::new("true"))]].concat();
        assert_eq!(told(Role::Coordinator, &founds), ["storage.key_file"]);
    }
}
