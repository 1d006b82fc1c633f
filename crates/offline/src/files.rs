//! The large files of the offline commands: opens them, and writes new ones.

use super::console::Console;
use crate::code::Coded;
use crate::location::{Input, Target};
use crate::output_file::write_large_file;
use anyhow::anyhow;
use zkpnet_circom::{FormatError, Ptau, R1csFile, Zkey};
use zkpnet_groth16::circom::steps::{Output, Step, StepError};
use zkpnet_prover::files::{self, LoadError, Reader};

/// Every file is pinned, so that a command uses exactly the bytes that it has checked.
pub(super) fn open<T>(
    kind: &'static str,
    file: &Input,
    parse: fn(Reader) -> Result<T, FormatError>,
) -> anyhow::Result<T> {
    let opened = files::open(kind, file.source()).and_then(|file| {
        let parsed = file.pinned().map_err(FormatError::Io).and_then(parse);
        parsed.map_err(|error| LoadError::from_format(kind, &error))
    });
    opened.map_err(|error| unusable(file, &error))
}

pub(super) fn unusable(file: &Input, error: &LoadError) -> anyhow::Error {
    match error.is_of_system() {
        true => anyhow!("cannot read {file}: {}", error.reason.trim_prefix("cannot be read: ")),
        false => Coded::of_file(error, format!("{file} {}", error.reason)).into(),
    }
}

pub(super) fn open_key(file: &Input) -> anyhow::Result<Zkey<Reader>> {
    open("zkey", file, Zkey::open)
}

pub(super) fn open_powers(file: &Input) -> anyhow::Result<Ptau<Reader>> {
    open("ptau", file, Ptau::open)
}

pub(super) fn open_constraints(file: &Input) -> anyhow::Result<R1csFile<Reader>> {
    open("r1cs", file, R1csFile::open)
}

/// For a key or a verdict, which snarkjs must be able to confirm.
pub(super) fn open_unambiguous_constraints(file: &Input) -> anyhow::Result<R1csFile<Reader>> {
    open("r1cs", file, |reader| {
        let mut r1cs = R1csFile::open(reader)?;
        r1cs.require_distinct_wires().map(|()| r1cs)
    })
}

pub(super) fn say_unchecked(file: &Input, unknown_sections: &[u32], console: &Console) {
    for number in unknown_sections {
        let text = format!("Section {number} of {file} is unknown, and was not checked.");
        console.say("WARN", &text);
    }
}

/// Runs a step of a ceremony. The new file appears only when it is complete.
pub(super) fn write_step<T>(
    name: &str,
    to: &mut Target<'_>,
    console: &Console,
    work: impl FnOnce(Step<'_>, &mut dyn Output) -> Result<T, StepError>,
) -> anyhow::Result<T> {
    let location = to.to_string();
    write_large_file(to, console, |file| {
        let made = console.long_step(name, |progress, stop| work(Step::new(progress, stop), file));
        made.map_err(|error| match error {
            StepError::Output(cause) => anyhow!("cannot write {location}: {cause}"),
            other => other.into(),
        })
    })
}
