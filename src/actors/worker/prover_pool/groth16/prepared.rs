//! Prepared points on a worker: making them beside proofs, and proving with them. Neither may make
//! a task fail, so the original key always remains as a way out.

use super::super::{ProofOutput, Prove};
use super::{Groth16Prover, confirm, stopped};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use zkpnet_actors::runtime::on_idle_thread;
use zkpnet_groth16::KeygenProgress;
use zkpnet_ledger::{Digest, FailureCause, FailureKind, PreparationJob};
use zkpnet_proof::Stop;
use zkpnet_proof::circom::{Programs, make_points, points_cost};
use zkpnet_proof::circuit::{CircuitDef, Shortcuts, WitnessSource};

/// Points that have failed are not tried again for this long. Each try can evict other circuits,
/// so the pause doubles with each failure in a row.
const AVOIDED_FOR: Duration = Duration::from_secs(600);
const DOUBLINGS_MAX: u32 = 7;
/// The number of files of points whose past is remembered.
const KNOWN_MAX: usize = 1024;
/// How long a load waits for the memory of a preparation that it has stopped.
const YIELD_LIMIT: Duration = Duration::from_secs(30);
const YIELD_CHECK: Duration = Duration::from_millis(20);
/// The failures that points can cause: they cannot be fetched or loaded, or give a false proof.
const FAILURES_OF_POINTS: [FailureKind; 4] = [
    FailureKind::KeyUnavailable,
    FailureKind::FileUnavailable,
    FailureKind::CircuitUnusable,
    FailureKind::WitnessOrKeyWrong,
];

/// How points have done on this worker.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PointsHistory {
    /// They have given a verified proof.
    Proven,
    /// When they failed, and how often before that.
    Failed(Instant, u32),
}

#[derive(Default)]
pub(super) struct Points {
    known: Mutex<BTreeMap<Digest, PointsHistory>>,
    /// Held while points are made. A job that was dropped may still have its memory.
    turn: Mutex<()>,
    /// The memory that the running preparation may take, and how to stop it.
    making: Mutex<Option<(u64, Stop)>>,
}

impl Points {
    /// The memory on which no load may count.
    pub(super) fn reserved_bytes(&self) -> u64 {
        self.making.lock().as_ref().map_or(0, |(bytes, _)| *bytes)
    }

    /// Stops the running preparation. Returns whether there was one, and it has ended.
    pub(super) fn yield_memory(&self) -> bool {
        let Some((_, stop)) = self.making.lock().clone() else { return false };
        stop.stop();
        let began = Instant::now();
        while self.reserved_bytes() > 0 && began.elapsed() < YIELD_LIMIT {
            std::thread::sleep(YIELD_CHECK);
        }
        self.reserved_bytes() == 0
    }

    fn past(&self, points: Digest) -> Option<PointsHistory> {
        self.known.lock().get(&points).copied()
    }

    fn note(&self, points: Digest, past: Option<PointsHistory>) {
        let mut known = self.known.lock();
        known.remove(&points);
        if known.len() == KNOWN_MAX {
            known.pop_first();
        }
        known.extend(past.map(|past| (points, past)));
    }

    fn is_avoided(&self, points: Digest) -> bool {
        let Some(PointsHistory::Failed(at, before)) = self.past(points) else { return false };
        at.elapsed() < AVOIDED_FOR * (1 << before.min(DOUBLINGS_MAX))
    }
}

/// Ends the reservation of a preparation, even if that panics.
struct Making<'a>(&'a Points);

impl Drop for Making<'_> {
    fn drop(&mut self) {
        *self.0.making.lock() = None;
    }
}

impl Groth16Prover {
    /// Proves with the points. If they may be why that fails, only the original key's result
    /// counts.
    pub(super) fn prove_with_points(
        &self,
        request: &Prove,
        original: CircuitDef,
        programs: Programs<'_>,
        points: Digest,
        shortcuts: Shortcuts,
        started: &dyn Fn(),
    ) -> Result<ProofOutput, FailureCause> {
        if self.points.is_avoided(points) {
            return self.prove(request, original, programs, shortcuts, started);
        }
        let prepared = CircuitDef { points: Some(points), ..original };
        let past = self.points.past(points);
        let cause = match self.prove(request, prepared, programs, shortcuts, started) {
            Ok(made) => {
                self.points.note(points, Some(PointsHistory::Proven));
                return Ok(made);
            }
            Err(cause) => cause,
        };
        // Otherwise each wrong witness would load the original key.
        let is_of_witness =
            cause.kind == FailureKind::WitnessOrKeyWrong && past == Some(PointsHistory::Proven);
        if is_of_witness || !FAILURES_OF_POINTS.contains(&cause.kind) {
            return Err(cause);
        }
        let before = if let Some(PointsHistory::Failed(_, before)) = past {
            before.saturating_add(1)
        } else {
            0
        };
        // Tasks that begin meanwhile must not evict the original key again.
        self.points.note(points, Some(PointsHistory::Failed(Instant::now(), before)));
        let made = self.prove(request, original, programs, shortcuts, started);
        let circuit = &request.circuit;
        let message = cause.message();
        match &made {
            Err(again) if again.kind == cause.kind => self.points.note(points, past),
            _ => {
                tracing::warn!(%circuit, %points, cause = message, "proves with the original key for a while")
            }
        }
        made
    }

    /// Computes the points of a key. This takes none of the proofs' threads, and blocks.
    pub(crate) fn make_points(
        &self,
        job: &PreparationJob,
        progress: &KeygenProgress,
        stop: &Stop,
    ) -> Result<Vec<u8>, String> {
        let _turn = self.points.turn.lock();
        let said = |cause: FailureCause| cause.message().to_owned();
        let key = job.key;
        let constraints = job.r1cs();
        let witness = WitnessSource::Supplied;
        let external = Default::default();
        let def = CircuitDef { key, witness, constraints, symbols: None, points: None, external };
        // This counts as a load, so that no proof fetches the same files meanwhile.
        let ticket = self.resources.ticket();
        drop(ticket.open(&job.circuit, def, None, None, stop).map_err(stopped).map_err(said)?);
        let files: Vec<_> = def.files().chain([key]).collect();
        let pins = self.disk.files(&files, &ticket).map_err(said)?;
        let path = |file| self.disk.store.path(&file);
        let key = path(key);
        let r1cs = constraints.map(path);
        let size = r1cs.as_ref().map(|path| path.metadata().map_or(0, |about| about.len()));
        let cost = points_cost(&key, size).map_err(|refusal| refusal.reason)?;
        let bytes = cost.ok_or("the key is prepared already")?.memory_bytes;
        self.reserve(&ticket, bytes, stop).map_err(said)?;
        *self.points.making.lock() = Some((bytes, stop.clone()));
        let _making = Making(&self.points);
        drop(ticket);
        let make = || make_points(&key, r1cs.as_deref(), progress, stop);
        let made = on_idle_thread("prepare", make).map_err(|error| error.to_string())?;
        confirm(&pins).map_err(said)?;
        match made {
            // If the job was dropped instead, nobody reads this.
            Err(_) if stop.is_stopped() => Err("proofs needed the worker's memory".to_owned()),
            made => made.map_err(|refusal| refusal.reason),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::prover_pool::ProofMaker;
    use crate::prover_pool::steps::take_gpu_time;
    use std::path::Path;
    use zkpnet_actors::coordinator::worker_registry::Hints;
    use zkpnet_ledger::CircuitId;
    use zkpnet_proof::{CircuitInput, UserInput};
    use zkpnet_store::Store;
    use zkpnet_test_gpu::{Fault, Interpreter};

    fn fixture(file: &str) -> Vec<u8> {
        let folder = "tests/fixtures/circom/bn128/age_check";
        std::fs::read(zkpnet_test_support::repository().join(folder).join(file)).unwrap()
    }

    fn stored(prover: &Groth16Prover, mut content: &[u8]) -> Digest {
        prover.disk.store.put(&mut content).unwrap()
    }

    /// A prover that has `age_check`, with or without its constraints.
    fn prover(folder: &Path, has_r1cs: bool) -> (Groth16Prover, PreparationJob) {
        let prover = Groth16Prover::new(Store::in_keys_dir(folder).unwrap());
        let key = stored(&prover, &fixture("circuit.zkey"));
        let constraints = if has_r1cs { stored(&prover, &fixture("circuit.r1cs")) } else { key };
        let circuit = CircuitId::users("age").unwrap();
        (prover, PreparationJob { circuit, key, constraints, attempt: 1 })
    }

    fn request(job: &PreparationJob, witness: &str) -> Prove {
        let constraints = job.constraints;
        let inputs = fixture(witness);
        let input = UserInput { constraints, generator: None, symbols: None, inputs };
        let circuit = job.circuit.clone();
        let input = CircuitInput::User(input);
        Prove {
            circuit,
            proving_key: job.key,
            constraints: None,
            input,
            witness: None,
            hints: Default::default(),
            stop: Stop::new(),
        }
    }

    #[test]
    #[ignore = "is slow"]
    fn points_that_are_missing_unreadable_or_false_cost_no_proof() {
        for has_r1cs in [false, true] {
            let folder = tempfile::tempdir().unwrap();
            let (prover, job) = prover(folder.path(), has_r1cs);
            let mut points = prover.make_points(&job, &Default::default(), &Stop::new()).unwrap();
            let with = |points, witness| Prove {
                hints: Hints { points: Some(points), ..Hints::default() },
                ..request(&job, witness)
            };
            let prove = |points, witness| prover.make(&with(points, witness), &|| {});
            let sound = stored(&prover, &points);
            let kind = prove(sound, "bad.wtns").unwrap_err().kind;
            assert_eq!(kind, prover.make(&request(&job, "bad.wtns"), &|| {}).unwrap_err().kind);
            assert!(!prover.points.is_avoided(sound), "a wrong witness is not their fault");
            prove(sound, "circuit.wtns").unwrap();
            let proofs = std::cell::Cell::new(0);
            let count = || proofs.set(proofs.get() + 1);
            let failure = prover.make(&with(sound, "bad.wtns"), &count);
            assert_eq!((failure.unwrap_err().kind, proofs.get()), (kind, 1), "no second key");

            points[32..32 + 64 * 100].rotate_left(64);
            for wrong in [Digest([1; 32]), stored(&prover, b"no points"), stored(&prover, &points)]
            {
                prove(wrong, "circuit.wtns").unwrap();
                assert!(prover.points.is_avoided(wrong));
            }
        }
    }

    #[test]
    #[ignore = "is slow"]
    fn a_card_proves_with_the_points_and_neither_its_fault_nor_a_wrong_witness_changes_a_verdict() {
        let folder = tempfile::tempdir().unwrap();
        let device = Interpreter::default();
        let (prover, job) = prover(folder.path(), true);
        let prover = prover.with_cards(device.cards());
        let points = prover.make_points(&job, &Default::default(), &Stop::new()).unwrap();
        let points = stored(&prover, &points);
        let hints = Hints { points: Some(points), ..Hints::default() };
        let prove = |witness| prover.make(&Prove { hints, ..request(&job, witness) }, &|| {});
        assert_eq!(prove("bad.wtns").unwrap_err().kind, FailureKind::WitnessUnsatisfied);
        assert!(!take_gpu_time().is_zero() && prover.gpus()[0].faults == 0);
        let before = device.uploads();
        for (fault, uploads) in [(None, 1), (Some(Fault::Error), 2), (None, 2)] {
            device.set_fault(fault);
            prove("circuit.wtns").unwrap();
            assert_eq!(device.uploads() - before, uploads);
            assert_eq!(take_gpu_time().is_zero(), uploads == 2, "only a valid proof is billed");
        }
        let gpu = &prover.gpus()[0];
        assert_eq!((gpu.is_paused, gpu.faults, gpu.fault.as_deref()), (true, 1, Some("error")));
        assert!(!prover.points.is_avoided(points));
    }

    /// Other systems do not tell their free memory.
    #[test]
    fn a_preparation_needs_free_memory_and_yields_it_to_a_load() {
        let folder = tempfile::tempdir().unwrap();
        let (prover, job) = prover(folder.path(), true);
        let stop = Stop::new();
        *prover.points.making.lock() = Some((u64::MAX, stop.clone()));
        std::thread::scope(|scope| {
            let making = Making(&prover.points);
            let proof = scope.spawn(|| prover.make(&request(&job, "circuit.wtns"), &|| {}));
            while !stop.is_stopped() && !proof.is_finished() {
                std::thread::sleep(YIELD_CHECK);
            }
            drop(making);
            proof.join().unwrap().unwrap();
        });
        assert!(stop.is_stopped());
        let small = prover.with_circuits_up_to(1 << 20);
        let cause = small.make_points(&job, &Default::default(), &Stop::new()).unwrap_err();
        assert!(cause.contains("MiB of memory"), "{cause}");
    }
}
