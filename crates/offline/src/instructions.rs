//! The vector instructions of the commands that prove. They read no configuration file, so only the
//! variables of `prover.instructions` and `arm.neon` count.

use super::console::Console;
use zkpnet_prover::environment;

pub(super) fn choose(console: &Console) -> anyhow::Result<()> {
    // A calling program has chosen already, and may be proving.
    if console.is_of_function() {
        return Ok(());
    }
    for faulty in environment::limit_process().map_err(anyhow::Error::msg)? {
        console
            .say("WARN", &format!("{faulty} give wrong results on this machine, and are not used"));
    }
    Ok(())
}
