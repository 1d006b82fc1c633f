//! The `.ptau` against which one command checks one key or several.

use crate::files::open_powers;
use crate::location::Input;
use std::cell::RefCell;
use std::rc::Rc;
use zkpnet_circom::Ptau;
use zkpnet_groth16::circom::{CheckedPowers, SetupError};
use zkpnet_prover::files::Reader;

/// Clones share the file. It is opened once and is pinned, so its checks hold for every key.
#[derive(Clone)]
pub(crate) struct SharedPowers {
    pub(super) input: Input,
    opened: Rc<RefCell<Option<Opened>>>,
}

type Opened = (Ptau<Reader>, CheckedPowers);

impl SharedPowers {
    pub(crate) fn new(input: Input) -> Self {
        Self { input, opened: Rc::default() }
    }

    pub(super) fn with<T>(
        &self,
        work: impl FnOnce(&mut Ptau<Reader>, &mut CheckedPowers) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let mut opened = self.opened.borrow_mut();
        let (file, checked) = match &mut *opened {
            Some(opened) => opened,
            None => opened.insert((open_powers(&self.input)?, CheckedPowers::default())),
        };
        work(file, checked)
    }
}

/// Whether the check of a key fails only because test keys are refused.
pub(super) fn needs_test_keys(error: &SetupError) -> bool {
    error.is_forgeable() || matches!(error, SetupError::SpareIsZero)
}
