//! The bytes of commands and records, and every layout that a release has written
//! (`docs/decisions/0011`). Nothing else in the ledger knows that there are several.
//!
//! Under version 8 of the rules, this module still writes that release's records, because a killed
//! node replays its log under them. The entry that raises the rules converts all records, on every
//! member alike.

mod causes;
mod commands;
mod gpu_time;
mod keys;
mod numbered;
mod old_commands;
mod old_decisions;
mod old_records;
mod records;

pub use causes::{cause_from_old, cause_to_old};
pub use commands::LogCommand;
pub use keys::is_about_circuit;
pub use old_commands::{Extended, OldCommand, OldNewTask, OldTaskField};
pub use old_decisions::CAPABILITIES_FOR_OLD_RULES;
pub use records::StoredRecord;
