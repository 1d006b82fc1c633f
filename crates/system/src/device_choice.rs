//! The setting that says where proofs are made.

use std::fmt;
use std::str::FromStr;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Choice {
    /// A card where it is faster, and otherwise the CPU.
    #[default]
    Auto,
    Cpu,
    /// All cards. There must be one.
    Gpu,
    /// The cards whose bits are set, by the driver's indices. All of them must be there.
    Cards(u64),
}

#[derive(Debug, thiserror::Error)]
#[error("expected auto, cpu, gpu or cards such as gpu:0,2")]
pub struct ChoiceError;

impl Choice {
    pub const fn demands_card(self) -> bool {
        matches!(self, Self::Gpu | Self::Cards(_))
    }

    /// The indices of the chosen cards, if the driver has so many.
    pub fn indices(self, count: usize) -> Vec<usize> {
        match self {
            Self::Auto | Self::Gpu => (0..count).collect(),
            Self::Cpu => Vec::new(),
            Self::Cards(bits) => (0..64).filter(|index| bits >> index & 1 == 1).collect(),
        }
    }
}

impl FromStr for Choice {
    type Err = ChoiceError;

    fn from_str(text: &str) -> Result<Self, ChoiceError> {
        let bit = |index: &str| 1u64.checked_shl(index.trim().parse().ok()?);
        match text.to_ascii_lowercase().as_str() {
            "auto" => Ok(Self::Auto),
            "cpu" => Ok(Self::Cpu),
            "gpu" => Ok(Self::Gpu),
            other => {
                let mut indices = other.strip_prefix("gpu:").ok_or(ChoiceError)?.split(',');
                let bits = indices.try_fold(0, |bits, index| Some(bits | bit(index)?));
                bits.map(Self::Cards).ok_or(ChoiceError)
            }
        }
    }
}

impl fmt::Display for Choice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Auto => f.write_str("auto"),
            Self::Cpu => f.write_str("cpu"),
            Self::Gpu => f.write_str("gpu"),
            Self::Cards(_) => {
                let indices = Vec::from_iter(self.indices(0).iter().map(usize::to_string));
                write!(f, "gpu:{}", indices.join(","))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_choice_is_read_as_people_type_it_and_printed_in_one_form() {
        for (typed, printed) in
            [("AUTO", "auto"), ("cpu", "cpu"), ("Gpu", "gpu"), ("gpu:2, 0,2", "gpu:0,2")]
        {
            assert_eq!(typed.parse::<Choice>().unwrap().to_string(), printed);
        }
        for wrong in ["", "cuda", "0", "gpu:", "gpu:0,", "gpu:-1", "gpu:64"] {
            assert!(wrong.parse::<Choice>().is_err(), "{wrong}");
        }
    }
}
