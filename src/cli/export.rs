//! `zkpnet circuit export` and `zkpnet proof export`: write what a service has to a folder.

use super::client::{CallError, EXCHANGE_TIMEOUT, circuit_path};
use super::submission::{task_path, whole_id};
use super::transfer::download;
use super::{ExitStatus, Failure, ServiceArgs, print_line, print_warning, printable};
use anyhow::{Context as _, anyhow};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::time::Duration;
use zkpnet_api::{ExportResponse, ExportedProof};
use zkpnet_export::snarkjs::read_verification_key;
use zkpnet_offline::draft::{Draft, OTHER_CONTENTS, Overwrite, Readers};
use zkpnet_offline::output_file::{check_destinations, write_files};
use zkpnet_offline::typed_file::{decode, read_bytes};

/// No key or contract that a service exports is larger.
const KEY_BYTES_MAX: u64 = 1 << 28;

/// Arguments of `zkpnet circuit export`.
#[derive(Debug, clap::Args)]
pub(super) struct ExportFilesArgs {
    /// The circuit's name
    circuit: String,
    /// The folder for the files
    #[arg(long, value_name = "FOLDER", default_value = ".")]
    to: PathBuf,
    /// Also write the key, which can have gigabytes
    #[arg(long)]
    key: bool,
    #[command(flatten)]
    overwrite: Overwrite,
    #[command(flatten)]
    service: ServiceArgs,
}

/// Arguments of `zkpnet proof export`.
#[derive(Debug, clap::Args)]
pub(super) struct ExportArgs {
    /// The task's id or short id
    task: String,
    /// The program that will check the proof
    #[arg(long, value_enum, default_value_t = Program::Snarkjs)]
    format: Program,
    /// Write a contract even for a development key, for which proofs can be forged
    #[arg(long)]
    dev_key: bool,
    /// The folder for the files
    #[arg(long, value_name = "FOLDER", default_value = ".")]
    to: PathBuf,
    #[command(flatten)]
    overwrite: Overwrite,
    #[command(flatten)]
    service: ServiceArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Program {
    /// proof.json, public.json and verification_key.json
    Snarkjs,
    /// Compressed canonical bytes
    Arkworks,
    /// The raw binary form
    Gnark,
    /// A Solidity contract, and a call of it
    Evm,
    /// A contract with snarkjs' interface, and the arguments for it or for one that snarkjs made
    EvmSnarkjs,
    /// The key for the constructor of a general contract, and a call of that
    EvmGeneral,
}

pub(super) fn export_files(args: &ExportFilesArgs) -> Result<ExitStatus, Failure> {
    let client = args.service.client()?;
    // An unknown circuit is an error, and a missing file is not.
    client.get(&circuit_path(&args.circuit), Duration::ZERO)?;
    create_folder(&args.to).map_err(Failure::Usage)?;
    let mut drafts = Vec::new();
    for kind in ["r1cs", "sym", "wasm", "zkey"].into_iter().take(if args.key { 4 } else { 3 }) {
        let path = args.to.join(format!("{}.{kind}", args.circuit.replace(':', "-")));
        let url = format!("{}/files/{kind}", circuit_path(&args.circuit));
        match download(&client, &url, path) {
            // Not every circuit has every file.
            Err(Failure::Call(CallError::Problem { status: 404, .. })) => {}
            outcome => {
                let (path, mut draft) = outcome?;
                args.overwrite.check(&path, || draft.difference()).map_err(Failure::Usage)?;
                drafts.push((path, draft));
            }
        }
    }
    // Only now, because the files of two circuits must not mix.
    let publish = |(path, draft): (PathBuf, Draft)| {
        draft.publish().with_context(|| format!("cannot write {}", path.display()))?;
        Ok(path.display().to_string())
    };
    let written: anyhow::Result<Vec<String>> = drafts.into_iter().map(publish).collect();
    print_line(&written.map_err(Failure::Usage)?.join("\n"))?;
    Ok(ExitStatus::Done)
}

impl Program {
    /// The API's format, and the files for the proof, the public signals and the key.
    pub(super) const fn format_and_files(self) -> (&'static str, [&'static str; 3]) {
        const BINARY: [&str; 3] = ["proof.bin", "public.bin", "verifying_key.bin"];
        match self {
            Self::Snarkjs => ("snarkjs", ["proof.json", "public.json", "verification_key.json"]),
            Self::Arkworks => ("arkworks", BINARY),
            Self::Gnark => ("gnark", BINARY),
            Self::Evm => ("evm", ["calldata.txt", "public.json", "Verifier.sol"]),
            Self::EvmSnarkjs => ("evm-snarkjs", ["arguments.json", "public.json", "Verifier.sol"]),
            Self::EvmGeneral => ("evm-general", ["calldata.txt", "public.json", "key.txt"]),
        }
    }

    /// What the files for the proof and the public signals get.
    fn values(self, exported: ExportedProof) -> [Value; 2] {
        let proof = match self {
            Self::Evm | Self::EvmGeneral => exported.calldata.into(),
            Self::EvmSnarkjs => exported.arguments.into(),
            Self::Snarkjs | Self::Arkworks | Self::Gnark => exported.proof,
        };
        [proof, exported.public_signals]
    }

    /// Writes the proof and the public signals, but no key.
    pub(super) fn write(self, folder: &Path, exported: ExportedProof) -> anyhow::Result<()> {
        let (_, [proof_file, signals_file, _]) = self.format_and_files();
        let [proof, signals] = self.values(exported);
        let contents = [content_of(proof_file, proof)?, content_of(signals_file, signals)?];
        create_folder(folder)?;
        let paths = [proof_file, signals_file].map(|file| folder.join(file));
        check_destinations(&[&paths[0], &paths[1]], "json", &[])?;
        write_files(&[(&paths[0], &contents[0]), (&paths[1], &contents[1])], Readers::Anyone)
    }
}

pub(super) fn export_proof(args: &ExportArgs) -> Result<ExitStatus, Failure> {
    let ExportArgs { overwrite, dev_key, .. } = *args;
    let task = whole_id(&args.service, &args.task)?;
    let destination = Destination { folder: &args.to, overwrite, dev_key };
    print_line(&destination.export(&args.service, &task, args.format)?)?;
    Ok(ExitStatus::Done)
}

/// Where the files of a proof go, and what the user allows there.
pub(super) struct Destination<'a> {
    pub(super) folder: &'a Path,
    pub(super) overwrite: Overwrite,
    pub(super) dev_key: bool,
}

impl Destination<'_> {
    /// Writes a task's proof, its public signals and its key. Returns their paths, one on a line.
    pub(super) fn export(
        &self,
        service: &ServiceArgs,
        task: &str,
        program: Program,
    ) -> Result<String, Failure> {
        let (format, files) = program.format_and_files();
        let dev_key = if self.dev_key { "&dev_key=true" } else { "" };
        let path = format!("{}/proof?format={format}{dev_key}", task_path(task));
        let export: ExportResponse = service.client()?.read(&path, EXCHANGE_TIMEOUT)?;
        let [proof, signals] = program.values(export.exported);
        let values = [proof, signals, export.verifying_key];
        let paths = self.write(files, values).map_err(Failure::Usage)?;
        for warning in &export.warnings {
            print_warning(&printable(warning));
        }
        Ok(paths.map(|path| path.display().to_string()).join("\n"))
    }

    /// Each export replaces the last proof. A key that is already there is one that the user
    /// trusts.
    fn write(&self, files: [&str; 3], values: [Value; 3]) -> anyhow::Result<[PathBuf; 3]> {
        let contents = files.into_iter().zip(values).map(|(file, value)| content_of(file, value));
        let contents: Vec<Vec<u8>> = contents.collect::<anyhow::Result<_>>()?;
        create_folder(self.folder)?;
        let paths = files.map(|file| self.folder.join(file));
        let positions = paths.each_ref().map(PathBuf::as_path);
        check_destinations(&positions, "json", &[])?;
        let mut has_key = false;
        self.overwrite.check(positions[2], || {
            has_key = has_same_key(positions[2], &contents[2])?;
            Ok((!has_key).then_some(OTHER_CONTENTS))
        })?;
        let new: Vec<_> = positions.into_iter().zip(contents.iter().map(Vec::as_slice)).collect();
        write_files(&new[..if has_key { 2 } else { 3 }], Readers::Anyone)?;
        Ok(paths)
    }
}

fn content_of(file: &str, value: Value) -> anyhow::Result<Vec<u8>> {
    Ok(match value {
        Value::Null => return Err(anyhow!("the service's response has nothing for {file}")),
        Value::String(text) if file.ends_with(".bin") => hex::decode(text)?,
        Value::String(text) => text.into_bytes(),
        value => format!("{value:#}\n").into_bytes(),
    })
}

/// snarkjs lays out its JSON in another way, and Git may have changed the ends of lines.
fn has_same_key(path: &Path, new: &[u8]) -> anyhow::Result<bool> {
    let old = read_bytes(path, KEY_BYTES_MAX)?;
    let Ok(text) = decode(path, &old) else { return Ok(*old == new) };
    let points = read_verification_key(text.as_bytes());
    Ok(*old == new
        || text.replace("\r\n", "\n").as_bytes() == new
        || points.is_ok_and(|old| read_verification_key(new).is_ok_and(|new| new == old)))
}

pub(super) fn create_folder(folder: &Path) -> anyhow::Result<()> {
    std::fs::create_dir_all(folder).with_context(|| format!("cannot create {}", folder.display()))
}
