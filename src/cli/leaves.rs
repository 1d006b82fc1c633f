//! The leaves of a Merkle tree as people write them: hexadecimal with `0x`, or decimal.
//!
//! Leaves are secret. An error names the line, but never contains a leaf.

use anyhow::{Context as _, anyhow, ensure};
use num_bigint::BigUint;
use serde_json::value::RawValue;
use std::path::Path;
use zkpnet_offline::typed_file::read_text;
use zkpnet_proof::Bytes32;

/// Maximum size of a file of leaves.
const FILE_BYTES_MAX: u64 = 768 << 20;
/// The decimal digits of 2^256.
const DECIMAL_DIGITS_MAX: usize = 78;

/// Reads a JSON array of leaves, or one leaf per line.
pub(super) fn read_leaves(file: &Path) -> anyhow::Result<Vec<Bytes32>> {
    let text = read_text(file, FILE_BYTES_MAX)?;
    let name = file.display();
    if text.trim_start().starts_with('[') {
        // As raw text, a number keeps all its digits.
        let items: Vec<&RawValue> =
            serde_json::from_str(&text).with_context(|| format!("{name} is not JSON"))?;
        let leaf = |(index, item): (usize, &RawValue)| {
            let unquoted: Option<String> = serde_json::from_str(item.get()).ok();
            parse_leaf(unquoted.as_deref().unwrap_or(item.get())).with_context(|| {
                // The item is a part of the text.
                let offset = item.get().as_ptr().addr() - text.as_ptr().addr();
                let line = 1 + text.bytes().take(offset).filter(|byte| *byte == b'\n').count();
                format!("{name}, leaf {index} at line {line}")
            })
        };
        return items.into_iter().enumerate().map(leaf).collect();
    }
    // Old Macs and some spreadsheets end a line with a carriage return alone.
    let lines = text.lines().flat_map(|line| line.split('\r'));
    let lines = (1..).zip(lines).filter(|(_, line)| !line.trim().is_empty());
    let leaf = |(number, line): (usize, &str)| {
        parse_leaf(line).with_context(|| format!("{name}, line {number}"))
    };
    lines.map(leaf).collect()
}

pub(super) fn parse_leaf(text: &str) -> anyhow::Result<Bytes32> {
    let text = text.trim();
    if let Some(digits) = text.strip_prefix("0x").or_else(|| text.strip_prefix("0X")) {
        return Ok(format!("0x{digits}").parse()?);
    }
    ensure!(
        !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()),
        "must begin with 0x (a hexadecimal number, such as a SHA-256 hash), or be a decimal number"
    );
    // Hexadecimal numbers are often padded with zeros, and decimal ones are not.
    ensure!(
        text == "0" || !text.starts_with('0'),
        "may be hexadecimal or decimal: begin it with 0x, or remove its leading zeros"
    );
    let number = Some(text).filter(|text| text.len() <= DECIMAL_DIGITS_MAX);
    let number = number.and_then(|text| BigUint::parse_bytes(text.as_bytes(), 10));
    let digits = number.map(|number| number.to_bytes_be()).filter(|digits| digits.len() <= 32);
    let digits = digits.ok_or_else(|| anyhow!("does not fit in 32 bytes"))?;
    let mut bytes = [0; 32];
    bytes[32 - digits.len()..].copy_from_slice(&digits);
    Ok(Bytes32::new(bytes))
}
