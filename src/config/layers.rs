//! The layers of the configuration: the current value of each key, its origin, and the errors so
//! far.
//!
//! Every value is checked when it is applied, even if a later layer overrides it: a wrong line in a
//! file is an error although a variable hides it. A key with a wrong value keeps its default and is
//! marked as broken. The rest of the configuration can then still be checked, and all errors are
//! reported together.

use super::keys::{KeySpec, Raw, RawFault, Source, parse};
use super::quoting::{quote, shown_file};
use super::sections::{RETIRED_KEYS, RetiredKey, SECTIONS, key, keys};
use super::values::{Address, CircuitPrograms, Host, Id, Peer, Value};
use super::yaml::{Content, FILE_BYTES_MAX, Node, Position};
use super::{ConfigError, Notice, Origin, Role};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::Read;
use std::net::Ipv4Addr;
use std::path::Path;
use zeroize::Zeroizing;

/// The source text of a value, kept until the typed value is read from it.
pub(crate) enum Written {
    Text(Zeroizing<String>),
    Node(Node),
}

impl Written {
    pub(crate) fn text(text: impl Into<String>) -> Self {
        Written::Text(Zeroizing::new(text.into()))
    }

    fn raw(&self) -> Raw<'_> {
        match self {
            Written::Text(text) => Raw::Text(text),
            Written::Node(node) => Raw::Node(node),
        }
    }
}

/// The value of a key after the layers so far.
struct Setting {
    written: Written,
    origin: Origin,
    /// The normal form, redacted for a secret. `None` if the key was explicitly set to nothing.
    normal: Option<String>,
}

/// The result of the layers that were applied so far.
pub(crate) struct Layers {
    pub(crate) role: Role,
    settings: BTreeMap<&'static str, Setting>,
    broken: BTreeSet<&'static str>,
    pub(crate) errors: Vec<ConfigError>,
    pub(crate) notices: Vec<Notice>,
}

impl Layers {
    pub(crate) fn new(role: Role) -> Self {
        Layers {
            role,
            settings: BTreeMap::new(),
            broken: BTreeSet::new(),
            errors: Vec::new(),
            notices: Vec::new(),
        }
    }

    /// Sets a key, overriding earlier layers, or records why the value is wrong.
    pub(crate) fn set(&mut self, spec: &'static KeySpec, written: Written, origin: Origin) {
        if let Written::Text(text) = &written
            && text.is_empty()
            && !spec.optional
        {
            self.break_key(spec);
            let reason = "is empty; leave it out to use the default".to_owned();
            self.errors.push(ConfigError::Invalid { key: spec.path.to_owned(), origin, reason });
            return;
        }
        match (spec.read)(spec, written.raw()) {
            Ok(normal) => {
                self.settings.insert(spec.path, Setting { written, origin, normal });
            }
            Err(fault) => {
                self.break_key(spec);
                self.note_fault(spec, fault, &origin);
            }
        }
    }

    fn note_fault(&mut self, spec: &KeySpec, fault: RawFault, origin: &Origin) {
        let faults = match fault {
            RawFault::Text(reason) => {
                let (key, origin) = (spec.path.to_owned(), origin.clone());
                self.errors.push(ConfigError::Invalid { key, origin, reason });
                return;
            }
            RawFault::Node(faults) => faults,
        };
        // Only peers and programs have keys of their own.
        let inner_keys: &[&str] = match spec.path {
            "worker.programs" => &CircuitPrograms::KEYS,
            _ => &["id", "address"],
        };
        for fault in faults {
            let key = format!("{}{}", spec.path, fault.below);
            let origin = match origin {
                Origin::File { file, .. } => file_origin(file, fault.at),
                other => other.clone(),
            };
            self.errors.push(match fault.unknown {
                Some(name) => ConfigError::UnknownKey {
                    nearest: nearest(&name, inner_keys).map(|near| format!("{key}.{near}")),
                    key: format!("{key}.{}", shown_key(&name)),
                    origin,
                },
                None => ConfigError::Invalid { key, origin, reason: fault.reason },
            });
        }
    }

    /// Marks a key whose value is wrong or cannot be derived.
    fn break_key(&mut self, spec: &'static KeySpec) {
        self.broken.insert(spec.path);
    }

    pub(crate) fn is_broken(&self, path: &str) -> bool {
        self.broken.contains(path)
    }

    /// Whether any layer set the key, even if to nothing.
    pub(crate) fn is_set(&self, path: &str) -> bool {
        self.settings.contains_key(path)
    }

    /// The key's value in normal form, redacted for a secret.
    pub(crate) fn normal(&self, spec: &KeySpec) -> Option<String> {
        match self.settings.get(spec.path) {
            Some(setting) => setting.normal.clone(),
            None => (spec.read)(spec, Raw::Text(spec.default.text(self.role)?)).ok()?,
        }
    }

    pub(crate) fn origin(&self, path: &str) -> Origin {
        self.settings.get(path).map_or(Origin::Default, |setting| setting.origin.clone())
    }

    /// The keys that a file, a variable or a flag set, ordered by path.
    fn set_by_someone(&self) -> impl Iterator<Item = (&'static KeySpec, Origin)> {
        super::sections::keys().filter_map(|spec| {
            match self.settings.get(spec.path)?.origin.clone() {
                Origin::Default | Origin::Derived(_) => None,
                origin => Some((spec, origin)),
            }
        })
    }

    /// Adds a notice for keys that were set but have no effect for the role.
    pub(crate) fn note_keys_without_effect(&mut self) {
        let mut not_for_role = Vec::new();
        for (spec, origin) in self.set_by_someone() {
            if !spec.roles.contains(self.role) {
                not_for_role.push((spec.path, origin));
            }
        }
        if !not_for_role.is_empty() {
            self.notices.push(Notice::NotForRole { role: self.role.name(), keys: not_for_role });
        }
    }
}

fn file_origin(file: &str, at: Position) -> Origin {
    Origin::File { file: file.to_owned(), line: at.line, column: at.column }
}

/// A key for use in messages. Plain names are unchanged, others are escaped and truncated.
pub(crate) fn shown_key(name: &str) -> String {
    let plain = name.len() <= 64
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte));
    if plain { name.to_owned() } else { quote(name) }
}

impl Source for Layers {
    fn value<T: Value>(&mut self, spec: &'static KeySpec) -> Option<T> {
        let parsed = match self.settings.get(spec.path) {
            Some(setting) => Some(parse::<T>(spec, &setting.written.raw())),
            None => spec.default.text(self.role).map(|text| parse::<T>(spec, &Raw::Text(text))),
        };
        match parsed {
            Some(Ok(value)) => Some(value),
            // This is a bug: values are checked when they are applied, and a test checks all
            // defaults.
            Some(Err(_)) => {
                let reason = "its value cannot be read".to_owned();
                self.errors.push(ConfigError::Missing { key: spec.path.to_owned(), reason });
                None
            }
            None => T::absent().or_else(|| {
                if self.errors.is_empty() {
                    let reason = "it has no default".to_owned();
                    self.errors.push(ConfigError::Missing { key: spec.path.to_owned(), reason });
                }
                None
            }),
        }
    }
}

// The layer of the YAML file. The file's size is limited.
//
// Unknown keys are refused at any level, and the error names the most similar known key.

/// Applies the keys of a file, or records why it cannot be read.
pub(crate) fn lay_file(path: &Path, layers: &mut Layers) {
    let name = path.display().to_string();
    match read(path, &name) {
        Ok(text) => lay_yaml(&text, &name, layers),
        Err(error) => layers.errors.push(error),
    }
}

fn read(path: &Path, name: &str) -> Result<Zeroizing<String>, ConfigError> {
    let unreadable = |source| ConfigError::Unreadable { file: shown_file(name).to_owned(), source };
    let file = File::open(path).map_err(unreadable)?;
    let mut bytes = Zeroizing::new(Vec::new());
    file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(unreadable)?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(ConfigError::TooLarge { file: name.to_owned(), bytes_max: FILE_BYTES_MAX });
    }
    zkpnet_circom::decode_text(&bytes).map_err(|_| {
        let offset = std::str::from_utf8(&bytes).err().map_or(0, |error| error.valid_up_to());
        ConfigError::NotUtf8 { file: name.to_owned(), offset }
    })
}

/// Applies the keys of a file's text. Messages call the file `name`.
pub(crate) fn lay_yaml(text: &str, name: &str, layers: &mut Layers) {
    let root = match super::yaml::parse(text) {
        Ok(Some(root)) => root,
        Ok(None) => return,
        Err(faults) => {
            let malformed = |fault: super::yaml::YamlFault| ConfigError::Malformed {
                at: file_origin(name, fault.at),
                reason: fault.reason,
            };
            layers.errors.extend(faults.into_iter().map(malformed));
            return;
        }
    };
    if root.is_blank() {
        return;
    }
    let Content::Map(sections) = root.content else {
        let at = file_origin(name, root.at);
        let reason = "expected sections such as `http:` with keys beneath them".to_owned();
        layers.errors.push(ConfigError::Malformed { at, reason });
        return;
    };
    for (section, node) in sections {
        if SECTIONS.iter().any(|(known, _, _)| *known == section.text) {
            lay_section(&section.text, node, name, layers);
        } else {
            unknown(&section.text, section.at, name, layers);
        }
    }
}

fn lay_section(section: &str, node: Node, name: &str, layers: &mut Layers) {
    if node.is_blank() {
        return;
    }
    let Content::Map(entries) = node.content else {
        let origin = file_origin(name, node.at);
        let reason = "expected keys beneath it".to_owned();
        layers.errors.push(ConfigError::Invalid { key: section.to_owned(), origin, reason });
        return;
    };
    for (entry, value) in entries {
        let path = format!("{section}.{}", entry.text);
        match key(&path) {
            Some(spec) => {
                let origin = file_origin(name, value.at);
                layers.set(spec, Written::Node(value), origin);
            }
            None => unknown(&path, entry.at, name, layers),
        }
    }
}

fn unknown(path: &str, at: Position, name: &str, layers: &mut Layers) {
    let origin: Origin = file_origin(name, at);
    if let Some(retired) = RETIRED_KEYS.iter().find(|retired| retired.path == path) {
        let text = format!("is accepted and ignored: {}", retired.reason);
        layers.notices.push(Notice::Advice { key: retired.path, origin, text });
        return;
    }
    let sections = SECTIONS.iter().map(|(section, _, _)| *section);
    let nearest = match path.split_once('.') {
        Some(_) => nearest(path, keys().map(|spec| spec.path)),
        None => nearest(path, sections.chain(keys().map(|spec| spec.path))),
    };
    layers.errors.push(ConfigError::UnknownKey { key: shown_key(path), origin, nearest });
}

// The layer of environment variables.
//
// There are two families of names. `ZKPNET_<SECTION>__<KEY>` exists for every key and takes
// precedence. An unknown name of this family is an error. The cluster's documents use a prefix for
// each role instead (`COORDINATOR_RAFT_BOOTSTRAP`, `WORKER_WORKER_ID`). A single underscore does
// not show where the section ends, so these names are never split. They are looked up in a table
// that is made from the keys. Other programs may use variables with the same prefixes, so unknown
// ones are ignored with a notice. Lists are separated by commas.

/// Names the file to read when no flag does.
pub(crate) const CONFIG_VARIABLE: &str = "ZKPNET_CONFIG";
const OWN_PREFIX: &str = "ZKPNET_";

const COORDINATOR: &str = "COORDINATOR";
const WORKER: &str = "WORKER";
const GATEWAY: &str = "API_GATEWAY";

/// The cluster's documents set these variables for the gateway. They have no effect: the gateway
/// has no database.
const RETIRED: [&str; 6] = [
    "API_GATEWAY_DATABASE_HOST",
    "API_GATEWAY_DATABASE_PORT",
    "API_GATEWAY_DATABASE_USER",
    "API_GATEWAY_DATABASE_PASSWORD",
    "API_GATEWAY_DATABASE_NAME",
    "API_GATEWAY_DATABASE_SSL_MODE",
];
const RETIRED_REASON: &str = "the gateway keeps nothing and asks the coordinators";

/// Common wrong names that were never read, each with the correct name.
const MISTAKEN: [(&str, &str); 10] = [
    ("DATABASE_HOST", "COORDINATOR_DATABASE_HOST"),
    ("DATABASE_PORT", "COORDINATOR_DATABASE_PORT"),
    ("DATABASE_USER", "COORDINATOR_DATABASE_USER"),
    ("DATABASE_PASSWORD", "COORDINATOR_DATABASE_PASSWORD"),
    ("RAFT_ADDR", "COORDINATOR_RAFT_ADVERTISE_ADDRESS"),
    ("RAFT_NODE_ID", "COORDINATOR_RAFT_NODE_ID"),
    ("RAFT_BOOTSTRAP", "COORDINATOR_RAFT_BOOTSTRAP"),
    ("COORDINATOR_ID", "COORDINATOR_COORDINATOR_ID"),
    ("WORKER_ID", "WORKER_WORKER_ID"),
    ("WORKER_COORDINATOR_ADDRESS", "WORKER_WORKER_COORDINATOR_ADDRESS"),
];

pub(crate) fn prefixes(role: Role) -> &'static [&'static str] {
    match role {
        Role::Demo | Role::Dev => &[COORDINATOR, WORKER],
        Role::Coordinator => &[COORDINATOR],
        Role::Worker => &[WORKER],
        Role::Gateway => &[GATEWAY],
    }
}

/// The prefixed name of a key, if the role reads the key. `demo` and `dev` are both coordinator and
/// worker: keys that both have use the coordinator's prefix.
pub(crate) fn prefixed(role: Role, spec: &KeySpec) -> Option<String> {
    let prefix = match role {
        _ if !spec.roles.contains(role) => return None,
        Role::Demo | Role::Dev if spec.roles.contains(Role::Coordinator) => COORDINATOR,
        Role::Demo | Role::Dev | Role::Worker => WORKER,
        Role::Coordinator => COORDINATOR,
        Role::Gateway => GATEWAY,
    };
    Some(format!("{prefix}_{}_{}", spec.section, spec.name).to_ascii_uppercase())
}

pub(crate) fn prefixed_table(role: Role) -> BTreeMap<String, &'static KeySpec> {
    keys().filter_map(|spec| Some((prefixed(role, spec)?, spec))).collect()
}

/// Applies zkpnet's variables. The prefixed ones come first, so that `ZKPNET_…` overrides them.
pub(crate) fn lay_variables(env: &BTreeMap<OsString, OsString>, layers: &mut Layers) {
    let prefixed = prefixed_table(layers.role);
    for (name, value) in env {
        lay_prefixed(name, value, &prefixed, layers);
    }
    let own: BTreeMap<String, &'static KeySpec> =
        keys().map(|spec| (spec.variable(), spec)).collect();
    for (name, value) in env {
        lay_own(name, value, &own, layers);
    }
}

fn lay_prefixed(
    name: &OsStr,
    value: &OsStr,
    table: &BTreeMap<String, &'static KeySpec>,
    layers: &mut Layers,
) {
    // The table holds only UTF-8 names.
    let Some(name) = name.to_str() else { return };
    if is_service_url(name, value) {
        // Kubernetes sets `COORDINATOR_GRPC_PORT=tcp://…` for a service named coordinator-grpc. No
        // operator wrote it.
        return;
    }
    if let Some(spec) = table.get(name) {
        set(spec, name, value, layers);
        return;
    }
    if let Some(retired) =
        RETIRED.iter().find(|retired| layers.role == Role::Gateway && **retired == name)
    {
        layers.notices.push(Notice::RetiredVariable { name: retired, reason: RETIRED_REASON });
        return;
    }
    let mistaken =
        MISTAKEN.iter().find(|(wrong, right)| *wrong == name && table.contains_key(*right));
    if let Some((_, right)) = mistaken {
        let instead = Some((*right).to_owned());
        layers.notices.push(Notice::IgnoredVariable { name: name.to_owned(), instead });
        return;
    }
    let has_prefix =
        |prefix: &str| name.strip_prefix(prefix).is_some_and(|rest| rest.starts_with('_'));
    if prefixes(layers.role).iter().any(|prefix| has_prefix(prefix))
        && !note_retired(name, layers)
        && !is_service_link(name, value)
    {
        let instead = nearest(name, table.keys());
        layers.notices.push(Notice::IgnoredVariable { name: name.to_owned(), instead });
    }
}

fn lay_own(
    name: &OsStr,
    value: &OsStr,
    table: &BTreeMap<String, &'static KeySpec>,
    layers: &mut Layers,
) {
    let lossy = name.to_string_lossy();
    if !lossy.starts_with(OWN_PREFIX) || lossy == CONFIG_VARIABLE {
        return;
    }
    let Some(name) = name.to_str() else {
        layers.errors.push(ConfigError::VariableNotUtf8 { name: lossy.into_owned() });
        return;
    };
    if let Some(spec) = table.get(name) {
        if let Origin::Variable(other) = layers.origin(spec.path) {
            layers.notices.push(Notice::OverriddenVariable { name: other, by: name.to_owned() });
        }
        set(spec, name, value, layers);
    } else if !note_retired(name, layers) && !is_service_link(name, value) {
        let known = table.keys().map(String::as_str).chain([CONFIG_VARIABLE]);
        layers.errors.push(ConfigError::UnknownVariable {
            name: name.to_owned(),
            nearest: nearest(name, known),
        });
    }
}

/// Adds a notice if the variable belongs to a retired key. Returns whether it does.
fn note_retired(name: &str, layers: &mut Layers) -> bool {
    for RetiredKey { variables, reason, .. } in &RETIRED_KEYS {
        if let Some(name) = variables.iter().find(|variable| **variable == name) {
            layers.notices.push(Notice::RetiredVariable { name, reason });
            return true;
        }
    }
    false
}

fn set(spec: &'static KeySpec, name: &str, value: &OsStr, layers: &mut Layers) {
    match value.to_str() {
        Some(text) => layers.set(spec, Written::text(text), Origin::Variable(name.to_owned())),
        None => {
            layers.break_key(spec);
            layers.errors.push(ConfigError::VariableNotUtf8 { name: name.to_owned() });
        }
    }
}

/// Whether Kubernetes or Docker set this variable for a nearby service (`ZKPNET_SERVICE_HOST`,
/// `ZKPNET_PORT=tcp://…`, `COORDINATOR_PORT_9090_TCP_ADDR`). A service with the same name as ours
/// must not prevent the start.
fn is_service_link(name: &str, value: &OsStr) -> bool {
    if name.contains("__") {
        return false;
    }
    let port_of = |(_, rest): (&str, &str)| {
        let mut parts = rest.split('_');
        let number = parts
            .next()
            .is_some_and(|part| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit()));
        number && matches!(parts.next(), Some("TCP" | "UDP" | "SCTP"))
    };
    name.ends_with("_SERVICE_HOST")
        || name.ends_with("_SERVICE_PORT")
        || name.contains("_SERVICE_PORT_")
        || is_service_url(name, value)
        || name.split_once("_PORT_").is_some_and(port_of)
}

/// Whether this is a service variable that has the same name as a key's variable. Its value is a
/// URL, which no port is.
fn is_service_url(name: &str, value: &OsStr) -> bool {
    let is_url = |value: &str| {
        ["tcp://", "udp://", "sctp://"].iter().any(|scheme| value.starts_with(scheme))
    };
    name.ends_with("_PORT") && value.to_str().is_some_and(is_url)
}

// Defaults that depend on other values: names from the host's name, directories from the data
// directory.
//
// They are applied last, and only to keys that are not set. If a default cannot be derived, this
// is an error only for a role that reads the key.

/// Placeholder for a missing name: either an error was recorded for it, or the role never reads it.
const PLACEHOLDER: &str = "unset";

pub(crate) fn lay_derived(hostname: Option<&str>, layers: &mut Layers) {
    lay_name("coordinator.id", "coordinator-local", hostname, layers);
    lay_name("worker.id", "worker-1", hostname, layers);
    if let Some(id) = normal("coordinator.id", layers) {
        lay_derived_text("raft.node_id", id, "coordinator.id", "coordinator.id", layers);
    }
    lay_below("raft.data_dir", "raft", layers);
    lay_below("storage.keys_dir", "keys", layers);
    lay_advertise_address(hostname, layers);
    lay_beside("http.advertise_address", "http.port", layers);
    lay_beside("grpc.advertise_address", "grpc.port", layers);
    lay_hosts(layers);
    lay_ipv4_hosts(layers);
    let host = normal("http.host", layers).and_then(|host| Host::from_text(&host).ok());
    let is_local = host.is_some_and(|host| host.is_loopback());
    lay_derived_text("auth.required", (!is_local).to_string(), "http.host", "http.host", layers);
    let allows_private = (is_local && layers.role.is_all_in_one()).to_string();
    lay_derived_text("webhooks.allow_private", allows_private, "http.host", "http.host", layers);
}

/// Restricts listening to loopback. This applies to a coordinator with neither token nor
/// certificates whose advertised address is a loopback address.
fn lay_hosts(layers: &mut Layers) {
    let is_true = |path: &str| normal(path, layers).as_deref() == Some("true");
    let is_protected =
        is_true("raft.tls_enabled") || normal("cluster.token_file", layers).is_some();
    if layers.role != Role::Coordinator || is_protected || is_true("cluster.insecure") {
        return;
    }
    for (path, address) in [
        ("raft.host", "raft.advertise_address"),
        ("grpc.host", "grpc.advertise_address"),
        ("http.host", "http.advertise_address"),
    ] {
        let address = normal(address, layers).and_then(|address| Address::from_text(&address).ok());
        if let Some(host) = address.as_ref().map(Address::host).filter(|host| host.is_loopback()) {
            // `localhost` may resolve to two addresses, and Raft and gRPC would use only the first
            // one.
            let host = if host.as_str() == "localhost" { "127.0.0.1" } else { host.as_str() };
            lay_derived_text(
                path,
                host.to_owned(),
                "cluster.token_file",
                "no token and no certificates",
                layers,
            );
        }
    }
}

/// Replaces the default `::` where a listener on it would fail, or would take no clients of IPv4.
/// A host that the operator has set stays as it is.
fn lay_ipv4_hosts(layers: &mut Layers) {
    for path in ["raft.host", "grpc.host", "http.host"] {
        let is_read = key(path).is_some_and(|spec| spec.roles.contains(layers.role));
        let is_default = !layers.is_set(path) && normal(path, layers).as_deref() == Some("::");
        if is_read && is_default && !has_dual_stack() {
            let from = "a system without sockets for both IPv6 and IPv4";
            lay_derived_text(path, Ipv4Addr::UNSPECIFIED.to_string(), path, from, layers);
        }
    }
}

/// Whether a socket of IPv6 takes IPv4, too. Only such a socket can be bound to a mapped address.
/// It never listens.
fn has_dual_stack() -> bool {
    let mapped = (Ipv4Addr::UNSPECIFIED.to_ipv6_mapped(), 0).into();
    tokio::net::TcpSocket::new_v6().and_then(|socket| socket.bind(mapped)).is_ok()
}

/// Derives an address from the host of the Raft address and another port.
fn lay_beside(path: &str, port: &str, layers: &mut Layers) {
    let raft = "raft.advertise_address";
    let (Some(address), Some(port)) = (normal(raft, layers), normal(port, layers)) else { return };
    let Some(spec) = key(path).filter(|_| !layers.is_set(path)) else { return };
    if !spec.roles.contains(layers.role) {
        layers.set(spec, Written::text(format!("{PLACEHOLDER}:1")), Origin::Default);
        return;
    }
    if port == "0" {
        layers.break_key(spec);
        let reason = "other nodes cannot know a port that is chosen at random; write host and port \
                      here, or set a fixed port";
        layers
            .errors
            .push(ConfigError::Missing { key: path.to_owned(), reason: reason.to_owned() });
        return;
    }
    let host = address.rsplit_once(':').map_or(address.as_str(), |(host, _)| host);
    lay_derived_text(path, format!("{host}:{port}"), raft, "raft.advertise_address", layers);
}

fn normal(path: &str, layers: &Layers) -> Option<String> {
    key(path).and_then(|spec| layers.normal(spec))
}

/// Sets a derived value unless the key is set. If `source` is broken, the derived key is broken
/// too.
fn lay_derived_text(
    path: &str,
    text: String,
    source: &str,
    from: &'static str,
    layers: &mut Layers,
) {
    let Some(spec) = key(path) else { return };
    if layers.is_broken(source) {
        layers.break_key(spec);
    }
    if !layers.is_set(path) {
        layers.set(spec, Written::text(text), Origin::Derived(from));
    }
}

/// Derives an id: a fixed one for an all-in-one node, otherwise the host's name.
fn lay_name(path: &str, all_in_one: &str, hostname: Option<&str>, layers: &mut Layers) {
    let Some(spec) = key(path) else { return };
    if layers.is_set(path) {
        return;
    }
    let (text, origin) = match hostname.filter(|name| Id::from_text(name).is_ok()) {
        _ if layers.role.is_all_in_one() => (all_in_one, Origin::Default),
        Some(name) => (name, Origin::Derived("the host's name")),
        None => {
            if spec.roles.contains(layers.role) && !layers.is_broken(path) {
                layers.break_key(spec);
                let reason = "the host's name is missing or not a valid id; write an id".to_owned();
                layers.errors.push(ConfigError::Missing { key: path.to_owned(), reason });
            }
            (PLACEHOLDER, Origin::Default)
        }
    };
    layers.set(spec, Written::text(text), origin);
}

fn lay_below(path: &str, name: &str, layers: &mut Layers) {
    let Some(data_dir) = normal("storage.data_dir", layers) else { return };
    let dir = std::path::Path::new(&data_dir).join(name).display().to_string();
    lay_derived_text(path, dir, "storage.data_dir", "storage.data_dir", layers);
}

/// Derives the address of this node for its peers: its entry in `raft.peers`, otherwise the best
/// known host name.
fn lay_advertise_address(hostname: Option<&str>, layers: &mut Layers) {
    let path = "raft.advertise_address";
    let Some(spec) = key(path) else { return };
    if layers.is_set(path) {
        return;
    }
    let (node_id, port) = (normal("raft.node_id", layers), normal("raft.raft_port", layers));
    let (Some(node_id), Some(port)) = (node_id, port) else { return };
    let peers = normal("raft.peers", layers).and_then(|text| Vec::<Peer>::from_text(&text).ok());
    if let Some(peer) =
        peers.unwrap_or_default().into_iter().find(|peer| peer.id.as_str() == node_id)
    {
        lay_derived_text(path, peer.address.to_string(), "raft.peers", "raft.peers", layers);
        return;
    }
    let (host, from) = if layers.role.is_all_in_one() {
        (Some(node_id.as_str()), "raft.node_id and raft.raft_port")
    } else {
        (hostname, "the host's name and raft.raft_port")
    };
    let usable = |host: &&str| Host::from_text(host).is_ok_and(|host| !host.is_wildcard());
    let address = match host.filter(usable) {
        Some(host) => format!("{host}:{port}"),
        None if layers.role.is_all_in_one() => format!("localhost:{port}"),
        None => {
            if spec.roles.contains(layers.role) && !layers.is_broken(path) {
                layers.break_key(spec);
                let reason = "the host has no name that others could use; write host and port, \
                              such as coordinator-1:7000";
                layers
                    .errors
                    .push(ConfigError::Missing { key: path.to_owned(), reason: reason.to_owned() });
            }
            format!("{PLACEHOLDER}:{port}")
        }
    };
    layers.set(spec, Written::text(address), Origin::Derived(from));
}

/// The candidate that is most similar to `wrong`, or `None` if no candidate is similar.
///
/// The distance is the number of edits; swapping two neighbouring characters counts as one. Up to a
/// third of the name may differ. If the section matches, only the rest of the name is compared.
/// Next in rank are names of the same section that contain `wrong` as a part (`raft.node_id` for
/// `raft.id`). Last are names without their section (`port` for `http.port`) or in the wrong
/// section.
pub fn nearest<S: AsRef<str>>(
    wrong: &str,
    candidates: impl IntoIterator<Item = S>,
) -> Option<String> {
    // Longer than any known name, so a comparison would be a waste of time.
    if wrong.len() > 128 {
        return None;
    }
    let folded = wrong.to_ascii_lowercase().replace('-', "_");
    let mut best: Option<(usize, String)> = None;
    for candidate in candidates {
        let name = candidate.as_ref();
        let known = name.to_ascii_lowercase();
        let same_section = section(&known) == section(&folded);
        let (wrong_part, known_part) = if same_section {
            (last(&folded), last(&known))
        } else {
            (folded.as_str(), known.as_str())
        };
        let edits = strsim::damerau_levenshtein(wrong_part, known_part);
        let rank = if edits <= (wrong_part.chars().count() / 3).max(1) {
            edits
        } else if same_section && is_part(last(&folded), last(&known)) {
            1_000 + edits
        } else if last(&known) == last(&folded) {
            2_000 + edits
        } else {
            continue;
        };
        if best.as_ref().is_none_or(|(known_rank, _)| rank < *known_rank) {
            best = Some((rank, name.to_owned()));
        }
    }
    best.map(|(_, name)| name)
}

/// Whether `part` consists of whole words of `whole`.
fn is_part(part: &str, whole: &str) -> bool {
    !part.is_empty() && format!("_{whole}_").contains(&format!("_{part}_"))
}

fn last(name: &str) -> &str {
    let after_dot = name.rsplit('.').next().unwrap_or(name);
    after_dot.rsplit("__").next().unwrap_or(after_dot)
}

fn section(name: &str) -> &str {
    name.strip_suffix(last(name)).unwrap_or_default()
}
