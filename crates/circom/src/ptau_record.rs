//! The record of a `.ptau` file: what each contribution did to the secrets, with its proofs.

use std::io::Read;

use crate::contribution::{PARAMETERS_MAX, read_parameters, write_parameters};
use crate::{Beacon, Curve, FormatError, Section};

/// A contribution to the first phase, as the file records it. Nothing of it has been checked.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct PowersContribution {
    /// tau, alpha and beta in G1 after the contribution.
    pub secrets1: [Vec<u8>; 3],
    /// tau in G2 after the contribution.
    pub tau2: Vec<u8>,
    /// beta in G2 after the contribution.
    pub beta2: Vec<u8>,
    /// For tau, alpha and beta: a random point of G1, and the same times the contributor's factor.
    pub ratios: [[Vec<u8>; 2]; 3],
    /// For each of them: a point of G2 that follows from the challenge, times the factor.
    pub products2: [Vec<u8>; 3],
    /// The state of BLAKE2b after the challenge and the new lists. The ratios and the products
    /// complete it to the hash of the response.
    pub partial_hash: [u8; 216],
    /// The hash that the next contribution responds to.
    pub next_challenge: [u8; 64],
    /// The contributor's name. Control characters are left out.
    pub name: Option<String>,
    /// Whether the factors were derived from a public value.
    pub is_beacon: bool,
    /// That value. It is missing if the parameters of the contribution are damaged.
    pub beacon: Option<Beacon>,
}

/// A contribution whose fields are still to be set.
impl Default for PowersContribution {
    fn default() -> Self {
        Self {
            secrets1: Default::default(),
            tau2: Vec::new(),
            beta2: Vec::new(),
            ratios: Default::default(),
            products2: Default::default(),
            partial_hash: [0; 216],
            next_challenge: [0; 64],
            name: None,
            is_beacon: false,
            beacon: None,
        }
    }
}

impl PowersContribution {
    pub(crate) fn read(
        section: &mut Section<'_, impl Read>,
        curve: Curve,
    ) -> Result<Self, FormatError> {
        let mut take = |length: usize| section.take(length);
        let g1 = curve.g1_bytes();
        let g2 = curve.g2_bytes();
        let [tau1, tau2, alpha1, beta1, beta2] =
            [take(g1)?, take(g2)?, take(g1)?, take(g1)?, take(g2)?];
        let ratios = [[take(g1)?, take(g1)?], [take(g1)?, take(g1)?], [take(g1)?, take(g1)?]];
        let products2 = [take(g2)?, take(g2)?, take(g2)?];
        let partial_hash = section.bytes()?;
        let next_challenge = section.bytes()?;
        let kind = section.u32()?;
        let length = section.u32()? as usize;
        if kind > 1 || length > PARAMETERS_MAX {
            return Err(FormatError::malformed("has a contribution with unknown parameters"));
        }
        // The check of a key does not need them, so only the check of the first phase insists.
        let (name, beacon) = read_parameters(&section.take(length)?).unwrap_or_default();
        Ok(Self {
            secrets1: [tau1, alpha1, beta1],
            tau2,
            beta2,
            ratios,
            products2,
            partial_hash,
            next_challenge,
            name,
            is_beacon: kind == 1,
            beacon,
        })
    }

    /// Returns `None` if the beacon is too long.
    pub(crate) fn write(&self, out: &mut Vec<u8>) -> Option<()> {
        let [tau1, alpha1, beta1] = &self.secrets1;
        let after = [tau1, &self.tau2, alpha1, beta1, &self.beta2];
        let points = after.into_iter().chain(self.ratios.as_flattened()).chain(&self.products2);
        out.extend(points.flatten().chain(&self.partial_hash).chain(&self.next_challenge));
        write_parameters(self.name.as_deref(), self.beacon.as_ref(), out)
    }
}
