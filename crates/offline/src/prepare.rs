//! `zkpnet zkey prepare`: writes a key whose proofs take less time.

use super::PrepareArgs;
use super::console::{Console, say};
use super::files::open_key;
use super::zkey::verifier_of;
use crate::ExitStatus;
use crate::location::Target;
use crate::output_file::{check_destination_for_key, write_large_file};
use anyhow::{Context as _, anyhow};
use std::io::BufWriter;
use std::path::Path;
use zkpnet_circom::{FormatError, Part, Zkey, ZkeyHeader};
use zkpnet_groth16::circom::prepare;
use zkpnet_prover::files::{Reader, read_constraints};

pub(super) fn prepare_key(args: &PrepareArgs, console: &Console) -> anyhow::Result<ExitStatus> {
    let PrepareArgs { zkey, prepared, r1cs, overwrite, test_keys } = args;
    check_destination_for_key(&Target::Path(prepared))?;
    let mut key = open_key(&zkey.into())?;
    overwrite.check(prepared, || difference(prepared, &mut key))?;
    super::instructions::choose(console)?;
    verifier_of(&zkey.into(), test_keys.choice(), console)?;
    let read = |path: &std::path::PathBuf| {
        read_constraints(path).map_err(|refused| anyhow!("{}: {}", path.display(), refused.reason))
    };
    let r1cs = r1cs.as_ref().map(read).transpose()?;
    let points = console.long_step("preparing the key", |progress, stop| {
        prepare(r1cs.as_ref(), &mut key, test_keys.choice(), progress, stop)
    });
    let points = points.map_err(|error| anyhow!("{}: {error}", zkey.display()))?;
    write_large_file(&mut Target::Path(prepared), console, move |file| {
        let written = points.write(&mut key, BufWriter::new(file));
        written.with_context(|| format!("cannot write {}", prepared.display()))
    })
    .with_context(|| format!("{} was not prepared", zkey.display()))?;
    let uses = "Prove with it, or add it to a service in place of the original.";
    say("INFO", &format!("Wrote {}. {uses}", prepared.display()));
    Ok(ExitStatus::Done)
}

/// The new file has all of the key. So it may replace that key, prepared or not, and no other.
fn difference(path: &Path, key: &mut Zkey<Reader>) -> anyhow::Result<Option<&'static str>> {
    let mut old = open_key(&path.into())?;
    if !is_same_circuit(&mut old, key)? {
        return Ok(Some("is the key of another circuit"));
    }
    let is_same =
        old.header() == key.header() && old.setup_record().ok() == key.setup_record().ok();
    Ok((!is_same).then_some("is another key of this circuit"))
}

fn is_same_circuit(old: &mut Zkey<Reader>, new: &mut Zkey<Reader>) -> Result<bool, FormatError> {
    let sizes = |key: &ZkeyHeader| (key.curve, key.wires, key.public_signals, key.domain);
    let hash = |key: &mut Zkey<Reader>| key.setup_record().ok().map(|record| record.circuit_hash);
    // Only the hash covers the matrix C, but it also depends on the powers of tau.
    let has_same_powers = old.header().alpha1 == new.header().alpha1;
    if sizes(old.header()) != sizes(new.header()) || (has_same_powers && hash(old) != hash(new)) {
        return Ok(false);
    }
    let mut old = old.part(Part::Coefficients)?;
    let mut new = new.part(Part::Coefficients)?;
    let mut is_same = old.u32()? == new.u32()?;
    while is_same && old.left() > 0 {
        // An entry has a matrix, a constraint, a wire and a value.
        is_same = old.bytes::<{ 3 * 4 + 32 }>()? == new.bytes()?;
    }
    Ok(is_same)
}
