//! Finds the parts of circomlib that are tied to BN254.
//!
//! circomlib 2 has the constants of BN254 built in, and circom compiles it for BLS12-381 anyway.
//! circomlib 3 takes its constants from the field, but has the same names of templates and signals.
//! So a name alone proves nothing, and a part is known by its constants.
//!
//! A false refusal costs more than a miss. So a part with small constants must also have the form
//! of circomlib's constraints. Each search reads its file once, with constant memory.

mod baby_jubjub;
mod comparison;
mod constraints;
mod generator;
mod hashes;
mod part;
mod row;
mod scalar;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::io::Read;

pub use self::part::Bn254Part;
use crate::{AnyFile, FormatError, R1csFile, Zkey};

/// The parts that a circuit has.
///
/// A search fails if its file cannot be read, or soon after `is_stopped` returns true.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Bn254Parts(BTreeSet<Bn254Part>);

impl Bn254Parts {
    /// Searches the constraints of a circuit on either curve.
    pub fn of_constraints(
        r1cs: R1csFile<&mut dyn AnyFile>,
        is_stopped: &dyn Fn() -> bool,
    ) -> Result<Self, FormatError> {
        constraints::in_r1cs(r1cs, is_stopped).map(Self)
    }

    /// Searches a key. It lacks the matrix C, so this finds less than [`Self::of_constraints`].
    pub fn of_key(
        key: Zkey<&mut dyn AnyFile>,
        is_stopped: &dyn Fn() -> bool,
    ) -> Result<Self, FormatError> {
        constraints::in_key(key, is_stopped).map(Self)
    }

    /// Searches a `.wasm` or a witness graph for BLS12-381, for what its key does not show.
    pub fn of_generator(
        file: &mut dyn Read,
        is_stopped: &dyn Fn() -> bool,
    ) -> Result<Self, FormatError> {
        generator::search(file, is_stopped).map(Self)
    }

    /// The inverse of [`Self::names`]. Unknown names are left out.
    #[must_use]
    pub fn named(names: &str) -> Self {
        let is_named = |part: &Bn254Part| names.split(", ").any(|name| name == part.name());
        Self(Bn254Part::ALL.into_iter().filter(is_named).collect())
    }

    /// The names with commas between them, if there are any. The service stores this text.
    #[must_use]
    pub fn names(&self) -> Option<String> {
        let names: Vec<_> = self.iter().map(Bn254Part::name).collect();
        (!names.is_empty()).then(|| names.join(", "))
    }

    /// All parts, the refused ones first.
    pub fn iter(&self) -> impl Iterator<Item = Bn254Part> {
        self.0.iter().copied()
    }

    /// Why a file for BLS12-381 is refused, if it is. The text follows the file's name.
    #[must_use]
    pub fn refusal(&self) -> Option<String> {
        let refused = self.iter().filter(|part| part.is_refused());
        let titles: Vec<_> = refused.map(Bn254Part::title).collect();
        // circom 2.3 changed its default prime, so the curve may be an accident.
        (!titles.is_empty()).then(|| {
            format!(
                "has parts for BN254 that are wrong or unsafe on BLS12-381: {}. Compile the circuit \
                 with circomlib 3 and its constants, or with `--prime bn128` if it is meant for \
                 BN254",
                titles.join("; ")
            )
        })
    }
}

impl Extend<Bn254Part> for Bn254Parts {
    fn extend<T: IntoIterator<Item = Bn254Part>>(&mut self, parts: T) {
        self.0.extend(parts);
    }
}
