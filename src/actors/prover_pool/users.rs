//! Proves circuits that users added. Their files are fetched when a task needs them, and stay in a
//! folder and in memory for later tasks.

mod damage;

use crate::common::lock;
use crate::ledger::{Digest, FailureCause, FailureKind};
use crate::proof::circom::{
    CircomError, CircomProof, CircomProver, CircuitPaths, GENERATOR_LIMITS, Refusal, Sources,
    memory_of_key,
};
use crate::proof::groth16::circom::{PointChecks, TestKeys};
use crate::proof::{Digest32, FileStore, UserInput};
use crate::sealing::InputFile;
use crate::telemetry::memory;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;
use zeroize::Zeroizing;

/// Supplies keys that the folder does not have.
pub trait KeySource: Send + Sync + 'static {
    /// Returns a key's bundle (see `KeyStore::open_bundle`). Nothing in it is trusted. Blocks.
    fn fetch(&self, digest: &Digest32) -> Result<Vec<u8>, String>;

    /// Fetches the file of a user's circuit, or the rest of it. Blocks.
    fn fetch_file(&self, digest: &Digest32, files: &FileStore) -> Result<(), String>;
}

/// The constraints, the witness generator, the names of the signals, and the key. Circuits can
/// share some of them.
type Files = [Option<Digest32>; 4];

fn files_of(circuit: &UserInput, key: Digest) -> Files {
    let key = Digest32::new(key.0);
    [Some(circuit.constraints), circuit.generator, circuit.symbols, Some(key)]
}

/// A circuit in memory. Its files stay on the disk while this exists.
pub(super) struct LoadedCircuit {
    files: Arc<Files>,
    pub(super) prover: CircomProver,
}

/// The circuits of users on this worker.
pub(super) struct UserCircuits {
    pub(super) files: FileStore,
    /// The most bytes of files on the disk. `None` if the folder belongs to a coordinator, which
    /// decides itself what it deletes.
    pub(super) files_bytes_max: Option<u64>,
    /// The most bytes of circuits in memory. The circuit in use always stays.
    pub(super) bytes_max: u64,
    /// The memory that this process may use.
    pub(super) memory_bytes_max: u64,
    /// The least recently used circuit comes first.
    loaded: Mutex<Vec<Arc<LoadedCircuit>>>,
    /// The files of circuits that are loaded or about to be. Held while files are deleted.
    needed: Mutex<Vec<Weak<Files>>>,
    /// Held while a circuit is loaded, so that no two of them count on the same free memory.
    loading: Mutex<()>,
    checks: damage::Checks,
}

impl UserCircuits {
    pub(super) fn new(files: FileStore) -> Self {
        Self {
            files,
            files_bytes_max: None,
            bytes_max: u64::MAX,
            memory_bytes_max: u64::MAX,
            loaded: Mutex::default(),
            needed: Mutex::default(),
            loading: Mutex::default(),
            checks: damage::Checks::default(),
        }
    }

    pub(super) fn get(&self, circuit: &UserInput, key: Digest) -> Option<Arc<LoadedCircuit>> {
        let (files, mut loaded) = (files_of(circuit, key), lock(&self.loaded));
        let place = loaded.iter().position(|known| *known.files == files)?;
        let found = loaded.remove(place);
        loaded.push(Arc::clone(&found));
        Some(found)
    }

    /// Fetches the files that are missing, and loads the circuit. Blocks.
    pub(super) fn load(
        &self,
        circuit: &UserInput,
        key: Digest,
        source: Option<&dyn KeySource>,
    ) -> Result<Arc<LoadedCircuit>, FailureCause> {
        let unavailable = |reason: String| FailureCause::new(FailureKind::KeyUnavailable, &reason);
        let files = Arc::new(files_of(circuit, key));
        lock(&self.needed).push(Arc::downgrade(&files));
        self.fetch(&files, source).map_err(unavailable)?;
        let path = |digest: &Digest32| self.files.path(digest);
        let zkey = path(&Digest32::new(key.0));
        let paths = CircuitPaths {
            constraints: path(&circuit.constraints),
            generator: circuit.generator.as_ref().map(path),
            symbols: circuit.symbols.as_ref().map(path),
        };
        let _one_at_a_time = lock(&self.loading);
        let needed = memory_of_key(&zkey)
            .map_err(|error| FailureCause::new(FailureKind::CircuitUnusable, &error.to_string()))?;
        self.make_room(needed).map_err(unavailable)?;
        // The coordinator checked the key's points before it added the circuit.
        // It also decided whether a test key may be used.
        let (sources, checks) = (Sources::of_stored(paths, Some(&zkey)), PointChecks::AlreadyDone);
        let prover = CircomProver::open(sources, &zkey, checks, TestKeys::Allow, GENERATOR_LIMITS)
            .map_err(|refusal| load_failure(&refusal))?;
        let circuit = Arc::new(LoadedCircuit { files, prover });
        self.put(Arc::clone(&circuit));
        Ok(circuit)
    }

    /// The inputs of a task. Large ones are in a file, which is fetched. Blocks.
    pub(super) fn inputs(
        &self,
        circuit: &UserInput,
        source: Option<&dyn KeySource>,
    ) -> Result<Zeroizing<Vec<u8>>, FailureCause> {
        let Some(file) = InputFile::referred_to(&circuit.inputs) else {
            return Ok(Zeroizing::new(circuit.inputs.clone()));
        };
        // This counts as a failed attempt. Otherwise a task whose input is lost would never end.
        let unavailable = |reason: String| {
            let reason = format!("the task's input cannot be fetched: {reason}");
            FailureCause::new(FailureKind::FileUnavailable, &reason)
        };
        let files = Arc::new([Some(*file.digest()), None, None, None]);
        lock(&self.needed).push(Arc::downgrade(&files));
        self.fetch(&files, source).map_err(unavailable)?;
        let content = std::fs::read(self.files.path(file.digest()));
        let content = content.map_err(|error| unavailable(error.to_string()))?;
        if self.files_bytes_max.is_some() {
            // Nothing else needs it on this worker. If this fails, it is deleted as an old file.
            let _ = self.files.delete_older(file.digest(), Duration::ZERO);
        }
        let opened = file.open(&content);
        opened.map_err(|error| unavailable(error.to_string()))
    }

    fn fetch(&self, files: &Files, source: Option<&dyn KeySource>) -> Result<(), String> {
        for digest in files.iter().flatten() {
            if self.files.has(digest) {
                self.files.renew(digest);
                continue;
            }
            let source = source.ok_or_else(|| format!("no file {digest} is here"))?;
            source.fetch_file(digest, &self.files)?;
            self.delete_old_files();
        }
        Ok(())
    }

    fn delete_old_files(&self) {
        let Some(bytes_max) = self.files_bytes_max else { return };
        let mut needed = lock(&self.needed);
        needed.retain(|files| files.strong_count() > 0);
        let files = needed.iter().filter_map(Weak::upgrade).flat_map(|files| *files);
        let used = files.flatten().collect();
        // The task can be proved all the same.
        if let Err(error) = self.files.shrink(bytes_max, &used) {
            tracing::warn!(%error, "old files of circuits cannot be deleted");
        }
    }

    /// Checks that so many bytes of memory are free. If not, other circuits leave the memory.
    fn make_room(&self, needed: u64) -> Result<(), String> {
        loop {
            let free = memory().map_or(u64::MAX, |memory| memory.free_bytes);
            let free = free.min(self.memory_bytes_max);
            if needed <= free {
                return Ok(());
            }
            if needed > self.memory_bytes_max || !self.evict() {
                return Err(format!(
                    "the circuit needs {} MiB of memory, and this worker has {} MiB for it",
                    needed.div_ceil(1 << 20),
                    free >> 20
                ));
            }
        }
    }

    fn put(&self, circuit: Arc<LoadedCircuit>) {
        let is_too_much = |loaded: &[Arc<LoadedCircuit>]| {
            let bytes: u64 = loaded.iter().map(|circuit| circuit.prover.memory_bytes()).sum();
            loaded.len() > 1 && bytes > self.bytes_max
        };
        lock(&self.loaded).push(circuit);
        while is_too_much(&lock(&self.loaded)) {
            self.evict();
        }
    }

    /// Removes the least recently used circuit from memory. Returns whether there was one.
    fn evict(&self) -> bool {
        let mut loaded = lock(&self.loaded);
        let oldest = (!loaded.is_empty()).then(|| loaded.remove(0));
        drop(loaded);
        // Its files were in use until now.
        let files = oldest.iter().flat_map(|circuit| circuit.files.iter().flatten());
        for file in files {
            self.files.renew(file);
        }
        oldest.is_some()
    }
}

/// A proof in the form in which a worker reports it: the proof, and then its public signals. The
/// coordinator may not know the outputs.
pub(super) fn reported(made: &CircomProof) -> Vec<u8> {
    [&made.proof, made.signals.as_flattened()].concat()
}

pub(super) fn cause(error: &CircomError) -> FailureCause {
    let kind = match error {
        CircomError::Witness(error) if error.is_of_system() => FailureKind::ProverError,
        CircomError::Witness(error) if error.is_of_inputs() => FailureKind::WitnessUnsatisfied,
        CircomError::Witness(_) => FailureKind::GeneratorFailed,
        CircomError::InvalidKey => FailureKind::CircuitUnusable,
        CircomError::FalseProof => FailureKind::WitnessOrKeyWrong,
        CircomError::Stopped => FailureKind::ProverError,
    };
    FailureCause::new(kind, &error.to_string())
}

fn load_failure(refusal: &Refusal) -> FailureCause {
    let kind = match refusal.file {
        // The lease is returned, and the task waits for another worker.
        _ if refusal.is_of_system() => FailureKind::KeyUnavailable,
        "wasm" => FailureKind::GeneratorFailed,
        _ => FailureKind::CircuitUnusable,
    };
    FailureCause::new(kind, &refusal.to_string())
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::ledger::Owner;
    use crate::proof::files::sha256;
    use std::cell::Cell;
    use std::fs::{self, File};
    use std::path::{Path, PathBuf};
    use zkpnet_witness::GeneratorError;

    /// Has the files of the circuit `age_check` on both curves.
    struct Fixtures;

    const CURVES: [&str; 2] = ["bn128", "bls12381"];

    fn fixture(curve: &str, file: &str) -> PathBuf {
        let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/circom");
        fixtures.join(curve).join("age_check").join(file)
    }

    fn digest(curve: &str, file: &str) -> Digest32 {
        sha256(File::open(fixture(curve, file)).unwrap()).unwrap()
    }

    fn circuit(curve: &str) -> (UserInput, Digest) {
        let input = UserInput {
            constraints: digest(curve, "circuit.r1cs"),
            generator: None,
            symbols: None,
            inputs: Vec::new(),
        };
        (input, Digest(*digest(curve, "circuit.zkey").as_bytes()))
    }

    impl KeySource for Fixtures {
        fn fetch(&self, _: &Digest32) -> Result<Vec<u8>, String> {
            Err("no such key".to_owned())
        }

        fn fetch_file(&self, wanted: &Digest32, files: &FileStore) -> Result<(), String> {
            let all =
                CURVES.map(|curve| ["circuit.r1cs", "circuit.zkey"].map(|file| (curve, file)));
            let found =
                all.as_flattened().iter().find(|(curve, file)| digest(curve, file) == *wanted);
            let (curve, file) = found.ok_or("no such file")?;
            files.store(&mut File::open(fixture(curve, file)).unwrap()).unwrap();
            Ok(())
        }
    }

    #[test]
    fn files_leave_the_disk_when_their_circuit_has_left_the_memory() {
        let folder = tempfile::tempdir().unwrap();
        let mut circuits = UserCircuits::new(FileStore::at(folder.path()));
        circuits.files_bytes_max = Some(0);
        let load = |circuits: &UserCircuits, curve: &str| {
            let (input, key) = circuit(curve);
            circuits.load(&input, key, Some(&Fixtures)).unwrap()
        };
        let stored = || fs::read_dir(folder.path()).unwrap().count();
        drop(load(&circuits, CURVES[0]));
        assert_eq!(stored(), 2, "the circuit is in memory");
        let proving = load(&circuits, CURVES[1]);
        assert_eq!(stored(), 4);
        while circuits.evict() {}
        load(&circuits, CURVES[0]);
        assert_eq!(stored(), 4, "a proof still uses the second circuit");
        drop(proving);
        circuits.delete_old_files();
        assert_eq!(stored(), 2);
    }

    #[test]
    fn a_generators_failure_belongs_to_the_input_the_circuit_or_the_machine() {
        let owner =
            |error: GeneratorError| cause(&CircomError::Witness(error.into())).kind.owner(false);
        assert_eq!(owner(GeneratorError::Assertion(Vec::new())), Owner::Input);
        assert_eq!(owner(GeneratorError::Limit("it ran for too long".into())), Owner::Circuit);
        assert_eq!(owner(GeneratorError::System("no executable memory".into())), Owner::Worker);
    }

    /// Stands for a proof: loads the circuit, and blames it if its key has the planted damage.
    fn prove(circuits: &UserCircuits, calls: &Cell<u32>) -> Result<(), FailureCause> {
        let (input, key) = circuit(CURVES[0]);
        circuits.with_intact_files(&input, key, || {
            calls.set(calls.get() + 1);
            if circuits.get(&input, key).is_none() {
                circuits.load(&input, key, Some(&Fixtures))?;
            }
            let stored = fs::read(circuits.files.path(&Digest32::new(key.0))).unwrap();
            if stored.ends_with(b"damage") {
                return Err(FailureCause::new(FailureKind::CircuitUnusable, "a false proof"));
            }
            Ok(())
        })
    }

    #[test]
    fn a_damaged_file_is_fetched_again_and_the_circuit_is_not_blamed() {
        for is_own_folder in [true, false] {
            let folder = tempfile::tempdir().unwrap();
            let mut circuits = UserCircuits::new(FileStore::at(folder.path()));
            circuits.files_bytes_max = is_own_folder.then_some(u64::MAX);
            let calls = Cell::new(0);
            prove(&circuits, &calls).unwrap();
            let key = circuits.files.path(&digest(CURVES[0], "circuit.zkey"));
            fs::write(&key, b"damage").unwrap();
            let result = prove(&circuits, &calls).map_err(|cause| cause.kind);
            if is_own_folder {
                assert_eq!((result, calls.get()), (Ok(()), 3));
            } else {
                assert_eq!((result, calls.get()), (Err(FailureKind::FileUnavailable), 2));
                assert!(key.exists(), "the coordinator's file was deleted");
            }
        }
    }

    #[test]
    fn a_circuit_that_needs_more_memory_than_there_is_is_not_loaded() {
        let folder = tempfile::tempdir().unwrap();
        let mut circuits = UserCircuits::new(FileStore::at(folder.path()));
        let (input, key) = circuit(CURVES[0]);
        let needed = memory_of_key(&fixture(CURVES[0], "circuit.zkey")).unwrap();
        circuits.memory_bytes_max = needed - 1;
        let cause = circuits.load(&input, key, Some(&Fixtures)).map(drop).unwrap_err();
        assert_eq!(cause.kind, FailureKind::KeyUnavailable);
        assert!(cause.message().contains("MiB of memory"), "{}", cause.message());
        circuits.memory_bytes_max = needed;
        assert!(circuits.load(&input, key, Some(&Fixtures)).is_ok());
    }
}
