//! Keys with which anyone can forge proofs. Commands refuse them, unless the user allows them.

use crate::code::Coded;
use crate::console::Console;
use std::fmt::Display;
use zkpnet_groth16::circom::{LoadError, TestKeys, Verifier};
use zkpnet_prover::binding::{self, Code};
use zkpnet_prover::environment::{self, ALLOW_TEST_KEY};
use zkpnet_prover::{VerifyError, VerifyingKey};

/// The option that allows such keys.
#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub struct TestKeyOption {
    /// Accept a key with which anyone can forge proofs; for tests only [env:
    /// ZKPNET_ALLOW_TEST_KEY=1]
    #[arg(long)]
    allow_test_key: bool,
}

impl TestKeyOption {
    pub(super) fn choice(self) -> TestKeys {
        binding::test_keys(self.allow_test_key || environment::is_set(ALLOW_TEST_KEY))
    }

    /// Loads a verifying key. Warns if it is a test key that the user has allowed.
    pub fn load(
        self,
        load: impl FnMut(TestKeys) -> Result<Verifier, LoadError>,
    ) -> anyhow::Result<Verifier> {
        admit("this key", load, LoadError::is_forgeable, self.choice(), &Console::new(false))
    }

    /// As [`Self::load`], for the content of `verification_key.json`.
    pub fn verifying_key(self, json: &serde_json::Value) -> anyhow::Result<VerifyingKey> {
        let read = |choice| VerifyingKey::from_json_with(&json.to_string(), choice);
        admit("this key", read, VerifyError::is_forgeable, self.choice(), &Console::new(false))
    }
}

/// Does work that can refuse test keys. If they are allowed and needed, it warns about `what`.
pub(super) fn admit<T, E: Display + Into<anyhow::Error>>(
    what: &str,
    mut work: impl FnMut(TestKeys) -> Result<T, E>,
    is_forgeable: fn(&E) -> bool,
    choice: TestKeys,
    console: &Console,
) -> anyhow::Result<T> {
    match (work(TestKeys::Refuse), choice) {
        (Err(error), TestKeys::Refuse) if is_forgeable(&error) => Err(refusal(&error, console)),
        (Err(error), TestKeys::Allow) if is_forgeable(&error) => {
            let made = work(TestKeys::Allow).map_err(Into::into)?;
            console.warn(&format!("{what} is for tests only: {error}"));
            Ok(made)
        }
        (made, _) => made.map_err(Into::into),
    }
}

/// The error for a test key that the user has not allowed.
pub(super) fn refusal(reason: &dyn Display, console: &Console) -> anyhow::Error {
    let mut text = format!("{reason}. To use it in tests, set {ALLOW_TEST_KEY}=1");
    if !console.is_of_function() {
        text += &format!(", or give {}", crate::line("--allow-test-key"));
    }
    Coded(Code::TEST_KEY, text).into()
}
