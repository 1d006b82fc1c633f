//! The vector instructions of the commands that prove. They read no configuration file, so only the
//! variables of `prover.instructions` and `arm.neon` count.

use super::console::say;
use zkpnet_prover::environment;

pub(super) fn choose() -> anyhow::Result<()> {
    // A host has chosen already, and may be proving.
    if crate::host::exists() {
        return Ok(());
    }
    for faulty in environment::limit_process().map_err(anyhow::Error::msg)? {
        say("WARN", &format!("{faulty} give wrong results on this machine, and are not used"));
    }
    Ok(())
}
