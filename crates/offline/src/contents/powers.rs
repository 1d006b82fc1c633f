//! The contents of a `.ptau` file.
//!
//! snarkjs shows each point and each hash as one number: it takes the first 32 bytes for a scalar.

use super::json::Json;
use super::numbers::{Montgomery, decimal};
use crate::console::Console;
use crate::files::open_powers;
use crate::place::Input;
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
    let (curve, power, is_prepared) = (file.curve(), file.power(), file.is_prepared());
    let field = Montgomery::new(curve.scalar_modulus(), 1);
    let number = |bytes: &[u8]| field.decimal(&bytes[..32]);
    json.member("q").value(decimal(curve.base_modulus()))?;
    json.member("power").value(power)?;
    let records = (1_u32..).zip(file.contributions()?).zip(responses);
    json.member("contributions").list(records, |json, ((id, record), response)| {
        json.object(|json| {
            write_contribution(&record, &response.contribution.hash, &number, json)?;
            json.member("id").value(id)
        })
    })?;
    let mut write_points = |json: &mut Json<'_>, list: PowersList, first: u64, count: usize| {
        let mut points = file.list_from(list, first)?;
        let mut point = vec![0; if list.is_in_g2() { curve.g2_bytes() } else { curve.g1_bytes() }];
        json.list(0..count, |json, _| {
            points.fill(&mut point)?;
            json.value(number(&point))
        })
    };
    for (name, list) in CONTRIBUTED.into_iter().zip(PowersList::CONTRIBUTED) {
        write_points(json.member(name), list, 0, list.points(power))?;
    }
    if is_prepared {
        for (name, (_, list)) in PREPARED.into_iter().zip(PowersList::PREPARED) {
            json.member(name)
                .list(0..=power, |json, it| write_points(json, list, (1 << it) - 1, 1 << it))?;
        }
    }
    Ok(())
}

fn write_contribution(
    record: &PowersContribution,
    response: &[u8; 64],
    number: &dyn Fn(&[u8]) -> String,
    json: &mut Json<'_>,
) -> Result<()> {
    let [tau1, alpha1, beta1] = &record.secrets1;
    json.member("tauG1").value(number(tau1))?;
    json.member("tauG2").value(number(&record.tau2))?;
    json.member("alphaG1").value(number(alpha1))?;
    json.member("betaG1").value(number(beta1))?;
    json.member("betaG2").value(number(&record.beta2))?;
    let mut proofs =
        ["tau", "alpha", "beta"].into_iter().zip(&record.ratios).zip(&record.products2);
    json.member("key").object(|json| {
        proofs.try_for_each(|((name, [base, product]), product2)| {
            json.member(name).object(|json| {
                json.member("g1_s").value(number(base))?;
                json.member("g1_sx").value(number(product))?;
                json.member("g2_spx").value(number(product2))
            })
        })
    })?;
    json.member("partialHash").value(number(&record.partial_hash))?;
    json.member("nextChallenge").value(number(&record.next_challenge))?;
    json.member("type").value(u8::from(record.is_beacon))?;
    json.member("responseHash").value(number(response))?;
    if let Some(name) = &record.name {
        json.member("name").value(name.as_str())?;
    }
    if let Some(beacon) = &record.beacon {
        json.member("numIterationsExp").value(beacon.iterations_log)?;
        // In snarkjs, a short value leaves the rest of the previous number in place.
        let rest = response.get(beacon.value.len()..).unwrap_or_default();
        json.member("beaconHash").value(number(&[&beacon.value, rest].concat()))?;
    }
    Ok(())
}
