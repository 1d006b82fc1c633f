//! Public signals for people: by name, and in decimal as circom and snarkjs write them.

use super::printable;
use num_bigint::BigUint;
use zkpnet_api::TaskDocument;
use zkpnet_proof::Bytes32;

pub(super) fn decimal(signal: &Bytes32) -> String {
    BigUint::from_bytes_be(signal.as_bytes()).to_string()
}

/// One indented line for each name and its value.
pub(super) fn lines(signals: &[(String, String)]) -> Vec<String> {
    let width = signals.iter().map(|(name, _)| name.chars().count()).max().unwrap_or(0);
    signals.iter().map(|(name, value)| format!("  {:width$}  {value}", printable(name))).collect()
}

/// The names and decimal values of the public signals in a task's JSON, in the verifier's order.
pub(super) fn from_task(body: &[u8]) -> Vec<(String, String)> {
    let task: TaskDocument = serde_json::from_slice(body).unwrap_or_default();
    let read = |(name, hex): (String, String)| Some((name, decimal(&hex.parse().ok()?)));
    task.public_inputs.into_iter().filter_map(read).collect()
}

/// Sorts `bit[2]` before `bit[10]`: of two numbers, the shorter one is smaller.
pub(super) fn sort_key(name: &str) -> Vec<(usize, Vec<u8>)> {
    let parts = name.as_bytes().chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit());
    let digits = |part: &[u8]| part.iter().filter(|byte| byte.is_ascii_digit()).count();
    parts.map(|part| (digits(part), part.to_vec())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signals_are_decimal_and_keep_their_order() {
        let task = br#"{"public_inputs": {"zeta": "0x12", "bit[10]": "0x1", "alpha": "0x0"}}"#;
        assert_eq!(lines(&from_task(task)), ["  zeta     18", "  bit[10]  1", "  alpha    0"]);
    }

    #[test]
    fn the_elements_of_an_array_are_sorted_by_their_numbers() {
        let mut names = ["years", "bit[10]", "bit[2]"];
        names.sort_by_key(|name| sort_key(name));
        assert_eq!(names, ["bit[2]", "bit[10]", "years"]);
    }
}
