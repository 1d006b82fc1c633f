//! Finds out whether this process would start again, with its files as they are now.
//!
//! Each reloaded file has a [`Watch`] already. This adds what is read only at the start, and gives
//! each file the name of its setting. Raft watches its log itself, and the files actor the blobs.

use super::{data_key, parts, process};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Instant;
use zkpnet_actors::runtime::Loops;
use zkpnet_base::finding::Finding;
use zkpnet_base::reload::{FileChecks, LOOK_EVERY, Watch};
use zkpnet_base::tls::{Defect, TlsMaterial};
use zkpnet_config::{Config, ConfigError, LoadRequest, Loaded, Origin, Role, check_files};
use zkpnet_raft::RaftService;
use zkpnet_sealing::DataKey;
use zkpnet_store::bucket::Note;

/// The file in `storage.data_dir` with the id of this node's cluster.
pub(super) const CLUSTER_FILE: &str = "cluster.id";

/// Why files cannot be used, by their settings. The causes are for the log alone.
type Causes = BTreeMap<String, String>;

/// The files that a node depends on.
#[derive(Clone)]
pub(super) struct NodeFiles {
    role: Role,
    config: Config,
    /// `None` if the files that it names cannot be opened again.
    loaded: Option<Loaded>,
    configuration: Option<(Watch, LoadRequest)>,
    ledger: Option<(RaftService, DataKey)>,
    had_cluster_file: bool,
}

impl NodeFiles {
    /// For a node within another program, which has loaded the configuration itself.
    pub(super) fn embedded(config: &Config) -> Self {
        Self {
            role: Role::Dev,
            config: config.clone(),
            loaded: None,
            configuration: None,
            ledger: None,
            had_cluster_file: false,
        }
    }

    pub(super) fn from_config(loaded: &Loaded) -> Self {
        let own = Self { role: loaded.role, ..Self::embedded(&loaded.config) };
        // A pipe can be read only once.
        if loaded.files_read().map(Path::new).any(|file| file.exists() && !file.is_file()) {
            return own;
        }
        let configuration = loaded.request.clone().and_then(|request| {
            Some((Watch::new("settings", vec![request.file.clone()?]), request))
        });
        Self { loaded: Some(loaded.clone()), configuration, ..own }
    }

    pub(super) fn with_ledger(self, raft: &RaftService, keys: &DataKey) -> Self {
        Self { ledger: Some((raft.clone(), keys.clone())), ..self }
    }

    /// Keeps `checks` up to date until the loops stop.
    pub(super) fn watch(
        mut self,
        loops: &Loops,
        checks: &FileChecks,
        certificates: impl IntoIterator<Item = TlsMaterial>,
    ) {
        let checks = checks.clone();
        let certificates = Vec::from_iter(certificates);
        process::watch_certificates(loops, certificates.clone());
        let folders = self.written_folders();
        if !folders.is_empty() {
            let writes = checks.writes().clone();
            loops.spawn_thread("write check", move |goes_on| writes.run(&folders, goes_on));
        }
        loops.spawn_thread("file check", move |goes_on| {
            let settings = reloaded_files(&self.config);
            let mut logged = Causes::new();
            while goes_on() {
                let began = Instant::now();
                let causes = self.look();
                let mut found = BTreeMap::new();
                for (setting, error) in &causes {
                    if logged.get(setting) != Some(error) {
                        tracing::warn!(
                            setting,
                            error,
                            "a file that this process needs is unusable"
                        );
                    }
                    found.insert(setting.clone(), FileChecks::unusable(setting));
                }
                found.extend(
                    settings.iter().filter_map(|setting| out_of_date(setting, &certificates)),
                );
                checks.update(&settings, found, began);
                logged = causes;
                std::thread::sleep(LOOK_EVERY);
            }
            Ok(())
        });
    }

    /// The folders that this node writes to, with their settings.
    fn written_folders(&self) -> Vec<(&'static str, PathBuf)> {
        let Config { storage, raft, .. } = &self.config;
        match self.role {
            Role::Gateway => Vec::new(),
            Role::Worker => vec![("storage.data_dir", storage.data_dir.clone())],
            _ => vec![
                ("raft.data_dir", raft.data_dir.clone()),
                ("storage.keys_dir", storage.keys_dir.clone()),
            ],
        }
    }

    fn look(&mut self) -> Causes {
        let mut causes = Causes::new();
        let unreadable = self.loaded.as_ref().and_then(|loaded| check_files(loaded).err());
        for error in unreadable.iter().flat_map(|all| all.errors()) {
            if let ConfigError::Invalid { key, reason, .. } = error {
                causes.insert(key.clone(), reason.clone());
            }
        }
        let mut note = |setting: &str, cause: Option<String>| {
            causes.extend(cause.map(|cause| (setting.to_owned(), cause)));
        };
        // New settings are never in use, so they are checked for as long as they differ.
        if let Some((watch, request)) = &mut self.configuration
            && watch.has_changed()
        {
            let cause = match zkpnet_cli::rehearse_start(request) {
                Err(error) => Some(format!("{error:#}")),
                // The defaults are valid, but they would drop TLS and the cluster's addresses.
                Ok(next) => (self.loaded.iter().any(has_file_settings)
                    && !has_file_settings(&next))
                .then(|| "it has no settings any more".to_owned()),
            };
            note("configuration file (--config)", cause);
        }
        let Config { storage, raft, bucket, .. } = &self.config;
        if self.role != Role::Gateway {
            note("storage.data_dir", unusable_folder(&storage.data_dir));
            note("storage.keys_dir", unusable_folder(&storage.keys_dir));
        }
        let Some((service, keys)) = &self.ledger else { return causes };
        if let Some(cluster) = service.cluster_id().filter(|_| self.role == Role::Coordinator) {
            let cause = lacks(&storage.data_dir.join(CLUSTER_FILE), &cluster.to_string());
            // It is written some time after the node has learned the id.
            self.had_cluster_file |= cause.is_none();
            note("cluster.id in storage.data_dir", cause.filter(|_| self.had_cluster_file));
        }
        if let Some(cause) = unusable_folder(&raft.data_dir) {
            note("raft.data_dir", Some(cause));
            return causes;
        }
        let written = ["", "raft.redb", "raft.journal", "ledger.redb", "snapshots"];
        note("raft.data_dir", written.iter().find_map(|name| denied(&raft.data_dir.join(name))));
        let lost = "it was deleted, moved or replaced; a start without it rebuilds it from the log";
        note("ledger.redb in raft.data_dir", service.is_ledger_file_lost().then(|| lost.into()));
        note(
            "data-key.id in raft.data_dir",
            lacks(&data_key::marker(&self.config), &keys.key_fingerprints()),
        );
        note(
            "bucket.url in raft.data_dir",
            Note::in_folder(&raft.data_dir).check(bucket.url.as_ref()).err(),
        );
        causes
    }
}

/// The settings whose files have a [`Watch`] if the role uses them.
fn reloaded_files(config: &Config) -> Vec<(&'static str, PathBuf)> {
    let Config { cluster, http, raft, worker, .. } = config;
    let own_token = cluster.token_file.is_none().then(|| parts::admin_token_file(config));
    let all = [
        ("admin.token in storage.data_dir", &own_token),
        ("storage.key_file", &Some(data_key::path(config))),
        ("cluster.token_file", &cluster.token_file),
        ("auth.jwt_key_file", &config.auth.jwt_key_file),
        ("http.tls_cert_file", &http.tls_cert_file),
        ("http.tls_key_file", &http.tls_key_file),
        ("raft.cert_file", &raft.cert_file),
        ("raft.key_file", &raft.key_file),
        ("raft.ca_file", &raft.ca_file),
        ("worker.cert_file", &worker.cert_file),
        ("worker.key_file", &worker.key_file),
        ("worker.ca_file", &worker.ca_file),
        ("gateway.ca_file", &config.gateway.ca_file),
        ("database.ca_file", &config.database.ca_file),
        ("bucket.ca_file", &config.bucket.ca_file),
        ("webhooks.ca_file", &config.webhooks.ca_file),
        ("tracing.ca_file", &config.tracing.ca_file),
    ];
    all.into_iter().filter_map(|(setting, file)| Some((setting, file.clone()?))).collect()
}

/// The finding for a setting whose certificate is in use outside its validity period.
fn out_of_date(
    (setting, file): &(&str, PathBuf),
    all: &[TlsMaterial],
) -> Option<(String, Finding)> {
    let mut flaws = all.iter().filter(|tls| tls.files().cert == *file).flat_map(TlsMaterial::flaws);
    let defect = flaws.find(|defect| matches!(defect, Defect::Expired | Defect::NotYetValid))?;
    let detail = format!("{setting}: {defect}, so new connections fail");
    Some(((*setting).to_owned(), Finding::warning("certificate_invalid", detail)))
}

fn has_file_settings(loaded: &Loaded) -> bool {
    loaded.origins.values().any(|origin| matches!(origin, Origin::File { .. }))
}

/// An open file stays writable after a change of its owner or mode.
fn denied(path: &Path) -> Option<String> {
    zkpnet_system::is_denied(path).then(|| format!("{}: permission denied", path.display()))
}

fn unusable_folder(folder: &Path) -> Option<String> {
    std::fs::read_dir(folder).err().and_then(|error| lasting(folder, &error))
}

/// Why a file holds none of these ids, if so. They are separated by commas.
fn lacks(file: &Path, ids: &str) -> Option<String> {
    let cause = match std::fs::read(file) {
        Ok(bytes) if ids.split(',').any(|id| bytes.trim_ascii() == id.as_bytes()) => return None,
        Ok(_) => format!("{} has other content", file.display()),
        Err(error) => lasting(file, &error)?,
    };
    Some(format!("{cause}; it must hold {}", ids.split(',').next()?))
}

/// A shortage of file descriptors, for example, says nothing about the file.
fn lasting(path: &Path, error: &io::Error) -> Option<String> {
    zkpnet_config::is_mistake(error.kind()).then(|| format!("{}: {error}", path.display()))
}
