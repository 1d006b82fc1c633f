//! All metrics, and how they are declared. `docs/metrics.md` is generated from the table. Tests
//! check `/metrics`, the alerts and the dashboard against it.
//!
//! Never change a published name, because alerts of users depend on it. A metric with a new meaning
//! needs a new name.

use metrics::{Counter, Gauge, Histogram, Key, Label, Level, Metadata, Unit};
use std::fmt::Write;

/// A metric, as declared in the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Metric {
    /// The name. It ends with the unit, as Prometheus recommends.
    pub name: &'static str,
    pub kind: Kind,
    /// The names of the labels.
    pub labels: &'static [&'static str],
    /// The meaning, in one sentence.
    pub help: &'static str,
    /// The roles whose `/metrics` shows the metric.
    pub on: &'static [On],
    /// The condition under which the metric is shown. `None` if it is always shown, with 0 if
    /// nothing has happened.
    pub only_with: Option<&'static str>,
}

/// A role that shows a metric. `zkpnet dev` shows the metrics of the coordinator, and those of the
/// worker that its prover counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum On {
    /// `zkpnet coordinator`.
    Coordinator,
    /// `zkpnet worker`.
    Worker,
    /// `zkpnet gateway`.
    Gateway,
}

impl On {
    pub const ALL: &'static [Self] = &[Self::Coordinator, Self::Worker, Self::Gateway];

    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Coordinator => "coordinator",
            Self::Worker => "worker",
            Self::Gateway => "gateway",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A value that only grows.
    Counter,
    /// A value that can rise and fall.
    Gauge,
    /// A distribution over buckets.
    Histogram(Buckets),
}

/// The upper bounds of a histogram's buckets. They are compared by address, because there are only
/// three sets.
#[derive(Clone, Copy, Debug)]
pub struct Buckets(pub(super) &'static [f64]);

impl PartialEq for Buckets {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self.0, other.0)
    }
}

impl Eq for Buckets {}

impl Buckets {
    /// For operations of a disk or a quorum, in seconds: from the fsync of a fast disk to a disk
    /// that hangs.
    const DISK: Self =
        Self(&[0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 10.0]);
    /// For requests, in seconds. A read that waits may take a minute.
    const REQUEST: Self =
        Self(&[0.001, 0.005, 0.02, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 60.0]);
    /// For proofs and the lifetime of tasks, in seconds: from a phase of a small circuit to an hour
    /// in the queue.
    const PROOF: Self = Self(&[
        0.001, 0.005, 0.02, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0, 300.0, 3600.0,
    ]);
}

impl Kind {
    /// The name of the type in Prometheus' format.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Counter => "counter",
            Self::Gauge => "gauge",
            Self::Histogram(_) => "histogram",
        }
    }
}

const METADATA: Metadata<'static> = Metadata::new(module_path!(), Level::INFO, None);

impl Metric {
    /// Returns a handle that counts. Keep the handle, because making one costs an allocation and a
    /// look-up. It belongs to the recorder that is installed at this time. Without a recorder it
    /// counts nothing.
    pub fn counter(&self, label_values: &[&str]) -> Counter {
        debug_assert_eq!(self.kind, Kind::Counter, "{}", self.name);
        metrics::with_recorder(|recorder| {
            recorder.register_counter(&self.key(label_values), &METADATA)
        })
    }

    /// Returns a handle that sets the value. See [`Self::counter`].
    pub fn gauge(&self, label_values: &[&str]) -> Gauge {
        debug_assert_eq!(self.kind, Kind::Gauge, "{}", self.name);
        metrics::with_recorder(|recorder| {
            recorder.register_gauge(&self.key(label_values), &METADATA)
        })
    }

    /// Returns a handle that records values. See [`Self::counter`].
    pub fn histogram(&self, label_values: &[&str]) -> Histogram {
        debug_assert!(matches!(self.kind, Kind::Histogram(_)), "{}", self.name);
        metrics::with_recorder(|recorder| {
            recorder.register_histogram(&self.key(label_values), &METADATA)
        })
    }

    fn key(&self, label_values: &[&str]) -> Key {
        debug_assert_eq!(self.labels.len(), label_values.len(), "{}", self.name);
        let labels: Vec<Label> = self
            .labels
            .iter()
            .zip(label_values)
            .map(|(label, value)| Label::new(*label, (*value).to_owned()))
            .collect();
        Key::from_parts(self.name, labels)
    }

    /// Registers the metric's help text and unit with the recorder.
    pub(super) fn describe(&self) {
        let name = self.name.into();
        let help = self.help.into();
        metrics::with_recorder(|recorder| match self.kind {
            Kind::Counter => recorder.describe_counter(name, self.metrics_unit(), help),
            Kind::Gauge => recorder.describe_gauge(name, self.metrics_unit(), help),
            Kind::Histogram(_) => recorder.describe_histogram(name, self.metrics_unit(), help),
        });
    }

    /// The unit, taken from the end of the name.
    #[must_use]
    pub fn unit(&self) -> &'static str {
        let name = self.name.trim_suffix("_total");
        match name.rsplit('_').next() {
            Some("seconds") => "seconds",
            Some("bytes") => "bytes",
            _ => "",
        }
    }

    fn metrics_unit(&self) -> Option<Unit> {
        match self.unit() {
            "seconds" => Some(Unit::Seconds),
            "bytes" => Some(Unit::Bytes),
            _ => None,
        }
    }
}

/// A title and the metrics of that subject.
pub type Section = (&'static str, &'static [Metric]);

pub fn all() -> impl Iterator<Item = &'static Metric> {
    SECTIONS.iter().flat_map(|(_, metrics)| metrics.iter())
}

/// Declares the metrics by section: a constant for each metric, and the table of all sections.
macro_rules! metrics {
    ($(section $title:literal {
        $($id:ident: $kind:expr, $name:literal $([$($label:literal),+])?,
            $on:expr $(, only with $only:literal)?;
            $help:literal)*
    })*) => {
        $($(
            #[doc = $help]
            pub const $id: Metric = Metric {
                name: $name,
                kind: $kind,
                labels: &[$($($label),+)?],
                help: $help,
                on: $on,
                only_with: metrics!(@only $($only)?),
            };
        )*)*
        pub const SECTIONS: &[Section] = &[$(($title, &[$($id),*])),*];
    };
    (@only) => { None };
    (@only $only:literal) => { Some($only) };
}

const COUNTER: Kind = Kind::Counter;
const GAUGE: Kind = Kind::Gauge;
const DISK_TIMES: Kind = Kind::Histogram(Buckets::DISK);
const REQUEST_TIMES: Kind = Kind::Histogram(Buckets::REQUEST);
const PROOF_TIMES: Kind = Kind::Histogram(Buckets::PROOF);
const ALL: &[On] = On::ALL;
const COORDINATOR: &[On] = &[On::Coordinator];
const WORKER: &[On] = &[On::Worker];
const GATEWAY: &[On] = &[On::Gateway];
const WITH_DATA: &[On] = &[On::Coordinator, On::Worker];

metrics! {
    section "HTTP" {
        HTTP_REQUESTS: COUNTER, "zkpnet_http_requests_total" ["method", "route", "status"], ALL;
            "Responses sent, by route pattern."
        HTTP_DURATION: REQUEST_TIMES, "zkpnet_http_request_duration_seconds" ["method", "route"],
            ALL;
            "Time from a request's headers to its response, including `?wait=`."
        HTTP_IN_FLIGHT: GAUGE, "zkpnet_http_requests_in_flight", ALL;
            "Requests being served."
        HTTP_CONNECTIONS_CLOSED: COUNTER, "zkpnet_http_connections_closed_total" ["reason"], ALL;
            "Client connections that the server closed: reason is unread (the response), \
             unfinished (the request) or crowded (idle, and its slot was needed)."
    }
    section "Gateway" {
        GATEWAY_HAS_LEADER: GAUGE, "zkpnet_gateway_has_leader", GATEWAY;
            "Whether the gateway reaches a leader."
        GATEWAY_COORDINATOR_REACHABLE: GAUGE, "zkpnet_gateway_coordinator_reachable"
            ["coordinator"], GATEWAY;
            "Whether a coordinator responds to health checks, by address."
        GATEWAY_REPETITIONS: COUNTER, "zkpnet_gateway_repetitions_total" ["kind"], GATEWAY;
            "Retried requests: kind is write, read or wait."
    }
    section "Raft" {
        RAFT_IS_LEADER: GAUGE, "zkpnet_raft_is_leader", COORDINATOR;
            "Whether this node is the leader."
        RAFT_HAS_LEADER: GAUGE, "zkpnet_raft_has_leader", COORDINATOR;
            "Whether this node knows a leader."
        RAFT_TERM: GAUGE, "zkpnet_raft_term", COORDINATOR;
            "The current Raft term."
        RAFT_LEADER_CHANGES: COUNTER, "zkpnet_raft_leader_changes_total", COORDINATOR;
            "Leader changes that this process has seen."
        RAFT_LEADER_LAST_CONTACT: GAUGE, "zkpnet_raft_leader_last_contact_seconds", COORDINATOR,
            only with "earlier contact with a leader";
            "On a follower, the time since it heard from the leader. On the leader, the time since \
             a majority confirmed it."
        RAFT_PEER_UP: GAUGE, "zkpnet_raft_peer_up" ["peer"], COORDINATOR,
            only with "several members";
            "Whether another member has responded within the last seconds."
        RAFT_PEER_LAST_CONTACT: GAUGE, "zkpnet_raft_peer_last_contact_seconds" ["peer"],
            COORDINATOR, only with "several members";
            "Age of the newest request that another member has answered."
        RAFT_MEMBER_HANGS: GAUGE, "zkpnet_raft_member_hangs" ["member"], COORDINATOR,
            only with "a cluster";
            "Whether a member reports a part that makes no progress."
        RAFT_MEMBERS: GAUGE, "zkpnet_raft_members" ["standing"], COORDINATOR;
            "Members: standing is voter or learner."
        RAFT_COMMIT_INDEX: GAUGE, "zkpnet_raft_commit_index", COORDINATOR;
            "Last log entry known to be committed."
        RAFT_APPLIED_INDEX: GAUGE, "zkpnet_raft_applied_index", COORDINATOR;
            "Last applied log entry."
        RAFT_LAST_LOG_INDEX: GAUGE, "zkpnet_raft_last_log_index", COORDINATOR;
            "Last log entry."
        RAFT_SNAPSHOT_INDEX: GAUGE, "zkpnet_raft_snapshot_index", COORDINATOR;
            "Last log entry in the snapshot; 0 without one."
        RAFT_COMMANDS: COUNTER, "zkpnet_raft_commands_total" ["outcome"], COORDINATOR;
            "Commands proposed on this node: outcome is committed, not_leader, overloaded, \
             too_large, stopped or unknown."
        RAFT_COMMIT_DURATION: DISK_TIMES, "zkpnet_raft_commit_duration_seconds", COORDINATOR;
            "Time from proposing a log entry until the leader has applied it."
        RAFT_APPLY_DURATION: DISK_TIMES, "zkpnet_raft_apply_duration_seconds", COORDINATOR;
            "Time to apply a batch of log entries, including disk writes."
        RAFT_FSYNC_DURATION: DISK_TIMES, "zkpnet_raft_log_fsync_duration_seconds", COORDINATOR;
            "Time of one write to the Raft log, including fsync."
        RAFT_SNAPSHOT_DURATION: PROOF_TIMES, "zkpnet_raft_snapshot_duration_seconds" ["kind"],
            COORDINATOR;
            "Time of a snapshot: kind is build or install."
        RAFT_SNAPSHOT_BYTES: GAUGE, "zkpnet_raft_snapshot_bytes", COORDINATOR;
            "Size of the last snapshot built; 0 before the first."
        RAFT_STORE_BYTES: GAUGE, "zkpnet_raft_store_bytes", COORDINATOR;
            "Size of Raft's and the ledger's files."
        CLOCK_OFFSET: GAUGE, "zkpnet_clock_offset_seconds", COORDINATOR;
            "How far this machine's clock is ahead of the cluster's time; negative if behind."
    }
    section "Ledger" {
        TASKS: GAUGE, "zkpnet_tasks" ["status"], COORDINATOR;
            "Tasks in the ledger."
        TASKS_TOTAL: COUNTER, "zkpnet_tasks_total" ["outcome"], COORDINATOR;
            "Tasks since the cluster was created: outcome is submitted, completed, failed, \
             cancelled or forgotten (deleted by retention)."
        QUEUE_TASKS: GAUGE, "zkpnet_queue_tasks" ["circuit"], COORDINATOR;
            "Tasks that wait for a worker, without those in back-off. In the ledger's metrics, all \
             circuits of a tenant other than `default` have the label tenant-N."
        QUEUE_HEAD_AGE: GAUGE, "zkpnet_queue_head_age_seconds" ["circuit"], COORDINATOR,
            only with "tasks in the queue";
            "Age of the first task in the circuit's queue."
        QUEUE_DELAYED: GAUGE, "zkpnet_queue_delayed_tasks", COORDINATOR;
            "Tasks in back-off after a failed attempt."
        WORK: GAUGE, "zkpnet_work_cpu_seconds" ["state", "memory_gib"], COORDINATOR;
            "Estimated CPU time of the tasks whose state is waiting or running. The state finished \
             has that of the last minute's tasks, per second. memory_gib is the memory that their \
             circuits need, rounded up to a power of two; 64 includes all above. A member without \
             a leader exports none. Tenants with dedicated workers are left out, and so is what \
             restricted workers prove."
        DEDICATED_WORK: GAUGE, "zkpnet_dedicated_work_cpu_seconds" ["state", "tenant"],
            COORDINATOR, only with "dedicated workers";
            "The same for each tenant with dedicated workers, by its number."
        GPU_WORK: GAUGE, "zkpnet_work_gpu_seconds" ["state", "memory_gib"], COORDINATOR;
            "The tasks of zkpnet_work_cpu_seconds, with the time that they would take on a GPU."
        DEDICATED_GPU_WORK: GAUGE, "zkpnet_dedicated_work_gpu_seconds" ["state", "tenant"],
            COORDINATOR, only with "dedicated workers";
            "The same for each tenant with dedicated workers."
        DEDICATED_TASKS: GAUGE, "zkpnet_dedicated_open_tasks", COORDINATOR;
            "Open tasks of tenants with dedicated workers."
        QUEUE_LIMIT: GAUGE, "zkpnet_queue_limit_tasks", COORDINATOR;
            "Limit on open tasks (`tasks.queued_tasks_max`)."
        OPEN_INPUT_BYTES: GAUGE, "zkpnet_open_input_bytes", COORDINATOR;
            "Size of the encrypted inputs of open tasks, without large inputs that are stored as \
             files."
        QUEUED_INPUT_BYTES: GAUGE, "zkpnet_queued_input_bytes", COORDINATOR;
            "Size of the inputs that count towards the limit, including large ones."
        OPEN_INPUT_LIMIT: GAUGE, "zkpnet_open_input_limit_bytes", COORDINATOR;
            "Limit on the inputs of open tasks (`tasks.queued_input_bytes_max`)."
        TASK_QUEUE_TIME: PROOF_TIMES, "zkpnet_task_queue_seconds" ["circuit"], COORDINATOR;
            "Time from a task's submission to its first lease, on the leader that granted it."
        TASK_DURATION: PROOF_TIMES, "zkpnet_task_duration_seconds" ["circuit"], COORDINATOR;
            "Time from a task's submission to its verified proof, on the coordinator that verified \
             it."
        LEDGER_REJECTIONS: COUNTER, "zkpnet_ledger_rejections_total" ["kind"], COORDINATOR,
            only with "a rejection since the process started";
            "Commands of this node that the ledger rejected after their commit: kind is the reason."
    }
    section "Scheduler" {
        SCHEDULER_ENABLED: GAUGE, "zkpnet_scheduler_enabled", COORDINATOR;
            "Whether the scheduler runs on this node."
        SCHEDULER_TASKS_ASSIGNED: COUNTER, "zkpnet_scheduler_tasks_assigned_total", COORDINATOR;
            "Leases granted."
        SCHEDULER_ENDED: COUNTER, "zkpnet_scheduler_assignments_ended_total" ["reason"],
            COORDINATOR;
            "Leases that ended without a proof: reason is failed, lost or returned."
        SCHEDULER_ROUND_DURATION: DISK_TIMES, "zkpnet_scheduler_round_duration_seconds",
            COORDINATOR;
            "Time of one scheduler round, including the commit of its leases."
    }
    section "Workers, as the coordinators see them" {
        WORKERS: GAUGE, "zkpnet_workers" ["state"], COORDINATOR;
            "Workers: state is active, draining, dead, paused (after failures) or suspect \
             (silent). Paused and suspect workers also count as active. Only the leader knows the \
             suspect ones."
        CIRCUIT_WORKERS: GAUGE, "zkpnet_circuit_workers" ["circuit"], COORDINATOR;
            "Active workers that can prove a circuit; 0 if none has enough memory for it, or the \
             witness program that a waiting task needs."
        CAPACITY_LEASES: GAUGE, "zkpnet_capacity_leases", COORDINATOR;
            "Leases that active workers may hold."
        CAPACITY_LEASES_USED: GAUGE, "zkpnet_capacity_leases_used", COORDINATOR;
            "Leases that workers hold."
        REGISTRY_REPORTS: COUNTER, "zkpnet_registry_reports_total" ["news"], COORDINATOR;
            "Reports from workers: news is started, proven, failed or given_back."
    }
    section "Verifier" {
        VERIFIER_CHECKS: COUNTER, "zkpnet_verifier_checks_total" ["verdict"], COORDINATOR;
            "Verifications: verdict is valid, invalid, malformed or not_checked (overload). A \
             worker in the same process verifies its own proofs."
        VERIFIER_DURATION: DISK_TIMES, "zkpnet_verifier_check_duration_seconds", COORDINATOR;
            "Time to verify a proof. In a batch, each proof counts with its share."
    }
    section "Worker" {
        WORKER_REGISTERED: GAUGE, "zkpnet_worker_registered", WORKER;
            "Whether the worker is registered with a coordinator."
        WORKER_CAPACITY: GAUGE, "zkpnet_worker_capacity", WORKER;
            "Tasks that the worker may hold at once."
        WORKER_SLOTS: GAUGE, "zkpnet_worker_slots", WORKER;
            "Proofs that the worker may make at once."
        WORKER_LEASES: GAUGE, "zkpnet_worker_leases", WORKER;
            "Leases that the worker holds."
        WORKER_UNACKNOWLEDGED: GAUGE, "zkpnet_worker_unacknowledged_results", WORKER;
            "Finished proofs that no coordinator has acknowledged yet."
    }
    section "Prover" {
        PROVER_PROOFS: COUNTER, "zkpnet_prover_proofs_total" ["circuit", "outcome"], WORKER;
            "Proof attempts: outcome is proved, failed, stopped or not_tried (no proving key, or \
             overload). All circuits except the Merkle ones have the label user-circuit-bn254 or \
             user-circuit-bls12-381, or user-circuit if they could not be loaded."
        PROVER_DURATION: PROOF_TIMES, "zkpnet_prover_proof_duration_seconds" ["circuit"], WORKER;
            "Time of a proof from getting a slot to its result, including loading the proving key."
        PROVER_PHASE_DURATION: PROOF_TIMES, "zkpnet_prover_phase_duration_seconds"
            ["circuit", "phase"], WORKER;
            "Time of a proof's phase: wait (for threads and memory), synthesis (witness), products \
             (matrices times witness), fft (NTTs), msm (three MSMs) or check (verification). \
             With several threads, phases overlap."
        PROVER_RUNNING: GAUGE, "zkpnet_prover_proofs_running", WORKER;
            "Proofs in progress, including those that wait for threads and memory."
        PROVER_KEYS: GAUGE, "zkpnet_prover_keys", WORKER;
            "Proving keys in memory."
        PROVER_KEY_BYTES: GAUGE, "zkpnet_prover_key_bytes", WORKER;
            "Memory of these proving keys, including their precomputed tables."
        PROVER_GPU_PROOFS: COUNTER, "zkpnet_prover_gpu_proofs_total" ["card"], WORKER,
            only with "a GPU";
            "Valid proofs that a card has made. The label is the driver's index."
        PROVER_GPU_FAULTS: COUNTER, "zkpnet_prover_gpu_faults_total" ["card", "cause"], WORKER,
            only with "a GPU";
            "Faults after which a card had a pause: wrong_result, error, hang or memory."
        PROVER_GPU_UP: GAUGE, "zkpnet_prover_gpu_up" ["card"], WORKER, only with "a GPU";
            "0 from a card's fault until its next valid proof, and otherwise 1."
        PROVER_GPU_BYTES: GAUGE, "zkpnet_prover_gpu_bytes" ["card"], WORKER, only with "a GPU";
            "A card's memory that keys and their proofs took at its latest proof."
    }
    section "Archive" {
        ARCHIVE_UP: GAUGE, "zkpnet_archive_up", COORDINATOR, only with "a database";
            "Whether the database responded to this node's last request. The leader sends one with \
             every batch, and every node periodically."
        ARCHIVE_LAG: GAUGE, "zkpnet_archive_lag_items", COORDINATOR, only with "a database";
            "Finished tasks, circuits and workers that are not archived yet. The same on every \
             coordinator."
        ARCHIVE_BATCHES: COUNTER, "zkpnet_archive_batches_total", COORDINATOR,
            only with "a database";
            "Batches that this node archived."
        ARCHIVE_ERRORS: COUNTER, "zkpnet_archive_errors_total", COORDINATOR, only with "a database";
            "Batches that failed and are retried."
        ARCHIVE_MAINTENANCE_ERRORS: COUNTER, "zkpnet_archive_upkeep_errors_total", COORDINATOR,
            only with "a database";
            "Failures to delete old tasks or to record the coordinators. Archiving continues \
             meanwhile."
        ARCHIVE_BATCH_DURATION: REQUEST_TIMES, "zkpnet_archive_batch_duration_seconds", COORDINATOR,
            only with "a database";
            "Time from reading a batch from the ledger to its commit in the database."
    }
    section "Webhooks" {
        WEBHOOK_ATTEMPTS: COUNTER, "zkpnet_webhook_attempts_total" ["outcome"], COORDINATOR;
            "Webhook requests of this node: outcome is delivered, refused (error response) or \
             unanswered."
        WEBHOOK_PENDING: GAUGE, "zkpnet_webhook_messages_pending", COORDINATOR;
            "Webhook messages that are not delivered yet. The same on every coordinator."
    }
    section "Backups" {
        BACKUP_TAKEN: GAUGE, "zkpnet_backup_taken_timestamp_seconds", COORDINATOR;
            "Unix time of the last complete backup from this process; 0 before the first."
    }
    section "Storage" {
        STORAGE_FREE: GAUGE, "zkpnet_storage_free_bytes", WITH_DATA;
            "Available space on the data directory's file system."
        STORAGE_SIZE: GAUGE, "zkpnet_storage_size_bytes", WITH_DATA;
            "Size of the data directory's file system."
        STORAGE_REFUSALS: COUNTER, "zkpnet_storage_refusals_total", COORDINATOR;
            "Submissions refused because too few coordinators had `storage.free_bytes_min` free."
        FILES: GAUGE, "zkpnet_files" ["state"], COORDINATOR;
            "Proving keys, circuit files and large inputs: state is needed (by circuits and open \
             tasks), missing or damaged (on this node), or lost (an operator has accepted the \
             loss)."
        FILES_DAMAGED: COUNTER, "zkpnet_files_damaged_total", WITH_DATA;
            "Stored files that did not match their digest."
        FILES_REPAIRED: COUNTER, "zkpnet_files_repaired_total", COORDINATOR;
            "Damaged files replaced by another coordinator's copy."
        BUCKET_UP: GAUGE, "zkpnet_bucket_up", COORDINATOR, only with "a bucket";
            "0 while this node's requests to the bucket fail, else 1."
        BUCKET_LACKING: GAUGE, "zkpnet_bucket_lacking_files", COORDINATOR, only with "a bucket";
            "Files of circuits and open tasks that the bucket lacks. The leader counts them."
        BUCKET_READ_BYTES: COUNTER, "zkpnet_bucket_read_bytes_total", WITH_DATA,
            only with "a bucket";
            "Bytes that this node has read from the bucket."
    }
    section "Certificates" {
        CERTIFICATE_LEFT: GAUGE, "zkpnet_certificate_left_seconds" ["file"], ALL,
            only with "TLS";
            "Time until a certificate expires; negative after that."
    }
    section "Process" {
        UP: GAUGE, "zkpnet_up", ALL;
            "Whether the process works. On a coordinator, whether its task service responds."
        FINDING_SEVERITY: GAUGE, "zkpnet_finding_severity" ["code"], ALL;
            "Severity of the node's findings: 0 for none, 1 for advice, 2 for a warning, and 3 if \
             clients are affected or data is at risk."
        BUILD_INFO: GAUGE, "zkpnet_build_info" ["version"], ALL;
            "Always 1."
        TRACE_SPANS: COUNTER, "zkpnet_trace_spans_total" ["outcome"], ALL;
            "Finished spans: outcome is exported, failed (the collector did not accept them) or \
             dropped (the queue was full). All are 0 without `tracing.otlp_endpoint`."
        LOG_LINES_DROPPED: COUNTER, "zkpnet_log_lines_dropped_total" ["log"], ALL;
            "Lines that standard error did not accept in time: log is audit, or service for all \
             others."
        PROCESS_CPU: COUNTER, "process_cpu_seconds_total", ALL;
            "CPU time of the process."
        PROCESS_RESIDENT_MEMORY: GAUGE, "process_resident_memory_bytes", ALL;
            "Resident memory of the process."
        PROCESS_VIRTUAL_MEMORY: GAUGE, "process_virtual_memory_bytes", ALL;
            "Virtual memory of the process."
        PROCESS_THREADS: GAUGE, "process_threads", ALL;
            "Threads of the process."
        PROCESS_OPEN_FDS: GAUGE, "process_open_fds", ALL;
            "Open file descriptors."
        PROCESS_MAX_FDS: GAUGE, "process_max_fds", ALL;
            "Limit on open file descriptors."
        PROCESS_START_TIME: GAUGE, "process_start_time_seconds", ALL;
            "Unix time at which the process started."
    }
}

/// Returns all metrics in Markdown. A section's metrics are grouped by the roles that show them.
#[must_use]
pub fn reference_markdown() -> String {
    let mut text = String::new();
    for (title, metrics) in SECTIONS {
        // Writing to a String cannot fail, here and below.
        let _ = write!(text, "### {title}\n\n");
        let mut metrics = metrics.to_vec();
        metrics.sort_by_key(|metric| metric.on.len());
        for group in metrics.chunk_by(|a, b| a.on == b.on) {
            let Some(first) = group.first() else { continue };
            let names: Vec<&str> = first.on.iter().map(|on| on.as_str()).collect();
            let roles = if first.on == ALL { "all".to_owned() } else { names.join(", ") };
            let _ = write!(text, "Roles: {roles}.\n\n");
            for Metric { name, kind, labels, help, only_with, .. } in group {
                let only = only_with.map(|what| format!(", only with {what}")).unwrap_or_default();
                let labels = if labels.is_empty() {
                    String::new()
                } else {
                    format!("{{{}}}", labels.join(", "))
                };
                let _ = writeln!(text, "- `{name}{labels}` ({}{only}): {help}", kind.as_str());
            }
            text.push('\n');
        }
    }
    // The text ends with exactly one line break.
    text.truncate(text.trim_end().len());
    text.push('\n');
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn every_name_is_told_once_and_follows_the_naming_practice() {
        let mut seen = BTreeSet::new();
        for metric in all() {
            let name = metric.name;
            assert!(seen.insert(name), "{name} twice");
            assert!(name.starts_with("zkpnet_") || name.starts_with("process_"), "{name}");
            assert!(name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_'), "{name}");
            assert_eq!(name.ends_with("_total"), metric.kind == Kind::Counter, "{name}");
            for unit in ["_ms", "_millis", "_milliseconds", "_kb", "_mb", "_percent"] {
                assert!(!name.ends_with(unit), "{name} is in no base unit");
            }
            if matches!(metric.kind, Kind::Histogram(_)) {
                assert_eq!(metric.unit(), "seconds", "{name}: its buckets are seconds");
            }
            assert!(metric.help.ends_with('.') && !metric.on.is_empty(), "{name}");
        }
    }

    #[test]
    fn buckets_rise() {
        for metric in all() {
            if let Kind::Histogram(Buckets(bounds)) = metric.kind {
                assert!(
                    bounds.windows(2).all(|pair| matches!(pair, [a, b] if a < b)),
                    "{}",
                    metric.name
                );
            }
        }
    }

    const GENERATED_BELOW: &str = "writes all below this line -->\n\n";

    #[test]
    fn the_page_of_metrics_is_that_of_the_table() {
        let path = zkpnet_test_support::repository().join("docs/metrics.md");
        let found = std::fs::read_to_string(&path).unwrap().replace("\r\n", "\n");
        let (prose, _) = found.split_once(GENERATED_BELOW).unwrap();
        let expected = format!("{prose}{GENERATED_BELOW}{}", reference_markdown());
        if std::env::var_os("REGENERATE").is_some() {
            std::fs::write(&path, &expected).unwrap();
        } else {
            assert!(
                found == expected,
                "docs/metrics.md is out of date: REGENERATE=1 cargo test --lib telemetry::"
            );
        }
    }
}
