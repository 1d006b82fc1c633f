//! Stands in for the built-in circuits, which need the feature `built-in` and an operating system.

use zeroize::Zeroizing;
use zkpnet_circom::{R1cs, Witness};

pub(crate) enum BuiltIn {}

impl BuiltIn {
    pub(crate) const fn from_generator(_: &[u8]) -> Option<Self> {
        None
    }

    pub(crate) fn r1cs(&self) -> Option<R1cs> {
        match *self {}
    }

    pub(crate) fn witness(&self, _: &str) -> Result<Witness, BuiltInError> {
        match *self {}
    }

    pub(crate) fn reduced(&self, _: &str) -> Result<Option<Zeroizing<String>>, BuiltInError> {
        match *self {}
    }
}

#[derive(Debug, thiserror::Error)]
pub enum BuiltInError {}

impl BuiltInError {
    pub(crate) fn input(&self) -> Option<&str> {
        match *self {}
    }
}
