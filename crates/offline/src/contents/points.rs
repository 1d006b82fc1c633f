//! The points of the files, as snarkjs writes them in JSON.

use super::numbers::Montgomery;
use serde_json::{Value, json};
use zkpnet_circom::Curve;

pub(super) struct Points {
    curve: Curve,
    field: Montgomery,
}

impl Points {
    pub(super) fn new(curve: Curve) -> Self {
        Self { curve, field: Montgomery::new(curve.base_modulus(), 1) }
    }

    /// `[x, y, z]`. The length of the point tells its group.
    pub(super) fn projective(&self, point: &[u8]) -> Value {
        let numbers = point.chunks(self.curve.base_modulus().len());
        let numbers: Vec<String> = numbers.map(|number| self.field.decimal(number)).collect();
        let is_infinity = point.iter().all(|byte| *byte == 0);
        match (numbers.split_at(numbers.len() / 2), is_infinity) {
            (([x], [y]), false) => json!([x, y, "1"]),
            (([_], [_]), true) => json!(["0", "1", "0"]),
            ((x, y), false) => json!([x, y, ["1", "0"]]),
            (_, true) => json!([["0", "0"], ["1", "0"], ["0", "0"]]),
        }
    }
}
