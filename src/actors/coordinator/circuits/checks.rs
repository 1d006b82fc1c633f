//! Checks the inputs of a task before it is accepted, and finds the public inputs that bind its
//! proof to it.
//!
//! Only a fault of the inputs is reported as one. If the leader reaches a limit of its own, it
//! leaves the witness to the worker, or says what the caller can do.

use super::checker::{CheckedInputs, Checker};
use super::costs::SLOW;
use super::plan::{Plan, USE_WORKERS};
use super::{CircuitError, CircuitService};
use crate::runtime::{JobError, QuotaOwner, StopOnDrop};
use std::sync::Arc;
use std::time::{Duration, Instant};
use zeroize::Zeroizing;
use zkpnet_base::telemetry::cores;
use zkpnet_ledger::{CheckInputs, Checked, CircuitId, KeyId, TaskOptions};
use zkpnet_proof::Stop;
use zkpnet_proof::circom::{WitnessError, is_witness};
use zkpnet_sealing::InputDigest;
use zkpnet_witness::{GeneratorError, metered, stoppable};

/// A request has five more seconds than its timeout, so the checks always get this much.
pub(super) const REQUEST_TIME_MIN: Duration = Duration::from_secs(5);
/// The CPU time after which `auto` leaves a witness to the worker.
const BRIEF_TIME: Duration = Duration::from_secs(5);
/// The form of shorter inputs is checked on the caller's thread. Another thread would cost more.
const QUICK_BYTES_MAX: usize = 16 << 10;

type SharedInputs = Arc<Zeroizing<Vec<u8>>>;

#[derive(Clone, Copy)]
pub(crate) struct WaitingClient {
    pub(crate) quota_owner: QuotaOwner,
    pub(crate) key: Option<KeyId>,
    pub(crate) began: Instant,
    /// A batch would take as long again if it were refused for lack of time.
    pub(crate) is_batch: bool,
}

impl WaitingClient {
    pub(crate) fn new(quota_owner: QuotaOwner) -> Self {
        Self { quota_owner, key: None, began: Instant::now(), is_batch: false }
    }
}

impl CircuitService {
    /// How many witnesses of one request can be computed at once.
    pub(crate) fn checks_at_once(&self) -> usize {
        self.checks.threads().min(cores())
    }

    /// The CPU time that each of those threads has for a request.
    pub(crate) fn time_for_checks(&self) -> Duration {
        self.request_time * 2 / 3
    }

    /// Checks the inputs of a task within a party's share of the threads: JSON, or a finished
    /// witness. Also returns the CPU time that no other way of checking could have spared. An error
    /// says what is wrong with the inputs, but never a value.
    pub(crate) async fn check_for(
        &self,
        client: WaitingClient,
        id: &CircuitId,
        inputs: &SharedInputs,
    ) -> Result<(CheckedInputs, Duration), CircuitError> {
        let checker = self.checker(client.quota_owner, id).await?;
        self.require_known_inputs(&checker, inputs)?;
        let (checked, cpu_time) = match self.computed(client, &checker, inputs).await? {
            Some(computed) => computed,
            None => {
                let has_program = self.has_program(&checker);
                let check = move |inputs: &[u8]| checker.check(inputs, has_program, false);
                (
                    self.quickly(client.quota_owner, inputs, check).await?.map_err(refused)?,
                    Duration::ZERO,
                )
            }
        };
        let choice = || self.raft.with_ledger(|ledger| self.requirements.check_inputs(ledger, id));
        if checked.checked == Checked::Form && choice() == CheckInputs::Coordinator {
            return Err(CircuitError::Conflict(format!(
                "the leader must check the outputs of {}, but cannot compute its witnesses: send a \
                 finished witness; {USE_WORKERS}",
                id.name()
            )));
        }
        Ok((checked, cpu_time))
    }

    /// `None` if the witness is left to the worker.
    async fn computed(
        &self,
        client: WaitingClient,
        checker: &Arc<Checker>,
        inputs: &SharedInputs,
    ) -> Result<Option<(CheckedInputs, Duration)>, CircuitError> {
        let plan = self.plan_of(checker);
        if plan == Plan::Form {
            return Ok(None);
        }
        let may_skip = client.is_batch && plan == Plan::Brief;
        let usual = self.request_time / 3;
        let end = self.request_time * 5 / 6;
        let wait = match plan {
            _ if may_skip => usual.saturating_sub(client.began.elapsed()),
            // The first witnesses of a slow circuit move it, and that ends the others' wait.
            Plan::Brief => usual.max(end.saturating_sub(client.began.elapsed() + BRIEF_TIME)),
            _ => usual,
        };
        let service = self.clone();
        let own = Arc::clone(checker);
        let inputs = Arc::clone(inputs);
        let queued = Instant::now();
        let stop = Stop::new();
        // The generator stops if the client leaves, or its time is over.
        let _unwanted = StopOnDrop(stop.clone());
        let compute = move || {
            service.pressure.note_wait(queued.elapsed());
            stoppable(move || stop.is_stopped(), || service.compute(&own, client.key, &inputs))
        };
        let pool = self.checks.acting_for(client.quota_owner);
        if !wait.is_zero() {
            let run = pool.run_soon(wait, compute);
            match tokio::time::timeout_at((client.began + end).into(), run).await {
                Ok(Err(JobError::QueueFull(_))) | Err(_) => {}
                Ok(done) => return done?,
            }
        }
        self.pressure.note();
        if may_skip || self.plan_of(checker) == Plan::Form {
            return Ok(None);
        }
        let reason = format!("the leader has no time to check the inputs now ({USE_WORKERS})");
        Err(CircuitError::Overloaded(reason))
    }

    /// Blocks.
    fn compute(
        &self,
        checker: &Arc<Checker>,
        caller: Option<KeyId>,
        inputs: &[u8],
    ) -> Result<Option<(CheckedInputs, Duration)>, CircuitError> {
        // The circuit may have moved while this waited.
        let (limit, is_brief) = match self.plan_of(checker) {
            Plan::Form => return Ok(None),
            Plan::Brief => (BRIEF_TIME.min(self.time_for_checks()), true),
            Plan::Always => (self.time_for_checks(), false),
        };
        let has_program = self.has_program(checker);
        let (result, cpu_time) = metered(limit, || checker.check(inputs, has_program, true));
        let has_run = checker.circuit.generator.is_some() && !is_witness(inputs);
        if is_brief && has_run && (result.is_ok() || cpu_time > SLOW) {
            self.note_cost(checker, caller, inputs, cpu_time > SLOW);
        }
        match result {
            Ok(checked) => Ok(Some((checked, if is_brief { Duration::ZERO } else { cpu_time }))),
            Err(WitnessError::Generator(GeneratorError::Limit(_))) if is_brief => Ok(None),
            Err(error @ WitnessError::Generator(GeneratorError::Limit(_))) => {
                Err(CircuitError::Conflict(format!("on the leader, {error}; {USE_WORKERS}")))
            }
            Err(error) => Err(refused(error)),
        }
    }

    /// Runs work whose time depends only on the size of the inputs. It waits for no witness.
    async fn quickly<T: Send + 'static>(
        &self,
        quota_owner: QuotaOwner,
        inputs: &SharedInputs,
        work: impl FnOnce(&[u8]) -> T + Send + 'static,
    ) -> Result<T, JobError> {
        if inputs.len() <= QUICK_BYTES_MAX {
            return Ok(work(inputs));
        }
        let pool = self.pool.acting_for(quota_owner);
        let inputs = Arc::clone(inputs);
        pool.run_soon(self.request_time / 3, move || work(&inputs)).await
    }

    /// What a retry of these inputs is compared by.
    pub(crate) async fn digest_of(
        &self,
        client: WaitingClient,
        inputs: &SharedInputs,
        options: TaskOptions,
    ) -> Result<InputDigest, CircuitError> {
        let hash = move |inputs: &[u8]| InputDigest::of_inputs(inputs, &options);
        Ok(self.quickly(client.quota_owner, inputs, hash).await?)
    }
}

fn refused(error: WitnessError) -> CircuitError {
    let reason = error.to_string();
    if error.is_of_inputs() {
        CircuitError::Inputs { input: error.input().map(str::to_owned), reason }
    } else if error.is_of_system() {
        CircuitError::System(reason)
    } else {
        CircuitError::Conflict(reason)
    }
}
