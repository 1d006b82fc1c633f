//! The contents of a `.zkey` file.

use super::json::Json;
use super::numbers::{Montgomery, decimal};
use crate::files::open_key;
use crate::place::Input;
use anyhow::Result;
use serde_json::{Value, json};
use zkpnet_circom::{Curve, Part, Zkey};
use zkpnet_prover::files::Reader;

pub(super) fn write(input: &Input, json: &mut Json<'_>) -> Result<()> {
    let mut key = open_key(input)?;
    let (header, curve) = (key.header(), key.header().curve);
    let points = Points { curve, field: Montgomery::new(curve.base_modulus(), 1) };
    json.member("protocol").value("groth16")?;
    json.member("n8q").value(curve.base_modulus().len())?;
    json.member("q").value(decimal(curve.base_modulus()))?;
    json.member("n8r").value(curve.scalar_modulus().len())?;
    json.member("r").value(decimal(curve.scalar_modulus()))?;
    json.member("nVars").value(header.wires)?;
    json.member("nPublic").value(header.public_signals)?;
    json.member("domainSize").value(header.domain)?;
    json.member("power").value(header.domain.ilog2())?;
    for (name, point) in [
        ("vk_alpha_1", &header.alpha1),
        ("vk_beta_1", &header.beta1),
        ("vk_beta_2", &header.beta2),
        ("vk_gamma_2", &header.gamma2),
        ("vk_delta_1", &header.delta1),
        ("vk_delta_2", &header.delta2),
    ] {
        json.member(name).value(points.projective(point))?;
    }
    json.member("IC").array(|json| points.write(&mut key, Part::Ic, json))?;
    write_coefficients(&mut key, json.member("ccoefs"))?;
    [("A", Part::A), ("B1", Part::B1), ("B2", Part::B2), ("C", Part::L), ("hExps", Part::H)]
        .into_iter()
        .try_for_each(|(name, part)| json.member(name).array(|it| points.write(&mut key, part, it)))
}

fn write_coefficients(key: &mut Zkey<Reader>, json: &mut Json<'_>) -> Result<()> {
    let field = Montgomery::new(key.header().curve.scalar_modulus(), 2);
    let mut entries = key.part(Part::Coefficients)?;
    json.list(0..entries.u32()?, |json, _| {
        json.object(|json| {
            for name in ["matrix", "constraint", "signal"] {
                json.member(name).value(entries.u32()?)?;
            }
            json.member("value").value(field.decimal(&entries.bytes::<32>()?))
        })
    })?;
    Ok(entries.end()?)
}

struct Points {
    curve: Curve,
    field: Montgomery,
}

impl Points {
    fn write(&self, key: &mut Zkey<Reader>, part: Part, json: &mut Json<'_>) -> Result<()> {
        let public = key.header().public_signals;
        let mut list = key.part(part)?;
        // The index of a point is its wire, and the public wires have none in this list.
        if part == Part::L && list.left() > 0 {
            (0..=public).try_for_each(|_| json.value(Value::Null))?;
        }
        let length = if part == Part::B2 { self.curve.g2_bytes() } else { self.curve.g1_bytes() };
        let mut point = vec![0; length];
        while list.left() > 0 {
            list.fill(&mut point)?;
            json.value(self.projective(&point))?;
        }
        Ok(())
    }

    fn projective(&self, point: &[u8]) -> Value {
        let numbers = point.chunks(self.curve.base_modulus().len());
        let numbers: Vec<String> = numbers.map(|it| self.field.decimal(it)).collect();
        let is_infinity = point.iter().all(|byte| *byte == 0);
        match (numbers.split_at(numbers.len() / 2), is_infinity) {
            (([x], [y]), false) => json!([x, y, "1"]),
            (([_], [_]), true) => json!(["0", "1", "0"]),
            ((x, y), false) => json!([x, y, ["1", "0"]]),
            (_, true) => json!([["0", "0"], ["1", "0"], ["0", "0"]]),
        }
    }
}
