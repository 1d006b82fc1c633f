//! The vector instructions of the commands that prove. They read no configuration file, so only the
//! variable of `prover.instructions` counts.

use super::console::say;
use crate::config::{Value as _, VectorInstructions};
use crate::proof::groth16::Instructions;
use anyhow::anyhow;

const VARIABLE: &str = "ZKPNET_PROVER__INSTRUCTIONS";

pub(super) fn choose() -> anyhow::Result<()> {
    let text = std::env::var_os(VARIABLE).unwrap_or_else(|| "auto".into());
    let limit = VectorInstructions::from_text(&text.to_string_lossy());
    let limit = limit.map_err(|reason| anyhow!("{VARIABLE}: {reason}"))?;
    for faulty in Instructions::from(limit).limit_process() {
        say("WARN", &format!("{faulty} give wrong results on this machine, and are not used"));
    }
    Ok(())
}
