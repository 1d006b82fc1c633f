//! `zkpnet proof verify`: checks a proof from files, without the service that made it.
//!
//! With a key of the service on BLS12-381, it verifies with `bls12_381`, which shares no arithmetic
//! with the code that makes proofs. The verifying key must come from a source that the user trusts:
//! with a forged key any false statement can be "proved". The other files may come from a stranger.
//! So names come from the key only, and each value is printed in one spelling.

use super::signals::{self, decimal};
use super::{ExitStatus, Failure, Format, Printer, in_words, member, printable};
use anyhow::{Context, anyhow, bail, ensure};
use serde_json::{Map, Value, json};
use std::path::PathBuf;
use zkpnet_circom::Curve;
use zkpnet_groth16::circom::{Proof, Verifier};
use zkpnet_ledger::Digest;
use zkpnet_offline::test_keys::TestKeyOption;
use zkpnet_offline::typed_file::read_json;
use zkpnet_proof::{Bytes32, ProofBytes, VerifyingKey, catalog, verify_independently};
use zkpnet_prover::{read_proof, read_signals};

/// Arguments of `zkpnet proof`.
#[derive(Debug, clap::Args)]
pub struct ProofArgs {
    #[command(subcommand)]
    command: ProofCommand,
}

#[derive(Debug, clap::Subcommand)]
enum ProofCommand {
    /// Check a proof from files; exits with 0 if it is valid and with 1 if not
    #[command(after_help = "Examples:
  zkpnet proof verify verification_key.json public.json proof.json
  zkpnet proof verify --task-file task.json --verifying-key key.json")]
    Verify(VerifyArgs),
    /// Write a task's proof to files for snarkjs, arkworks, gnark or Ethereum
    Export(super::export::ExportArgs),
}

#[derive(Debug, clap::Args)]
struct VerifyArgs {
    /// The three files of snarkjs, as `proof export` writes them
    #[arg(
        num_args = 3, value_names = ["KEY", "PUBLIC", "PROOF"],
        required_unless_present = "task_file", conflicts_with_all = ["task_file", "verifying_key"]
    )]
    files: Vec<PathBuf>,
    /// A completed task, as printed by `task get --output json`
    #[arg(long, value_name = "FILE", requires = "verifying_key")]
    task_file: Option<PathBuf>,
    /// The circuit's verifying key, as printed by `circuit verifying-key`, or snarkjs'
    /// verification_key.json
    #[arg(long, value_name = "FILE", requires = "task_file")]
    verifying_key: Option<PathBuf>,
    #[command(flatten)]
    test_keys: TestKeyOption,
    /// Output format
    #[arg(long, short, value_enum, default_value_t = Format::Text)]
    output: Format,
}

pub(super) fn run(args: &ProofArgs) -> Result<ExitStatus, Failure> {
    let args = match &args.command {
        ProofCommand::Verify(args) => args,
        ProofCommand::Export(args) => return super::export::export_proof(args),
    };
    let finding = verify(args).map_err(Failure::Usage)?;
    let printed = Printer::new(args.output).print(&finding.to_json(), |_| finding.to_text());
    // A closed output ends with 0, which must not stand for an invalid proof.
    if finding.refusal.is_some() {
        return Ok(ExitStatus::No);
    }
    printed?;
    Ok(ExitStatus::Done)
}

fn verify(args: &VerifyArgs) -> anyhow::Result<Finding> {
    match (args.files.as_slice(), &args.task_file, &args.verifying_key) {
        ([key, public, proof], ..) => {
            let key = Key::of(&read_json(key)?, args.test_keys)?;
            Ok(check_files(key, &read_json(public)?, &read_json(proof)?))
        }
        (_, Some(task), Some(key)) => check(&read_json(task)?, &read_json(key)?, args.test_keys),
        _ => bail!("name three files, or --task-file and --verifying-key"),
    }
}

/// A verifying key in either form.
struct Key {
    verifier: Verifier,
    /// The key in the form that `bls12_381` checks proofs with, if it has one.
    independent: Option<VerifyingKey>,
    /// `None` for a key of snarkjs.
    about: Option<About>,
}

/// What the service's key file says about the circuit.
#[derive(Debug)]
struct About {
    circuit: String,
    digest: String,
    /// The names of the public signals, in the proof's order.
    names: Option<Vec<String>>,
}

impl Key {
    fn of(file: &Value, test_keys: TestKeyOption) -> anyhow::Result<Self> {
        let Some(Value::String(digits)) = file.get("verifying_key") else {
            // With `format=snarkjs`, the API's response has the key in this field.
            let key = file.get("verifying_key").unwrap_or(file);
            ensure!(
                key.is_array() || key.get("IC").is_some() || key.get("protocol").is_some(),
                "the key file must hold what `zkpnet circuit verifying-key NAME` prints, or \
                 snarkjs' verification_key.json"
            );
            let verifier = test_keys.verifying_key(key)?.into_verifier();
            return Ok(Self { verifier, independent: None, about: None });
        };
        let circuit = member(file, "circuit");
        let encoding = member(file, "encoding");
        ensure!(!circuit.is_empty(), "the key file has no `circuit`");
        let bytes = hex::decode(digits.trim())
            .map_err(|_| anyhow!("`verifying_key` is not hexadecimal"))?;
        let is_bn254 = encoding == VerifyingKey::BN254_ENCODING;
        let curve = if is_bn254 { Curve::Bn254 } else { Curve::Bls12_381 };
        let verifier = test_keys
            .load(|choice| Verifier::from_bytes_with(curve, &bytes, choice))
            .context("the key file holds no verifying key that can be used")?;
        let bytes = VerifyingKey::bytes_of(&verifier);
        let digest = Digest::of(&bytes).to_string();
        same_digest("the key file", &member(file, "digest"), &digest)?;
        let independent = (!is_bn254).then(|| VerifyingKey::from_bellman(&bytes).ok()).flatten();
        let names = input_names(file, &circuit);
        let names = names.filter(|names| names.len() == verifier.public_signals());
        Ok(Self { verifier, independent, about: Some(About { circuit, digest, names }) })
    }

    /// The error says why the proof is not valid.
    fn verify(&self, proof: &[u8], inputs: &[Bytes32]) -> anyhow::Result<()> {
        let holds = if let Some(key) = &self.independent {
            verify_independently(key, &hex::encode(proof).parse::<ProofBytes>()?, inputs)?
        } else {
            let signals: Vec<[u8; 32]> =
                inputs.iter().map(|input| reversed(*input.as_bytes())).collect();
            self.verifier.verify(&Proof::from_bytes(self.verifier.curve(), proof)?, &signals)?
        };
        ensure!(holds, zkpnet_prover::VerifyError::DoesNotHold);
        Ok(())
    }

    /// Reads public signals in snarkjs' form.
    fn signals(&self, json: &Value) -> anyhow::Result<Vec<Bytes32>> {
        let signals = read_signals(&json.to_string(), self.verifier.curve())?;
        Ok(signals.into_iter().map(|signal| Bytes32::new(reversed(signal))).collect())
    }
}

fn same_digest(whose: &str, named: &str, digest: &str) -> anyhow::Result<()> {
    ensure!(
        named.is_empty() || named.eq_ignore_ascii_case(digest),
        "{whose} names key {}, and the bytes are those of {digest}",
        printable(named)
    );
    Ok(())
}

/// circom's numbers are little-endian, and those of the API big-endian.
fn reversed(mut bytes: [u8; 32]) -> [u8; 32] {
    bytes.reverse();
    bytes
}

/// The names of the circuit's public signals. They come from the key file if this version does not
/// know the circuit.
fn input_names(key: &Value, circuit: &str) -> Option<Vec<String>> {
    if let Some(spec) = catalog::find(circuit) {
        return Some(spec.public_inputs.iter().map(|name| (*name).to_owned()).collect());
    }
    serde_json::from_value(key.get("public_inputs")?.clone()).ok()
}

#[derive(Debug)]
struct Finding {
    about: Option<About>,
    /// The public signals in the proof's order. Empty if they cannot be read.
    signals: Vec<Bytes32>,
    /// Whether the file lists the public signals without names. The JSON output then does, too.
    is_list: bool,
    /// Why the proof is not valid.
    refusal: Option<String>,
}

impl Finding {
    /// Checks a proof for the public signals, unless either could not be read.
    fn of(key: Key, signals: anyhow::Result<Vec<Bytes32>>, proof: anyhow::Result<Vec<u8>>) -> Self {
        let (checked, signals) = match signals {
            Ok(signals) => (proof.and_then(|proof| key.verify(&proof, &signals)), signals),
            Err(error) => (Err(error), Vec::new()),
        };
        let refusal = checked.err().map(|error| printable(&in_words(&error)));
        Self { about: key.about, signals, is_list: false, refusal }
    }

    fn names(&self) -> Option<&[String]> {
        self.about.as_ref()?.names.as_deref().filter(|names| names.len() == self.signals.len())
    }

    fn to_json(&self) -> Value {
        let inputs = match self.names().filter(|_| !self.is_list) {
            Some(names) => {
                let values = self.signals.iter().map(|signal| json!(signal));
                Value::Object(names.iter().cloned().zip(values).collect())
            }
            None => json!(self.signals),
        };
        json!({
            "valid": self.refusal.is_none(),
            "circuit": self.about.as_ref().map(|about| &about.circuit),
            "public_inputs": inputs,
            "public_signals": self.signals.iter().map(decimal).collect::<Vec<_>>(),
            "verifying_key": self.about.as_ref().map(|about| &about.digest),
            "reason": self.refusal,
        })
    }

    fn to_text(&self) -> String {
        if let Some(reason) = &self.refusal {
            return format!("not valid: {reason}");
        }
        let named = self.signals.iter().enumerate().map(|(position, signal)| {
            let name = self.names().and_then(|names| names.get(position).cloned());
            // Hashes are published in hexadecimal, as by `merkle root`.
            let is_hash = signal.halves().0 != 0;
            let hexadecimal = if is_hash { format!(" ({signal})") } else { String::new() };
            (name.unwrap_or_else(|| format!("signal_{position}")), decimal(signal) + &hexadecimal)
        });
        let circuit = self.about.as_ref().map_or("the proof", |about| about.circuit.as_str());
        let mut lines = vec![format!("valid: {} states", printable(circuit))];
        lines.extend(signals::lines(&named.collect::<Vec<_>>()));
        lines.extend(self.about.iter().map(|about| format!("verifying key {}", about.digest)));
        lines.join("\n")
    }
}

/// Checks the contents of `public.json` and `proof.json`.
fn check_files(key: Key, public: &Value, proof: &Value) -> Finding {
    let signals = key.signals(public);
    let proof = read_proof(&proof.to_string(), key.verifier.curve());
    Finding::of(key, signals, proof.map(|proof| proof.as_bytes().to_vec()).map_err(Into::into))
}

/// Checks the proof of a task against a key. Returns an error if the files do not belong together.
/// An invalid or malformed proof is a [`Finding`].
fn check(task: &Value, key: &Value, test_keys: TestKeyOption) -> anyhow::Result<Finding> {
    let [circuit, status, proof] = ["circuit", "status", "proof"].map(|name| member(task, name));
    ensure!(
        !circuit.is_empty(),
        "the task file has no `circuit`: it must hold what GET /api/v1/tasks/{{id}} answers"
    );
    ensure!(
        !proof.is_empty(),
        "the task file has no `proof`; the task is {}",
        if status.is_empty() { "of unknown status".to_owned() } else { printable(&status) }
    );
    let key = Key::of(key, test_keys)?;
    if let Some(About { circuit: own, digest, .. }) = &key.about {
        ensure!(*own == circuit, "the key is of circuit {own:?}, and the task of {circuit:?}");
        same_digest("the task", &member(task, "verifying_key"), digest)?;
    }
    let inputs = task.get("public_inputs").context("the task file has no `public_inputs`")?;
    let listed = task.pointer("/snarkjs/publicSignals").map(|json| key.signals(json));
    let signals = match (inputs, &key.about) {
        (Value::Array(inputs), _) => parse_inputs(inputs),
        (Value::Object(named), Some(About { names, .. })) => {
            by_names(named, names.as_deref().context("the key file has no `public_inputs`")?)
        }
        (Value::Object(named), None) => without_names(named, listed.as_ref()),
        _ => bail!("`public_inputs` is neither an object nor an array"),
    };
    let has_no_order = key.about.is_none() && listed.is_none() && inputs.is_object();
    let digits = proof.trim().to_ascii_lowercase();
    let proof = hex::decode(digits.trim_start_matches("0x"));
    let is_other = |json: &Value| {
        let listed = read_proof(&json.to_string(), key.verifier.curve()).ok();
        listed.as_ref().map(Proof::as_bytes) != proof.as_deref().ok()
    };
    let has_two_proofs = task.pointer("/snarkjs/proof").is_some_and(is_other);
    let mut finding = Finding::of(key, signals, proof.context("the proof is not hexadecimal"));
    finding.is_list = inputs.is_array();
    ensure!(
        !(has_no_order && finding.signals.len() > 1 && finding.refusal.is_some()),
        "neither file has the order of the public signals: use the key that `zkpnet circuit \
         verifying-key` prints, or the three files of `zkpnet proof export`"
    );
    // A program may go on to read either form of the signals from the file.
    if listed.is_some_and(|listed| !listed.is_ok_and(|listed| listed == finding.signals)) {
        finding.refusal.get_or_insert_with(|| SIGNALS_DIFFER.to_owned());
    }
    if has_two_proofs {
        finding.refusal.get_or_insert_with(|| PROOFS_DIFFER.to_owned());
    }
    Ok(finding)
}

const PROOFS_DIFFER: &str = "the task's `snarkjs.proof` is not its `proof`";
const SIGNALS_DIFFER: &str = "the task's `snarkjs.publicSignals` are not its `public_inputs`";

fn parse_inputs<'a>(texts: impl IntoIterator<Item = &'a Value>) -> anyhow::Result<Vec<Bytes32>> {
    let parsed = texts.into_iter().enumerate().map(|(position, text)| {
        let text =
            text.as_str().ok_or_else(|| anyhow!("public input {position} is not a string"))?;
        let value = text.parse::<Bytes32>().ok().filter(|value| value.to_string() == text);
        value
            .with_context(|| format!("public input {position} must be 0x and 64 lower-case digits"))
    });
    parsed.collect()
}

/// A task's public inputs in the order of `names`. The error says why they are invalid.
fn by_names(named: &Map<String, Value>, names: &[String]) -> anyhow::Result<Vec<Bytes32>> {
    let expected = names.len();
    let got = named.len();
    ensure!(expected == got, "expected {expected} public inputs, got {got}");
    let found: Option<Vec<&Value>> = names.iter().map(|name| named.get(name)).collect();
    parse_inputs(found.ok_or_else(|| anyhow!("the public inputs are not {}", names.join(", ")))?)
}

/// The same for a key of snarkjs, which has no names. The order is that of the task's own list.
/// Without that list, it can only be that of the names.
fn without_names(
    named: &Map<String, Value>,
    listed: Option<&anyhow::Result<Vec<Bytes32>>>,
) -> anyhow::Result<Vec<Bytes32>> {
    let mut names: Vec<String> = named.keys().cloned().collect();
    names.sort_by_cached_key(|name| signals::sort_key(name));
    let mut values = by_names(named, &names)?;
    let Some(Ok(listed)) = listed else { return Ok(values) };
    let mut sorted = listed.clone();
    sorted.sort_unstable();
    values.sort_unstable();
    ensure!(sorted == values, SIGNALS_DIFFER);
    Ok(listed.clone())
}

#[cfg(test)]
mod tests;
