//! The commands that show what a binary file contains: `export json` and `r1cs print`. The JSON is
//! that of snarkjs. It is written piece by piece, because it can be larger than the memory.

pub(super) mod constraints;
mod json;
mod key;
mod numbers;
mod powers;

use crate::Verdict;
use crate::console::Console;
use crate::output_file::{Readers, check_places, write_text};
use crate::wtns::read_values;
use anyhow::Context as _;
use json::Json;
use std::path::{Path, PathBuf};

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

#[derive(Debug, clap::Subcommand)]
pub(super) enum PowersExport {
    /// Verify the file, and write its contributions and one number for each point as JSON
    Json {
        /// The powers of tau
        ptau: PathBuf,
        /// Where to write them
        json: PathBuf,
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
    pub(super) fn run(&self) -> anyhow::Result<Verdict> {
        let Self::Json { witness, json } = self;
        export(witness, json, Readers::Owner, |json| {
            json.list(read_values(witness)?.values(), |json, it| json.value(numbers::decimal(it)))
        })
    }
}

impl ConstraintsExport {
    pub(super) fn run(&self) -> anyhow::Result<Verdict> {
        let Self::Json { r1cs, json } = self;
        let json = json.clone().unwrap_or_else(|| r1cs.with_extension("json"));
        export(r1cs, &json, Readers::Anyone, |json| json.object(|it| constraints::write(r1cs, it)))
    }
}

impl PowersExport {
    pub(super) fn run(&self, console: &Console) -> anyhow::Result<Verdict> {
        let Self::Json { ptau, json } = self;
        export(ptau, json, Readers::Anyone, |json| {
            json.object(|it| powers::write(ptau, it, console))
        })
    }
}

impl KeyArgs {
    pub(super) fn run(&self) -> anyhow::Result<Verdict> {
        let Self { zkey, json } = self;
        export(zkey, json, Readers::Anyone, |json| json.object(|it| key::write(zkey, it)))
    }
}

fn export(
    from: &Path,
    to: &Path,
    readers: Readers,
    write: impl FnOnce(&mut Json<'_>) -> anyhow::Result<()>,
) -> anyhow::Result<Verdict> {
    check_places(&[to], "json", &[from])?;
    write_text(to, readers, |out| write(&mut Json::new(out)))
        .with_context(|| format!("cannot export {} to {}", from.display(), to.display()))?;
    Ok(Verdict::Done)
}
