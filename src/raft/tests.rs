//! Tests of the stores, below openraft: what is on disk after reopening, a crash, damage, or a disk
//! failure. `tests/default/raft` tests whole nodes from outside.
mod at_once;
mod compare;
mod damage;
mod disk;
mod erasure;
mod hangs;
mod journal;
mod ledger_reopen;
mod log_reopen;
mod lone;
mod memory;
#[path = "../ledger/tests/old_leader.rs"]
mod old_leader;
mod slow_install;
mod suite;
mod support;
mod too_old;
