//! `zkpnet zkey export`: writes verification keys, contracts, and the arguments of their calls.

use super::console::Console;
use super::files::open_key;
use super::{CalldataArgs, ContractArgs, Interface, KeyArgs};
use crate::code::Coded;
use crate::draft::Readers;
use crate::file_kind::FileKind;
use crate::location::Input;
use crate::output_file::{check_outputs, write_files};
use crate::test_keys::admit;
use crate::typed_file::{json_and_text, read_json};
use crate::{ExitStatus, print_line};
use anyhow::Context as _;
use std::time::Instant;
use zkpnet_export::{evm, snarkjs};
use zkpnet_groth16::circom::{LoadError, TestKeys, Verifier};
use zkpnet_prover::binding::Code;

/// This gives the contract the name that snarkjs gives it, `Groth16Verifier`.
const CONTRACT_NAME: &str = "Groth16";

/// The verifying key in a `.zkey`, and whether anyone can forge proofs with it.
pub(super) fn verifier_of(
    file: &Input,
    test_keys: TestKeys,
    console: &Console,
) -> anyhow::Result<(Verifier, bool)> {
    let mut key = open_key(file)?;
    let mut is_test_key = false;
    let load = |choice| {
        is_test_key = matches!(choice, TestKeys::Allow);
        Verifier::from_zkey_with(&mut key, choice)
    };
    let verifier = admit("this key", load, LoadError::is_forgeable, test_keys, console);
    Ok((verifier.with_context(|| file.to_string())?, is_test_key))
}

pub(super) fn export_key(args: &KeyArgs, console: &Console) -> anyhow::Result<ExitStatus> {
    check_outputs(&[(&args.key, FileKind::VerificationKey)], &[&args.zkey], console)?;
    let began = Instant::now();
    let (verifier, _) = verifier_of(&(&args.zkey).into(), args.test_keys.choice(), console)?;
    console.took("reading the key", began.elapsed());
    let json = snarkjs::verification_key_json(verifier.points());
    write_files(&[(&args.key, json.as_bytes())], Readers::Anyone)?;
    Ok(ExitStatus::Done)
}

pub(super) fn export_contract(
    args: &ContractArgs,
    console: &Console,
) -> anyhow::Result<ExitStatus> {
    check_outputs(&[(&args.contract, FileKind::Contract)], &[&args.zkey], console)?;
    let interface = match args.interface {
        Interface::Full => evm::Interface::Full,
        Interface::Snarkjs => evm::Interface::Snarkjs,
    };
    let source = contract(&(&args.zkey).into(), interface, args.test_keys.choice(), console)?;
    write_files(&[(&args.contract, source.as_bytes())], Readers::Anyone)?;
    Ok(ExitStatus::Done)
}

pub(super) fn contract(
    zkey: &Input,
    interface: evm::Interface,
    test_keys: TestKeys,
    console: &Console,
) -> anyhow::Result<String> {
    let began = Instant::now();
    let (verifier, is_test_key) = verifier_of(zkey, test_keys, console)?;
    console.took("reading the key", began.elapsed());
    let mut source = evm::solidity_with(verifier.points(), CONTRACT_NAME, interface);
    if is_test_key {
        source.insert_str(0, "// FOR TESTS ONLY: anyone can forge proofs for this contract.\n");
    }
    if let Some(warning) = evm::size_warning(verifier.points()) {
        console.warn(&warning);
    }
    Ok(source)
}

pub(super) fn print_calldata(args: &CalldataArgs) -> anyhow::Result<ExitStatus> {
    let json = read_json(&args.proof)?;
    let proof = snarkjs::read_proof(json.to_string().as_bytes()).map_err(|error| {
        let is_unsupported = matches!(json["protocol"].as_str(), Some("plonk" | "fflonk"));
        Coded(Code::of_file(is_unsupported), format!("{}: {error}", args.proof.display()))
    })?;
    let signals =
        snarkjs::read_public_in_any_base(json_and_text(&args.public)?.1.as_bytes(), proof.curve)
            .with_context(|| args.public.display().to_string())?;
    print_line(&snarkjs::solidity_calldata(&proof, &signals)).context("cannot write the output")?;
    Ok(ExitStatus::Done)
}
