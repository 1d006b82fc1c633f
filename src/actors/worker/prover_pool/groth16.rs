//! The real prover: Groth16 for every circuit. It loads the circuit unless the cache has it, waits
//! for threads and memory, and proves. Everything here blocks, and runs on the pool's threads.

mod prepared;
mod programs;

use super::admission::{Admission, Limits};
use super::cache::{Held, Resident};
use super::disk::{Disk, KeySource, confirm, unavailable};
use super::installed::Installed;
use super::resources::{Opened, Reservation, Resources, Stopped, Ticket, wait};
use super::self_tester::SelfTester;
use super::steps::{self, LoadTimes, Step};
use super::threads::{Threads, run_load, with_generator};
use super::{ProofMaker, ProofOutput, Prove, circuit_label, record_phases};
use parking_lot::Mutex;
use rayon::ThreadPoolBuildError;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::watch;
use zkpnet_actors::coordinator::key_keeper::KeygenExecutor;
use zkpnet_actors::self_test::SelfTestProof;
use zkpnet_base::telemetry::{cores, memory};
use zkpnet_gpu::cards::{Card, Cards, Fallback, Health};
use zkpnet_ledger::{CircuitId, Digest, FailureCause, FailureKind};
use zkpnet_programs::cpu_time;
use zkpnet_proof::circom::{CircomError, LoadError, Programs, WitnessError, memory_beyond_process};
use zkpnet_proof::circuit::{
    CircuitDef, Job, NamedFiles, Shortcuts, Witness, WitnessSource, input_bytes,
};
use zkpnet_proof::loaded::{AttemptError, LoadedCircuit, TaskProof};
use zkpnet_proof::{CircuitSpec, KeyError, MemoryBound, PhaseTimes, Stop, catalog};
use zkpnet_raft::GpuFacts;
use zkpnet_store::Store;
use zkpnet_witness::{CodeCache, GeneratorError};

/// The most memory that it takes to make a key: the key itself, and the tables of both generators.
/// These take up to 80 MB, and half as much again while they grow.
const KEY_MAKING: MemoryBound = MemoryBound { whole: 192 << 20, each_thread: 1 << 20 };
/// After this time, the making of tables lends its thread to a waiting proof. This is about as long
/// as a proof takes.
const TABLES_TURN: Duration = Duration::from_millis(100);
/// A proof has its input in memory twice: as it was sent, and as it was parsed.
const INPUT_COPIES: u64 = 2;

pub struct Groth16Prover {
    disk: Disk,
    resources: Resources,
    threads: Arc<Threads>,
    /// The memory that one circuit may need.
    circuit_bytes_max: u64,
    compiled: Option<Arc<CodeCache>>,
    generator_limits: zkpnet_witness::Limits,
    tester: SelfTester,
    points: prepared::Points,
    installed: Installed,
    cards: Arc<Cards>,
}

impl Groth16Prover {
    /// A prover that reads its keys from `store`, and keeps all used ones in memory.
    #[must_use]
    pub fn new(store: Store) -> Self {
        let limits = Limits { threads: cores(), memory_bytes_max: u64::MAX };
        Self {
            disk: Disk { store, source: None },
            resources: Resources::new(limits),
            threads: Arc::new(Threads::new(limits.threads)),
            circuit_bytes_max: u64::MAX,
            compiled: None,
            generator_limits: zkpnet_proof::circom::GENERATOR_LIMITS,
            tester: SelfTester::default(),
            points: prepared::Points::default(),
            installed: Installed::default(),
            cards: Cards::none(),
        }
    }

    /// Sets the limits for all proofs together. The memory of the machine limits them, too.
    #[must_use]
    pub fn with_limits(self, limits: Limits) -> Self {
        let size = memory().map_or(u64::MAX, |memory| memory.size_bytes);
        self.resources.configure(|state| {
            state.admission = Admission::new(limits);
            state.machine_bytes = memory_beyond_process(size);
        });
        Self { threads: Arc::new(Threads::new(limits.threads)), ..self }
    }

    /// Keeps at most this many bytes of keys in memory, but always the key in use.
    #[must_use]
    pub fn with_memory_limit(self, bytes_max: u64) -> Self {
        self.resources.configure(|state| state.cache.bytes_max = bytes_max);
        self
    }

    /// Refuses users' circuits that need more memory than this. They are refused in any case if the
    /// machine has too little free memory.
    #[must_use]
    pub fn with_circuits_up_to(self, memory_bytes: u64) -> Self {
        Self { circuit_bytes_max: memory_bytes, ..self }
    }

    /// Bounds the witness generators.
    pub fn with_generator_limits(self, generator_limits: zkpnet_witness::Limits) -> Self {
        Self { generator_limits, ..self }
    }

    /// Keeps compiled witness generators in this cache.
    pub fn with_generator_cache(self, cache: Option<CodeCache>) -> Self {
        Self { compiled: cache.map(Arc::new), ..self }
    }

    /// Runs the operator's programs for the circuits that they are bound to.
    pub fn with_programs(self, installed: Installed) -> Self {
        Self { installed, ..self }
    }

    /// Proves on these cards. By default, it uses none.
    #[must_use]
    pub fn with_cards(self, cards: Arc<Cards>) -> Self {
        Self { cards, ..self }
    }

    /// Gives frequently used keys tables of at most this many bytes in total. 0 is the default and
    /// means no tables.
    #[must_use]
    pub fn with_tables(self, bytes_max: u64) -> Self {
        self.resources.configure(|state| state.cache.tables_bytes_max = bytes_max);
        self
    }

    /// Fetches missing keys from `source`.
    #[must_use]
    pub fn with_source(mut self, source: Arc<dyn KeySource>) -> Self {
        self.disk.source = Some(source);
        self
    }

    /// Loads a circuit's key from the folder into memory, if the folder has one. Blocks.
    ///
    /// # Errors
    /// When the folder or the key is damaged.
    pub fn preload(&self, circuit: &'static CircuitSpec) -> Result<(), KeyError> {
        let Some(key) = self.disk.store.find_key(circuit)? else { return Ok(()) };
        let def = CircuitDef::new(circuit.name, key, None);
        let (Ok(name), Some(def)) = (CircuitId::new(circuit.name), def) else { return Ok(()) };
        let Err(cause) = self.load_ahead(&name, def) else { return Ok(()) };
        self.disk.store.load_key(circuit, &key)?;
        // This is only a warning. A proof that needs the key reports the error.
        tracing::warn!(%name, error = cause.message(), "the key is not ready for proofs");
        Ok(())
    }

    /// Loads a circuit before a task needs it.
    pub(super) fn load_ahead(&self, name: &CircuitId, def: CircuitDef) -> Result<(), FailureCause> {
        let def = def.with(self.installed.programs_for(name, &def));
        self.open(&self.resources.ticket(), name, def, &|| None, &Stop::new()).map(drop)
    }

    /// The circuits in memory, with their keys.
    pub fn held(&self) -> watch::Receiver<Held> {
        self.resources.held().clone()
    }

    fn prove(
        &self,
        request: &Prove,
        def: CircuitDef,
        programs: Programs<'_>,
        shortcuts: Shortcuts,
        started: &dyn Fn(),
    ) -> Result<ProofOutput, FailureCause> {
        let Prove { circuit: name, input, stop, .. } = request;
        let ticket = self.resources.ticket();
        let def = def.with(programs);
        let given = request.witness.as_deref().filter(|_| programs.witness.is_none());
        let large = match given {
            Some(_) => None,
            None => self.disk.large_input(input_bytes(input), &ticket)?,
        };
        let bytes = large.as_ref().map_or(input_bytes(input).len() as u64, |large| large.bytes);
        let key_bytes = || self.disk.store.path(&def.key).metadata().map_or(0, |about| about.len());
        let own_bytes = || {
            let of_programs = programs.memory_bytes(key_bytes);
            Some(bytes.saturating_mul(INPUT_COPIES).saturating_add(of_programs))
        };
        let Opened { resident, bound, admitted, tables_bytes_max, evicted } =
            self.open(&ticket, name, def, &own_bytes, stop)?;
        drop(evicted);
        let began = Instant::now();
        wait(&admitted, stop).map_err(stopped)?;
        let waited = began.elapsed();
        started();
        let cpu_before = cpu_time::balance();
        let large = large.map(|large| steps::time(Step::Witness, || large.read())).transpose()?;
        let large = large.as_ref().map(|content| content.as_slice());
        let compute = || {
            let began = Instant::now();
            let witness = || resident.circuit.witness(input, large, programs, stop);
            (with_generator(witness).map(Cow::Owned), began.elapsed())
        };
        let (witness, of_witness) = match given {
            Some(given) => (Ok(Cow::Borrowed(given)), Duration::ZERO),
            None => {
                steps::time(Step::Witness, || self.threads.run(1, compute)).map_err(no_threads)?
            }
        };
        let witness = witness.map_err(|error| failure(&error))?;
        let job = Job { within: &bound, shortcuts, stop, clock: &|| began.elapsed() };
        let (proof, mut times) =
            self.prove_witness(&ticket, &resident.circuit, witness, programs, job)?;
        cpu_time::add(resident.pay_for_tables(cpu_time::balance().saturating_sub(cpu_before)));
        times.synthesis += of_witness;
        let made = match proof {
            TaskProof::Checked(proof) => ProofOutput::Checked(proof),
            TaskProof::WithSignals(proof) => ProofOutput::OfUserCircuit(proof),
        };
        // A prover program does not tell its phases.
        if programs.prover.is_none() {
            record_phases(resident.circuit.label(), waited, &times);
        }
        if let Some(bytes_max) = tables_bytes_max {
            self.make_tables(ticket, resident, bytes_max);
        }
        Ok(made)
    }

    /// A proof on a card keeps its one thread, so that the others compute the next witnesses.
    fn prove_witness(
        &self,
        ticket: &Ticket,
        circuit: &LoadedCircuit,
        witness: Cow<'_, Witness>,
        programs: Programs<'_>,
        job: Job<'_>,
    ) -> Result<(TaskProof, PhaseTimes), FailureCause> {
        let prove = || (circuit.prove_on_gpu(&witness, job), zkpnet_gpu::cards::take_time());
        let (on_card, gpu_time) = match circuit.may_use_gpu() {
            true => steps::time(Step::Proof, || self.threads.run(1, prove)).map_err(no_threads)?,
            false => (Err(Fallback::default()), Duration::ZERO),
        };
        let fallback = match on_card {
            Ok(made) => {
                steps::add_gpu_time(gpu_time);
                return Ok(made);
            }
            Err(fallback) => fallback,
        };
        let made = ticket.widen(job.stop).map_err(stopped).and_then(|threads| {
            let prove = || circuit.prove(witness, programs, job, fallback);
            let made = steps::time(Step::Proof, || self.threads.run(threads, prove));
            made.map_err(no_threads)?.map_err(|error| failure(&error))
        });
        // If the CPU proves the same witness, the card was at fault, and its time is not billed.
        made.inspect_err(|_| steps::add_gpu_time(gpu_time))
    }

    /// Gets a circuit from the cache, or loads it. See [`Ticket::open`]. `input_bytes` may depend
    /// on files that the load fetches.
    fn open(
        &self,
        ticket: &Ticket,
        name: &CircuitId,
        def: CircuitDef,
        input_bytes: &dyn Fn() -> Option<u64>,
        stop: &Stop,
    ) -> Result<Opened, FailureCause> {
        let mut loaded = None;
        loop {
            match ticket.open(name, def, loaded, input_bytes(), stop).map_err(stopped)? {
                Some(opened) => {
                    opened.resident.load.count_wait();
                    return Ok(opened);
                }
                None => {
                    let (resident, times) = LoadTimes::measure(|| self.load(ticket, &def, stop));
                    let mut resident = resident?;
                    resident.load = times;
                    loaded = Some(resident);
                }
            }
        }
    }

    fn load(
        &self,
        ticket: &Ticket,
        def: &CircuitDef,
        stop: &Stop,
    ) -> Result<Resident, FailureCause> {
        if let WitnessSource::Native(name) = def.witness {
            let circuit = catalog::find(name).ok_or_else(unknown_circuit)?;
            let (key, pin) = self.disk.bellman_key(circuit, &def.key, ticket)?;
            // Preparing the key takes threads, but no memory except the key's own.
            let load = || LoadedCircuit::from_catalog(&key);
            let circuit = self.run_admitted(ticket, MemoryBound::default(), stop, load)?;
            let files = self.disk.keep(Vec::from_iter(pin));
            return Ok(Resident::new(circuit.map_err(unavailable)?, files));
        }
        let files: Vec<Digest> = def.files().chain([def.key]).collect();
        let pins = self.disk.files(&files, ticket)?;
        let path = |file: Digest| self.disk.store.path(&file);
        let read = || {
            self.reserve(ticket, def.memory(path).map_err(|error| load_failure(&error))?, stop)?;
            let compiled = self.compiled.clone();
            let cards = Arc::clone(&self.cards);
            let load =
                || LoadedCircuit::from_files(def, path, compiled, self.generator_limits, cards);
            run_load(load).map_err(no_threads)?.map_err(|error| load_failure(&error))
        };
        let circuit = read();
        confirm(&pins)?;
        Ok(Resident::new(circuit?, self.disk.keep(pins)))
    }

    /// Reserves free memory for a load. If too little is free, idle circuits leave the memory, and
    /// then a preparation.
    fn reserve(&self, ticket: &Ticket, bytes: u64, stop: &Stop) -> Result<(), FailureCause> {
        let lacking = |bytes: u64, free_bytes: u64| {
            let needed = bytes.div_ceil(1 << 20);
            let free = free_bytes >> 20;
            unavailable(format!(
                "the circuit needs {needed} MiB of memory, and this worker has {free} MiB for it"
            ))
        };
        if bytes > self.circuit_bytes_max {
            return Err(lacking(bytes, self.circuit_bytes_max));
        }
        let bytes = memory_beyond_process(bytes);
        loop {
            let free_bytes = memory().map_or(u64::MAX, |memory| memory.free_bytes);
            let free_bytes = free_bytes.saturating_sub(self.points.reserved_bytes());
            match ticket.reserve(bytes, free_bytes, stop).map_err(stopped)? {
                Reservation::Reserved => return Ok(()),
                Reservation::Changed(evicted) => drop(evicted),
                Reservation::Lacking if self.points.yield_memory() => {}
                Reservation::Lacking => return Err(lacking(bytes, free_bytes)),
            }
        }
    }

    /// Runs `work` as if it were a proof: after the waiting proofs, and on threads of its own.
    fn run_admitted<R: Send>(
        &self,
        ticket: &Ticket,
        bound: MemoryBound,
        stop: &Stop,
        work: impl FnOnce() -> R + Send,
    ) -> Result<R, FailureCause> {
        let result = self.threads.run(ticket.admit(bound, stop).map_err(stopped)?, work);
        ticket.give_back();
        result.map_err(no_threads)
    }

    /// Makes tables in the background. This takes one thread, only when no proof waits for it, and
    /// lends the thread to proofs that arrive.
    fn make_tables(&self, ticket: Ticket, resident: Arc<Resident>, bytes_max: u64) {
        ticket.give_back();
        let threads = Arc::clone(&self.threads);
        let make = move || {
            ticket.admit_in_background();
            let since = Mutex::new(Instant::now());
            let pause = || {
                let mut since = since.lock();
                if since.elapsed() >= TABLES_TURN {
                    ticket.admit_in_background();
                    *since = Instant::now();
                }
            };
            let made = threads.run(1, || resident.make_tables(bytes_max, &pause));
            ticket.tables_made();
            resident.owe_for_tables(cpu_time::take());
            let circuit = resident.circuit.label();
            let bytes = resident.tables_bytes();
            match made {
                Ok(()) => tracing::info!(circuit, bytes, "a key that is used often has tables"),
                Err(error) => tracing::warn!(circuit, %error, "a key gets no tables"),
            }
        };
        // Without a thread that makes tables, proofs simply continue without them.
        if let Err(error) = std::thread::Builder::new().name("tables".to_owned()).spawn(make) {
            tracing::warn!(%error, "no thread to make tables");
        }
    }
}

impl ProofMaker for Groth16Prover {
    fn make(&self, request: &Prove, started: &dyn Fn()) -> Result<ProofOutput, FailureCause> {
        self.prove_any(request, started)
    }

    fn held_keys(&self) -> BTreeSet<CircuitId> {
        self.resources.held().borrow().names.keys().cloned().collect()
    }

    fn gpus(&self) -> Vec<GpuFacts> {
        let facts = |card: &Card| {
            let Health { is_paused, faults, fault } = card.health();
            let properties = card.device().properties();
            GpuFacts {
                index: card.index as u32,
                name: properties.name.clone(),
                memory_bytes: properties.memory_bytes,
                used_bytes: card.used_bytes(),
                is_paused,
                faults,
                fault: fault.map(str::to_owned),
            }
        };
        self.cards.opened().iter().map(facts).collect()
    }

    fn self_test(&self, challenge: u64) -> Option<Vec<SelfTestProof>> {
        let ticket = self.resources.ticket();
        let test = || self.tester.prove(challenge, &self.cards);
        let proofs = self.run_admitted(&ticket, MemoryBound::default(), &Stop::new(), test).ok()?;
        let proofs =
            proofs.inspect_err(|error| tracing::error!(%error, "the self-test has failed"));
        Some(proofs.unwrap_or_default())
    }

    fn label(&self, request: &Prove) -> &'static str {
        // Only a loaded key tells the curve.
        let known = self.resources.held().borrow().labels.get(&request.proving_key).copied();
        known.unwrap_or_else(|| circuit_label(&request.circuit))
    }

    fn resources(&self) -> Option<Resources> {
        Some(self.resources.clone())
    }
}

impl KeygenExecutor for Groth16Prover {
    fn run(&self, work: &mut (dyn FnMut() + Send)) {
        let ticket = self.resources.ticket();
        // Without threads of its own, the work runs on those of the process.
        if self.run_admitted(&ticket, KEY_MAKING, &Stop::new(), &mut *work).is_err() {
            work();
        }
    }
}

fn definition(request: &Prove) -> Result<CircuitDef, FailureCause> {
    let Prove { circuit, proving_key, constraints, input, .. } = request;
    let def = CircuitDef::new(circuit.as_str(), *proving_key, NamedFiles::from_input(input));
    let def = def.ok_or_else(unknown_circuit)?;
    if let (WitnessSource::Native(name), Some(constraints)) = (def.witness, constraints)
        && catalog::find(name).is_some_and(|spec| Digest(spec.shape().digest) != *constraints)
    {
        return Err(unavailable("the key is for other constraints than this version's"));
    }
    Ok(def)
}

fn unknown_circuit() -> FailureCause {
    unavailable("this version does not have the circuit")
}

fn stopped(_: Stopped) -> FailureCause {
    failure(&CircomError::Stopped.into())
}

fn no_threads(error: ThreadPoolBuildError) -> FailureCause {
    FailureCause::new(FailureKind::ProverError, &error.to_string())
}

fn failure(error: &AttemptError) -> FailureCause {
    let kind = match error {
        AttemptError::Input(_) => FailureKind::InputUnreadable,
        AttemptError::WrongProof => FailureKind::InvalidProof,
        AttemptError::Key(_) => FailureKind::KeyUnavailable,
        AttemptError::Synthesis(_) => FailureKind::ProverError,
        AttemptError::Prover(error) => match error {
            // The task needs a witness program, and the worker cannot tell that it has it.
            CircomError::Witness(WitnessError::NoGenerator) => FailureKind::KeyUnavailable,
            CircomError::Witness(WitnessError::Generator(error)) if error.is_of_limits() => {
                return own_limit(error);
            }
            CircomError::Witness(WitnessError::Generator(GeneratorError::Stopped)) => {
                FailureKind::ProverError
            }
            CircomError::Witness(error) if error.is_of_system() => FailureKind::ProverError,
            CircomError::Witness(error) if error.is_of_inputs() => FailureKind::WitnessUnsatisfied,
            CircomError::Witness(_) => FailureKind::GeneratorFailed,
            CircomError::InvalidKey => FailureKind::CircuitUnusable,
            CircomError::FalseProof => FailureKind::WitnessOrKeyWrong,
            CircomError::Stopped => FailureKind::ProverError,
        },
        AttemptError::Program(error) => programs::failure_kind(error),
    };
    FailureCause::new(kind, &error.to_string())
}

fn load_failure(refusal: &LoadError) -> FailureCause {
    let kind = match refusal.file {
        _ if refusal.is_of_system() => FailureKind::KeyUnavailable,
        _ if refusal.is_of_limits() => return own_limit(&refusal.reason),
        "wasm" => FailureKind::GeneratorFailed,
        _ => FailureKind::CircuitUnusable,
    };
    FailureCause::new(kind, &refusal.to_string())
}

/// Another worker may have higher limits, so this is no verdict on the circuit.
fn own_limit(reason: &dyn Display) -> FailureCause {
    let message =
        format!("a limit in the worker's `prover.generator_*` settings is reached: {reason}");
    FailureCause::new(FailureKind::ProverError, &message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_ledger::FaultSource;

    #[test]
    fn a_key_is_made_on_the_threads_that_proofs_share() {
        let folder = tempfile::tempdir().unwrap();
        let limits = Limits { threads: 3, memory_bytes_max: 1 };
        let prover =
            Groth16Prover::new(Store::in_keys_dir(folder.path()).unwrap()).with_limits(limits);
        let mut threads = 0;
        prover.run(&mut || threads = rayon::current_num_threads());
        assert_eq!(threads, 3);
        assert_eq!(prover.resources.ticket().admit(MemoryBound::default(), &Stop::new()), Ok(3));
    }

    #[test]
    fn a_generators_failure_belongs_to_the_input_the_circuit_or_the_machine() {
        let owner = |error: GeneratorError| {
            failure(&CircomError::Witness(error.into()).into()).kind.owner(false)
        };
        assert_eq!(owner(GeneratorError::Assertion(Vec::new())), FaultSource::Input);
        assert_eq!(
            owner(zkpnet_witness::engine::Halt::StackOverflow.into_error()),
            FaultSource::Circuit
        );
        assert_eq!(owner(GeneratorError::Limit("it ran for too long".into())), FaultSource::Worker);
        assert_eq!(
            owner(GeneratorError::System("no executable memory".into())),
            FaultSource::Worker
        );
    }
}
