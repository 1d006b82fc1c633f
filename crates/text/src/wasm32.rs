//! In WebAssembly, all text comes from JavaScript's strings, as UTF-8. `encoding_rs` stays out,
//! because its decoder would bring the tables of every encoding into the download.

use std::io::{self, Read};

pub(crate) use crate::from_utf8 as view;

pub fn reader(file: impl Read) -> io::Result<impl Read> {
    Ok(file)
}
