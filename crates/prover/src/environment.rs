//! The environment variables that the commands and the libraries share.

use std::sync::{Arc, LazyLock, OnceLock};
use std::time::Instant;

use zkpnet_groth16_core::{Instructions, Shortcuts, TestKeys};
use zkpnet_witness::CodeCache;

/// Admits keys with which anyone can forge proofs.
pub const ALLOW_TEST_KEY: &str = "ZKPNET_ALLOW_TEST_KEY";
/// Lets `groth16 setup` make a key for parts of circomlib that are wrong on BLS12-381.
pub const ALLOW_BN254_PARTS: &str = "ZKPNET_ALLOW_BN254_PARTS";
/// Lets a contribution be applied to a key that is not checked.
pub const ALLOW_UNCHECKED_KEY: &str = "ZKPNET_ALLOW_UNCHECKED_KEY";
/// Lets a contribution go on if its secret cannot be locked in memory.
pub const ALLOW_UNLOCKED_MEMORY: &str = "ZKPNET_ALLOW_UNLOCKED_MEMORY";
/// Lets the commands replace a `.zkey` or `.ptau` with contributions, and keep no copy.
pub const NO_BAK: &str = "ZKPNET_NO_BAK";
/// Makes the commands refuse an input that snarkjs would reduce.
pub const STRICT_INPUTS: &str = "ZKPNET_STRICT_INPUTS";
/// Lets the commands and the libraries merge equal values of a witness.
pub const MERGE_EQUAL_VALUES: &str = "ZKPNET_MERGE_EQUAL_VALUES";
/// Bounds the keys that a binding keeps loaded, and the tables of every library.
pub const KEY_CACHE_MIB: &str = "ZKPNET_KEY_CACHE_MIB";
/// Lets a library use the commands' cache of compiled generators.
pub const GENERATOR_CACHE: &str = "ZKPNET_GENERATOR_CACHE";
/// Turns that cache off, for commands and libraries.
pub const NO_CACHE: &str = "ZKPNET_NO_CACHE";
/// Keeps the commands and the libraries from making machine code, which a signed application on
/// macOS may not run.
pub const NO_COMPILE: &str = "ZKPNET_NO_COMPILE";
/// The variable of the service's setting `prover.instructions`.
const INSTRUCTIONS: &str = "ZKPNET_PROVER__INSTRUCTIONS";
/// The variable of the service's setting `arm.neon`.
const NEON: &str = "ZKPNET_ARM__NEON";
/// The variable of the service's setting `witness.rewrite`.
const REWRITE: &str = "ZKPNET_WITNESS__REWRITE";

static REWRITES: OnceLock<bool> = OnceLock::new();

/// Whether a variable that stands for a flag is on.
pub fn is_set(variable: &str) -> bool {
    std::env::var(variable).is_ok_and(|value| value == "1" || value.eq_ignore_ascii_case("true"))
}

pub fn test_keys() -> TestKeys {
    if is_set(ALLOW_TEST_KEY) { TestKeys::Allow } else { TestKeys::Refuse }
}

pub(crate) fn shortcuts() -> Shortcuts {
    Shortcuts { merges_equal_values: is_set(MERGE_EQUAL_VALUES), ..Shortcuts::default() }
}

/// The bytes that [`KEY_CACHE_MIB`] allows.
pub fn key_cache_bytes() -> Result<u64, String> {
    let text = std::env::var_os(KEY_CACHE_MIB).filter(|text| !text.is_empty());
    let text = text.unwrap_or_else(|| "2048".into());
    let mib = text.to_str().and_then(|text| text.parse::<u32>().ok());
    let wrong = || format!("{KEY_CACHE_MIB}: expected a whole number, found {text:?}");
    Ok(u64::from(mib.ok_or_else(wrong)?) << 20)
}

/// `None` if it is off, or has no usable folder. That only costs time, so nothing is said.
pub(crate) fn user_cache() -> Option<Arc<CodeCache>> {
    (!is_set(NO_CACHE)).then(crate::platform::user_cache)?.map(Arc::new)
}

/// Decides for the whole process, in place of the variable. Only the first call counts.
pub fn set_rewrite(rewrites: bool) {
    let _ = REWRITES.set(rewrites);
}

/// Whether witness generators are rewritten.
pub(crate) fn rewrites() -> Result<bool, String> {
    if let Some(rewrites) = REWRITES.get() {
        return Ok(*rewrites);
    }
    Ok(boolean(REWRITE)?.unwrap_or(true))
}

fn boolean(variable: &str) -> Result<Option<bool>, String> {
    let Some(text) = std::env::var_os(variable) else { return Ok(None) };
    let value = text.to_ascii_lowercase().to_str().and_then(|name| name.parse().ok()).map(Some);
    value.ok_or_else(|| format!("{variable}: expected true or false, found the text {text:?}"))
}

/// Chooses the vector instructions of the process. Returns the names of faulty ones.
pub fn limit_process() -> Result<Vec<&'static str>, String> {
    // Only ARM reads the clock, which WebAssembly lacks.
    let start = LazyLock::new(Instant::now);
    // As in the service, an empty value of an optional setting is no value.
    let neon = if std::env::var_os(NEON).is_some_and(|value| value.is_empty()) {
        None
    } else {
        boolean(NEON)?
    };
    Ok(instructions()?.limit_process_with_neon(neon, &|| start.elapsed()))
}

/// The fastest vector instructions that may be used.
pub fn instructions() -> Result<Instructions, String> {
    let text = std::env::var_os(INSTRUCTIONS).unwrap_or_else(|| "auto".into());
    match text.to_ascii_lowercase().to_str() {
        Some("auto") => Ok(Instructions::Best),
        Some("avx2") => Ok(Instructions::Avx2),
        Some("portable") => Ok(Instructions::Portable),
        _ => {
            Err(format!("{INSTRUCTIONS}: expected auto, avx2 or portable, found the text {text:?}"))
        }
    }
}

/// The vector instructions that this process uses, for people.
pub fn instructions_name() -> &'static str {
    Instructions::best_name()
}
