//! The contents of an `.r1cs` file.

use super::PrintArgs;
use super::json::Json;
use super::numbers::decimal;
use crate::ExitStatus;
use crate::console::try_to_say;
use crate::files::open;
use crate::location::Input;
use crate::typed_file::read_text;
use anyhow::{Context as _, Result, ensure};
use num_bigint::BigUint;
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use zkpnet_circom::{R1csFile, Section, Sections};
use zkpnet_prover::files::Reader;

/// The section that has the number of each wire's signal.
const LABELS: u32 = 3;
/// The sections of custom gates.
const GATES: u32 = 4;
const USES_OF_GATES: u32 = 5;

/// The coefficient of each wire.
type Sum = BTreeMap<u32, BigUint>;

/// Gives A, B and C of each constraint to `take`.
fn each_constraint(
    file: &mut R1csFile<Reader>,
    mut take: impl FnMut([Sum; 3]) -> Result<()>,
) -> Result<()> {
    let modulus = BigUint::from_bytes_le(file.header().curve.scalar_modulus());
    let mut sums = <[Sum; 3]>::default();
    let mut next = 0;
    let mut end_before = |constraint: u32, sums: &mut [Sum; 3]| {
        let first = std::mem::replace(&mut next, constraint);
        (first..constraint).try_for_each(|_| take(std::mem::take(sums)))
    };
    file.terms(|constraint, matrix, wire, coefficient| {
        end_before(constraint, &mut sums)?;
        let total = sums[matrix].entry(wire).or_default();
        *total = (&*total + BigUint::from_bytes_le(coefficient)) % &modulus;
        anyhow::Ok(())
    })??;
    end_before(file.header().constraints, &mut sums)
}

pub(super) fn write(input: &Input, json: &mut Json<'_>) -> Result<()> {
    let mut file = open("r1cs", input, R1csFile::open_to_show)?;
    let mut sections = open("r1cs", input, |file| Sections::open(file, *b"r1cs", &[1]))?;
    let has_gates = sections.length(GATES) > 0 && sections.length(USES_OF_GATES) > 0;
    let header = *file.header();
    json.member("n8").value(header.curve.scalar_modulus().len())?;
    json.member("prime").value(decimal(header.curve.scalar_modulus()))?;
    json.member("nVars").value(header.wires)?;
    json.member("nOutputs").value(header.public_outputs)?;
    json.member("nPubInputs").value(header.public_inputs)?;
    json.member("nPrvInputs").value(header.private_inputs)?;
    json.member("nLabels").value(file.labels())?;
    json.member("nConstraints").value(header.constraints)?;
    json.member("useCustomGates").value(has_gates)?;
    json.member("constraints")
        .array(|json| each_constraint(&mut file, |constraint| json.list(constraint, write_sum)))?;
    let mut labels = sections.section(LABELS)?;
    json.member("map").list(0..header.wires, |json, _| json.value(labels.u64()?))?;
    for (name, number, write_item) in [
        ("customGates", GATES, write_gate as WriteItem),
        ("customGatesUses", USES_OF_GATES, write_use),
    ] {
        json.member(name).array(|json| {
            if !has_gates {
                return Ok(());
            }
            let mut section = sections.section(number)?;
            (0..section.u32()?).try_for_each(|_| json.object(|json| write_item(json, &mut section)))
        })?;
    }
    Ok(())
}

type WriteItem = fn(&mut Json<'_>, &mut Section<'_, Reader>) -> Result<()>;

fn write_gate(json: &mut Json<'_>, section: &mut Section<'_, Reader>) -> Result<()> {
    let mut name = Vec::new();
    while let [byte @ 1..=u8::MAX] = section.bytes()? {
        name.push(byte);
    }
    json.member("templateName").value(String::from_utf8_lossy_owned(name))?;
    json.member("parameters")
        .list(0..section.u32()?, |json, _| json.value(decimal(&section.bytes::<32>()?)))
}

fn write_use(json: &mut Json<'_>, section: &mut Section<'_, Reader>) -> Result<()> {
    json.member("id").value(section.u32()?)?;
    json.member("signals").list(0..section.u32()?, |json, _| json.value(section.u64()?))
}

fn write_sum(json: &mut Json<'_>, sum: Sum) -> Result<()> {
    json.object(|json| {
        sum.iter().try_for_each(|(wire, coefficient)| {
            json.member(&wire.to_string()).value(coefficient.to_string())
        })
    })
}

pub(crate) fn print(PrintArgs { r1cs, sym }: &PrintArgs) -> Result<ExitStatus> {
    let mut file = open("r1cs", &r1cs.into(), R1csFile::open_to_show)?;
    let sym = sym.clone().unwrap_or_else(|| r1cs.with_extension("sym"));
    let names = names_of_wires(&sym, file.header().wires)?;
    let term = |(wire, coefficient): (u32, BigUint)| match (wire, coefficient.to_string()) {
        (0, constant) => constant,
        (_, factor) if factor == "1" => names[wire as usize].clone(),
        (_, factor) => factor + &names[wire as usize],
    };
    let printed = each_constraint(&mut file, |sums| {
        let [a, b, c] = sums.map(|sum| sum.into_iter().map(term).collect::<Vec<_>>().join(" +"));
        Ok(try_to_say("INFO", &format!("[ {a} ] * [ {b} ] - [ {c} ] = 0"))?)
    });
    // A reader such as `head` closes the output when it has enough.
    let is_closed = |error: &io::Error| error.kind() == io::ErrorKind::BrokenPipe;
    match printed {
        Err(error) if error.downcast_ref().is_some_and(is_closed) => {}
        other => other.with_context(|| format!("cannot print {}", r1cs.display()))?,
    }
    Ok(ExitStatus::Done)
}

/// If several signals share a wire, their names are joined by `|`.
fn names_of_wires(sym: &Path, wires: u32) -> Result<Vec<String>> {
    let mut names = vec!["1".to_owned()];
    names.resize(wires as usize, String::new());
    for line in read_text(sym, u64::MAX)?.lines() {
        if let [_, wire, _, name] = line.split(',').collect::<Vec<_>>()[..]
            && let Some(known) = wire.parse().ok().and_then(|wire: usize| names.get_mut(wire))
        {
            known.extend([if known.is_empty() { "" } else { "|" }, name]);
        }
    }
    let is_whole = names.iter().all(|name| !name.is_empty());
    ensure!(is_whole, "{} does not name all wires: give this circuit's .sym", sym.display());
    Ok(names)
}
