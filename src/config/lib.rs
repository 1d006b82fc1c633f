//! The configuration of a process: typed, checked, and with the origin of each value.
//!
//! There are four layers. Each overrides the ones before it: built-in defaults (by role), a YAML
//! file, environment variables, flags. `load` is a pure function of its request, apart from reading
//! the file that the request names, and asking whether the system has IPv6. It uses no global
//! state; only `LoadRequest::from_process_env` reads the process's environment. `load` refuses
//! unknown keys and variables instead of ignoring them. It does not guess types, and it reports all
//! errors at once.
//!
//! Reading order: `sections` (the keys), `keys` (how a key is declared), `values` (how text becomes
//! a value), `layers` (where values come from), `rules` (conditions that involve several keys).

mod keys;
mod layers;
mod programs;
mod quoting;
mod render;
mod rules;
mod sections;
mod unencrypted;
mod values;
mod yaml;

pub use layers::nearest;
pub use quoting::REDACTED;
pub use render::{commented_defaults, reference_markdown, render_effective};
pub use rules::{check_files, is_mistake};
pub use sections::{
    AuthConfig, BucketConfig, Config, CoordinatorConfig, DatabaseConfig, GatewayConfig, GrpcConfig,
    HttpConfig, LogConfig, ProverConfig, RaftConfig, ShutdownConfig, StorageConfig, TasksConfig,
    VerifierConfig, WorkerConfig,
};
pub use values::parse_duration;
pub use values::{
    Address, BucketUrl, ByteSize, CircuitName, CircuitPrograms, Host, HttpUrl, Id, KeyRequirement,
    LogFormat, LogLevel, Network, Peer, Secret, SecretHeaders, SslMode, SubjectGrant,
    VectorInstructions, WebOrigin,
};

use layers::{Layers, Written};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::PathBuf;
use std::str::FromStr;
use std::{fmt, io};

/// A value from a command line flag.
#[derive(Clone)]
pub struct FlagOverride {
    /// The key, such as `http.port`.
    pub key: &'static str,
    pub value: String,
    /// The flag as the user writes it, such as `--http-port`.
    pub flag: &'static str,
}

// The value may be a secret, so `Debug` omits it. The same applies to the environment in
// [`LoadRequest`].
impl fmt::Debug for FlagOverride {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FlagOverride")
            .field("key", &self.key)
            .field("flag", &self.flag)
            .finish_non_exhaustive()
    }
}

/// The inputs of a configuration.
#[derive(Clone)]
pub struct LoadRequest {
    pub role: Role,
    /// The file to read. If `None`, the variable `ZKPNET_CONFIG` may name one.
    pub file: Option<PathBuf>,
    /// All environment variables, not only those of zkpnet.
    pub env: BTreeMap<OsString, OsString>,
    pub flags: Vec<FlagOverride>,
    /// The host's name. Outside `dev` and `demo` it is the default for ids and addresses.
    pub hostname: Option<String>,
}

impl fmt::Debug for LoadRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LoadRequest")
            .field("role", &self.role)
            .field("file", &self.file)
            .field("flags", &self.flags)
            .field("hostname", &self.hostname)
            .finish_non_exhaustive()
    }
}

impl LoadRequest {
    /// A request without file, variables and flags: it loads the defaults.
    #[must_use]
    pub fn new(role: Role) -> Self {
        LoadRequest { role, file: None, env: BTreeMap::new(), flags: Vec::new(), hostname: None }
    }

    #[must_use]
    pub fn from_process_env(role: Role, file: Option<PathBuf>, flags: Vec<FlagOverride>) -> Self {
        let env: BTreeMap<OsString, OsString> = std::env::vars_os().collect();
        let hostname = process_hostname(&env);
        LoadRequest { role, file, env, flags, hostname }
    }
}

/// The host name from the kernel, or from the shell's variables if the kernel's file does not
/// exist.
fn process_hostname(env: &BTreeMap<OsString, OsString>) -> Option<String> {
    let from_kernel = std::fs::read_to_string("/proc/sys/kernel/hostname").ok();
    let variable = |name: &str| env.get(&OsString::from(name))?.to_str().map(str::to_owned);
    from_kernel
        .or_else(|| variable("HOSTNAME"))
        .or_else(|| variable("COMPUTERNAME"))
        .map(|name| name.trim().to_owned())
        .filter(|name| !name.is_empty() && name != "(none)")
}

/// A checked configuration, with the origin of its values.
#[derive(Debug, Clone)]
pub struct Loaded {
    pub role: Role,
    pub config: Config,
    /// Settings that are accepted but deserve the operator's attention.
    pub notices: Vec<Notice>,
    /// The origin of each value that is not a built-in default, by key.
    pub origins: BTreeMap<&'static str, Origin>,
    /// Each key's value in normal form, for printing. Secrets are redacted.
    effective: BTreeMap<&'static str, Option<String>>,
}

/// Loads and checks a configuration.
///
/// # Errors
///
/// Returns all errors in one `ConfigErrors`: an unreadable or malformed file, unknown keys or
/// variables, invalid values, and values that contradict each other.
pub fn load(request: &LoadRequest) -> Result<Loaded, ConfigErrors> {
    let mut layers = Layers::new(request.role);
    if let Some(path) = config_file(request, &mut layers) {
        layers::lay_file(&path, &mut layers);
    }
    layers::lay_variables(&request.env, &mut layers);
    lay_flags(&request.flags, &mut layers);
    finish(request.hostname.as_deref(), layers)
}

fn config_file(request: &LoadRequest, layers: &mut Layers) -> Option<PathBuf> {
    if request.file.is_some() {
        return request.file.clone();
    }
    let named = request.env.get(&OsString::from(layers::CONFIG_VARIABLE))?;
    if named.is_empty() {
        let origin = Origin::Variable(layers::CONFIG_VARIABLE.to_owned());
        let reason = "is empty; leave it out to read no file".to_owned();
        layers.errors.push(ConfigError::Invalid { key: "--config".to_owned(), origin, reason });
        return None;
    }
    Some(PathBuf::from(named))
}

fn lay_flags(flags: &[FlagOverride], layers: &mut Layers) {
    for FlagOverride { key, value, flag } in flags {
        let origin = Origin::Flag((*flag).to_owned());
        match sections::key(key) {
            Some(spec) => layers.set(spec, Written::text(value.as_str()), origin),
            None => {
                let nearest = layers::nearest(key, sections::keys().map(|spec| spec.path));
                layers.errors.push(ConfigError::UnknownKey {
                    key: (*key).to_owned(),
                    origin,
                    nearest,
                });
            }
        }
    }
}

/// Derives missing values, fills the struct, and checks the rules that involve several keys.
fn finish(hostname: Option<&str>, mut layers: Layers) -> Result<Loaded, ConfigErrors> {
    layers::lay_derived(hostname, &mut layers);
    let config = Config::fill(&mut layers);
    if let Some(config) = &config {
        rules::check(config, &mut layers);
    }
    layers.note_keys_without_effect();
    match config {
        Some(config) if layers.errors.is_empty() => {
            let effective = sections::keys().map(|spec| (spec.path, layers.normal(spec))).collect();
            let origins = sections::keys()
                .map(|spec| (spec.path, layers.origin(spec.path)))
                .filter(|(_, origin)| *origin != Origin::Default)
                .collect();
            Ok(Loaded { role: layers.role, config, notices: layers.notices, origins, effective })
        }
        _ => Err(ConfigErrors(layers.errors)),
    }
}

// The roles of the binary, as far as the configuration needs them.
//
// A role determines the built-in defaults, the keys that have an effect, and the prefixed
// variables that are read (`COORDINATOR_…`, `WORKER_…`, `API_GATEWAY_…`). The behaviour of the
// roles is implemented elsewhere.

/// The role of a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// An all-in-one node that submits one example task, checks its proof and exits.
    Demo,
    /// An all-in-one node on the loopback interface, for development.
    Dev,
    /// A Raft member with the scheduler.
    Coordinator,
    /// A process that only proves.
    Worker,
    /// The stateless HTTP proxy in front of the coordinators.
    Gateway,
}

impl Role {
    /// All roles, in the order of the documentation.
    pub const ALL: [Role; 5] =
        [Role::Demo, Role::Dev, Role::Coordinator, Role::Worker, Role::Gateway];

    /// The name of the subcommand that starts this role.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Role::Demo => "demo",
            Role::Dev => "dev",
            Role::Coordinator => "coordinator",
            Role::Worker => "worker",
            Role::Gateway => "gateway",
        }
    }

    /// Whether the whole service runs in this one process.
    #[must_use]
    pub fn is_all_in_one(self) -> bool {
        matches!(self, Role::Demo | Role::Dev)
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The name of an unknown role.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown role {0:?}: expected demo, dev, coordinator, worker or gateway")]
pub struct UnknownRole(String);

impl FromStr for Role {
    type Err = UnknownRole;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Role::ALL
            .into_iter()
            .find(|role| role.name() == text)
            .ok_or_else(|| UnknownRole(text.to_owned()))
    }
}

/// A set of roles. `demo` and `dev` share one bit, since they differ only in defaults.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Roles(u8);

impl Roles {
    const ALL_IN_ONE: u8 = 1;
    const COORDINATOR: u8 = 2;
    const WORKER: u8 = 4;
    const GATEWAY: u8 = 8;

    pub(crate) const ALL: Roles = Roles(15);
    /// `demo` and `dev`.
    pub(crate) const DEV: Roles = Roles(Self::ALL_IN_ONE);
    /// Roles that hold the ledger.
    pub(crate) const LEDGER: Roles = Roles(Self::ALL_IN_ONE | Self::COORDINATOR);
    /// Roles that make proofs.
    pub(crate) const PROVING: Roles = Roles(Self::ALL_IN_ONE | Self::WORKER);
    /// Roles that hold proving or verifying keys.
    pub(crate) const KEYS: Roles = Roles(Self::ALL_IN_ONE | Self::COORDINATOR | Self::WORKER);
    /// Roles that serve the task API.
    pub(crate) const API: Roles = Roles(Self::ALL_IN_ONE | Self::COORDINATOR | Self::GATEWAY);
    pub(crate) const CLUSTER: Roles = Roles(Self::COORDINATOR);
    /// Worker processes, without `demo` and `dev`.
    pub(crate) const REMOTE_WORKER: Roles = Roles(Self::WORKER);
    /// Coordinators and worker processes.
    pub(crate) const BUCKET: Roles = Roles(Self::COORDINATOR | Self::WORKER);
    pub(crate) const DOOR: Roles = Roles(Self::GATEWAY);

    pub(crate) fn contains(self, role: Role) -> bool {
        let bit = match role {
            Role::Demo | Role::Dev => Self::ALL_IN_ONE,
            Role::Coordinator => Self::COORDINATOR,
            Role::Worker => Self::WORKER,
            Role::Gateway => Self::GATEWAY,
        };
        self.0 & bit != 0
    }
}

// Origins of values, errors, and notices.
//
// Every message names the key and its source: file, line and column, or the variable, or the flag.
// No message contains the text of a secret. All errors of a load are reported together.

/// Where a value came from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    Default,
    /// Derived from the named source.
    Derived(&'static str),
    File {
        file: String,
        /// Counted from 1.
        line: usize,
        /// Counted from 1.
        column: usize,
    },
    Variable(String),
    Flag(String),
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Origin::Default => f.write_str("default"),
            Origin::Derived(from) => write!(f, "from {from}"),
            Origin::File { file, line, column } => write!(f, "{file}:{line}:{column}"),
            Origin::Variable(name) => write!(f, "variable {name}"),
            Origin::Flag(name) => write!(f, "flag {name}"),
        }
    }
}

/// An error in the configuration.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    #[error("cannot read the configuration file {file}: {source}")]
    Unreadable {
        file: String,
        #[source]
        source: io::Error,
    },
    #[error("the configuration file {file} is larger than {bytes_max} bytes")]
    TooLarge { file: String, bytes_max: u64 },
    #[error("the configuration file {file} is not UTF-8: byte {offset} is wrong")]
    NotUtf8 { file: String, offset: usize },
    /// The file is not valid YAML, or not a mapping of sections.
    #[error("{at}: {reason}")]
    Malformed { at: Origin, reason: String },
    #[error("unknown key `{key}` ({origin}){}", hint(nearest.as_deref()))]
    UnknownKey {
        key: String,
        origin: Origin,
        /// The most similar known key.
        nearest: Option<String>,
    },
    /// An unknown variable that begins with `ZKPNET_`.
    #[error("unknown variable {name}{}", hint(nearest.as_deref()))]
    UnknownVariable {
        name: String,
        /// The most similar known variable.
        nearest: Option<String>,
    },
    #[error("the variable {name} is not UTF-8")]
    VariableNotUtf8 {
        /// The name, with invalid bytes replaced.
        name: String,
    },
    #[error("`{key}` ({origin}): {reason}")]
    Invalid { key: String, origin: Origin, reason: String },
    /// The key is required, because it has no default for this role or host.
    #[error("`{key}` is not set: {reason}")]
    Missing {
        key: String,
        /// Why there is no default, and what to write.
        reason: String,
    },
    /// Values that are valid on their own but contradict each other.
    #[error("{}: {reason}", together(keys))]
    Conflict { keys: Vec<(&'static str, Origin)>, reason: String },
}

fn hint(nearest: Option<&str>) -> String {
    nearest.map(|nearest| format!("; did you mean `{nearest}`?")).unwrap_or_default()
}

fn together(keys: &[(&'static str, Origin)]) -> String {
    keys.iter().map(|(key, origin)| format!("`{key}` ({origin})")).collect::<Vec<_>>().join(", ")
}

/// All errors of a configuration; never empty.
#[derive(Debug)]
pub struct ConfigErrors(pub(crate) Vec<ConfigError>);

impl ConfigErrors {
    /// Errors of the file come first, then those of variables, flags, and rules about several keys.
    #[must_use]
    pub fn errors(&self) -> &[ConfigError] {
        &self.0
    }
}

impl fmt::Display for ConfigErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.as_slice() {
            [only] => write!(f, "the configuration has an error: {only}"),
            all => {
                write!(f, "the configuration has {} errors:", all.len())?;
                all.iter().try_for_each(|error| write!(f, "\n  {error}"))
            }
        }
    }
}

impl std::error::Error for ConfigErrors {}

/// Something that is accepted but deserves the operator's attention.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Notice {
    /// Keys that have no effect for the role.
    NotForRole {
        role: &'static str,
        keys: Vec<(&'static str, Origin)>,
    },
    /// A variable from earlier documents that no longer has an effect.
    RetiredVariable {
        name: &'static str,
        reason: &'static str,
    },
    /// A variable that looks like one of zkpnet's but is not read.
    IgnoredVariable {
        name: String,
        /// The correct name, if there is a similar one.
        instead: Option<String>,
    },
    OverriddenVariable {
        name: String,
        by: String,
    },
    /// Any other advice about a value.
    Advice {
        key: &'static str,
        origin: Origin,
        text: String,
    },
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Notice::NotForRole { role, keys } => {
                write!(f, "without meaning for the role {role}: {}", together(keys))
            }
            Notice::RetiredVariable { name, reason } => {
                write!(f, "variable {name} is accepted and ignored: {reason}")
            }
            Notice::IgnoredVariable { name, instead: Some(instead) } => {
                write!(f, "variable {name} is not read; did you mean {instead}?")
            }
            Notice::IgnoredVariable { name, instead: None } => {
                write!(f, "variable {name} is not read")
            }
            Notice::OverriddenVariable { name, by } => {
                write!(f, "variable {name} is overridden by {by}")
            }
            Notice::Advice { key, origin, text } => write!(f, "`{key}` ({origin}): {text}"),
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
mod tests;
