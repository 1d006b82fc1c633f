//! How tenants share the workers. A scheduler and workers run in simulated time, with more tenants
//! than slots and circuits of unequal cost. The tests measure what the workers do.

use crate::sim::fixtures::{circuit, circuit_id, new_task, tenant_name, worker_id};
use crate::sim::harness::check;
use proptest::collection::vec;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use uuid::Uuid;
use zkpnet_ledger::*;

const TERM: Term = Term(1);
/// A wait that the ledger does not shorten by a recall.
const SHORT_WAIT_MS: u64 = 100;
/// How often in a row the ledger recalls a task.
const RECALLS_MAX: usize = 2;
/// What a tenant may be ahead or behind when it joins: its credit, and a first estimate.
const HEAD_START_MS: u64 = 3_000;

/// How the attempts of a tenant end.
#[derive(Clone, Copy, Debug)]
enum Fate {
    Proved,
    Failed,
    Cancelled,
}

#[derive(Clone, Debug)]
struct Scenario {
    /// For each tenant, the time of an attempt and its end. Each has a circuit of its own.
    tenants: Vec<(u64, Fate)>,
    /// For each worker, its slots and how many proofs its memory allows at once. It holds twice as
    /// many leases as it has slots.
    workers: Vec<(u32, u32)>,
}

fn scenario() -> impl Strategy<Value = Scenario> {
    let fate =
        prop_oneof![4 => Just(Fate::Proved), 1 => Just(Fate::Failed), 1 => Just(Fate::Cancelled)];
    let unit_ms = prop_oneof![Just(20_u64), Just(1_000), Just(30_000)];
    let parts = (unit_ms, vec((1_u64..=20, fate), 5..9), vec((1_u32..3, any::<bool>()), 1..3));
    parts.prop_map(|(unit_ms, tenants, workers)| {
        // The leader cannot tell a wait of under a second from a report that is on its way.
        let worker = |(slots, is_small)| (slots, if is_small && unit_ms > 20 { 1 } else { slots });
        Scenario {
            tenants: tenants.into_iter().map(|(units, fate)| (units * unit_ms, fate)).collect(),
            workers: workers.into_iter().map(worker).collect(),
        }
    })
}

struct Simulation {
    scenario: Scenario,
    ledger: Ledger,
    fleet: Vec<FleetMember>,
    now: UnixMillis,
    commands: u64,
    /// So many tenants, counted from the first, always have a backlog.
    busy: usize,
    /// For each worker, the tasks that it holds and has not started, in their order.
    held: Vec<VecDeque<TaskId>>,
    /// The running proofs: their ends, tasks and workers.
    running: BTreeSet<(UnixMillis, TaskId, usize)>,
    /// The worker time of each tenant's ended attempts.
    used_ms: Vec<u64>,
}

impl Simulation {
    fn new(scenario: Scenario) -> Self {
        let tenants = scenario.tenants.len();
        let workers = scenario.workers.clone();
        let mut sim = Self {
            scenario,
            ledger: Ledger::default(),
            fleet: Vec::new(),
            now: UnixMillis(1_000_000),
            commands: 0,
            busy: 0,
            held: Vec::new(),
            running: BTreeSet::new(),
            used_ms: vec![0; tenants],
        };
        sim.apply(Command::RaiseRules { to: RulesVersion::NEWEST });
        for tenant in 0..tenants {
            if tenant > 0 {
                let name = tenant_name(tenant as u8);
                let quota = Quota::default();
                sim.apply(Command::AddTenant { name, quota, at: sim.now });
            }
            let own = Circuit { id: circuit_id(tenant as u8), ..circuit(0, 0) };
            sim.apply(Command::RegisterCircuit(Box::new(own)));
        }
        workers.into_iter().for_each(|(slots, _)| sim.add_worker(slots));
        sim
    }

    fn add_worker(&mut self, slots: u32) {
        let worker = worker_id(self.fleet.len() as u8);
        let incarnation = Incarnation(1);
        let circuits: Vec<CircuitId> =
            self.ledger.circuits().map(|circuit| circuit.id.clone()).collect();
        self.fleet.push(FleetMember {
            has_gpu: false,
            worker: worker.clone(),
            incarnation,
            slots,
            is_on_trial: false,
            pauses: Default::default(),
            held_keys: std::sync::Arc::new(circuits.iter().cloned().collect()),
            memory_bytes: u64::MAX,
        });
        self.held.push(VecDeque::new());
        let capacity = 2 * slots;
        let version = "1".into();
        let at = self.now;
        let session = 1;
        self.apply(Command::RegisterWorker {
            worker,
            incarnation,
            session,
            capacity,
            circuits,
            version,
            at,
        });
    }

    fn apply(&mut self, command: Command) {
        self.commands += 1;
        let at = LogPosition { term: TERM, index: LogIndex(self.commands) };
        let reply = self.ledger.apply(at, &command).reply;
        assert!(reply.is_ok(), "{command:?}: {reply:?}");
    }

    fn submit(&mut self, tenant: usize) -> TaskId {
        let id = TaskId(Uuid::from_u64_pair(self.commands, 0));
        self.apply(Command::Submit(vec![vec![NewTask {
            tenant: TenantId(tenant as u64),
            circuit: circuit_id(tenant as u8),
            options: TaskOptions { max_attempts: Some(1), ..TaskOptions::default() },
            ..new_task(id, 0, self.now)
        }]]));
        id
    }

    fn task(&self, id: TaskId) -> &Task {
        self.ledger.task(id).unwrap()
    }

    fn positions(&self) -> u64 {
        self.scenario.workers.iter().map(|(slots, _)| 2 * u64::from(*slots)).sum()
    }

    /// Lets the clients, the workers and the scheduler do all that they can do now.
    fn settle(&mut self) {
        for tenant in 0..self.busy {
            while self.ledger.usage(TenantId(tenant as u64)).open_tasks < self.positions() + 2 {
                self.submit(tenant);
            }
        }
        loop {
            (0..self.fleet.len()).for_each(|worker| self.start_proofs(worker));
            let at = self.now;
            let Plan { placements, recalls, .. } = self.ledger.plan(&self.fleet, at, 256);
            if placements.is_empty() && recalls.is_empty() {
                return;
            }
            for Recall { task, attempt } in recalls {
                self.apply(Command::RecallLease { term: TERM, task, attempt, at });
                self.held.iter_mut().for_each(|held| held.retain(|held| *held != task));
            }
            for Placement { task, attempt, worker, incarnation } in placements {
                let position =
                    self.fleet.iter().position(|member| member.worker == worker).unwrap();
                self.held[position].push_back(task);
                let term = TERM;
                self.apply(Command::GrantLease { term, task, attempt, worker, incarnation, at });
            }
        }
    }

    fn start_proofs(&mut self, position: usize) {
        let running = self.running.iter().filter(|(_, _, worker)| *worker == position).count();
        for _ in running..self.scenario.workers[position].1 as usize {
            let Some(task) = self.held[position].pop_front() else { return };
            let tenant = self.task(task).tenant;
            let attempt = self.task(task).latest_attempt;
            let worker = self.fleet[position].worker.clone();
            let at = self.now;
            self.apply(Command::StartAttempt { task, attempt, worker, at });
            self.running.insert((
                at.plus(self.scenario.tenants[tenant.0 as usize].0),
                task,
                position,
            ));
        }
    }

    /// Runs until so many more attempts have ended.
    fn run(&mut self, attempts: usize) {
        self.settle();
        for _ in 0..attempts {
            let (at, task, position) = self.running.pop_first().unwrap();
            self.now = at;
            let tenant = self.task(task).tenant;
            let attempt = self.task(task).latest_attempt;
            let (proving_ms, fate) = self.scenario.tenants[tenant.0 as usize];
            self.used_ms[tenant.0 as usize] += proving_ms;
            let worker = self.fleet[position].worker.clone();
            self.apply(match fate {
                Fate::Proved => {
                    let result = Box::new(ProvenResult {
                        proof: vec![1],
                        public_inputs: vec![Digest([0; 32])],
                        verifying_key: circuit(0, 0).verifying_key,
                        proving_ms,
                        verifying_ms: 0,
                    });
                    Command::CompleteTask { task, attempt, worker, result, at }
                }
                Fate::Failed => {
                    let cause = FailureCause::new(FailureKind::ProverError, "as planned");
                    Command::FailAttempt { task, attempt, worker, cause, at }
                }
                Fate::Cancelled => Command::CancelTask { tenant, task, at },
            });
            self.settle();
        }
    }

    /// Keeps so many tenants busy until each has ended an attempt, and for some attempts more.
    fn warm_up(&mut self, busy: usize, attempts: usize) {
        self.busy = busy;
        while self.used_ms[..busy].contains(&0) {
            self.run(1);
        }
        self.run(attempts);
    }

    /// How much more worker time one busy tenant has had than another.
    fn spread_ms(&self) -> u64 {
        let used = &self.used_ms[..self.busy];
        used.iter().max().unwrap() - used.iter().min().unwrap()
    }

    /// The time of the leases that wait for the next free slot, and can no longer be recalled.
    fn unrecallable_ms(&self) -> u64 {
        let (.., position) = *self.running.first().unwrap();
        let held = self.held[position].iter().map(|task| self.task(*task));
        let kept = held.filter(|task| task.attempts.len() > RECALLS_MAX);
        kept.map(|task| self.scenario.tenants[task.tenant.0 as usize].0).sum()
    }

    /// Submits a task at some time before the next proof ends. Returns how long after that end the
    /// task starts.
    fn delay_of_one_task(&mut self, tenant: usize, per_mille: u64) -> u64 {
        let (next_free, ..) = *self.running.first().unwrap();
        self.now = self.now.plus((next_free.0 - self.now.0) * per_mille / 1_000);
        let task = self.submit(tenant);
        loop {
            if let Some(at) = self.task(task).attempts.last().and_then(|attempt| attempt.started_at)
            {
                return at.0 - next_free.0;
            }
            self.run(1);
        }
    }
}

/// The last tenant joins late. It has earned nothing by that, and the others owe it nothing.
#[test]
#[ignore = "is slow"]
fn busy_tenants_get_equal_worker_time() {
    check("busy_tenants_get_equal_worker_time", 24, &scenario(), |scenario| {
        let longest_ms = scenario.tenants.iter().map(|(ms, _)| *ms).max().unwrap();
        let mut sim = Simulation::new(scenario);
        sim.warm_up(sim.used_ms.len() - 1, 300);
        sim.busy += 1;
        sim.used_ms.fill(0);
        // Only leases that workers hold at the two ends of the period can be missing or surplus.
        let spread_ms_max = (sim.positions() + 2) * longest_ms + HEAD_START_MS;
        for _ in 0..20 {
            sim.run(50);
            prop_assert!(sim.spread_ms() <= spread_ms_max, "{:?}", sim.used_ms);
        }
        Ok(())
    });
}

#[test]
fn proofs_of_milliseconds_and_of_minutes_get_equal_worker_time() {
    let tenants = vec![(120_000, Fate::Proved), (50, Fate::Proved)];
    let mut sim = Simulation::new(Scenario { tenants, workers: vec![(1, 1)] });
    sim.busy = 2;
    while sim.used_ms[0] < 4 * 120_000 {
        sim.run(1);
    }
    assert!(sim.spread_ms() <= 120_000 + HEAD_START_MS, "{:?}", sim.used_ms);
}

#[test]
fn a_quiet_tenants_task_gets_the_next_free_slot() {
    let strategy = (scenario(), [(0_usize..40, 0_u64..1_000), (0_usize..40, 0_u64..1_000)]);
    let name = "a_quiet_tenants_task_gets_the_next_free_slot";
    check(name, 100, &strategy, |(scenario, arrivals)| {
        let mut sim = Simulation::new(scenario);
        let busy = sim.used_ms.len() - arrivals.len();
        sim.warm_up(busy, 20);
        for (quiet, (attempts, per_mille)) in (busy..).zip(arrivals) {
            sim.run(attempts);
            let delay_ms_max = SHORT_WAIT_MS + sim.unrecallable_ms();
            let delay_ms = sim.delay_of_one_task(quiet, per_mille);
            prop_assert!(delay_ms <= delay_ms_max, "it started {} ms late", delay_ms);
            // The length of this proof is not known, and so neither is the next free slot.
            while sim.used_ms[quiet] == 0 {
                sim.run(1);
            }
        }
        Ok(())
    });
}

#[test]
#[ignore = "is slow"]
fn two_hundred_tenants_share_two_slots() {
    let tenants = (0..=200).map(|tenant| (1_000 * (1 + tenant % 3), Fate::Proved)).collect();
    let mut sim = Simulation::new(Scenario { tenants, workers: vec![(1, 1); 2] });
    sim.warm_up(200, 300);
    assert!(sim.spread_ms() <= 3_000, "{:?}", sim.used_ms);
    assert_eq!(sim.delay_of_one_task(200, 500), 0);
}

#[test]
fn the_outlook_has_the_order_of_the_scheduler() {
    let name = "the_outlook_has_the_order_of_the_scheduler";
    check(name, 24, &(scenario(), 0_usize..60), |(scenario, attempts)| {
        let mut sim = Simulation::new(scenario);
        sim.warm_up(sim.used_ms.len() - 1, attempts);
        sim.submit(sim.busy);
        sim.add_worker(512);
        let placements = sim.ledger.place(&sim.fleet, sim.now, usize::MAX);
        prop_assert_eq!(placements.len() as u64, sim.ledger.count(TaskStatus::Pending));
        // The forecast must also hold if each lease is granted before the next one is chosen.
        let ahead = |task| sim.ledger.forecast(sim.task(task), sim.now, None, 1, &[]).tasks_ahead;
        let forecast: BTreeMap<Option<u64>, TaskId> =
            placements.iter().map(|placement| (ahead(placement.task), placement.task)).collect();
        for (number, placement) in (0..).zip(placements) {
            prop_assert_eq!(forecast.get(&Some(number)), Some(&placement.task));
            let Placement { task, attempt, worker, incarnation } =
                sim.ledger.place(&sim.fleet, sim.now, 1).remove(0);
            prop_assert_eq!(task, placement.task);
            let term = TERM;
            let at = sim.now;
            sim.apply(Command::GrantLease { term, task, attempt, worker, incarnation, at });
        }
        Ok(())
    });
}
