//! A witness generator without a key.

use zkpnet_circom::{Curve, Witness, ZkeyHeader};
use zkpnet_witness::{Generator, Limits};

use crate::circuit::Circuit;
use crate::description::{Given, WitnessError};
use crate::files::LoadError;
use crate::source::Source;
use crate::witness::{Log, WitnessCalculator, WitnessGenerator, load_generator};

pub struct KeylessCalculator(WitnessGenerator);

impl KeylessCalculator {
    pub fn load(wasm: &Source, limits: Limits, uses_cache: bool) -> Result<Self, LoadError> {
        let cache = uses_cache.then(crate::environment::user_cache).flatten();
        load_generator(wasm, limits, cache.as_ref(), true).map(Self)
    }

    /// Compares the curve and the number of wires with those of a key.
    pub fn check_fit(&self, key: &Circuit) -> Result<(), LoadError> {
        key.calculator.check_fit(&self.0)
    }

    /// As [`Self::check_fit`], for a key that is not loaded here.
    pub fn check_header(&self, key: &ZkeyHeader) -> Result<(), LoadError> {
        WitnessCalculator::from_key(key).check_fit(&self.0)
    }

    /// The module's size, as long as [`Self::witness`] may have to compile it.
    pub fn uncompiled_bytes(&self) -> Option<u64> {
        self.0.circom()?.uncompiled_bytes()
    }

    /// See [`WitnessCalculator::input_field`].
    pub fn input_field(&self) -> Option<Curve> {
        self.0.circom().map(Generator::curve)
    }

    pub fn witness(&self, json: &[u8], log: Log<'_>) -> Result<Witness, WitnessError> {
        self.0.witness(&Given::json(json).ok_or(WitnessError::NotText)?, None, log)
    }
}
