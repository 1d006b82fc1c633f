//! The commands that show what a binary file contains: `export json` and `r1cs print`. The JSON is
//! that of snarkjs. It is written piece by piece, because it can be larger than the memory.

pub(super) mod constraints;
mod json;
mod key;
mod numbers;
mod points;
mod powers;

use crate::console::Console;
use crate::draft::Readers;
use crate::file_kind::FileKind;
use crate::location::{Input, Target};
use crate::output_file::{check_outputs, write_text};
use crate::wtns::read_values;
use anyhow::Context as _;
use json::Json;
use std::path::PathBuf;

#[derive(Debug, clap::Subcommand)]
pub(super) enum WitnessExport {
    /// Write the value of each wire as JSON: 1, the outputs, the inputs, and all others
    Json {
        /// The witness; `-` is standard input
        #[arg(default_value = "witness.wtns")]
        witness: PathBuf,
        /// Where to write the values; only its owner can read the file
        #[arg(default_value = "witness.json")]
        json: PathBuf,
    },
}

#[derive(Debug, clap::Subcommand)]
pub(super) enum ConstraintsExport {
    /// Write the sizes and the constraints as JSON
    Json {
        /// The constraints
        #[arg(default_value = "circuit.r1cs")]
        r1cs: PathBuf,
        /// Where to write them [default: R1CS with the extension .json]
        json: Option<PathBuf>,
    },
}

#[derive(Debug, clap::Args)]
pub(super) struct KeyArgs {
    /// The proving key
    #[arg(default_value = "circuit_final.zkey")]
    zkey: PathBuf,
    /// Where to write it
    #[arg(default_value = "circuit_final.zkey.json")]
    json: PathBuf,
}

#[derive(Debug, clap::Args)]
pub(super) struct PrintArgs {
    /// The constraints
    #[arg(default_value = "circuit.r1cs")]
    r1cs: PathBuf,
    /// The names of the signals [default: R1CS with the extension .sym]
    sym: Option<PathBuf>,
}

impl WitnessExport {
    pub(super) fn run(&self, console: &Console) -> anyhow::Result<()> {
        let Self::Json { witness, json } = self;
        export(Kind::Witness, &witness.into(), Target::Path(json), console)
    }
}

impl ConstraintsExport {
    pub(super) fn run(&self, console: &Console) -> anyhow::Result<()> {
        let Self::Json { r1cs, json } = self;
        let json = json.clone().unwrap_or_else(|| r1cs.with_extension("json"));
        export(Kind::Constraints, &r1cs.into(), Target::Path(&json), console)
    }
}

impl KeyArgs {
    pub(super) fn run(&self, console: &Console) -> anyhow::Result<()> {
        let Self { zkey, json } = self;
        export(Kind::Key, &zkey.into(), Target::Path(json), console)
    }
}

/// The files that can be written as JSON.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Witness,
    Constraints,
    Powers,
    Key,
}

impl Kind {
    const fn as_json(self) -> FileKind {
        match self {
            Self::Witness => FileKind::WitnessJson,
            Self::Constraints => FileKind::ConstraintsJson,
            Self::Powers => FileKind::PowersJson,
            Self::Key => FileKind::KeyJson,
        }
    }
}

pub(super) fn export(
    kind: Kind,
    from: &Input,
    mut to: Target<'_>,
    console: &Console,
) -> anyhow::Result<()> {
    let output = to.path().map(|path| (path, kind.as_json()));
    check_outputs(output.as_slice(), from.path().as_slice(), console)?;
    let readers = if kind == Kind::Witness { Readers::Owner } else { Readers::Anyone };
    let written = write_text(&mut to, readers, |out| {
        let json = &mut Json::new(out);
        match kind {
            Kind::Witness => json
                .list(read_values(from)?.values(), |json, wire| json.value(numbers::decimal(wire))),
            Kind::Constraints => json.object(|json| constraints::write(from, json)),
            Kind::Powers => json.object(|json| powers::write(from, json, console)),
            Kind::Key => json.object(|json| key::write(from, json)),
        }
    });
    written.with_context(|| format!("cannot export {from} to {to}"))
}
