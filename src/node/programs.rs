//! Converts `worker.programs` to the prover's programs, and to the worker's capabilities.

use super::NodeError;
use std::process::ExitCode;
use zkpnet_config::{CircuitPrograms, Config};
use zkpnet_ledger::{CircuitId, Digest, TenantName, WitnessProgram};
use zkpnet_programs::{self as programs, Program};
use zkpnet_worker::prover_pool::{Binding, CurrentCircuit, Installed};

/// Supervises a program of `worker.programs`, if a worker has started this process for that. An
/// executable that runs a worker must call this first.
#[must_use]
pub fn run_as_supervisor() -> Option<ExitCode> {
    programs::run_as_supervisor()
}

/// The names by which the scheduler knows this worker's witness programs.
pub(super) fn capabilities(config: &Config) -> impl Iterator<Item = CircuitId> {
    let entries = config.worker.programs.iter().filter(|entry| !entry.witness.is_empty());
    entries.filter_map(|entry| {
        WitnessProgram::new(&TenantName::new(&entry.tenant).ok()?, Digest(entry.digest))
            .capability()
    })
}

/// `find` looks a circuit up by `TENANT/NAME:TAG`, and may block.
pub(super) fn installed(
    config: &Config,
    find: impl Fn(&str) -> Option<CurrentCircuit> + Send + Sync + 'static,
) -> Result<Installed, NodeError> {
    if !config.worker.programs.is_empty() {
        programs::prepare().map_err(invalid)?;
    }
    let bindings: Result<_, _> = config.worker.programs.iter().map(binding).collect();
    Ok(Installed::new(bindings?, find))
}

fn binding(entry: &CircuitPrograms) -> Result<Binding, NodeError> {
    let variable = |item: &String| match item.split_once('=') {
        Some((name, value)) => Ok((name.to_owned(), value.to_owned())),
        None => match std::env::var(item) {
            Ok(value) => Ok((item.clone(), value)),
            Err(_) => Err(invalid(format!("the worker has no variable {item} to pass on"))),
        },
    };
    let environment = entry.environment.iter().map(variable).collect::<Result<Vec<_>, _>>()?;
    let program = |command: &Vec<String>| {
        (!command.is_empty()).then(|| Program {
            command: command.clone(),
            environment: environment.clone(),
            time_max: entry.time_max,
            memory_bytes_max: entry.memory_bytes_max.map(|limit| limit.bytes()),
        })
    };
    Ok(Binding {
        tenant: TenantName::new(&entry.tenant).map_err(invalid)?,
        digest: Digest(entry.digest),
        witness: program(&entry.witness),
        prover: program(&entry.prover),
    })
}

fn invalid(reason: impl std::fmt::Display) -> NodeError {
    NodeError::Config(format!("`worker.programs`: {reason}"))
}
