//! The commands of snarkjs and rapidsnark. They make keys, prove and verify on this machine,
//! without a service, and with the code that workers use.
//!
//! This file has their arguments, except for those in `ceremony` and `contents`. `spelling`
//! translates snarkjs' aliases and options to them. Arguments, default names and exit codes are
//! those of snarkjs: 0 done, 1 invalid or failed, 99 wrong usage.

mod bak;
mod ceremony;
mod code;
pub mod completion;
mod console;
mod contents;
mod convert;
pub mod draft;
mod file_kind;
mod files;
pub mod functions;
mod groth16;
mod instructions;
mod location;
pub mod output_file;
mod prepare;
pub mod print;
pub mod program;
mod progress;
mod rapidsnark;
mod spelling;
mod system;
pub mod test_keys;
pub mod typed_file;
pub mod waiting;
mod wtns;
mod zkey;

/// The cache of compiled witness generators.
pub mod cache {
    pub use zkpnet_prover::environment::NO_CACHE as VARIABLE;
}

pub use rapidsnark::run_as_link;
pub use spelling::canonical;

use console::Console;
use print::{in_words, print_error, print_line, print_warning, printable};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use test_keys::TestKeyOption;
use zkpnet_witness::Limits;

/// The exit code of snarkjs for wrong usage.
pub const USAGE_EXIT_CODE: i32 = 99;

pub const EXIT_CODES: &str = "Arguments and aliases are those of snarkjs.
Exit codes: 0 done, 1 invalid or failed, 99 wrong usage";

/// A service limits generators because strangers send them. These files are the user's own, so the
/// limits are those of WebAssembly and of the curves, and Ctrl-C ends a run.
const LIMITS: Limits = Limits {
    module: 1 << 30,
    compilation: Duration::from_secs(7 * 24 * 3600),
    time: Duration::from_secs(7 * 24 * 3600),
    memory: usize::MAX,
    wires: 1 << 28,
};

static IS_SNARKJS: AtomicBool = AtomicBool::new(false);

/// Whether the user knows these commands by snarkjs' name.
fn is_snarkjs() -> bool {
    IS_SNARKJS.load(Relaxed)
}

/// The result of a command that ran, and its exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExitStatus {
    Done = 0,
    No = 1,
    NoAnswer = 3,
}

#[derive(Clone, Copy, Debug, clap::Args)]
struct Verbosity {
    /// Print each step, and how long it took
    #[arg(long, short, global = true)]
    verbose: bool,
}

/// Make keys, and make and check proofs on this machine, as snarkjs does
#[derive(Debug, clap::Args)]
#[command(after_help = EXIT_CODES)]
pub struct Groth16Args {
    #[command(subcommand)]
    command: Groth16Command,
    #[command(flatten)]
    verbosity: Verbosity,
}

#[derive(Debug, clap::Subcommand)]
enum Groth16Command {
    /// Compute the witness for an input, and prove it
    #[command(after_help = format!("Example:
  {}", crate::line("groth16 fullprove input.json circuit.wasm circuit.zkey proof.json public.json")))]
    Fullprove(FullProveArgs),
    /// Prove a witness
    Prove(ProveArgs),
    /// Check a proof; exits with 0 if it is valid and with 1 if not
    Verify(VerifyArgs),
    /// Make a circuit's proving key from powers of tau; it needs a `zkey contribute` next
    Setup(ceremony::SetupArgs),
}

#[derive(Debug, clap::Args)]
struct FullProveArgs {
    /// A value for each input of the circuit; `-` is standard input
    #[arg(default_value = "input.json")]
    input: PathBuf,
    /// The witness generator
    #[arg(default_value = "circuit.wasm")]
    wasm: PathBuf,
    /// The proving key
    #[arg(default_value = "circuit_final.zkey")]
    zkey: PathBuf,
    #[command(flatten)]
    out: ProofFiles,
    #[command(flatten)]
    test_keys: TestKeyOption,
}

#[derive(Debug, clap::Args)]
struct ProveArgs {
    /// The proving key
    #[arg(default_value = "circuit_final.zkey")]
    zkey: PathBuf,
    /// The witness; `-` is standard input
    #[arg(default_value = "witness.wtns")]
    witness: PathBuf,
    #[command(flatten)]
    out: ProofFiles,
    #[command(flatten)]
    test_keys: TestKeyOption,
}

#[derive(Debug, clap::Args)]
struct ProofFiles {
    /// Where to write the proof
    #[arg(default_value = "proof.json")]
    proof: PathBuf,
    /// Where to write the public signals
    #[arg(default_value = "public.json")]
    public: PathBuf,
}

#[derive(Debug, clap::Args)]
struct VerifyArgs {
    /// The verification key
    #[arg(default_value = "verification_key.json")]
    key: PathBuf,
    /// The public signals
    #[arg(default_value = "public.json")]
    public: PathBuf,
    /// The proof
    #[arg(default_value = "proof.json")]
    proof: PathBuf,
    #[command(flatten)]
    test_keys: TestKeyOption,
}

/// Compute and check witnesses, as snarkjs does
#[derive(Debug, clap::Args)]
#[command(after_help = EXIT_CODES)]
pub struct WtnsArgs {
    #[command(subcommand)]
    command: WtnsCommand,
    #[command(flatten)]
    verbosity: Verbosity,
}

#[derive(Debug, clap::Subcommand)]
enum WtnsCommand {
    /// Compute the witness for an input, and show the output of the circuit's log()
    Calculate(CalculateArgs),
    /// Check a witness against the constraints; exits with 0 if it is correct and with 1 if not
    Check(CheckArgs),
    /// The same as `wtns calculate`, which makes all checks anyway
    Debug {
        #[command(flatten)]
        files: CalculateArgs,
        /// The names of the signals; a generator of circom 2 does not need them
        sym: Option<PathBuf>,
    },
    /// Write a witness in another format
    #[command(subcommand)]
    Export(contents::WitnessExport),
}

#[derive(Debug, clap::Args)]
struct CalculateArgs {
    /// The witness generator
    #[arg(default_value = "circuit.wasm")]
    wasm: PathBuf,
    /// A value for each input of the circuit; `-` is standard input
    #[arg(default_value = "input.json")]
    input: PathBuf,
    /// Where to write the witness; only its owner can read the file
    #[arg(default_value = "witness.wtns")]
    witness: PathBuf,
}

#[derive(Debug, clap::Args)]
struct CheckArgs {
    /// The constraints
    #[arg(default_value = "circuit.r1cs")]
    r1cs: PathBuf,
    /// The witness; `-` is standard input
    #[arg(default_value = "witness.wtns")]
    witness: PathBuf,
}

/// Contribute to proving keys, verify, convert, prepare and export them
#[derive(Debug, clap::Args)]
#[command(after_help = EXIT_CODES)]
pub struct ZkeyArgs {
    #[command(subcommand)]
    command: ZkeyCommand,
    #[command(flatten)]
    verbosity: Verbosity,
}

#[derive(Debug, clap::Subcommand)]
enum ZkeyCommand {
    /// Verify a key against --r1cs and --ptau, add a secret contribution, and print its hash
    Contribute(ceremony::ContributeKeyArgs),
    /// Add a contribution that follows from a public random value
    Beacon(ceremony::BeaconKeyArgs),
    /// Check a key's ceremony, and list its contributions; exits with 0 if valid and with 1 if not
    Verify(ceremony::VerifyKeyArgs),
    /// Write what a verifier needs, or the whole key
    #[command(subcommand)]
    Export(ExportCommand),
    /// Contribute to a key in bellman's format
    #[command(subcommand)]
    Bellman(ceremony::bellman::BellmanCommand),
    /// Add contributions that were made in another format
    #[command(subcommand)]
    Import(ceremony::bellman::ImportCommand),
    /// Write a copy of a proving key that makes the same proofs in less time
    #[command(
        after_help = format!("This takes minutes: about 5 CPU minutes for 2^18 constraints, and 40 for 2^21.

Example:
  {}", crate::line("zkey prepare circuit.zkey prepared.zkey --r1cs circuit.r1cs"))
    )]
    Prepare(PrepareArgs),
    /// Write a proving key of arkworks as a .zkey, with the same verification key
    #[command(after_help = format!("Example:
  {}", crate::line("zkey convert circuit.arkzkey circuit.zkey")))]
    Convert(ConvertArgs),
}

#[derive(Debug, clap::Args)]
struct ConvertArgs {
    /// The proving key with its matrices, compressed or not, as ark-zkey or TACEO's crates write it
    arkzkey: PathBuf,
    /// Where to write the .zkey
    zkey: PathBuf,
    #[command(flatten)]
    overwrite: draft::Overwrite,
    #[command(flatten)]
    test_keys: TestKeyOption,
}

#[derive(Debug, clap::Args)]
struct PrepareArgs {
    /// The proving key
    zkey: PathBuf,
    /// Where to write the prepared key
    prepared: PathBuf,
    /// The constraints; they make proofs cheaper still, and a service then needs them, too
    #[arg(long, value_name = "FILE")]
    r1cs: Option<PathBuf>,
    #[command(flatten)]
    overwrite: draft::Overwrite,
    #[command(flatten)]
    test_keys: TestKeyOption,
}

#[derive(Debug, clap::Subcommand)]
enum ExportCommand {
    /// Write the verification key as JSON
    Verificationkey(KeyArgs),
    /// Write a Solidity contract that verifies proofs
    Solidityverifier(ContractArgs),
    /// Print the arguments of the contract's verifyProof
    Soliditycalldata(CalldataArgs),
    /// Write the whole proving key as JSON
    Json(contents::KeyArgs),
    /// Write the proving key for a contributor who uses bellman's format
    Bellman(ceremony::bellman::ExportArgs),
}

#[derive(Debug, clap::Args)]
struct KeyArgs {
    /// The proving key
    #[arg(default_value = "circuit_final.zkey")]
    zkey: PathBuf,
    /// Where to write the verification key
    #[arg(default_value = "circuit_vk.json")]
    key: PathBuf,
    #[command(flatten)]
    test_keys: TestKeyOption,
}

#[derive(Debug, clap::Args)]
struct ContractArgs {
    /// The proving key
    #[arg(default_value = "circuit_final.zkey")]
    zkey: PathBuf,
    /// Where to write the contract
    #[arg(default_value = "verifier.sol")]
    contract: PathBuf,
    /// With `snarkjs`, the only function is verifyProof(a, b, c, signals)
    #[arg(long, value_enum, default_value = if is_snarkjs() { "snarkjs" } else { "full" })]
    interface: Interface,
    #[command(flatten)]
    test_keys: TestKeyOption,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Interface {
    Full,
    Snarkjs,
}

#[derive(Debug, clap::Args)]
struct CalldataArgs {
    /// The public signals
    #[arg(default_value = "public.json")]
    public: PathBuf,
    /// The proof
    #[arg(default_value = "proof.json")]
    proof: PathBuf,
}

/// Run and verify the first phase of a ceremony, as snarkjs does
#[derive(Debug, clap::Args)]
#[command(after_help = EXIT_CODES)]
pub struct PowersArgs {
    #[command(subcommand)]
    command: ceremony::PowersCommand,
    #[command(flatten)]
    verbosity: Verbosity,
}

/// Show the sizes and the constraints of a circuit, as snarkjs does
#[derive(Debug, clap::Args)]
#[command(after_help = EXIT_CODES)]
pub struct R1csArgs {
    #[command(subcommand)]
    command: R1csCommand,
    #[command(flatten)]
    verbosity: Verbosity,
}

#[derive(Debug, clap::Subcommand)]
enum R1csCommand {
    /// Print the curve and the sizes of a circuit, and the power that its .ptau file needs
    Info(ceremony::InfoArgs),
    /// Print each constraint with the names of its signals
    Print(contents::PrintArgs),
    /// Write the constraints in another format
    #[command(subcommand)]
    Export(contents::ConstraintsExport),
}

pub fn run_powers(args: &PowersArgs) -> ExitStatus {
    verdict(args.run())
}

impl PowersArgs {
    fn run(&self) -> anyhow::Result<ExitStatus> {
        done(ceremony::powers::run(&self.command, &Console::new(self.verbosity.verbose)))
    }
}

pub fn run_r1cs(args: &R1csArgs) -> ExitStatus {
    verdict(args.run())
}

impl R1csArgs {
    fn run(&self) -> anyhow::Result<ExitStatus> {
        let console = Console::new(self.verbosity.verbose);
        match &self.command {
            R1csCommand::Info(args) => args.run(&console),
            R1csCommand::Print(args) => contents::constraints::print(args),
            R1csCommand::Export(export) => done(export.run(&console)),
        }
    }
}

pub fn run_groth16(args: &Groth16Args) -> ExitStatus {
    verdict(args.run())
}

impl Groth16Args {
    fn run(&self) -> anyhow::Result<ExitStatus> {
        system::keep_secrets_out_of_dumps()?;
        let console = Console::new(self.verbosity.verbose);
        match &self.command {
            Groth16Command::Fullprove(args) => groth16::full_prove(args, &console),
            Groth16Command::Prove(args) => groth16::prove(args, &console),
            Groth16Command::Verify(args) => groth16::verify(args, &console),
            Groth16Command::Setup(args) => done(args.run(&console)),
        }
    }
}

pub fn run_wtns(args: &WtnsArgs) -> ExitStatus {
    verdict(args.run())
}

impl WtnsArgs {
    fn run(&self) -> anyhow::Result<ExitStatus> {
        system::keep_secrets_out_of_dumps()?;
        let console = Console::new(self.verbosity.verbose);
        match &self.command {
            WtnsCommand::Calculate(files) | WtnsCommand::Debug { files, .. } => {
                wtns::calculate(files, &console)
            }
            WtnsCommand::Export(export) => done(export.run(&console)),
            WtnsCommand::Check(CheckArgs { r1cs, witness }) => {
                wtns::check(&r1cs.into(), &witness.into(), &console)
            }
        }
    }
}

pub fn run_zkey(args: &ZkeyArgs) -> ExitStatus {
    verdict(args.run())
}

impl ZkeyArgs {
    fn run(&self) -> anyhow::Result<ExitStatus> {
        let console = Console::new(self.verbosity.verbose);
        match &self.command {
            ZkeyCommand::Contribute(args) => done(args.run(&console)),
            ZkeyCommand::Beacon(args) => done(args.run(&console)),
            ZkeyCommand::Verify(args) => done(args.run(&console)),
            ZkeyCommand::Export(command) => match command {
                ExportCommand::Verificationkey(args) => zkey::export_key(args, &console),
                ExportCommand::Solidityverifier(args) => zkey::export_contract(args, &console),
                ExportCommand::Soliditycalldata(args) => zkey::print_calldata(args),
                ExportCommand::Json(export) => done(export.run(&console)),
                ExportCommand::Bellman(export) => done(export.run(&console)),
            },
            ZkeyCommand::Bellman(command) => done(command.run(&console)),
            ZkeyCommand::Import(command) => done(command.run(&console)),
            ZkeyCommand::Prepare(args) => prepare::prepare_key(args, &console),
            ZkeyCommand::Convert(args) => convert::convert_key(args, &console),
        }
    }
}

/// The verdict of a command that either succeeds or fails.
fn done<T>(result: anyhow::Result<T>) -> anyhow::Result<ExitStatus> {
    result.map(|_| ExitStatus::Done)
}

/// A command line for hints and examples. It names the program that the user has.
fn line(arguments: &str) -> String {
    const SMALL: &str = env!("CARGO_PKG_NAME");
    let path = std::env::current_exe().unwrap_or_default();
    let is_small = path.file_stem().is_some_and(|name| name == SMALL);
    let own = if is_small { SMALL } else { "zkpnet" };
    format!("{} {arguments}", if is_snarkjs() { "snarkjs" } else { own })
}

/// snarkjs has one exit code for all failures.
fn verdict(result: anyhow::Result<ExitStatus>) -> ExitStatus {
    result.unwrap_or_else(|error| {
        // The hints of other crates name the full program.
        print_error(&in_words(&error).replace("`zkpnet ", &format!("`{}", line(""))));
        ExitStatus::No
    })
}
