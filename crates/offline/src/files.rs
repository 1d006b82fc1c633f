//! The large files of the offline commands: opens them, and writes new ones.

use super::console::{Console, say};
use crate::host::{self, Coded};
use crate::output_file::{check_place_for_large_file, write_large_file};
use anyhow::anyhow;
use std::path::Path;
use zkpnet_circom::{FormatError, Ptau, R1csFile, Zkey};
use zkpnet_groth16::circom::steps::{Output, Step, StepError};
use zkpnet_prover::binding::Code;
use zkpnet_prover::files::{self, LoadError, Reader};

/// Every file is pinned, so that a command uses exactly the bytes that it has checked.
pub(super) fn open<T>(
    kind: &'static str,
    path: &Path,
    parse: fn(Reader) -> Result<T, FormatError>,
) -> anyhow::Result<T> {
    let opened = files::open(kind, host::input(path)).and_then(|file| {
        let parsed = file.pinned().map_err(FormatError::Io).and_then(parse);
        parsed.map_err(|error| LoadError::from_format(kind, &error))
    });
    opened.map_err(|error| match error.is_of_system() {
        true => anyhow!("cannot read {}: {}", path.display(), error.reason),
        false => Coded(Code::INVALID_FILE, format!("{} {}", path.display(), error.reason)).into(),
    })
}

pub(super) fn open_key(path: &Path) -> anyhow::Result<Zkey<Reader>> {
    open("zkey", path, Zkey::open)
}

pub(super) fn open_powers(path: &Path) -> anyhow::Result<Ptau<Reader>> {
    open("ptau", path, Ptau::open)
}

pub(super) fn open_constraints(path: &Path) -> anyhow::Result<R1csFile<Reader>> {
    open("r1cs", path, R1csFile::open)
}

pub(super) fn say_unchecked(path: &Path, unknown_sections: &[u32]) {
    for number in unknown_sections {
        say(
            "WARN",
            &format!("Section {number} of {} is unknown, and was not checked.", path.display()),
        );
    }
}

pub(super) fn check_place_for_key(path: &Path) -> anyhow::Result<()> {
    check_place_for_large_file(path, b"zkey", "proving key")
}

pub(super) fn check_place_for_powers(path: &Path) -> anyhow::Result<()> {
    check_place_for_large_file(path, b"ptau", ".ptau file")
}

/// Runs a step of a ceremony. The new file appears only when it is complete.
pub(super) fn write_step<T>(
    name: &str,
    path: &Path,
    console: &Console,
    work: impl FnOnce(Step<'_>, &mut dyn Output) -> Result<T, StepError>,
) -> anyhow::Result<T> {
    write_large_file(path, |file| {
        let made = console.long_step(name, |progress, stop| work(Step::new(progress, stop), file));
        made.map_err(|error| match error {
            StepError::Output(cause) => anyhow!("cannot write {}: {cause}", path.display()),
            other => other.into(),
        })
    })
}
