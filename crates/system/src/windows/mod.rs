//! Windows 10 and later.

// Needed to call the system.
#![allow(unsafe_code)]

pub(crate) mod access;
pub(crate) mod files;
pub(crate) mod process;

use std::io;
use std::os::windows::ffi::OsStrExt as _;
use std::path::Path;

/// For calls that return zero when they fail.
fn succeeded(result: i32) -> io::Result<()> {
    if result == 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}

fn is_among(error: &io::Error, codes: &[u32]) -> bool {
    error.raw_os_error().is_some_and(|code| codes.contains(&code.cast_unsigned()))
}

/// A path as the system takes it. Only the canonical form may have more than 260 characters.
fn wide(path: &Path) -> io::Result<Vec<u16>> {
    // This refuses a path that contains a zero.
    let path = std::path::absolute(path)?;
    let canonical = || Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?));
    Ok(canonical().as_ref().unwrap_or(&path).as_os_str().encode_wide().chain([0]).collect())
}
