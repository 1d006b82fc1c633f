//! The additions that run or have ended: their progress, their results, and their limits.
//!
//! An addition is named by its request, which includes the tenant. So a repeated request finds it,
//! and no request of another tenant does.

use super::built_ins::built_in_with;
use super::{CircuitError, NewCircuit, owner_of};
use crate::runtime::{CpuPool, QuotaOwner, Share, Shares};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::watch;
use zkpnet_groth16::{KeygenPhase, KeygenProgress, Stop};
use zkpnet_ledger::{CircuitField, CircuitId, Digest, TenantId};
use zkpnet_proof::circom::InputList;

/// How many additions run or wait, in all and for a lone tenant.
const OPEN_MAX: usize = 64;
const OPEN_OF_TENANT_MAX: usize = 8;
/// Circuits whose files have at most this size take seconds. They do not wait for larger ones.
const SMALL_BYTES_MAX: u64 = 16 << 20;
/// How many circuits of a lone tenant are checked at once. As many again can be checked for other
/// tenants. These numbers bound the memory.
const SMALL_AT_ONCE: usize = 2;
const LARGE_AT_ONCE: usize = 1;
/// How long a result waits for its client, and how many results do.
const RESULT_KEPT: Duration = Duration::from_secs(3600);
const RESULTS_MAX: usize = 1_024;
/// How long a refusal of the files stays after its client has got it. Other results go at once,
/// because their cause may have been removed.
const REFUSAL_KEPT: Duration = Duration::from_secs(60);

/// How a circuit is added.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct AddOptions {
    /// Whether it may take the name of another circuit. Open tasks finish with that one.
    pub replace: bool,
    /// Whether a key with which anyone can forge proofs is accepted, with the origin `dev`.
    pub allow_test_key: bool,
    /// Whether parts for BN254 that are wrong or unsafe on BLS12-381 are accepted.
    pub allow_bn254_parts: bool,
    /// Whether it may be on BN254. The leader sets this.
    pub allow_bn254: bool,
    /// Whether a sum may have a wire twice. The leader sets this for constraints in service.
    pub allow_repeated_wires: bool,
    /// Whether the leader may make a development key in place of the missing `.zkey`.
    pub dev_key: bool,
    /// The inputs of a circuit whose files do not tell them.
    pub inputs: Option<InputList>,
    /// The owner's choices. They are stored even if the client leaves during the check.
    pub choices: Vec<CircuitField>,
}

/// Another key for a circuit, as files that were uploaded before.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NewKey {
    pub id: CircuitId,
    /// The digest of the present verifying key, if there is one.
    pub replaces: Option<Digest>,
    pub zkey: Digest,
    pub ptau: Option<Digest>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Request {
    Circuit(NewCircuit, AddOptions),
    Key(NewKey),
    /// Another check of the key that the circuit has.
    Check(NewKey),
}

impl Request {
    pub(super) const fn id(&self) -> &CircuitId {
        match self {
            Self::Circuit(new, _) => &new.id,
            Self::Key(new) | Self::Check(new) => &new.id,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddPhase {
    /// The check has not begun.
    Waiting,
    /// The digests, the constraints, the generator and the names are checked.
    Files,
    /// The points of the key and its ceremony are checked.
    Key,
    /// The files are copied to a majority of the coordinators.
    Storing,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddProgress {
    pub phase: AddPhase,
    /// How much of the key and its ceremony is checked.
    pub percent: u8,
    /// Whether an earlier request has begun the addition.
    pub is_repetition: bool,
}

/// How far a request has come within the time that its client waits.
pub enum Step<T> {
    Done(T),
    Running(AddProgress),
}

pub(super) type Outcome = Result<(), CircuitError>;

/// What the work of an addition tells others.
pub(super) struct Report {
    pub(super) phase: watch::Sender<AddPhase>,
    pub(super) key: KeygenProgress,
    /// Whether the files themselves were refused. Another check would have the same result.
    pub(super) is_refused: AtomicBool,
}

/// With this, a request follows an addition.
#[derive(Clone)]
pub(super) struct Ticket {
    report: Arc<Report>,
    outcome: watch::Receiver<Option<Outcome>>,
    is_repetition: bool,
}

impl Ticket {
    /// Waits for the outcome.
    pub(super) async fn wait(mut self, limit: Duration) -> Step<Outcome> {
        let ended = async {
            let outcome = self.outcome.wait_for(Option::is_some).await;
            match outcome.as_deref() {
                Ok(Some(outcome)) => outcome.as_ref().copied().map_err(CircuitError::shared),
                _ => Err(CircuitError::OutcomeUnknown("the check was interrupted".to_owned())),
            }
        };
        let ended = tokio::time::timeout(limit, ended).await;
        ended.map_or_else(|_| Step::Running(self.progress()), Step::Done)
    }

    fn progress(&self) -> AddProgress {
        let phase = *self.report.phase.borrow();
        let key = self.report.key.status();
        let percent = (key.done.saturating_mul(100) / key.total.max(1)).min(100) as u8;
        let progress = AddProgress { phase, percent, is_repetition: self.is_repetition };
        match phase {
            AddPhase::Files if key.phase >= KeygenPhase::Points => {
                AddProgress { phase: AddPhase::Key, ..progress }
            }
            AddPhase::Storing => AddProgress { percent: 100, ..progress },
            _ => progress,
        }
    }
}

/// What the work of an addition holds. Dropping it stops the threads of the check.
pub(super) struct Job {
    pub(super) report: Arc<Report>,
    pub(super) stop: Stop,
    small: CpuPool,
    large: CpuPool,
}

impl Job {
    /// The threads on which files of this size are checked.
    pub(super) const fn pool(&self, bytes: u64) -> &CpuPool {
        if bytes <= SMALL_BYTES_MAX { &self.small } else { &self.large }
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        self.stop.stop();
    }
}

struct Addition {
    ticket: Ticket,
    outcome: watch::Sender<Option<Outcome>>,
    /// `None` while it runs.
    kept_until: Option<Instant>,
    /// Its slot while it runs.
    slot: Option<Share>,
}

pub(super) struct Additions {
    all: BTreeMap<Request, Addition>,
    open: Shares,
    small: CpuPool,
    large: CpuPool,
}

impl Additions {
    pub(super) fn new() -> Self {
        Self {
            all: BTreeMap::new(),
            open: Shares::new(OPEN_MAX, OPEN_OF_TENANT_MAX),
            small: CpuPool::fair("small-checks", SMALL_AT_ONCE, OPEN_MAX),
            large: CpuPool::fair("large-checks", LARGE_AT_ONCE, OPEN_MAX),
        }
    }

    pub(super) fn find(&mut self, request: &Request, now: Instant) -> Option<Ticket> {
        self.all.retain(|_, addition| addition.kept_until.is_none_or(|until| now < until));
        self.all
            .get(request)
            .map(|addition| Ticket { is_repetition: true, ..addition.ticket.clone() })
    }

    pub(super) fn begin(&mut self, request: &Request) -> Result<(Ticket, Job), CircuitError> {
        // Tasks wait for a built-in circuit, and there are only a few of them.
        let is_for_task =
            matches!(request, Request::Circuit(new, _) if built_in_with(&new.id).is_some());
        let quota_owner = QuotaOwner::Tenant(request.id().tenant());
        let slot = (!is_for_task).then(|| self.open.take(quota_owner)).transpose().map_err(|_| {
            CircuitError::Overloaded(format!(
                "too many circuits wait to be checked: at most {OPEN_OF_TENANT_MAX} of a tenant, \
                 and {OPEN_MAX} in all"
            ))
        })?;
        let report = Arc::new(Report {
            phase: watch::Sender::new(AddPhase::Waiting),
            key: KeygenProgress::default(),
            is_refused: AtomicBool::new(false),
        });
        let (outcome, receiver) = watch::channel(None);
        let ticket =
            Ticket { report: Arc::clone(&report), outcome: receiver, is_repetition: false };
        let addition = Addition { ticket: ticket.clone(), outcome, kept_until: None, slot };
        self.all.insert(request.clone(), addition);
        let [small, large] =
            [&self.small, &self.large].map(|pool| pool.acting_for(owner_of(request.id())));
        Ok((ticket, Job { report, stop: Stop::new(), small, large }))
    }

    pub(super) fn end(&mut self, request: &Request, outcome: Outcome, now: Instant) {
        let circuit = request.id();
        let is_check = matches!(request, Request::Check(_));
        match &outcome {
            Ok(()) if is_check => tracing::info!(%circuit, "checked a key again"),
            Err(error) if is_check => {
                tracing::warn!(%circuit, %error, "a key was not checked again")
            }
            Ok(()) => tracing::info!(%circuit, "added a circuit or its key"),
            Err(error) => tracing::warn!(%circuit, %error, "a circuit or its key was not added"),
        }
        if let Some(addition) = self.all.get_mut(request) {
            addition.kept_until = Some(now + RESULT_KEPT);
            addition.slot.take();
            addition.outcome.send_replace(Some(outcome));
        }
        let mut ended = BTreeMap::<TenantId, Vec<(Instant, &Request)>>::new();
        for (request, addition) in &self.all {
            let result = addition.kept_until.map(|until| (until, request));
            ended.entry(request.id().tenant()).or_default().extend(result);
        }
        // The tenant with the most results loses one.
        let is_full = ended.values().map(Vec::len).sum::<usize>() > RESULTS_MAX;
        let most = ended.into_values().max_by_key(Vec::len).filter(|_| is_full);
        if let Some(oldest) = most.into_iter().flatten().min().map(|(_, request)| request.clone()) {
            self.all.remove(&oldest);
        }
    }

    pub(super) fn note_delivery(&mut self, request: &Request, now: Instant) {
        let Some(addition) = self.all.get_mut(request) else { return };
        let is_refused = addition.ticket.report.is_refused.load(Ordering::Relaxed);
        let end = if is_refused { now + REFUSAL_KEPT } else { now };
        addition.kept_until = addition.kept_until.map(|until| until.min(end));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(tenant: u64, number: usize) -> Request {
        let id = CircuitId::of_tenant(TenantId(tenant), &format!("c{number}")).unwrap();
        Request::Key(NewKey { id, replaces: None, zkey: Digest([1; 32]), ptau: None })
    }

    #[test]
    fn a_result_waits_for_its_client_and_only_a_refusal_of_the_files_stays_longer() {
        let mut additions = Additions::new();
        let now = Instant::now();
        let [failed, refused, left] = [0, 1, 2].map(|number| request(1, number));
        for request in [&failed, &refused, &left] {
            let (_, job) = additions.begin(request).unwrap();
            job.report.is_refused.store(*request == refused, Ordering::Relaxed);
            additions.end(request, Err(CircuitError::System("a disk".to_owned())), now);
        }
        let later = now + RESULT_KEPT / 2;
        for request in [&failed, &refused] {
            assert!(additions.find(request, later).is_some());
            additions.note_delivery(request, later);
        }
        assert!(additions.find(&failed, later).is_none());
        assert!(additions.find(&refused, later).is_some());
        assert!(additions.find(&refused, later + REFUSAL_KEPT).is_none());
        assert!(additions.find(&left, later + REFUSAL_KEPT).is_some());
        assert!(additions.find(&left, now + RESULT_KEPT).is_none());
    }

    #[test]
    fn a_tenant_has_its_own_additions_and_its_own_limit() {
        let mut additions = Additions::new();
        for number in 0..OPEN_OF_TENANT_MAX {
            assert!(additions.begin(&request(1, number)).is_ok());
        }
        assert!(additions.begin(&request(1, OPEN_OF_TENANT_MAX)).is_err());
        assert!(additions.find(&request(2, 0), Instant::now()).is_none());
        assert!(additions.begin(&request(2, 0)).is_ok());
    }

    #[test]
    fn the_results_of_one_tenant_displace_none_of_another() {
        let mut additions = Additions::new();
        let now = Instant::now();
        for (tenant, number) in
            [(1, 0)].into_iter().chain((0..RESULTS_MAX).map(|number| (2, number)))
        {
            additions.begin(&request(tenant, number)).unwrap();
            additions.end(&request(tenant, number), Ok(()), now);
        }
        assert_eq!(additions.all.len(), RESULTS_MAX);
        assert!(additions.find(&request(1, 0), now).is_some());
    }

    #[actix_rt::test]
    async fn a_tenant_is_checked_while_the_checks_of_another_one_run_without_end() {
        let mut additions = Additions::new();
        let mut held = Vec::new();
        let [busy, quiet] = [1, 2].map(|tenant| additions.begin(&request(tenant, 0)).unwrap().1);
        for bytes in [SMALL_BYTES_MAX, SMALL_BYTES_MAX + 1] {
            for _ in 0..OPEN_OF_TENANT_MAX {
                let (release, blocked) = std::sync::mpsc::channel::<()>();
                busy.pool(bytes).queue(move || _ = blocked.recv()).unwrap();
                held.push(release);
            }
            assert_eq!(quiet.pool(bytes).run(|| 7).await, Ok(7));
        }
    }
}
