//! The contents of a `.zkey` file.

use super::json::Json;
use super::numbers::{Montgomery, decimal};
use super::points::Points;
use crate::files::open_key;
use crate::location::Input;
use anyhow::Result;
use serde_json::Value;
use zkpnet_circom::{Part, Zkey};
use zkpnet_prover::files::Reader;

pub(super) fn write(input: &Input, json: &mut Json<'_>) -> Result<()> {
    let mut key = open_key(input)?;
    let header = key.header();
    let curve = key.header().curve;
    let points = Points::new(curve);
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
    write_points(&mut key, Part::Ic, &points, json.member("IC"))?;
    write_coefficients(&mut key, json.member("ccoefs"))?;
    [("A", Part::A), ("B1", Part::B1), ("B2", Part::B2), ("C", Part::L), ("hExps", Part::H)]
        .into_iter()
        .try_for_each(|(name, part)| write_points(&mut key, part, &points, json.member(name)))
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

fn write_points(
    key: &mut Zkey<Reader>,
    part: Part,
    points: &Points,
    json: &mut Json<'_>,
) -> Result<()> {
    let curve = key.header().curve;
    let public = key.header().public_signals;
    let mut list = key.part(part)?;
    let mut point = vec![0; if part == Part::B2 { curve.g2_bytes() } else { curve.g1_bytes() }];
    json.array(|json| {
        // The index of a point is its wire, and the public wires have none in this list.
        if part == Part::L && list.left() > 0 {
            (0..=public).try_for_each(|_| json.value(Value::Null))?;
        }
        while list.left() > 0 {
            list.fill(&mut point)?;
            json.value(points.projective(&point))?;
        }
        Ok(())
    })
}
