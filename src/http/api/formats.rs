//! Verifying keys in the formats of other programs, and the warnings that go with them.

use crate::problem::Problem;
use crate::request::Query;
use actix_web::HttpRequest;
use zkpnet_circom::{G1Point, G2Point, KeyPoints};
use zkpnet_export::{arkworks, evm, gnark, snarkjs};
use zkpnet_ledger::Circuit;
use zkpnet_proof::{KeyOrigin, VerifyingKey};

/// The query parameter with which a caller accepts a contract for a development key.
pub(super) const DEV_KEY: &str = "dev_key";

/// Whether the caller accepts a contract for a development key.
#[derive(Clone, Copy)]
pub(crate) struct DevKey(bool);

impl DevKey {
    pub(super) fn take(query: &mut Query) -> Result<Self, Problem> {
        let parse = |text: &str| text.parse().map_err(|_| "must be true or false");
        Ok(Self(query.take_as(DEV_KEY, parse)?.unwrap_or(false)))
    }

    /// For a route without other parameters.
    pub(crate) fn from_request(request: &HttpRequest) -> Result<Self, Problem> {
        Self::take(&mut Query::of(request, &[DEV_KEY])?)
    }

    /// A deployed contract would accept forged proofs for good.
    fn allow(self, key: &Circuit) -> Result<(), Problem> {
        let Some(warning) = forgery_warning(key).filter(|_| !self.0) else { return Ok(()) };
        let reason = format!("{warning}; a contract for it needs `--dev-key` (`dev_key=true`)");
        Err(Problem::field(DEV_KEY, reason))
    }
}

/// A program that checks proofs.
#[derive(Clone, Copy)]
pub(super) enum Format {
    Snarkjs,
    Arkworks,
    Gnark,
    /// A contract for one circuit.
    Evm,
    /// The same with only the function of snarkjs' contracts.
    EvmSnarkjs,
    /// The contracts for all circuits.
    EvmGeneral,
}

impl Format {
    const ALL: [(&'static str, Format); 6] = [
        ("snarkjs", Format::Snarkjs),
        ("arkworks", Format::Arkworks),
        ("gnark", Format::Gnark),
        ("evm", Format::Evm),
        ("evm-snarkjs", Format::EvmSnarkjs),
        ("evm-general", Format::EvmGeneral),
    ];

    /// A verifying key in this format: JSON, source code, or hexadecimal.
    pub(super) fn verifying_key(
        self,
        key: &KeyPoints,
        registered: &Circuit,
        dev_key: DevKey,
    ) -> Result<serde_json::Value, Problem> {
        if matches!(self, Self::Evm | Self::EvmSnarkjs | Self::EvmGeneral) {
            dev_key.allow(registered)?;
        }
        Ok(match self {
            Self::Snarkjs => json(&snarkjs::verification_key_json(key)),
            Self::Arkworks => {
                hex::encode(arkworks::verifying_key(key, arkworks::Form::Compressed)).into()
            }
            Self::Gnark => hex::encode(gnark::verifying_key(key)).into(),
            Self::Evm => contract(key, registered, dev_key)?.into(),
            // This name gives the contract that of snarkjs, `Groth16Verifier`.
            Self::EvmSnarkjs => {
                let source = evm::solidity_with(key, "Groth16", evm::Interface::Snarkjs);
                with_warnings(&source, key, registered).into()
            }
            Self::EvmGeneral => prefixed(&evm::key(key)).into(),
        })
    }

    /// What users should know before they rely on a key in this format.
    pub(super) fn warnings(self, key: &KeyPoints, registered: &Circuit) -> Vec<String> {
        let size =
            matches!(self, Self::Evm | Self::EvmSnarkjs).then(|| evm::size_warning(key)).flatten();
        forgery_warning(registered).into_iter().chain(size).collect()
    }

    pub(super) fn parse(text: &str) -> Result<(&'static str, Format), &'static str> {
        let found = Self::ALL.into_iter().find(|(name, _)| *name == text);
        found.ok_or("must be snarkjs, arkworks, gnark, evm, evm-snarkjs or evm-general")
    }
}

/// The Solidity verifier of a key.
pub(crate) fn contract(
    key: &KeyPoints,
    registered: &Circuit,
    dev_key: DevKey,
) -> Result<String, Problem> {
    dev_key.allow(registered)?;
    Ok(with_warnings(&evm::solidity(key, registered.id.name()), key, registered))
}

/// Bytes as the libraries for Ethereum take them.
pub(super) fn prefixed(bytes: &[u8]) -> String {
    format!("0x{}", hex::encode(bytes))
}

/// A contract's warnings are comments, because the file travels alone.
fn with_warnings(source: &str, key: &KeyPoints, registered: &Circuit) -> String {
    let comment = |warning: &String| format!("// WARNING: {warning}\n");
    let comments: String = Format::Evm.warnings(key, registered).iter().map(comment).collect();
    // Tools expect the licence in the first line.
    source.replacen('\n', &format!("\n{comments}"), 1)
}

/// `zkpnet-export` writes snarkjs' files as text.
pub(super) fn json(text: &str) -> serde_json::Value {
    serde_json::from_str(text).unwrap_or_default()
}

/// The warnings of a circuit's key. Lists show them, so the key's points are not read.
pub(super) fn key_warning(key: Option<&Circuit>) -> Vec<String> {
    key.map(|key| Format::Evm.warnings(&outline(key), key)).unwrap_or_default()
}

/// A key of the same curve and size, without coordinates.
fn outline(key: &Circuit) -> KeyPoints {
    let g1 = G1Point { x: Vec::new(), y: Vec::new() };
    let g2 = || G2Point { x: Default::default(), y: Default::default() };
    KeyPoints {
        curve: VerifyingKey::curve_of(&key.verifying_key_bytes),
        ic: vec![g1.clone(); key.public_inputs as usize + 1],
        alpha: g1,
        beta: g2(),
        gamma: g2(),
        delta: g2(),
    }
}

pub(super) fn forgery_warning(key: &Circuit) -> Option<String> {
    let warning = "this is a dev key: anyone who controlled the machine that made it can forge \
                   proofs, and with a test key, anyone can";
    is_dev(key).then(|| warning.to_owned())
}

pub(crate) fn is_dev(key: &Circuit) -> bool {
    &*key.key_origin == KeyOrigin::Dev.as_str()
}
