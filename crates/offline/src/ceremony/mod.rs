//! The commands of a ceremony: `powersoftau`, `groth16 setup`, `zkey contribute`, `zkey beacon`,
//! `zkey verify` and `r1cs info`. This file has their arguments, and `key_commands` and `powers`
//! run them.

pub(super) mod bellman;
mod bn254_parts;
pub(super) mod challenges;
pub(super) mod contributor;
mod entropy;
mod exchange;
mod folders;
pub(super) mod input_check;
mod key_commands;
pub(super) mod keys;
mod known_keys;
pub(super) mod powers;
mod public_hashes;
mod public_powers;
mod round;
pub(super) mod shared_powers;

use crate::test_keys::TestKeyOption;
use clap::builder::{PossibleValue, TypedValueParser};
use std::path::PathBuf;
use zkpnet_circom::Curve;

#[derive(Debug, clap::Subcommand)]
pub(super) enum PowersCommand {
    /// Begin the first phase of a ceremony, which all circuits up to a size can share
    #[command(after_help = format!("Example:\n  {}", crate::line("powersoftau new bls12381 12 pot_0.ptau")))]
    New(NewArgs),
    /// Check the points, add a secret contribution, and print its hash
    Contribute(ContributeArgs),
    /// Add a contribution that follows from a public random value
    Beacon(BeaconArgs),
    /// End the first phase
    #[command(subcommand)]
    Prepare(PrepareCommand),
    /// Check every contribution and every point; exits with 0 if they are valid and with 1 if not
    Verify(VerifyPowersArgs),
    /// Write the powers in another format
    #[command(subcommand)]
    Export(PowersExport),
    /// Contribute to an exported challenge
    #[command(subcommand)]
    Challenge(challenges::ChallengeCommand),
    /// Add a contribution that was made to an exported challenge
    #[command(subcommand)]
    Import(challenges::ImportCommand),
    /// Write a copy for each smaller power, as NAME_01.ptau and so on
    Truncate {
        /// The powers of tau
        ptau: PathBuf,
    },
    /// Complete a file that an early snarkjs has prepared; the same as `prepare phase2`
    Convert(Files),
}

#[derive(Debug, clap::Subcommand)]
pub(super) enum PowersExport {
    /// Verify the file, and write its contributions and its points as JSON
    Json {
        /// The powers of tau
        ptau: PathBuf,
        /// Where to write them
        json: PathBuf,
    },
    /// Write the challenge for a contributor who uses `challenge contribute`, or another program
    Challenge {
        /// The powers of tau
        ptau: PathBuf,
        /// Where to write the challenge
        #[arg(default_value = "challenge")]
        challenge: PathBuf,
    },
}

#[derive(Debug, clap::Subcommand)]
pub(super) enum PrepareCommand {
    /// Write a copy from which `groth16 setup` can make keys
    Phase2(Files),
}

#[derive(Debug, clap::Args)]
pub(super) struct NewArgs {
    /// The curve; bn128 is also called bn254
    #[arg(value_parser = CurveParser)]
    curve: Curve,
    /// A circuit's constraints and public signals together must be fewer than 2^POWER; `r1cs info`
    /// tells it
    #[arg(value_parser = clap::value_parser!(u32).range(1..=i64::from(zkpnet_circom::POWER_MAX)))]
    power: u32,
    /// Where to write the file [default: powersOfTau<POWER>_0000.ptau]
    ptau: Option<PathBuf>,
}

#[derive(Debug, clap::Args)]
pub(super) struct Files {
    /// The file so far
    old: PathBuf,
    /// Where to write the new file
    new: PathBuf,
}

#[derive(Debug, clap::Args)]
pub(super) struct ContributeArgs {
    #[command(flatten)]
    files: Files,
    /// Your name, for the record
    #[arg(long, short)]
    name: Option<String>,
    #[command(flatten)]
    secret: contributor::SecretArgs,
    /// Refuse a file whose last contribution has another hash; its first line is enough
    #[arg(long, value_name = "HASH", value_parser = expected_hash)]
    expect: Option<Box<[u8]>>,
}

#[derive(Debug, clap::Args)]
pub(super) struct ContributeKeyArgs {
    #[command(flatten)]
    contribution: ContributeArgs,
    #[command(flatten)]
    check: input_check::CheckArgs,
    #[command(flatten)]
    form: FolderForm,
}

#[derive(Debug, clap::Args)]
struct FolderForm {
    /// With folders in place of the .r1cs and .zkey files, print the result as JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, clap::Args)]
pub(super) struct BeaconKeyArgs {
    #[command(flatten)]
    beacon: BeaconArgs,
    #[command(flatten)]
    form: FolderForm,
}

#[derive(Debug, clap::Args)]
pub(super) struct BeaconArgs {
    #[command(flatten)]
    files: Files,
    /// The public value in hexadecimal, such as the hash of a block that was announced in advance
    #[arg(value_parser = beacon_value)]
    hash: Box<[u8]>,
    /// The value is hashed 2^EXPONENT times; 10 is the least, and is usual
    #[arg(value_parser = clap::value_parser!(u8).range(10..=63))]
    exponent: u8,
    /// A name for the record
    #[arg(long, short)]
    name: Option<String>,
    /// Refuse a file whose last contribution has another hash; its first line is enough
    #[arg(long, value_name = "HASH", value_parser = expected_hash)]
    expect: Option<Box<[u8]>>,
}

#[derive(Debug, clap::Args)]
pub(super) struct VerifyPowersArgs {
    /// The powers of tau
    ptau: PathBuf,
    #[command(flatten)]
    test_keys: TestKeyOption,
}

#[derive(Debug, clap::Args)]
struct Circuit {
    /// The constraints, or a folder of them
    #[arg(default_value = "circuit.r1cs")]
    r1cs: PathBuf,
    /// The prepared powers of tau
    #[arg(default_value = "powersoftau.ptau")]
    ptau: PathBuf,
    #[command(flatten)]
    test_keys: TestKeyOption,
}

#[derive(Debug, clap::Args)]
pub(super) struct SetupArgs {
    #[command(flatten)]
    circuit: Circuit,
    /// Where to write the proving key
    #[arg(default_value = "circuit_0000.zkey")]
    zkey: PathBuf,
    /// Accept parts for BN254 that are wrong or unsafe on BLS12-381 [env:
    /// ZKPNET_ALLOW_BN254_PARTS=1]
    #[arg(long)]
    allow_bn254_parts: bool,
    #[command(flatten)]
    form: FolderForm,
}

#[derive(Debug, clap::Subcommand)]
enum VerifyKeyCommand {
    /// Check the ceremony against its first key, which this trusts, instead of the constraints
    Init {
        /// The key before the first contribution
        #[arg(default_value = "circuit_0000.zkey")]
        first: PathBuf,
        /// The prepared powers of tau
        #[arg(default_value = "powersoftau.ptau")]
        ptau: PathBuf,
        /// The proving key
        #[arg(default_value = "circuit_final.zkey")]
        zkey: PathBuf,
        #[command(flatten)]
        test_keys: TestKeyOption,
    },
}

#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true, disable_help_subcommand = true)]
pub(super) struct VerifyKeyArgs {
    #[command(subcommand)]
    command: Option<VerifyKeyCommand>,
    #[command(flatten)]
    circuit: Circuit,
    /// The proving key, or a folder of them
    #[arg(default_value = "circuit_final.zkey")]
    zkey: PathBuf,
    /// Fail unless a contribution has this hash; its first line is enough
    #[arg(long, value_name = "HASH", value_parser = expected_hash)]
    expect: Option<Box<[u8]>>,
    #[command(flatten)]
    form: FolderForm,
}

#[derive(Debug, clap::Args)]
pub(super) struct InfoArgs {
    /// The constraints
    #[arg(default_value = "circuit.r1cs")]
    r1cs: PathBuf,
    /// Also list the parts that are tied to BN254, and exit with 1 if there are any
    #[arg(long)]
    bn254_parts: bool,
}

/// Takes every spelling of a curve, and offers the usual ones for completion.
#[derive(Clone)]
struct CurveParser;

impl TypedValueParser for CurveParser {
    type Value = Curve;

    fn parse_ref(
        &self,
        command: &clap::Command,
        argument: Option<&clap::Arg>,
        value: &std::ffi::OsStr,
    ) -> Result<Curve, clap::Error> {
        curve.parse_ref(command, argument, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(["bn128", "bls12-381"].into_iter().map(PossibleValue::new)))
    }
}

/// snarkjs ignores case and punctuation in these names.
pub(super) fn curve(name: &str) -> Result<Curve, &'static str> {
    match name.to_lowercase().replace(|character: char| !character.is_alphanumeric(), "").as_str() {
        "bn128" | "bn254" | "altbn128" => Ok(Curve::Bn254),
        "bls12381" => Ok(Curve::Bls12_381),
        _ => Err("the curves are bn128 (also bn254) and bls12-381"),
    }
}

/// The commands print a hash in groups and lines.
fn expected_hash(text: &str) -> Result<Box<[u8]>, &'static str> {
    let hash = hex::decode(text.split_whitespace().collect::<String>().trim_prefix("0x")).ok();
    let hash = hash.filter(|hash| (16..=64).contains(&hash.len()));
    hash.map(Vec::into).ok_or("it must have an even number of hexadecimal digits, from 32 to 128")
}

pub(super) fn beacon_value(text: &str) -> Result<Box<[u8]>, &'static str> {
    let value = hex::decode(text.trim_prefix("0x")).ok();
    let value = value.filter(|value| (1..=255).contains(&value.len()));
    value.map(Vec::into).ok_or("it must have an even number of hexadecimal digits, from 2 to 510")
}
