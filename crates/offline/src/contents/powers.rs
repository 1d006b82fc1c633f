//! The contents of a `.ptau` file.

use super::json::Json;
use super::numbers::decimal;
use super::points::Points;
use crate::console::Console;
use crate::files::open_powers;
use crate::location::Input;
use anyhow::Result;
use zkpnet_circom::{PowersContribution, PowersList};
use zkpnet_groth16::circom::TestKeys;
use zkpnet_groth16::circom::steps::Step;

const CONTRIBUTED: [&str; 5] = ["tauG1", "tauG2", "alphaTauG1", "betaTauG1", "betaG2"];
const PREPARED: [&str; 4] = ["lTauG1", "lTauG2", "lAlphaTauG1", "lBetaTauG1"];

pub(super) fn write(input: &Input, json: &mut Json<'_>, console: &Console) -> Result<()> {
    let mut file = open_powers(input)?;
    // The file does not store the hashes of the responses. This computes them.
    let responses = console.long_step("verifying the powers", |progress, stop| {
        Step::new(progress, stop).verify_powers(file.as_any_file(), TestKeys::Allow)
    })?;
    let curve = file.curve();
    let power = file.power();
    let is_prepared = file.is_prepared();
    let points = Points::new(curve);
    json.member("q").value(decimal(curve.base_modulus()))?;
    json.member("power").value(power)?;
    let records = file.contributions()?.into_iter().zip(responses);
    json.member("contributions").list(records, |json, (record, response)| {
        json.object(|json| write_contribution(&record, &response.contribution.hash, &points, json))
    })?;
    let mut write_points = |json: &mut Json<'_>, list: PowersList, first: u64, count: usize| {
        let mut section = file.list_from(list, first)?;
        let mut point = vec![0; if list.is_in_g2() { curve.g2_bytes() } else { curve.g1_bytes() }];
        json.list(0..count, |json, _| {
            section.fill(&mut point)?;
            json.value(points.projective(&point))
        })
    };
    for (name, list) in CONTRIBUTED.into_iter().zip(PowersList::CONTRIBUTED) {
        write_points(json.member(name), list, 0, list.points(power))?;
    }
    if is_prepared {
        for (name, (_, list)) in PREPARED.into_iter().zip(PowersList::PREPARED) {
            // Each level has twice the points of the one before.
            let levels = (list.points(power) + 1).ilog2();
            json.member(name).list(0..levels, |json, level| {
                write_points(json, list, (1 << level) - 1, 1 << level)
            })?;
        }
    }
    Ok(())
}

fn write_contribution(
    record: &PowersContribution,
    response: &[u8; 64],
    points: &Points,
    json: &mut Json<'_>,
) -> Result<()> {
    let [tau1, alpha1, beta1] = &record.secrets1;
    json.member("tauG1").value(points.projective(tau1))?;
    json.member("tauG2").value(points.projective(&record.tau2))?;
    json.member("alphaG1").value(points.projective(alpha1))?;
    json.member("betaG1").value(points.projective(beta1))?;
    json.member("betaG2").value(points.projective(&record.beta2))?;
    let mut proofs =
        ["tau", "alpha", "beta"].into_iter().zip(&record.ratios).zip(&record.products2);
    json.member("key").object(|json| {
        proofs.try_for_each(|((name, [base, product]), product2)| {
            json.member(name).object(|json| {
                json.member("g1_s").value(points.projective(base))?;
                json.member("g1_sx").value(points.projective(product))?;
                json.member("g2_spx").value(points.projective(product2))
            })
        })
    })?;
    json.member("partialHash").value(hex::encode(record.partial_hash))?;
    json.member("nextChallenge").value(hex::encode(record.next_challenge))?;
    json.member("responseHash").value(hex::encode(response))?;
    json.member("type").value(u8::from(record.is_beacon))?;
    if let Some(name) = &record.name {
        json.member("name").value(name.as_str())?;
    }
    if let Some(beacon) = &record.beacon {
        json.member("numIterationsExp").value(beacon.iterations_log)?;
        json.member("beaconHash").value(hex::encode(&beacon.value))?;
    }
    Ok(())
}
