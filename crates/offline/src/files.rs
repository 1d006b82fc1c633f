//! The large files of the offline commands: opens them, and writes new ones.

use super::console::Console;
use crate::output_file::{check_place_for_large_file, write_large_file};
use anyhow::{Context as _, anyhow};
use std::fs::File;
use std::path::Path;
use zkpnet_circom::{FormatError, Ptau, R1csFile, Zkey};
use zkpnet_groth16::circom::steps::{Step, StepError};

fn open<T>(path: &Path, read: fn(File) -> Result<T, FormatError>) -> anyhow::Result<T> {
    let file = File::open(path).with_context(|| format!("cannot read {}", path.display()))?;
    read(file).map_err(|error| match error {
        _ if error.is_cut_short() => {
            anyhow!("{} is cut short ({error}): download or copy it again", path.display())
        }
        _ => anyhow!("{} {error}", path.display()),
    })
}

pub(super) fn open_key(path: &Path) -> anyhow::Result<Zkey<File>> {
    open(path, Zkey::open)
}

pub(super) fn open_powers(path: &Path) -> anyhow::Result<Ptau<File>> {
    open(path, Ptau::open)
}

pub(super) fn open_constraints(path: &Path) -> anyhow::Result<R1csFile<File>> {
    open(path, R1csFile::open)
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
    work: impl FnOnce(Step<'_>, &mut File) -> Result<T, StepError>,
) -> anyhow::Result<T> {
    write_large_file(path, |file| {
        let made = console.long_step(name, |progress, stop| work(Step::new(progress, stop), file));
        made.map_err(|error| match error {
            StepError::Output(cause) => anyhow!("cannot write {}: {cause}", path.display()),
            other => other.into(),
        })
    })
}
