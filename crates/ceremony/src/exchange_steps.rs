//! The steps with which a contributor can use another program, and other files than ours.

use std::io::{self, SeekFrom};

use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;
use zkpnet_circom::{AnyFile, Curve, Ptau, Zkey};
use zkpnet_groth16_core::progress::KeygenPhase;

use crate::custody::Custody;
use crate::phase1::response;
use crate::phase2::bellman;
use crate::phase2::parameters::Layout;
use crate::{
    Contributor, Exchange, KeyContribution, Output, Response, Secret, Step, StepError, on_curve,
};

/// The hashes of a challenge.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Challenge {
    /// The hash of the response before it, as the challenge claims.
    pub last_response: [u8; 64],
    /// The hash that the next contribution responds to.
    pub hash: [u8; 64],
}

impl Exchange {
    /// Whether a file has the lengths of this kind on some curve. Nothing else tells the kind.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    pub fn fits(self, file: &mut dyn AnyFile) -> io::Result<bool> {
        for curve in Curve::ALL {
            let fits = match self {
                Self::Parameters => Layout::find(file, curve)?.is_some(),
                _ => self.power(curve, file.seek(SeekFrom::End(0))?).is_some(),
            };
            if fits {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

impl Step<'_> {
    /// Writes the challenge for the next contribution.
    ///
    /// # Errors
    /// Fails if the old file is damaged or truncated, or if the new one cannot be written.
    pub fn export_challenge(
        self,
        mut old: Ptau<&mut dyn AnyFile>,
        new: &mut dyn Output,
    ) -> Result<Challenge, StepError> {
        on_curve!(self, old.curve(), response::export(&mut old, new))
    }

    /// As [`Self::contribute_to_powers`], from a challenge to a response. Also returns the hash of
    /// the response. `scratch` gets a copy of the challenge's points.
    ///
    /// # Errors
    /// Fails if the points are not powers of one tau on this curve, if a file cannot be written, or
    /// if memory cannot be locked.
    pub fn respond(
        self,
        curve: Curve,
        challenge: &mut dyn AnyFile,
        new: &mut dyn Output,
        scratch: &mut dyn Output,
        secret: Secret<'_>,
    ) -> Result<(Challenge, [u8; 64]), StepError> {
        Custody::run(secret, self.unlocked, |custody| {
            on_curve!(self, curve, response::respond(challenge, [new, scratch], secret, custody))
        })
    }

    /// Checks the proofs and all points of a response, and writes the powers that it has.
    ///
    /// # Errors
    /// Fails if the response does not continue the old file, or if the new one cannot be written.
    pub fn import_response(
        self,
        mut old: Ptau<&mut dyn AnyFile>,
        response: &mut dyn AnyFile,
        new: &mut dyn Output,
        name: Option<&str>,
    ) -> Result<Response, StepError> {
        on_curve!(self, old.curve(), response::import(&mut old, response, new, name))
    }

    /// Copies only the record, which is all that [`Self::import_response`] needs of its old file.
    ///
    /// # Errors
    /// Fails if the old file is damaged or truncated, or if the new one cannot be written.
    pub fn drop_points(
        self,
        mut old: Ptau<&mut dyn AnyFile>,
        new: &mut dyn Output,
    ) -> Result<(), StepError> {
        response::drop_points(&mut old, new)
    }

    /// Writes a key in bellman's format. `scratch` gets a copy of list H.
    ///
    /// # Errors
    /// Fails if the key is damaged, or if a file cannot be written.
    pub fn export_parameters(
        self,
        mut key: Zkey<&mut dyn AnyFile>,
        new: &mut dyn Output,
        scratch: &mut dyn Output,
    ) -> Result<(), StepError> {
        on_curve!(self, key.header().curve, bellman::export(&mut key, [new, scratch]))
    }

    /// As [`Self::contribute_to_key`], in bellman's format. It also applies the secret to a planted
    /// point, so first check that the file [can be imported](Self::import_parameters) into a
    /// verified key.
    ///
    /// # Errors
    /// Fails if the old file or one of its contributions is invalid, if the new file cannot be
    /// written, or if memory cannot be locked.
    pub fn contribute_to_parameters(
        self,
        curve: Curve,
        old: &mut dyn AnyFile,
        new: &mut dyn Output,
        secret: Secret<'_>,
    ) -> Result<KeyContribution, StepError> {
        let by = Contributor { name: None, secret };
        Custody::run(secret, self.unlocked, |custody| {
            on_curve!(self, curve, bellman::contribute(old, new, by, custody))
        })
    }

    /// Checks that a key in bellman's format continues the old key, and writes it as a `.zkey`.
    /// Returns the number of new contributions. The new key's spare point is zero.
    ///
    /// # Errors
    /// Fails if a contribution is invalid, if a point does not follow from the old key, or if the
    /// new one cannot be written.
    pub fn import_parameters(
        self,
        mut old: Zkey<&mut dyn AnyFile>,
        parameters: &mut dyn AnyFile,
        new: &mut dyn Output,
        name: Option<&str>,
    ) -> Result<usize, StepError> {
        on_curve!(self, old.header().curve, bellman::import(&mut old, parameters, new, name))
    }
}
