//! The parts, and what users are told about each.

use std::fmt;

/// A part of circomlib that is tied to BN254. Its `Display` says what happens on BLS12-381, and
/// what replaces it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Bn254Part {
    /// The curve over the scalar field of BN254.
    BabyJubjub,
    /// The order or the base point of that curve, which users copy into their own templates.
    BabyJubjubConstant,
    /// The check that 254 bits are below the modulus.
    AliasCheck,
    /// The comparison with half of BN254's modulus.
    Sign,
    /// Poseidon with the constants of BN254.
    Poseidon,
    /// `MiMC7` and `MultiMiMC7`.
    Mimc7,
    /// `MiMCSponge` and `MiMCFeistel`.
    MimcSponge,
}

impl Bn254Part {
    pub(super) const ALL: [Self; 7] = [
        Self::BabyJubjub,
        Self::BabyJubjubConstant,
        Self::AliasCheck,
        Self::Sign,
        Self::Poseidon,
        Self::Mimc7,
        Self::MimcSponge,
    ];

    /// Whether a circuit on BLS12-381 is refused for it. MiMC only gets a warning, because
    /// circomlib 3 has no version of it to move to.
    #[must_use]
    pub const fn is_refused(self) -> bool {
        !matches!(self, Self::Mimc7 | Self::MimcSponge)
    }

    /// The service stores these names, so they must not change.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::BabyJubjub => "Baby Jubjub",
            Self::BabyJubjubConstant => "a constant of Baby Jubjub",
            Self::AliasCheck => "AliasCheck",
            Self::Sign => "Sign",
            Self::Poseidon => "Poseidon",
            Self::Mimc7 => "MiMC7",
            Self::MimcSponge => "MiMCSponge",
        }
    }

    /// Also names the templates that use the part, because a circuit's author knows only those.
    pub(super) const fn title(self) -> &'static str {
        match self {
            Self::BabyJubjub => "Baby Jubjub (also in EdDSA, Pedersen and EscalarMul)",
            Self::BabyJubjubConstant => "Baby Jubjub's order or base point",
            Self::AliasCheck => "AliasCheck (also in Num2Bits_strict, SMT and EdDSA)",
            Self::Sign => "Sign (also in Point2Bits_Strict and Bits2Point_Strict)",
            Self::Poseidon | Self::Mimc7 | Self::MimcSponge => self.name(),
        }
    }
}

impl fmt::Display for Bn254Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fault = match self {
            Self::BabyJubjub => "computes wrong results on BLS12-381, where it is another curve",
            Self::BabyJubjubConstant => "does not fit Jubjub, which is the curve on BLS12-381",
            Self::AliasCheck => "has 254 bits, and refuses most values on BLS12-381",
            Self::Sign => "has the modulus of BN254, and gives wrong answers on BLS12-381",
            Self::Poseidon | Self::Mimc7 | Self::MimcSponge => {
                "has the constants of BN254, and its security on BLS12-381 is unknown"
            }
        };
        // A file for BN254 may come from circomlib 3 already, and then needs only the other prime.
        let remedy = match self {
            Self::Mimc7 | Self::MimcSponge => "use the Poseidon of circomlib 3",
            Self::BabyJubjubConstant => "use circomlib 3, and replace it in your own templates",
            _ => "compile with circomlib 3 and `--prime bls12381`",
        };
        write!(f, "{} {fault}: {remedy}", self.title())
    }
}
