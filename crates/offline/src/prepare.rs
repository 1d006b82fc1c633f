//! `zkpnet zkey prepare`: writes a key whose proofs take less time.

use super::PrepareArgs;
use super::console::{Console, say};
use super::files::{check_place_for_key, open_key};
use super::zkey::verifier_of;
use crate::Verdict;
use crate::output_file::write_large_file;
use anyhow::{Context as _, anyhow};
use std::io::BufWriter;
use zkpnet_groth16::circom::prepare;
use zkpnet_prover::files::read_constraints;

pub(super) fn prepare_key(args: &PrepareArgs, console: &Console) -> anyhow::Result<Verdict> {
    let PrepareArgs { zkey, prepared, r1cs, test_keys } = args;
    check_place_for_key(prepared)?;
    super::instructions::choose()?;
    verifier_of(zkey, *test_keys)?;
    let read = |path: &std::path::PathBuf| {
        read_constraints(path).map_err(|refused| anyhow!("{}: {}", path.display(), refused.reason))
    };
    let r1cs = r1cs.as_ref().map(read).transpose()?;
    let mut key = open_key(zkey)?;
    let points = console.long_step("preparing the key", |progress, stop| {
        prepare(r1cs.as_ref(), &mut key, test_keys.choice(), progress, stop)
    });
    let points = points.map_err(|error| anyhow!("{}: {error}", zkey.display()))?;
    write_large_file(prepared, |file| {
        let written = points.write(&mut key, BufWriter::new(file));
        written.with_context(|| format!("cannot write {}", prepared.display()))
    })
    .with_context(|| format!("{} was not prepared", zkey.display()))?;
    let uses = "Prove with it, or give it to `zkpnet circuit add --replace`.";
    say("INFO", &format!("Wrote {}. {uses}", prepared.display()));
    Ok(Verdict::Done)
}
