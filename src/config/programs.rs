//! The checks of `worker.programs` that concern several entries, or the programs' files.

use super::quoting::shown_file;
use super::system::check_program;
use super::{Config, ConfigError, Loaded, Origin, Roles};
use std::path::Path;

const KEY: &str = "worker.programs";

/// Names what each program is for. No two may have the same purpose.
pub(super) fn bindings(config: &Config) -> impl Iterator<Item = String> {
    config.worker.programs.iter().flat_map(|entry| {
        let circuit = format!("{} of the tenant {}", hex::encode(entry.digest), entry.tenant);
        entry.paths().map(move |(step, _)| format!("a {step} program to {circuit}"))
    })
}

/// The programs that this process cannot run.
pub(super) fn unusable(loaded: &Loaded) -> impl Iterator<Item = ConfigError> {
    let entries = loaded.config.worker.programs.iter().enumerate();
    entries.filter(|_| Roles::PROVING.contains(loaded.role)).flat_map(move |(position, entry)| {
        entry.paths().filter_map(move |(step, path)| {
            let error = check_program(Path::new(path)).err()?;
            Some(ConfigError::Invalid {
                key: format!("{KEY}[{position}].{step}"),
                origin: loaded.origins.get(KEY).cloned().unwrap_or(Origin::Default),
                reason: format!("cannot run {}: {error}", shown_file(path)),
            })
        })
    })
}
