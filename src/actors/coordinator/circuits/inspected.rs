//! Reads the files of a circuit, and turns what they say into a command of the ledger.

use super::{AddOptions, CircuitError, CircuitLimits, NewCircuit, paths, registration};
use std::path::Path;
use std::sync::Arc;
use zkpnet_base::codec;
use zkpnet_base::telemetry::memory;
use zkpnet_circom::Curve;
use zkpnet_groth16::circom::TestKeys;
use zkpnet_groth16::{KeygenProgress, Stop};
use zkpnet_ledger::{
    BlobId, CheckedKey, Circuit, Command, Digest, FileRef, KeyChange, KeyReport, PutCircuit,
    UserCircuit,
};
use zkpnet_proof::circom::{self, Details, Inspection, KeyTrust, LoadError, Sources};
use zkpnet_store::{FileError, Holding, Store};
use zkpnet_witness::CodeCache;

/// A circuit whose files were checked. Its record lacks the encoded details.
pub(super) struct Inspected {
    pub(super) circuit: UserCircuit,
    pub(super) details: Details,
    pub(super) key: Option<Circuit>,
    pub(super) report: KeyReport,
}

impl Inspected {
    pub(super) fn put(self, replace: bool) -> Result<Command, CircuitError> {
        let Self { circuit, details, key, .. } = self;
        let encoded = encoded(&details, PutCircuit::DETAILS_BYTES_MAX)?;
        Ok(Command::PutCircuit(Box::new(PutCircuit {
            circuit: UserCircuit { details: encoded, ..circuit },
            key,
            public_signals: details.description.public_signals,
            needs_newer_worker: false,
            replace,
        })))
    }
}

fn encoded(details: &impl serde::Serialize, bytes_max: usize) -> Result<Vec<u8>, CircuitError> {
    let encoded =
        codec::encode(details).map_err(|error| CircuitError::System(error.to_string()))?;
    if encoded.len() > bytes_max {
        return Err(LoadError::new("sym", "has too many names of inputs and outputs").into());
    }
    Ok(encoded)
}

/// Reads and checks all files of a circuit. Blocks.
pub(super) fn inspect(
    files: &Store,
    compiled: Option<Arc<CodeCache>>,
    limits: CircuitLimits,
    new: &NewCircuit,
    options: &AddOptions,
    progress: &KeygenProgress,
    stop: &Stop,
) -> Result<Inspected, CircuitError> {
    let size = |digest: Digest| match files.holding(BlobId::file(digest)) {
        Holding::Here(bytes) => Ok(FileRef { digest, bytes }),
        Holding::Missing | Holding::Damaged => Err(FileError::NotFound(digest)),
    };
    let mut circuit = UserCircuit {
        id: new.id.clone(),
        constraints: size(new.r1cs)?,
        generator: new.wasm.map(size).transpose()?,
        symbols: new.sym.map(size).transpose()?,
        memory_bytes: 0,
        details: Vec::new(),
    };
    let (sources, key) = paths(files, &circuit, new.zkey);
    let sources = Sources { compiled, ..sources };
    let file = if sources.r1cs.is_some() { "r1cs" } else { "zkey" };
    let (curve, public_signals) = circom::curve_and_public_signals(&sources, key.as_deref())?;
    if curve == Curve::Bn254 && !options.allow_bn254 {
        let reason = "is for BN254, and `keys.allow_bn254` is false; see docs/bls12-381.md";
        return Err(LoadError::new(file, reason).into());
    }
    limits.check_signals(file, public_signals)?;
    let ptau = new.ptau.map(|ptau| files.path(&ptau));
    key.as_deref().map_or(Ok(()), require_memory_to_check)?;
    if !options.allow_repeated_wires {
        circom::require_distinct_wires(&sources)?;
    }
    // This takes seconds, and the check of the key may take minutes.
    let bn254_parts =
        circom::admit_bn254_parts(&sources, key.as_deref(), options.allow_bn254_parts, stop)?;
    let test_keys = if options.allow_test_key { TestKeys::Allow } else { TestKeys::Refuse };
    let Inspection { mut details, memory_bytes, key } = circom::inspect(
        sources.clone(),
        limits.generator,
        key.as_deref(),
        ptau.as_deref(),
        test_keys,
        progress,
        stop,
    )?;
    if let Some(list) = &options.inputs {
        details.description.schema = Some(list.schema(&sources, &details.description)?);
    }
    details.description.only_for_bn254 = bn254_parts.names();
    circuit.memory_bytes = memory_bytes;
    let report = key.as_ref().map(|(_, trust)| report_of(trust)).unwrap_or_default();
    let key = new.zkey.zip(key).map(|(digest, (verifier, trust))| {
        registration(&new.id, new.r1cs, digest, &verifier, trust.origin)
    });
    Ok(Inspected { circuit, details, key, report })
}

pub(super) fn require_memory_to_check(key: &Path) -> Result<(), LoadError> {
    memory().map_or(Ok(()), |memory| circom::require_memory_to_check(key, memory.free_bytes))
}

pub(super) fn report_of(KeyTrust { remark, is_prepared, .. }: &KeyTrust) -> KeyReport {
    KeyReport { is_prepared: *is_prepared, remark: remark.as_deref().map(Box::from) }
}

/// The same command, which also records the check of its key if it has one.
pub(super) fn with_report(command: Command, report: KeyReport) -> Command {
    let change = match command {
        Command::RegisterCircuit(key) => KeyChange::Register(key),
        Command::PutCircuit(put) if put.key.is_some() => KeyChange::Put(put),
        Command::ReplaceKey { replaced, circuit } => KeyChange::Replace { replaced, circuit },
        other => return other,
    };
    Command::CheckedKey(Box::new(CheckedKey { change, report }))
}
