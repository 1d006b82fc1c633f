//! Writes the files that a ceremony exchanges with other programs.

use crate::console::Console;
use crate::draft::{Draft, Readers};
use crate::files::write_step;
use crate::location::{Input, Target};
use crate::output_file::{check_destination_for_large_file, check_destinations};
use anyhow::Context as _;
use std::fs::File;
use std::io::{self, Cursor};
use zkpnet_groth16::circom::steps::{Exchange, Output, Step, StepError};

/// Fails unless the place is free, or has a file of this kind that is no input.
pub(super) fn check_destination(
    to: &Target<'_>,
    kind: Exchange,
    input: Option<&Input>,
) -> anyhow::Result<()> {
    let Some(path) = to.path() else { return Ok(()) };
    check_destinations(&[path], "", input.and_then(Input::path).as_slice())?;
    check_destination_for_large_file(path, &kind.to_string(), || -> io::Result<bool> {
        let is_free = !path.exists() || path.metadata()?.len() == 0;
        Ok(is_free || kind.fits(&mut File::open(path)?)?)
    })
}

/// Room for public points, which is never published.
pub(super) enum Scratch {
    File(Draft),
    Memory(Cursor<Vec<u8>>),
}

impl Scratch {
    /// The temporary folder may be too small.
    pub(super) fn beside(to: &Target<'_>) -> anyhow::Result<Self> {
        let Some(path) = to.path() else { return Ok(Self::Memory(Cursor::default())) };
        let draft = Draft::new(path, Readers::Anyone);
        draft.map(Self::File).with_context(|| format!("cannot write {to}"))
    }

    pub(super) fn file(&mut self) -> &mut dyn Output {
        match self {
            Self::File(draft) => draft.file(),
            Self::Memory(content) => content,
        }
    }
}

/// As [`write_step`], with a scratch file after the new one.
pub(super) fn write_with_scratch<T>(
    name: &str,
    to: &mut Target<'_>,
    console: &Console,
    work: impl FnOnce(Step<'_>, &mut dyn Output, &mut dyn Output) -> Result<T, StepError>,
) -> anyhow::Result<T> {
    let mut scratch = Scratch::beside(to)?;
    write_step(name, to, console, |step, file| work(step, file, scratch.file()))
}
