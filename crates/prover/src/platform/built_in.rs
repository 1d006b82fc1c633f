//! The witness generators of the service's built-in circuits.

use std::io::Cursor;

use zkpnet_builtin::built_in::CircuitFiles;
pub(crate) use zkpnet_builtin::built_in::{BuiltIn, BuiltInError};
use zkpnet_circom::{FormatError, R1cs, Symbols};

impl crate::Description {
    /// The description of a built-in circuit.
    ///
    /// # Errors
    /// Fails if the circuit's files are wrong, which a test excludes.
    pub fn from_built_in(files: &CircuitFiles) -> Result<Self, FormatError> {
        let r1cs = R1cs::read(Cursor::new(&files.r1cs))?;
        let symbols = Symbols::read(&*files.sym, &r1cs)?;
        Ok(Self::new(r1cs.curve, r1cs.constraints(), r1cs.public_signals(), Some(symbols)))
    }
}
