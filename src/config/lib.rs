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

mod error;
mod host_names;
mod keys;
mod layers;
mod programs;
mod quoting;
mod render;
mod role;
mod rules;
mod sections;
mod system;
mod unencrypted;
mod values;
mod yaml;

pub use error::{ConfigError, ConfigErrors, Notice, Origin};
pub use layers::nearest;
pub use quoting::REDACTED;
pub use render::{commented_defaults, reference_markdown, render_effective, variable_names};
pub(crate) use role::Roles;
pub use role::{Role, UnknownRole};
pub use rules::{check_files, is_mistake};
pub use sections::{
    AuthConfig, BucketConfig, Config, CoordinatorConfig, DatabaseConfig, GatewayConfig, GrpcConfig,
    HttpConfig, LogConfig, ProverConfig, RaftConfig, ShutdownConfig, StorageConfig, TasksConfig,
    VerifierConfig, WorkerConfig,
};
pub use unencrypted::{UnencryptedLink, check_links};
pub use values::{
    Address, BucketUrl, ByteSize, CircuitName, CircuitPrograms, Host, HttpUrl, Id, InputChecker,
    KeyRequirement, LogFormat, LogLevel, Network, Peer, Secret, SecretHeaders, SslMode,
    SubjectGrant, VectorInstructions, WebOrigin,
};
pub use values::{NamedCircuit, NamedTenant, parse_duration, parse_size, render_duration};

use layers::{Layers, Written};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt;
use std::path::PathBuf;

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

/// The host name from the kernel, or from the shell's variables if the kernel does not tell.
fn process_hostname(env: &BTreeMap<OsString, OsString>) -> Option<String> {
    let variable = |name: &str| env.get(&OsString::from(name))?.to_str().map(str::to_owned);
    system::host_name()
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
    /// What loads this configuration again, if it has a file.
    pub request: Option<LoadRequest>,
}

/// Loads and checks a configuration.
///
/// # Errors
///
/// Returns all errors in one `ConfigErrors`: an unreadable or malformed file, unknown keys or
/// variables, invalid values, and values that contradict each other.
pub fn load(request: &LoadRequest) -> Result<Loaded, ConfigErrors> {
    let mut layers = Layers::new(request.role);
    let file = config_file(request, &mut layers);
    if let Some(path) = &file {
        layers::lay_file(path, &mut layers);
    }
    // Further errors would judge the defaults, and could advise to turn security off.
    if layers.errors.iter().any(is_of_whole_file) {
        return Err(ConfigErrors(layers.errors));
    }
    layers::lay_variables(&request.env, &mut layers);
    lay_flags(&request.flags, &mut layers);
    let loaded = finish(request.hostname.as_deref(), layers)?;
    let request = file.is_some().then(|| LoadRequest { file, ..request.clone() });
    Ok(Loaded { request, ..loaded })
}

const CONFIG_FLAG: &str = "--config";

/// Whether the error has kept the file's values from being read.
fn is_of_whole_file(error: &ConfigError) -> bool {
    use ConfigError::{Invalid, Malformed, NotText, TooLarge, Unreadable};
    matches!(error, Unreadable { .. } | TooLarge { .. } | NotText { .. } | Malformed { .. })
        || matches!(error, Invalid { key, .. } if key == CONFIG_FLAG)
}

fn config_file(request: &LoadRequest, layers: &mut Layers) -> Option<PathBuf> {
    if request.file.is_some() {
        return request.file.clone();
    }
    let named = request.env.get(&OsString::from(layers::CONFIG_VARIABLE))?;
    if named.is_empty() {
        let origin = Origin::Variable(layers::CONFIG_VARIABLE.to_owned());
        let reason = "is empty; leave it out to read no file".to_owned();
        layers.errors.push(ConfigError::Invalid { key: CONFIG_FLAG.to_owned(), origin, reason });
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
            let role = layers.role;
            let notices = layers.notices;
            Ok(Loaded { role, config, notices, origins, effective, request: None })
        }
        _ => Err(ConfigErrors(layers.errors)),
    }
}

#[cfg(test)]
mod tests;
