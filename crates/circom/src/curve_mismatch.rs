//! Explains why two files on different curves do not fit, and what to do about it.

use std::fmt;

use crate::Curve;

/// Something that is made for one curve.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Artifact {
    /// A `.wtns` file.
    Witness,
    /// A `.wasm` file, or a witness graph.
    Generator,
    /// An `.r1cs` file.
    Constraints,
    /// A `.zkey` file.
    Key,
    /// The `.zkey` file with which a ceremony began.
    FirstKey,
    /// A `.ptau` file.
    Powers,
    /// All files of a circuit that a service has stored.
    Circuit,
}

impl Artifact {
    const fn subject(self) -> &'static str {
        match self {
            Self::Witness => "the witness",
            Self::Generator => "the witness generator",
            Self::Constraints => "the constraints",
            Self::Key => "the key",
            Self::FirstKey => "the first key",
            Self::Powers => "the .ptau file",
            Self::Circuit => "the circuit",
        }
    }

    const fn verb(self) -> &'static str {
        if matches!(self, Self::Constraints) { "are" } else { "is" }
    }

    /// What to look for in its place. `None` if circom's `--prime` decides its curve.
    const fn substitute(self) -> Option<&'static str> {
        match self {
            Self::Witness | Self::Generator | Self::Constraints => None,
            Self::Key => Some("a key"),
            Self::FirstKey => Some("a first key"),
            Self::Powers => Some("a .ptau file"),
            Self::Circuit => Some("a circuit"),
        }
    }
}

/// Two files that must share a curve do not. The message names both curves, and a remedy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{} {}", .refused.0.subject(), self.predicate())]
pub struct CurveMismatch {
    refused: (Artifact, Curve),
    other: (Artifact, Curve),
}

impl CurveMismatch {
    /// Describes two files whose curves are known to differ.
    #[must_use]
    pub const fn new(refused: (Artifact, Curve), other: (Artifact, Curve)) -> Self {
        Self { refused, other }
    }

    /// Compares the curve of a file with that of another.
    ///
    /// # Errors
    /// Fails if they differ.
    pub fn check(file: (Artifact, Curve), other: (Artifact, Curve)) -> Result<(), Self> {
        (file.1 == other.1).ok_or(Self::new(file, other))
    }

    /// The message without its subject, for a caller that names the refused file itself.
    #[must_use]
    pub fn predicate(self) -> impl fmt::Display {
        let (refused, own_curve) = self.refused;
        let (other, other_curve) = self.other;
        fmt::from_fn(move |f| {
            write!(f, "{} for {own_curve}, and {} ", refused.verb(), other.subject())?;
            write!(f, "{} for {other_curve}: ", other.verb())?;
            match (refused.substitute(), other.substitute()) {
                (Some(file), Some(_)) => return write!(f, "use {file} for {other_curve}"),
                (Some(file), None) => write_choice(f, file, own_curve, other_curve)?,
                (None, Some(file)) => write_choice(f, file, other_curve, own_curve)?,
                (None, None) => f.write_str("compile both with the same `--prime`")?,
            }
            f.write_str("; since circom 2.3, the default is `--prime bls12381`")
        })
    }
}

/// Either circom's output moves to the curve of `file`, or `file` to the one that was compiled.
fn write_choice(
    f: &mut fmt::Formatter<'_>,
    file: &str,
    file_curve: Curve,
    compiled: Curve,
) -> fmt::Result {
    let prime = match file_curve {
        Curve::Bls12_381 => "bls12381",
        Curve::Bn254 => "bn128",
    };
    write!(f, "compile with `--prime {prime}`, or use {file} for {compiled}")
}

#[cfg(test)]
mod tests {
    use super::Artifact::{Constraints, Key, Powers, Witness};
    use super::*;
    use crate::Curve::{Bls12_381, Bn254};

    #[test]
    fn the_remedy_depends_on_which_files_circom_made() {
        let said = |file, other| CurveMismatch::check(file, other).unwrap_err().to_string();
        assert_eq!(
            said((Witness, Bls12_381), (Key, Bn254)),
            "the witness is for bls12-381, and the key is for bn254: compile with `--prime \
             bn128`, or use a key for bls12-381; since circom 2.3, the default is `--prime \
             bls12381`"
        );
        assert!(said((Powers, Bls12_381), (Constraints, Bn254)).contains(
            "are for bn254: compile with `--prime bls12381`, or use a .ptau file for bn254;"
        ));
        assert!(said((Witness, Bn254), (Constraints, Bls12_381)).contains("the same `--prime`;"));
        assert_eq!(
            said((Powers, Bn254), (Key, Bls12_381)),
            "the .ptau file is for bn254, and the key is for bls12-381: use a .ptau file for \
             bls12-381"
        );
        assert_eq!(CurveMismatch::check((Witness, Bn254), (Key, Bn254)), Ok(()));
    }
}
