//! Linux and macOS.

pub(crate) mod access;
pub(crate) mod files;
pub(crate) mod process;
