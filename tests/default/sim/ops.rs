//! What may happen in a simulated history.
//!
//! An [`Op`] refers to things relatively ("the third open task", "one attempt too many"). It
//! becomes a command only when it is executed. So a history still makes sense after proptest has
//! removed steps from it.

use proptest::collection::vec;
use proptest::prelude::*;
use zkpnet_ledger::{FailureKind, Policy, Priority, Quota};

/// The numbers of workers, circuits, tenants and API keys in a history. The first tenant is that of
/// the operators. The others can submit tasks before they are added.
pub(crate) const WORKERS: u8 = 3;
pub(crate) const CIRCUITS: u8 = 3;
pub(crate) const TENANTS: u8 = 3;
const KEYS: u8 = 4;
/// The number of logins with one API key.
pub(crate) const LOGINS: u8 = 3;

#[derive(Clone, Debug)]
pub(crate) struct Step {
    pub(crate) op: Op,
    pub(crate) route: Route,
}

/// What happens to the command that a step proposes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Route {
    /// It is appended to the log now.
    Direct,
    /// It is in flight, and is appended to the log later or never.
    Held,
    /// It is appended to the log twice in a row.
    Twice,
}

#[derive(Clone, Debug)]
pub(crate) enum Op {
    Submit(Submission),
    Cancel {
        task: TaskPick,
        tenant: u8,
    },
    RegisterWorker {
        worker: u8,
        life: Life,
        session: u8,
        capacity: u8,
        circuits: u8,
    },
    DrainWorker {
        worker: u8,
        life: Life,
    },
    LoseWorker {
        worker: u8,
        life: Life,
    },
    Host {
        limit: u8,
        held_keys: u8,
    },
    Grant {
        task: TaskPick,
        attempt: AttemptPick,
        worker: u8,
        life: Life,
    },
    Start {
        task: TaskPick,
        attempt: AttemptPick,
        worker: WorkerPick,
    },
    Complete {
        task: TaskPick,
        attempt: AttemptPick,
        worker: WorkerPick,
        result: ResultPick,
    },
    Fail {
        task: TaskPick,
        attempt: AttemptPick,
        worker: WorkerPick,
        kind: FailureKind,
        /// Whether the leader lets the worker's verdict stand alone.
        is_alone: bool,
    },
    Return {
        task: TaskPick,
        attempt: AttemptPick,
        worker: WorkerPick,
    },
    Expire {
        task: TaskPick,
        attempt: AttemptPick,
    },
    /// Takes back a lease, whether another tenant needs the worker or not.
    Recall {
        task: TaskPick,
        attempt: AttemptPick,
    },
    AddTenant {
        name: u8,
        quota: Quota,
    },
    SetQuota {
        tenant: u8,
        quota: Quota,
    },
    AddKey {
        key: u8,
        tenant: u8,
        lives_ms: Option<u64>,
    },
    EndKey {
        key: u8,
        tenant: u8,
        /// `None` revokes the key.
        after_ms: Option<u64>,
    },
    UseKey {
        key: u8,
    },
    DeleteTenant {
        tenant: u8,
        cancel_tasks: bool,
    },
    SignOut {
        key: u8,
        login: u8,
    },
    AdvanceClock,
    SetPolicy(Policy),
    RegisterCircuit {
        circuit: u8,
        key: u8,
    },
    ReplaceKey {
        circuit: u8,
        key: u8,
        is_stale: bool,
    },
    Reseal {
        task: TaskPick,
        input_bytes: u8,
    },
    Clock(ClockMove),
    /// The ledger's clock turns out to be this far ahead.
    SetClockBack {
        by_ms: u64,
    },
    ElectLeader {
        skew_ms: i64,
    },
    Redeliver {
        command: u16,
    },
    DeliverHeld {
        command: u16,
    },
    Restart {
        replica: u8,
        shuffle: u64,
    },
    InstallSnapshot {
        from: u8,
        to: u8,
        shuffle: u64,
    },
    /// Clients read some of the tasks, in whatever state these are.
    Read {
        every: usize,
    },
    Pause,
    Resume {
        by_snapshot: bool,
    },
}

#[derive(Clone, Debug)]
pub(crate) struct Submission {
    /// `None` for a new id, otherwise one that was used before.
    pub(crate) known_id: Option<u16>,
    /// Equal requests have equal fingerprints, circuits and inputs.
    pub(crate) request: u8,
    pub(crate) tenant: u8,
    pub(crate) key: Option<u8>,
    pub(crate) priority: Priority,
    pub(crate) deadline_ms: Option<u64>,
    pub(crate) max_attempts: Option<u32>,
    pub(crate) input_bytes: u8,
    pub(crate) defect: Option<Defect>,
}

/// Flaws that the API refuses before the ledger sees them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Defect {
    NoPublicInputs,
    TooManyPublicInputs,
    NoInput,
    ZeroAttempts,
    TooManyAttempts,
    ZeroDeadline,
    LongSummary,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum TaskPick {
    /// One of the open tasks.
    Open(u16),
    /// One of the leased tasks.
    Leased(u16),
    /// One of all tasks that ever existed, including forgotten ones.
    Any(u16),
    Unknown,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum AttemptPick {
    /// The latest attempt. For a grant, the next one.
    Fitting,
    Earlier(u8),
    Later(u8),
    Zero,
    Largest,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum WorkerPick {
    /// The worker that was granted this attempt.
    Holder,
    Named(u8),
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Life {
    /// The recorded incarnation. For a registration, the next one.
    Fitting,
    Earlier,
    Later,
    Largest,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum ResultPick {
    Valid,
    OtherKey,
    OtherInputs,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum ClockMove {
    Forward(u64),
    Back(u64),
    ToTheEnd,
}

pub(crate) fn history(steps: std::ops::Range<usize>) -> impl Strategy<Value = Vec<Step>> {
    vec((op(), route()).prop_map(|(op, route)| Step { op, route }), steps)
}

fn route() -> impl Strategy<Value = Route> {
    prop_oneof![12 => Just(Route::Direct), 1 => Just(Route::Held), 1 => Just(Route::Twice)]
}

fn op() -> impl Strategy<Value = Op> {
    prop_oneof![
        16 => submission().prop_map(Op::Submit),
        3 => (task(), 0..TENANTS).prop_map(|(task, tenant)| Op::Cancel { task, tenant }),
        6 => (0..WORKERS, life(), 0_u8..3, 0_u8..4, any::<u8>()).prop_map(
            |(worker, life, session, capacity, circuits)| {
                Op::RegisterWorker { worker, life, session, capacity, circuits }
            }
        ),
        1 => (0..WORKERS, life()).prop_map(|(worker, life)| Op::DrainWorker { worker, life }),
        2 => (0..WORKERS, life()).prop_map(|(worker, life)| Op::LoseWorker { worker, life }),
        10 => (1_u8..5, any::<u8>()).prop_map(|(limit, held_keys)| Op::Host { limit, held_keys }),
        5 => (task(), attempt(), 0..WORKERS, life())
            .prop_map(|(task, attempt, worker, life)| Op::Grant { task, attempt, worker, life }),
        4 => (task(), attempt(), holder())
            .prop_map(|(task, attempt, worker)| Op::Start { task, attempt, worker }),
        8 => (task(), attempt(), holder(), result())
            .prop_map(|(task, attempt, worker, result)| Op::Complete {
                task,
                attempt,
                worker,
                result,
            }),
        7 => (task(), attempt(), holder(), failure(), proptest::bool::weighted(0.15))
            .prop_map(|(task, attempt, worker, kind, is_alone)| {
                Op::Fail { task, attempt, worker, kind, is_alone }
            }),
        4 => (task(), attempt(), holder())
            .prop_map(|(task, attempt, worker)| Op::Return { task, attempt, worker }),
        4 => (task(), attempt()).prop_map(|(task, attempt)| Op::Expire { task, attempt }),
        4 => (task(), attempt()).prop_map(|(task, attempt)| Op::Recall { task, attempt }),
        3 => (0..4_u8, quota()).prop_map(|(name, quota)| Op::AddTenant { name, quota }),
        2 => (0..TENANTS, quota()).prop_map(|(tenant, quota)| Op::SetQuota { tenant, quota }),
        2 => (0..KEYS, 0..TENANTS, prop::option::of(0_u64..60_000))
            .prop_map(|(key, tenant, lives_ms)| Op::AddKey { key, tenant, lives_ms }),
        2 => (0..KEYS, 0..TENANTS, prop::option::of(0_u64..60_000))
            .prop_map(|(key, tenant, after_ms)| Op::EndKey { key, tenant, after_ms }),
        1 => (0..KEYS).prop_map(|key| Op::UseKey { key }),
        1 => (0..=TENANTS, any::<bool>())
            .prop_map(|(tenant, cancel_tasks)| Op::DeleteTenant { tenant, cancel_tasks }),
        1 => (0..KEYS, 0..LOGINS).prop_map(|(key, login)| Op::SignOut { key, login }),
        6 => Just(Op::AdvanceClock),
        2 => policy().prop_map(Op::SetPolicy),
        2 => (0..CIRCUITS, 0_u8..4)
            .prop_map(|(circuit, key)| Op::RegisterCircuit { circuit, key: key / 3 }),
        2 => (0..CIRCUITS, 0_u8..8, prop::bool::weighted(0.1))
            .prop_map(|(circuit, key, is_stale)| Op::ReplaceKey { circuit, key, is_stale }),
        1 => (task(), 0_u8..60).prop_map(|(task, input_bytes)| Op::Reseal { task, input_bytes }),
        12 => clock().prop_map(Op::Clock),
        2 => prop_oneof![0_u64..60_000, any::<u64>().prop_map(|far| far >> 8)]
            .prop_map(|by_ms| Op::SetClockBack { by_ms }),
        2 => (-60_000_i64..60_000).prop_map(|skew_ms| Op::ElectLeader { skew_ms }),
        5 => any::<u16>().prop_map(|command| Op::Redeliver { command }),
        3 => any::<u16>().prop_map(|command| Op::DeliverHeld { command }),
        1 => (0_u8..3, any::<u64>())
            .prop_map(|(replica, shuffle)| Op::Restart { replica, shuffle }),
        1 => (0_u8..2, 0_u8..3, any::<u64>())
            .prop_map(|(from, to, shuffle)| Op::InstallSnapshot { from, to, shuffle }),
        6 => (1_usize..3).prop_map(|every| Op::Read { every }),
        1 => Just(Op::Pause),
        2 => any::<bool>().prop_map(|by_snapshot| Op::Resume { by_snapshot }),
    ]
}

fn submission() -> impl Strategy<Value = Submission> {
    let identity = (
        prop::option::weighted(0.06, any::<u16>()),
        0_u8..6,
        0..TENANTS,
        prop::option::of(0_u8..5),
    );
    let terms = (
        prop_oneof![Just(Priority::Low), Just(Priority::Normal), Just(Priority::High)],
        prop::option::weighted(0.3, prop_oneof![20 => 1_u64..30_000, 1 => Just(u64::MAX)]),
        prop::option::of(1_u32..=Policy::MAX_ATTEMPTS_LIMIT),
        1_u8..60,
        prop::option::weighted(0.04, defect()),
    );
    (identity, terms).prop_map(|((known_id, request, tenant, key), terms)| {
        let (priority, deadline_ms, max_attempts, input_bytes, defect) = terms;
        Submission {
            known_id,
            request,
            tenant,
            key,
            priority,
            deadline_ms,
            max_attempts,
            input_bytes,
            defect,
        }
    })
}

fn defect() -> impl Strategy<Value = Defect> {
    prop::sample::select(vec![
        Defect::NoPublicInputs,
        Defect::TooManyPublicInputs,
        Defect::NoInput,
        Defect::ZeroAttempts,
        Defect::TooManyAttempts,
        Defect::ZeroDeadline,
        Defect::LongSummary,
    ])
}

fn task() -> impl Strategy<Value = TaskPick> {
    prop_oneof![
        10 => any::<u16>().prop_map(TaskPick::Open),
        20 => any::<u16>().prop_map(TaskPick::Leased),
        6 => any::<u16>().prop_map(TaskPick::Any),
        1 => Just(TaskPick::Unknown),
    ]
}

fn attempt() -> impl Strategy<Value = AttemptPick> {
    prop_oneof![
        16 => Just(AttemptPick::Fitting),
        4 => (1_u8..6).prop_map(AttemptPick::Earlier),
        1 => (1_u8..3).prop_map(AttemptPick::Later),
        1 => Just(AttemptPick::Zero),
        1 => Just(AttemptPick::Largest),
    ]
}

fn holder() -> impl Strategy<Value = WorkerPick> {
    prop_oneof![12 => Just(WorkerPick::Holder), 1 => (0..=WORKERS).prop_map(WorkerPick::Named)]
}

fn life() -> impl Strategy<Value = Life> {
    prop_oneof![
        16 => Just(Life::Fitting),
        2 => Just(Life::Earlier),
        1 => Just(Life::Later),
        1 => Just(Life::Largest)
    ]
}

fn result() -> impl Strategy<Value = ResultPick> {
    prop_oneof![
        8 => Just(ResultPick::Valid),
        1 => Just(ResultPick::OtherKey),
        1 => Just(ResultPick::OtherInputs),
    ]
}

fn failure() -> impl Strategy<Value = FailureKind> {
    prop_oneof![
        6 => Just(FailureKind::ProverError),
        2 => Just(FailureKind::InvalidProof),
        2 => Just(FailureKind::WitnessUnsatisfied),
        2 => Just(FailureKind::CircuitUnusable),
        1 => Just(FailureKind::FileUnavailable),
        1 => Just(FailureKind::InputUnreadable),
    ]
}

fn clock() -> impl Strategy<Value = ClockMove> {
    prop_oneof![
        60 => (0_u64..3_000).prop_map(ClockMove::Forward),
        20 => (0_u64..40_000).prop_map(ClockMove::Forward),
        6 => (0_u64..30_000).prop_map(ClockMove::Back),
        2 => any::<u64>().prop_map(|far| ClockMove::Forward(far >> 8)),
        1 => Just(ClockMove::ToTheEnd),
    ]
}

fn quota() -> impl Strategy<Value = Quota> {
    let limit = |end: u64| prop::option::weighted(0.4, 0..end);
    (limit(8), limit(4), limit(300)).prop_map(|(open_tasks_max, running_tasks_max, bytes)| Quota {
        open_tasks_max,
        running_tasks_max,
        // The leader counts submissions, and not the ledger.
        submissions_per_minute_max: None,
        stored_bytes_max: bytes,
    })
}

/// Narrow limits, so that a short history reaches them. A few policies are invalid and must be
/// refused.
pub(crate) fn policy() -> impl Strategy<Value = Policy> {
    let limits = (
        prop_oneof![20 => 1_u32..=16, 1 => Just(0), 1 => Just(17), 1 => Just(u32::MAX)],
        0_u64..12,
        prop_oneof![6 => 200_u64..1_000, 1 => 0_u64..100],
        prop_oneof![6 => 10_u64..40, 1 => 0_u64..10],
    );
    let times = (0_u64..1_000, 0_u64..6_000, 0_u64..60_000, 0_u64..200_000);
    (limits, times).prop_map(
        |((max_attempts_default, retention_count, open_input_bytes_max, open_tasks_max), times)| {
            Policy {
                max_attempts_default,
                retry_backoff_base_ms: times.0,
                retry_backoff_max_ms: times.1,
                open_tasks_max,
                open_input_bytes_max,
                retention_min_ms: times.2,
                retention_age_ms: times.3,
                retention_count,
            }
        },
    )
}
