//! The vector instructions of the commands that prove. They read no configuration file, so only the
//! variable of `prover.instructions` counts.

use super::console::say;
use anyhow::bail;
use zkpnet_groth16::Instructions;

const VARIABLE: &str = "ZKPNET_PROVER__INSTRUCTIONS";

pub(super) fn choose() -> anyhow::Result<()> {
    let text = std::env::var_os(VARIABLE).unwrap_or_else(|| "auto".into());
    let limit = match text.to_ascii_lowercase().to_str() {
        Some("auto") => Instructions::Best,
        Some("avx2") => Instructions::Avx2,
        Some("portable") => Instructions::Portable,
        _ => bail!("{VARIABLE}: expected auto, avx2 or portable, found the text {text:?}"),
    };
    for faulty in limit.limit_process() {
        say("WARN", &format!("{faulty} give wrong results on this machine, and are not used"));
    }
    Ok(())
}
