//! Writes the files that a ceremony exchanges with other programs.

use crate::console::Console;
use crate::draft::{Draft, Readers};
use crate::files::write_step;
use crate::output_file::{check_place_for_large_file, check_places};
use crate::place::Target;
use anyhow::Context as _;
use std::fs::File;
use std::io;
use std::path::Path;
use zkpnet_groth16::circom::steps::{Exchange, Output, Step, StepError};

/// Fails unless the place is free, or has a file of this kind that is no input.
pub(super) fn check_place(path: &Path, kind: Exchange, inputs: &[&Path]) -> anyhow::Result<()> {
    check_places(&[path], "", inputs)?;
    check_place_for_large_file(path, &kind.to_string(), || -> io::Result<bool> {
        let is_free = !path.exists() || path.metadata()?.len() == 0;
        Ok(is_free || kind.fits(&mut File::open(path)?)?)
    })
}

/// A file for public points, which is never published. The temporary folder may be too small.
pub(super) fn scratch_beside(path: &Path) -> anyhow::Result<Draft> {
    Draft::new(path, Readers::Anyone).with_context(|| format!("cannot write {}", path.display()))
}

/// As [`write_step`], with a scratch file after the new one.
pub(super) fn write_with_scratch<T>(
    name: &str,
    path: &Path,
    console: &Console,
    work: impl FnOnce(Step<'_>, &mut dyn Output, &mut dyn Output) -> Result<T, StepError>,
) -> anyhow::Result<T> {
    let mut scratch = scratch_beside(path)?;
    write_step(name, &mut Target::Path(path), console, |step, file| {
        work(step, file, scratch.file())
    })
}
