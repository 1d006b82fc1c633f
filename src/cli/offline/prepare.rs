//! `zkpnet zkey prepare`: writes a key whose proofs take less time.

use super::PrepareArgs;
use super::console::{Console, say};
use super::zkey::{open_key, verifier_of};
use crate::cli::Verdict;
use crate::cli::output_file::{check_place_for_large_file, write_large_file};
use crate::cli::waiting::Waiting;
use crate::proof::circom::read_constraints;
use crate::proof::groth16::circom::prepare;
use crate::proof::groth16::{KeygenPhase, KeygenProgress, KeygenStatus, Stop};
use anyhow::{Context as _, anyhow, ensure};
use std::io::BufWriter;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

pub(super) fn prepare_key(args: &PrepareArgs, console: &Console) -> anyhow::Result<Verdict> {
    let PrepareArgs { zkey, prepared, r1cs, test_keys } = args;
    check_place_for_large_file(prepared)?;
    // This keeps a forgotten `--r1cs` from destroying the constraints.
    let is_free = prepared.metadata().map_or(true, |file| file.len() == 0);
    ensure!(
        is_free || open_key(prepared).is_ok(),
        "cannot write {}: it exists, and is no proving key",
        prepared.display()
    );
    super::instructions::choose()?;
    verifier_of(zkey, *test_keys)?;
    let read = |path: &std::path::PathBuf| {
        read_constraints(path).map_err(|refused| anyhow!("{}: {}", path.display(), refused.reason))
    };
    let r1cs = r1cs.as_ref().map(read).transpose()?;
    let (mut key, began) = (open_key(zkey)?, Instant::now());
    let points = with_progress(|progress| {
        prepare(r1cs.as_ref(), &mut key, test_keys.choice(), progress, &Stop::new())
    });
    let points = points.map_err(|error| anyhow!("{}: {error}", zkey.display()))?;
    console.took("preparing the key", began.elapsed());
    write_large_file(prepared, &mut |file| points.write(&mut key, BufWriter::new(file)))
        .with_context(|| format!("{} was not prepared", zkey.display()))?;
    let uses = "Prove with it, or give it to `zkpnet circuit add --replace`.";
    say("INFO", &format!("Wrote {}. {uses}", prepared.display()));
    Ok(Verdict::Done)
}

/// Shows on a terminal how far the work is.
fn with_progress<T>(work: impl FnOnce(&KeygenProgress) -> T) -> T {
    let (progress, waiting) = (&KeygenProgress::default(), &Waiting::new("checking the key"));
    let (end, ended) = channel::<()>();
    std::thread::scope(|scope| {
        scope.spawn(move || {
            while ended.recv_timeout(Duration::from_secs(1)) == Err(RecvTimeoutError::Timeout) {
                if let KeygenStatus { phase: KeygenPhase::Points, done, total } = progress.status()
                {
                    waiting.say(format!("preparing the key: {} %", 100 * done / total.max(1)));
                }
            }
        });
        let _end = end;
        work(progress)
    })
}
