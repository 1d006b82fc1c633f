//! The versions of the ledger's rules, and what each of them has changed
//! (`docs/decisions/0011`).
//!
//! A node that was killed applies the end of its log again, maybe with a newer build. It must reach
//! the outcomes that were acknowledged, so every old decision stays. This file is the only one in
//! the ledger that knows their versions.

use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RulesVersion(pub u32);

/// Defines a flag for each change, which is set from the version before its name.
macro_rules! changes {
    ($($(#[$doc:meta])* $since:literal $name:ident,)*) => {
        $($(#[$doc])* pub(crate) const fn $name(self) -> bool { self.0 >= $since })*
    };
}

impl RulesVersion {
    /// Every log begins under these rules.
    pub const FIRST: Self = Self(1);
    /// A leader raises older rules before it serves.
    pub const OLDEST_SERVED: Self = Self(9);
    pub const NEWEST: Self = Self(10);

    /// Whether a leader may propose clients' commands under these rules.
    #[must_use]
    pub const fn is_served(self) -> bool {
        self.0 >= Self::OLDEST_SERVED.0
    }

    /// Whether a newer build has raised the rules, so that this one cannot decide any more.
    #[must_use]
    pub const fn is_unknown(self) -> bool {
        self.0 > Self::NEWEST.0
    }

    changes! {
        /// Before, a hash of each request was stored, and an equal request got the earlier task.
        2 has_no_request_cache,
        /// The clock can be set back, and its long steps make nothing older.
        2 corrects_clock,
        /// A result stays for `retention_min_ms`, and new tasks are refused instead.
        2 keeps_recent_results,
        /// A worker's verdict on an input is final only if a second worker confirms it.
        2 confirms_verdicts,
        /// A lease that is lost before its proof began uses up no attempt.
        2 excuses_unstarted_leases,
        /// A lost worker makes room for a new one.
        2 replaces_lost_workers,
        /// A draining worker that registers again is active.
        2 ends_drains,
        /// Proving keys and the data key can be replaced.
        2 replaces_keys,
        3 has_user_circuits,
        /// With them came API keys, quotas, fair shares and the recall of leases.
        4 has_tenants,
        4 has_webhooks,
        4 has_labels_and_batches,
        /// Each task has the log entry of its latest change.
        4 orders_changes,
        /// A name can move to another version of its circuit. Tasks name all of its files.
        5 has_circuit_versions,
        /// A lone worker's verdict can end a task, and an unconfirmed one causes no back-off.
        5 has_lone_verdicts,
        5 demotes_keys,
        /// A task may have more than 128 public signals, within a budget for all tasks.
        5 has_wide_tasks,
        /// Blobs are recorded, and a file counts once for its tenant.
        6 records_blobs,
        /// A task of a circuit with a `.sym` can need a witness program.
        6 has_witness_programs,
        6 deletes_tenants,
        6 has_sign_outs,
        7 records_key_checks,
        /// A worker that has stopped in order is not lost, and its leases use up no attempt.
        7 has_shutdowns,
        /// Circuits have fields, and one command submits several groups of tasks.
        8 has_fields_and_groups,
        /// A witness program needs no `.sym`.
        8 has_programs_without_names,
        /// A task may have more than 2,048 public signals.
        8 has_widest_tasks,
        /// Workers' measurements are recorded, and usage is added up.
        9 records_usage,
        /// A retry is decided by its inputs as well.
        9 compares_inputs,
        /// A proof stays until it is received or deleted.
        9 keeps_unread_proofs,
        9 has_audit_record,
        /// Tasks are cancelled and deleted by label, and webhooks have filters.
        9 has_jobs,
        /// A failed task names the blob of its input.
        9 names_kept_inputs,
        /// Results make room for the labels of new tasks.
        9 makes_space_for_labels,
        /// An owner's choice holds for all tags of a circuit, and JSON needs known inputs.
        9 has_safe_circuits,
        /// A circuit has a history, and keeps replaced versions so that it can go back to them.
        9 keeps_revisions,
        /// Every worker reads all files of circuits. Before, the oldest workers got only some.
        9 has_no_old_workers,
        /// A task is stored in one record, and submitted by one command.
        9 has_one_task_record,
        /// Workers can be restricted, and a tenant can have its own workers and retention.
        9 keeps_tenants_apart,
        /// Tasks and usage have the time of GPUs.
        10 records_gpu_time,
        /// A failure stays until it is read, and its job remembers if it was deleted.
        10 keeps_failures,
    }
}

impl Default for RulesVersion {
    fn default() -> Self {
        Self::FIRST
    }
}

impl fmt::Display for RulesVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
