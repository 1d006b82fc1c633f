//! The arguments of the commands that start a node, and their conversion to a configuration.
//! `zkpnet config check` loads a configuration in the same way.

use super::WorkersCommand;
use std::path::PathBuf;
use zkpnet_config::{
    ConfigErrors, FlagOverride, LoadRequest, Loaded, Role, check_files, check_links, load,
};

/// A configuration key, the flag that sets it, and the flag's value.
pub(super) type Override<'a> = (&'static str, &'static str, Option<&'a str>);

/// The configuration file.
#[derive(Debug, clap::Args)]
pub(super) struct LoadArgs {
    /// The configuration file (YAML); by default the one that ZKPNET_CONFIG names, if any
    #[arg(long, value_name = "FILE")]
    pub(super) config: Option<PathBuf>,
}

impl LoadArgs {
    /// A request that combines the file, the environment and the given overrides.
    pub(super) fn request(&self, role: Role, overrides: &[Override<'_>]) -> LoadRequest {
        let flags = overrides
            .iter()
            .filter_map(|(key, flag, value)| {
                Some(FlagOverride { key, value: (*value)?.to_owned(), flag })
            })
            .collect();
        LoadRequest::from_process_env(role, self.config.clone(), flags)
    }
}

#[derive(Debug, clap::Args)]
struct LogFlags {
    /// error, warn, info, debug or trace
    #[arg(long, value_name = "LEVEL")]
    log_level: Option<String>,
    /// console or json
    #[arg(long, value_name = "FORMAT")]
    log_format: Option<String>,
}

impl LogFlags {
    fn level(&self) -> Override<'_> {
        ("log.level", "--log-level", self.log_level.as_deref())
    }

    fn format(&self) -> Override<'_> {
        ("log.format", "--log-format", self.log_format.as_deref())
    }
}

/// Loads a configuration, and checks that its files can be read and its links are allowed.
pub(super) fn load_whole(request: &LoadRequest) -> Result<Loaded, ConfigErrors> {
    let loaded = load(request)?;
    check_files(&loaded)?;
    check_links(&loaded).map(|()| loaded)
}

/// Arguments of `zkpnet coordinator`.
#[derive(Debug, clap::Args)]
pub struct CoordinatorArgs {
    #[command(flatten)]
    load: LoadArgs,
    /// This coordinator's name, shown as `coordinator_id` and as a member of the cluster
    #[arg(long, value_name = "NAME")]
    id: Option<String>,
    /// Port to serve HTTP on
    #[arg(long, value_name = "PORT")]
    http_port: Option<String>,
    /// Folder for all stored data
    #[arg(long, value_name = "FOLDER")]
    data_dir: Option<String>,
    #[command(flatten)]
    log: LogFlags,
}

impl CoordinatorArgs {
    /// Loads and checks the configuration.
    ///
    /// # Errors
    /// All errors of the configuration.
    pub fn load(&self) -> Result<Loaded, ConfigErrors> {
        let overrides = [
            ("coordinator.id", "--id", self.id.as_deref()),
            ("http.port", "--http-port", self.http_port.as_deref()),
            ("storage.data_dir", "--data-dir", self.data_dir.as_deref()),
            self.log.level(),
            self.log.format(),
        ];
        load_whole(&self.load.request(Role::Coordinator, &overrides))
    }
}

/// Arguments of `zkpnet gateway`.
#[derive(Debug, clap::Args)]
pub struct GatewayArgs {
    #[command(flatten)]
    load: LoadArgs,
    /// Coordinators' HTTP addresses, separated by commas
    #[arg(long, value_name = "HOST:PORT,…")]
    coordinators: Option<String>,
    /// Host name or IP address to serve HTTP on
    #[arg(long, value_name = "HOST")]
    http_host: Option<String>,
    /// Port to serve HTTP on; 0 selects any free one
    #[arg(long, value_name = "PORT")]
    http_port: Option<String>,
    #[command(flatten)]
    log: LogFlags,
}

impl GatewayArgs {
    /// Loads and checks the configuration.
    ///
    /// # Errors
    /// All errors of the configuration.
    pub fn load(&self) -> Result<Loaded, ConfigErrors> {
        let overrides = [
            ("gateway.coordinators", "--coordinators", self.coordinators.as_deref()),
            ("http.host", "--http-host", self.http_host.as_deref()),
            ("http.port", "--http-port", self.http_port.as_deref()),
            self.log.level(),
            self.log.format(),
        ];
        load_whole(&self.load.request(Role::Gateway, &overrides))
    }
}

/// Flags of `dev`, `demo` and `worker`. The configuration parses their values, so that errors have
/// the same text as for other sources.
#[derive(Debug, clap::Args)]
struct NodeFlags {
    #[command(flatten)]
    load: LoadArgs,
    /// Host name or IP address to serve HTTP on
    #[arg(long, value_name = "HOST")]
    http_host: Option<String>,
    /// Port to serve HTTP on; 0 selects any free one
    #[arg(long, value_name = "PORT")]
    http_port: Option<String>,
    /// Folder for all stored data
    #[arg(long, value_name = "FOLDER")]
    data_dir: Option<String>,
    #[command(flatten)]
    log: LogFlags,
}

impl NodeFlags {
    fn load(
        &self,
        role: Role,
        data_dir: Option<&str>,
        is_open: bool,
    ) -> Result<Loaded, ConfigErrors> {
        let overrides = [
            ("auth.required", "--open", is_open.then_some("false")),
            ("http.host", "--http-host", self.http_host.as_deref()),
            ("http.port", "--http-port", self.http_port.as_deref()),
            ("storage.data_dir", "--data-dir", data_dir),
            self.log.level(),
            self.log.format(),
        ];
        load_whole(&self.load.request(role, &overrides))
    }
}

/// Arguments of `zkpnet dev`.
#[derive(Debug, clap::Args)]
pub struct DevArgs {
    /// Require no API keys, even if the node listens beyond loopback
    #[arg(long)]
    open: bool,
    #[command(flatten)]
    flags: NodeFlags,
}

impl DevArgs {
    /// Loads and checks the configuration.
    ///
    /// # Errors
    /// All errors of the configuration.
    pub fn load(&self) -> Result<Loaded, ConfigErrors> {
        self.flags.load(Role::Dev, self.flags.data_dir.as_deref(), self.open)
    }
}

/// Arguments of `zkpnet demo`.
#[derive(Debug, clap::Args)]
pub struct DemoArgs {
    #[command(flatten)]
    flags: NodeFlags,
}

/// Arguments of `zkpnet worker`.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct WorkerArgs {
    #[command(subcommand)]
    pub(super) question: Option<WorkersCommand>,
    #[command(flatten)]
    flags: NodeFlags,
}

impl WorkerArgs {
    /// Loads and checks the configuration.
    ///
    /// # Errors
    /// All errors of the configuration.
    pub fn load(&self) -> Result<Loaded, ConfigErrors> {
        self.flags.load(Role::Worker, self.flags.data_dir.as_deref(), false)
    }
}

pub struct DemoLoaded {
    pub loaded: Loaded,
    /// The temporary folder with the node's data, unless another folder was given. It is removed
    /// when this is dropped.
    pub folder: Option<TemporaryFolder>,
}

/// A folder that is removed when this is dropped.
#[derive(Debug)]
pub struct TemporaryFolder(PathBuf);

impl Drop for TemporaryFolder {
    fn drop(&mut self) {
        // The system removes what is left of its temporary folder later.
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

impl DemoArgs {
    /// Loads and checks the configuration. Unless `--data-dir`, the file or the environment names a
    /// folder, the data goes to a new temporary one.
    ///
    /// # Errors
    /// All errors of the configuration, or that the folder cannot be created.
    pub fn load(&self) -> anyhow::Result<DemoLoaded> {
        let loaded = self.flags.load(Role::Demo, self.flags.data_dir.as_deref(), false)?;
        if loaded.origins.contains_key("storage.data_dir") {
            return Ok(DemoLoaded { loaded, folder: None });
        }
        let path = std::env::temp_dir().join(format!("zkpnet-demo-{}", uuid::Uuid::now_v7()));
        std::fs::create_dir_all(&path).map_err(|error| {
            anyhow::anyhow!("cannot make the temporary folder {}: {error}", path.display())
        })?;
        let folder = TemporaryFolder(path.clone());
        let loaded = self.flags.load(Role::Demo, path.to_str(), false)?;
        Ok(DemoLoaded { loaded, folder: Some(folder) })
    }
}
