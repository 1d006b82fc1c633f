//! A cluster as an operator runs it: coordinators, workers and a gateway, each a process on a host
//! of its own.

use super::client::Client;
use super::configs::Configs;
use super::database::Database;
use super::disk::SmallDisk;
use super::lab::{Lab, run};
use super::load::Book;
use super::process::Process;
use super::shim::{self, Loss, Machine, Setting};
use super::statements::Kind;
use super::{bucket, poll_for, poll_until, programs, rounds};
use rand_core::Rng;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use zkpnet_test_support::programs::Programs;
use zkpnet_test_support::s3::S3Server;

/// One cluster at a time. Several would compete for the processor, and then lose their leaders.
pub(crate) static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

/// What a cluster consists of.
pub(crate) struct Plan {
    pub(crate) coordinators: usize,
    pub(crate) workers: usize,
    /// How long a worker may be silent before it loses its leases.
    pub(crate) lease: &'static str,
    /// Variables for every coordinator. In a value, `{host}` stands for its name, and `{folder}`
    /// for the cluster's folder.
    pub(crate) coordinator_variables: Vec<(&'static str, String)>,
    /// Whether the test can break the disks and clocks of the coordinators: see
    /// [`Cluster::machine`].
    pub(crate) has_machines: bool,
    /// The same for the workers. It needs `has_machines`.
    pub(crate) has_worker_machines: bool,
    /// Whether the cluster archives to a PostgreSQL.
    pub(crate) is_archived: bool,
    /// Whether the cluster keeps its files in a bucket, and its workers prove with programs.
    pub(crate) has_extras: bool,
    /// Whether some tasks are of the Merkle circuit.
    pub(crate) has_merkle: bool,
    /// The size of a separate disk for PostgreSQL.
    pub(crate) database_disk_mebibytes: Option<u32>,
}

impl Default for Plan {
    fn default() -> Self {
        Self {
            coordinators: 3,
            workers: 1,
            lease: "10s",
            coordinator_variables: Vec::new(),
            has_machines: false,
            has_worker_machines: false,
            is_archived: std::env::var_os("ZKPNET_SCENARIO_ARCHIVE")
                .is_some_and(|value| value == "1"),
            has_extras: std::env::var_os("ZKPNET_SCENARIO_EXTRAS")
                .is_some_and(|value| value == "1"),
            has_merkle: true,
            database_disk_mebibytes: None,
        }
    }
}

impl Plan {
    /// For clients that submit very fast. With the archive's retention, the ledger would drop their
    /// keys before they repeat them.
    pub(crate) fn for_many_tasks() -> Self {
        let kept = ("ZKPNET_TASKS__RETENTION_COUNT", "100000".to_owned());
        Self { coordinator_variables: vec![kept], ..Self::default() }
    }

    /// For faults that touch neither files nor running proofs. Only a long run has Merkle tasks,
    /// because making and checking their key takes a sixth of a short scenario's CPU time.
    pub(crate) fn light() -> Self {
        Self { has_merkle: rounds(false, true), ..Self::default() }
    }

    /// Health and healing wait for seconds, and not for minutes.
    pub(crate) fn impatient() -> Self {
        let wait = ("ZKPNET_CLUSTER__WORKER_WAIT", "4s".to_owned());
        let mut plan = Self { lease: "2s", has_merkle: false, ..Self::for_many_tasks() };
        plan.coordinator_variables.push(wait);
        plan
    }

    pub(crate) fn archived() -> Self {
        Self { is_archived: true, ..Self::light() }
    }
}

/// What a coordinator reports about itself and its leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct View {
    pub(crate) is_leader: bool,
    pub(crate) term: u64,
    /// The leader's name, if the coordinator knows one.
    pub(crate) leader: Option<String>,
    pub(crate) applied: u64,
}

/// A running cluster, taken down when dropped. If the test fails, its folder is kept, with the
/// logs.
pub(crate) struct Cluster {
    processes: BTreeMap<String, Process>,
    /// Must end before its network and its folder are removed.
    pub(crate) database: Option<Database>,
    pub(crate) bucket: Option<S3Server>,
    /// Those of all workers.
    pub(crate) programs: Option<Programs>,
    variables: Vec<(&'static str, String)>,
    pub(crate) lab: Lab,
    pub(crate) coordinators: Vec<String>,
    founders: Vec<String>,
    lease: &'static str,
    /// Separate disks that a scenario gave to hosts. They are unmounted after the processes have
    /// ended.
    pub(crate) disks: BTreeMap<String, SmallDisk>,
    folder: Option<tempfile::TempDir>,
    /// What the cluster's clients did.
    pub(crate) book: Book,
    _turn: MutexGuard<'static, ()>,
}

impl Cluster {
    /// Starts the cluster, adds the circuits of the load, and proves a first task of each kind.
    pub(crate) fn start(plan: &Plan) -> Self {
        Self::start_prepared(plan, |_| {})
    }

    /// The same. `prepare` may change the new files before any process starts.
    pub(crate) fn start_prepared(plan: &Plan, prepare: impl FnOnce(&mut Self)) -> Self {
        let cluster = Self::launch(plan, prepare);
        cluster.add_circuits();
        for kind in Kind::ALL.into_iter().filter(|kind| cluster.book.has(*kind)) {
            cluster.prove_one_of("first", kind);
        }
        cluster
    }

    /// Starts the processes and waits for a leader. The cluster has no user's circuit yet.
    pub(crate) fn launch(plan: &Plan, prepare: impl FnOnce(&mut Self)) -> Self {
        let turn = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
        let names = |role: &str, count: usize| {
            (1..=count).map(|n| format!("{role}-{n}")).collect::<Vec<_>>()
        };
        let coordinators = names("coordinator", plan.coordinators);
        let workers = names("worker", plan.workers);
        // The simulated faults need a real disk, but /tmp is in memory on some systems.
        let folder =
            if plan.has_machines { tempfile::tempdir_in("/var/tmp") } else { tempfile::tempdir() };
        let folder = folder.unwrap();
        let mut cluster = Self {
            processes: BTreeMap::new(),
            database: None,
            bucket: None,
            programs: None,
            variables: Vec::new(),
            lab: Lab::new(),
            founders: coordinators.clone(),
            coordinators,
            lease: plan.lease,
            disks: BTreeMap::new(),
            folder: Some(folder),
            book: Book::new(plan),
            _turn: turn,
        };
        std::fs::create_dir(cluster.folder().join("logs")).unwrap();
        cluster.configs().write_data_key();
        if plan.is_archived {
            let folder = cluster.folder().join("postgres");
            let database = Database::start(&mut cluster.lab, &folder, plan.database_disk_mebibytes);
            cluster.database = Some(database);
        }
        cluster.bucket = plan.has_extras.then(|| bucket::start(&mut cluster.lab));
        cluster.programs =
            plan.has_extras.then(|| programs::install(&cluster.folder().join("programs")));
        cluster.variables = cluster.variables_of_later();
        // After the servers' variables, so that a scenario can override them.
        cluster.variables.extend(plan.coordinator_variables.clone());
        if plan.has_machines {
            shim::build(cluster.folder());
            cluster.variables.extend(shim::variables());
            // The library looks for its settings file when the process starts.
            cluster.coordinators.iter().for_each(|host| drop(cluster.machine(host)));
        }
        for host in cluster.coordinators.clone() {
            let config = cluster.configs().founder(&host);
            cluster.add("coordinator", &host, &config, &cluster.variables.clone());
        }
        for host in &workers {
            let config = cluster.configs().worker(host);
            let variables = plan.has_worker_machines.then(|| {
                drop(cluster.machine(host));
                shim::variables()
            });
            cluster.add("worker", host, &config, &variables.unwrap_or_default());
        }
        let config = cluster.configs().gateway("gateway", &cluster.coordinators);
        cluster.add("gateway", "gateway", &config, &[]);
        prepare(&mut cluster);
        let hosts: Vec<String> = cluster.processes.keys().cloned().collect();
        hosts.iter().for_each(|host| cluster.start_host(host));
        cluster.leader();
        assert_eq!(cluster.fallen(), Vec::<String>::new(), "processes that ended at start");
        cluster
    }

    /// Adds the circuits of the load through the gateway, and waits for their keys.
    pub(crate) fn add_circuits(&self) {
        let client = self.client("gateway", Duration::from_secs(40));
        for circuit in Kind::ALL.into_iter().filter_map(Kind::circuit) {
            poll_until(&format!("{circuit:?} to be added"), || circuit.try_add(&client));
        }
    }

    fn add(&mut self, role: &str, host: &str, config: &Path, variables: &[(&str, String)]) {
        self.lab.add_host(host);
        let log = self.log(host);
        let folder = self.folder().display().to_string();
        let variables = variables.iter().map(|(name, value)| {
            ((*name).to_owned(), value.replace("{host}", host).replace("{folder}", &folder))
        });
        let mut process = Process::new(role, config, &log, variables.collect());
        if role != "gateway" && !self.book.has(Kind::Merkle) {
            process.set_variable("ZKPNET_PROVER__PRELOAD", "");
        }
        self.processes.insert(host.to_owned(), process);
    }

    /// Adds and starts a coordinator that asks the others for admission.
    pub(crate) fn join_coordinator(&mut self, host: &str) {
        let config = self.configs().joiner(host);
        self.add("coordinator", host, &config, &self.variables_of_later());
        self.coordinators.push(host.to_owned());
        self.start_host(host);
    }

    /// Kills a host's process, and gives the host an empty disk.
    pub(crate) fn lose_disk(&mut self, host: &str) {
        self.kill(host);
        self.disks.remove(host);
        self.machine(host).forget_writes();
        std::fs::remove_dir_all(self.data(host)).unwrap();
        std::fs::create_dir(self.data(host)).unwrap();
    }

    /// Starts a coordinator that has lost its disk. It asks the others for admission, so the member
    /// that it was must have been removed.
    pub(crate) fn rejoin(&mut self, host: &str) {
        self.configs().joiner(host);
        self.start_host(host);
    }

    /// Variables for a coordinator that is added later: those for the archive and the bucket, but
    /// none of the plan's.
    fn variables_of_later(&self) -> Vec<(&'static str, String)> {
        let of_database = self.database.iter().flat_map(|_| Database::variables());
        of_database.chain(self.bucket.iter().flat_map(bucket::variables)).collect()
    }

    /// Adds and starts a coordinator that waits until an operator adds it.
    pub(crate) fn wait_coordinator(&mut self, host: &str) {
        let config = self.configs().waiter(host);
        self.add("coordinator", host, &config, &self.variables_of_later());
        self.coordinators.push(host.to_owned());
        self.start_host(host);
    }

    /// Starts a copy of a running coordinator's data on a host of its own, as with a cloned virtual
    /// machine. Returns the name of that host.
    pub(crate) fn start_copy(&mut self, host: &str) -> String {
        let copy = format!("twin-of-{host}");
        let from = self.data(host);
        let to = self.data(&copy);
        // Removes an earlier copy.
        let _ = std::fs::remove_dir_all(&to);
        // The original must not write during the copy.
        self.process(host).signal("STOP");
        run("cp", &["-a", &from.display().to_string(), &to.display().to_string()]);
        self.process(host).signal("CONT");
        let text = std::fs::read_to_string(self.folder().join(format!("{host}.yaml"))).unwrap();
        let config = self.folder().join(format!("{copy}.yaml"));
        std::fs::write(
            &config,
            text.replace(&from.display().to_string(), &to.display().to_string()),
        )
        .unwrap();
        if !self.processes.contains_key(&copy) {
            self.add("coordinator", &copy, &config, &self.variables_of_later());
        }
        self.start_host(&copy);
        copy
    }

    pub(crate) fn database(&mut self) -> &mut Database {
        self.database.as_mut().expect("a plan with an archive")
    }

    pub(crate) fn bucket(&mut self) -> &mut S3Server {
        self.bucket.as_mut().expect("a plan with extras")
    }

    /// The disk and the clock of a coordinator. Needs a plan with `has_machines`.
    pub(crate) fn machine(&self, host: &str) -> Machine {
        Machine::of(self.folder(), host)
    }

    /// The folder with configurations, data and logs.
    pub(crate) fn folder(&self) -> &Path {
        self.folder.as_ref().unwrap().path()
    }

    pub(crate) fn data(&self, host: &str) -> PathBuf {
        self.configs().data(host)
    }

    pub(crate) fn configs(&self) -> Configs<'_> {
        Configs {
            folder: self.folder(),
            founders: &self.founders,
            lease: self.lease,
            programs: self.programs.as_ref().map(Programs::yaml),
        }
    }

    fn log(&self, host: &str) -> PathBuf {
        self.folder().join("logs").join(format!("{host}.log"))
    }

    /// Starts a host's process, for the first time or again.
    pub(crate) fn start_host(&mut self, host: &str) {
        let process = self.processes.get_mut(host).unwrap();
        process.start(&self.lab, host);
    }

    pub(crate) fn process(&mut self, host: &str) -> &mut Process {
        self.processes.get_mut(host).unwrap()
    }

    /// Sends SIGKILL.
    pub(crate) fn kill(&mut self, host: &str) {
        self.process(host).kill();
    }

    /// Cuts the power of coordinators, preferably while they wait for their disks. Needs a plan
    /// with `has_machines`.
    pub(crate) fn lose_power(&mut self, hosts: &[String], rng: &mut impl Rng) -> Loss {
        hosts.iter().for_each(|host| self.machine(host).set(Setting::FsyncMillis, 50));
        std::thread::sleep(Duration::from_millis(60));
        hosts.iter().for_each(|host| self.kill(host));
        let mut all = Loss::default();
        for host in hosts {
            let machine = self.machine(host);
            machine.set(Setting::FsyncMillis, 0);
            let loss = machine.lose_power(rng);
            (all.pages, all.renames) = (all.pages + loss.pages, all.renames + loss.renames);
        }
        all
    }

    /// Cuts a host off from these others.
    pub(crate) fn cut(&self, host: &str, others: &[String]) {
        others.iter().filter(|other| *other != host).for_each(|other| self.lab.cut(host, other));
    }

    /// Undoes [`cut`](Self::cut).
    pub(crate) fn heal(&self, host: &str, others: &[String]) {
        others.iter().filter(|other| *other != host).for_each(|other| self.lab.heal(host, other));
    }

    /// All coordinators except `host`.
    pub(crate) fn others(&self, host: &str) -> Vec<String> {
        self.coordinators.iter().filter(|other| *other != host).cloned().collect()
    }

    /// The address of a host's API.
    pub(crate) fn api(&self, host: &str) -> String {
        let port = match host {
            "gateway" => 8080,
            _ if host.starts_with("worker") => 8070,
            _ => 8090,
        };
        format!("{}:{port}", self.lab.address(host))
    }

    /// The addresses of all coordinators' APIs.
    pub(crate) fn apis(&self) -> Vec<String> {
        self.coordinators.iter().map(|host| self.api(host)).collect()
    }

    /// The tasks that a worker has leased, according to the leader.
    pub(crate) fn held_by(&self, worker: &str) -> Vec<String> {
        let client = self.client(&self.leader(), Duration::from_secs(5));
        let mut held = Vec::new();
        for status in ["assigned", "in_progress"] {
            let page = client.get(&format!("/api/v1/tasks?limit=500&status={status}")).unwrap();
            let tasks = page.body["tasks"].as_array().unwrap_or_else(|| panic!("{page:?}"));
            let of_worker = tasks.iter().filter(|task| task["worker_id"] == worker);
            held.extend(of_worker.map(|task| task["task_id"].as_str().unwrap().to_owned()));
        }
        held
    }

    /// Freezes a worker's process (SIGSTOP) while it holds a lease, and returns the leased task.
    pub(crate) fn freeze_at_work(&mut self, worker: &str) -> String {
        poll_until(&format!("{worker} to be caught at work"), || {
            if self.held_by(worker).is_empty() {
                return None;
            }
            self.process(worker).signal("STOP");
            // If two looks in a row agree, no report is in flight any more.
            let first = self.held_by(worker);
            let second = self.held_by(worker);
            if let Some(task) = first.iter().find(|task| second.contains(task)) {
                return Some(task.clone());
            }
            self.process(worker).signal("CONT");
            None
        })
    }

    /// A client for this host. Each of its requests fails after `limit`.
    pub(crate) fn client(&self, host: &str, limit: Duration) -> Client {
        Client::new(&self.api(host), limit)
    }

    /// What a coordinator reports now. `None` if it does not answer.
    pub(crate) fn view(&self, host: &str) -> Option<View> {
        let health = self.client(host, Duration::from_secs(1)).get("/health").ok()?.body;
        let raft = &health["raft"];
        let leader = raft["leader_address"]
            .as_str()
            .map(|address| address.split(':').next().unwrap().to_owned());
        Some(View {
            is_leader: raft["is_leader"].as_bool()?,
            term: raft["term"].as_u64()?,
            leader,
            applied: raft["applied_index"].as_u64()?,
        })
    }

    /// Waits until a majority agrees on one leader, and returns its name.
    pub(crate) fn leader(&self) -> String {
        poll_until("a leader that a majority knows", || self.leader_now(&self.coordinators.clone()))
    }

    /// Waits until all of these coordinators agree on the leader.
    pub(crate) fn leader_among(&self, hosts: &[String]) -> String {
        poll_until("a leader that they all know", || {
            let leader = self.leader_now(hosts)?;
            let agree = hosts.iter().all(|host| {
                self.view(host).is_some_and(|view| view.leader.as_ref() == Some(&leader))
            });
            agree.then_some(leader)
        })
    }

    /// The coordinator that leads now, if a majority confirms it.
    pub(crate) fn leader_now(&self, hosts: &[String]) -> Option<String> {
        let views: Vec<(&String, View)> =
            hosts.iter().filter_map(|host| Some((host, self.view(host)?))).collect();
        let (leader, told) =
            views.iter().filter(|(_, view)| view.is_leader).max_by_key(|(_, view)| view.term)?;
        let followed = views
            .iter()
            .filter(|(_, view)| view.term == told.term && view.leader.as_ref() == Some(*leader));
        (followed.count() * 2 > self.founders.len()).then(|| (*leader).clone())
    }

    /// Waits until the coordinator has applied everything that is committed by now.
    pub(crate) fn caught_up(&self, host: &str) {
        let target = poll_until("an applied index", || Some(self.view(&self.leader())?.applied));
        poll_until(&format!("{host} to catch up to {target}"), || {
            (self.view(host)?.applied >= target).then_some(())
        });
    }

    /// Submits a task through the gateway until it is acknowledged, and returns its id.
    pub(crate) fn submit_one(&self, name: &str, kind: Kind) -> String {
        let client = self.client("gateway", Duration::from_secs(40));
        let number = self.book.new_number_of(kind);
        let key = format!("{name}-{number}");
        poll_until("a submission to be taken", || self.book.try_submit(name, &client, &key, number))
    }

    /// Submits a task with a large input, and waits until it is proved.
    pub(crate) fn prove_one(&self, name: &str) -> Value {
        self.prove_one_of(name, Kind::Large)
    }

    pub(crate) fn prove_one_of(&self, name: &str, kind: Kind) -> Value {
        let task = self.submit_one(name, kind);
        let client = self.client("gateway", Duration::from_secs(40));
        poll_for(Duration::from_secs(120), "the task to be proved", || {
            let (_, body) = client.look(&task, "?wait=30s");
            assert_ne!(body["status"], "failed", "{body}");
            (body["status"] == "completed").then_some(body)
        })
    }

    /// The member of this name in the leader's list.
    pub(crate) fn member(&self, name: &str) -> Option<Value> {
        let response =
            self.client(&self.leader(), Duration::from_secs(5)).get("/api/v1/cluster").ok()?;
        response.body["members"].as_array()?.iter().find(|member| member["name"] == name).cloned()
    }

    /// Processes that have ended by themselves.
    pub(crate) fn fallen(&mut self) -> Vec<String> {
        let started = self.processes.iter_mut().filter(|(_, process)| process.is_started());
        let fallen =
            started.filter_map(|(host, process)| Some(format!("{host}: {}", process.ended()?)));
        fallen.collect()
    }

    /// The coordinators that the test has started and not stopped.
    pub(crate) fn running_coordinators(&self) -> Vec<String> {
        self.coordinators
            .iter()
            .filter(|host| self.processes[*host].is_started())
            .cloned()
            .collect()
    }

    /// The workers that the test has started and not stopped.
    pub(crate) fn running_workers(&self) -> Vec<String> {
        let started = self.processes.iter().filter(|(_, process)| process.is_started());
        started.map(|(host, _)| host.clone()).filter(|host| host.starts_with("worker")).collect()
    }

    /// Removes a coordinator from the list that does not come back.
    pub(crate) fn forget_coordinator(&mut self, host: &str) {
        self.coordinators.retain(|known| known != host);
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        let folder = self.folder.take().unwrap().keep();
        eprintln!("configurations, data and logs of the cluster are kept in {}", folder.display());
    }
}
