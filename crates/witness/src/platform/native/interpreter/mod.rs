//! Runs circom's modules without compiling them. That takes far longer than a small circuit's run.
//!
//! The field functions are native code here, and the rest is translated into [`steps`]. Values and
//! guards are those of a [rewritten](crate::rewrite) module. On a trap, a limit or unknown code,
//! the interpreter gives up, and compiled code repeats the run.

mod elements;
pub(crate) mod machine;
pub(crate) mod memory;
mod script;
mod steps;
mod translate;
mod values;

pub(crate) use self::machine::Machine;
pub(crate) use self::memory::PAGE;
pub(crate) use self::script::Script;
