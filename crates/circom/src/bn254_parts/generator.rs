//! Finds constants and names of templates in a witness generator for BLS12-381.
//!
//! A generator can have a gigabyte, so its bytes are searched without parsing them. Other bytes can
//! look like the beginning of a constant, but not like 64 bits of a known one.

use std::collections::BTreeSet;
use std::io::Read;

use super::constraints::stopped;
use super::scalar::{Field, Scalar, scalar};
use super::{Bn254Part, baby_jubjub, hashes};
use crate::{Curve, FormatError};

/// The longest pattern: a constant of a `.wasm`, with its head.
const WINDOW: usize = 40;
const CHUNK_BYTES: u64 = 1 << 20;
/// The highest 64 bits of the constant `d` of Jubjub.
const JUBJUB_D: u64 = 0x2a93_18e7_4bfa_2b48;
/// A `.wasm` has such a message for each template, with a number after the name.
const MESSAGE: &[u8] = b"Error in template ";
const CURVE_TEMPLATES: [&[u8]; 4] =
    [b"BabyAdd_", b"BabyCheck_", b"MontgomeryAdd_", b"MontgomeryDouble_"];

pub(super) fn search(
    file: &mut dyn Read,
    is_stopped: &dyn Fn() -> bool,
) -> Result<BTreeSet<Bn254Part>, FormatError> {
    let field = Field::of(Curve::Bls12_381);
    let mut seen = Seen::default();
    let mut bytes = Vec::new();
    while file.take(CHUNK_BYTES).read_to_end(&mut bytes)? > 0 {
        if is_stopped() {
            return Err(stopped());
        }
        for window in bytes.array_windows() {
            seen.look_at(window, &field);
        }
        bytes.drain(..bytes.len().saturating_sub(WINDOW - 1));
    }
    // Some functions of circomlib 3 keep their branch for BN254, although it never runs.
    if seen.has_template && seen.has_a && seen.has_d && !seen.has_jubjub {
        seen.parts.insert(Bn254Part::BabyJubjub);
    }
    Ok(seen.parts)
}

#[derive(Default)]
struct Seen {
    parts: BTreeSet<Bn254Part>,
    has_template: bool,
    has_a: bool,
    has_d: bool,
    has_jubjub: bool,
}

impl Seen {
    #[inline]
    fn look_at(&mut self, window: &[u8; WINDOW], field: &Field) {
        match window {
            // A large constant of a `.wasm` is in Montgomery form.
            [0, 0, 0, 0, 0, 0, 0, 0xc0, value @ ..] => self.large(field.reduced(scalar(value))),
            // A small one also has its value in the head.
            &[first, second, third, 0, 0, 0, 0, 0x40, ..] => {
                let value = u32::from_le_bytes([first, second, third, 0]);
                self.has_a |= value == baby_jubjub::A;
                self.has_d |= value == baby_jubjub::D;
            }
            // A graph's constant is field 1 of a message, with 32 bytes.
            [0x0a, 32, value @ .., _, _, _, _, _, _] => self.large(scalar(value)),
            [b'E', ..] => {
                let name = window.strip_prefix(MESSAGE).unwrap_or_default();
                self.has_template |= CURVE_TEMPLATES.iter().any(|known| name.starts_with(known));
            }
            _ => {}
        }
    }

    fn large(&mut self, constant: Scalar) {
        self.has_jubjub |= constant[3] == JUBJUB_D;
        self.parts.extend(hashes::with(constant));
    }
}
