//! `zkpnet zkey export`: writes verification keys, contracts, and the arguments of their calls.

use super::console::Console;
use super::files::open_key;
use super::{CalldataArgs, ContractArgs, Interface, KeyArgs};
use crate::output_file::{Readers, check_places, write_files};
use crate::test_keys::TestKeyOption;
use crate::typed_file::{read_json, read_public};
use crate::{Verdict, print_line, print_warning};
use anyhow::Context as _;
use std::path::Path;
use std::time::Instant;
use zkpnet_circom::Curve;
use zkpnet_export::{evm, snarkjs};
use zkpnet_groth16::circom::{TestKeys, Verifier};

/// This gives the contract the name that snarkjs gives it, `Groth16Verifier`.
const CONTRACT_NAME: &str = "Groth16";

/// The verifying key in a `.zkey`, and whether anyone can forge proofs with it.
pub(super) fn verifier_of(path: &Path, option: TestKeyOption) -> anyhow::Result<(Verifier, bool)> {
    let mut key = open_key(path)?;
    let mut is_test_key = false;
    let verifier = option.load(|choice| {
        is_test_key = matches!(choice, TestKeys::Allow);
        Verifier::from_zkey_with(&mut key, choice)
    });
    Ok((verifier.with_context(|| path.display().to_string())?, is_test_key))
}

pub(super) fn export_key(args: &KeyArgs, console: &Console) -> anyhow::Result<Verdict> {
    check_places(&[&args.key], "json", &[&args.zkey])?;
    let began = Instant::now();
    let (verifier, _) = verifier_of(&args.zkey, args.test_keys)?;
    console.took("reading the key", began.elapsed());
    let json = snarkjs::verification_key_json(verifier.points());
    write_files(&[(&args.key, json.as_bytes())], Readers::Anyone)?;
    Ok(Verdict::Done)
}

pub(super) fn export_contract(args: &ContractArgs, console: &Console) -> anyhow::Result<Verdict> {
    check_places(&[&args.contract], "sol", &[&args.zkey])?;
    let began = Instant::now();
    let (verifier, is_test_key) = verifier_of(&args.zkey, args.test_keys)?;
    console.took("reading the key", began.elapsed());
    let interface = match args.interface {
        Interface::Full => evm::Interface::Full,
        Interface::Snarkjs => evm::Interface::Snarkjs,
    };
    let mut source = evm::solidity_with(verifier.points(), CONTRACT_NAME, interface);
    if is_test_key {
        source.insert_str(0, "// FOR TESTS ONLY: anyone can forge proofs for this contract.\n");
    }
    write_files(&[(&args.contract, source.as_bytes())], Readers::Anyone)?;
    if let Some(warning) = evm::size_warning(verifier.points()) {
        print_warning(&warning);
    }
    Ok(Verdict::Done)
}

pub(super) fn print_calldata(args: &CalldataArgs) -> anyhow::Result<Verdict> {
    let proof = snarkjs::read_proof(read_json(&args.proof)?.to_string().as_bytes())
        .with_context(|| args.proof.display().to_string())?;
    let signals = zkpnet_prover::read_signals(&read_public(&args.public)?.to_string(), proof.curve)
        .with_context(|| args.public.display().to_string())?;
    if proof.curve == Curve::Bls12_381 {
        print_warning(
            "a contract for BLS12-381 takes two words for each coordinate, and not this form",
        );
    }
    print_line(&snarkjs::solidity_calldata(&proof, &signals)).context("cannot write the output")?;
    Ok(Verdict::Done)
}
