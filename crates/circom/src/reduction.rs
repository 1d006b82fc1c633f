//! Reduces inputs modulo the field's modulus, for the commands and functions that bear snarkjs'
//! names. This rewrites their JSON, so that every reader of numbers can stay strict.

use std::collections::BTreeSet;

use zeroize::Zeroizing;

use crate::inputs::printable;
use crate::{Curve, json, numbers};

/// The length of 64 hex digits with their prefix and quotes. No integer from the modulus on has a
/// shorter spelling, and no remainder needs a longer one.
const LENGTH: usize = 68;
/// How many names are reported.
const NAMES_MAX: usize = 20;

/// Replaces each quoted integer that is too large by its remainder, and returns the names of
/// those inputs. All other mistakes are left for the reader of the inputs.
pub fn reduce_inputs(inputs: &mut Vec<u8>, curve: Curve) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    let Ok(text) = zkpnet_text::decode(inputs) else { return names };
    let mut reduced = Zeroizing::new(text.as_bytes().to_vec());
    let _ = json::entries(&text, |entry| {
        for value in entry.values().filter(|value| value.len() >= LENGTH) {
            let mut number = Zeroizing::new([0; 32]);
            if !numbers::read_remainder(value, curve, &mut number) {
                continue;
            }
            let mut written = Zeroizing::new(String::with_capacity(LENGTH));
            let _ = numbers::write(&mut *written, &number, curve);
            let index = &mut reduced[value.as_ptr().addr() - text.as_ptr().addr()..][..value.len()];
            index.fill(b' ');
            index[..written.len()].copy_from_slice(written.as_bytes());
            if names.len() < NAMES_MAX {
                // An array of buses is one input.
                names.insert(printable(entry.name.split('[').next().unwrap_or_default()));
            }
        }
        Ok(())
    });
    if !names.is_empty() {
        std::mem::swap(inputs, &mut reduced);
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Inputs, Schema, Signal};
    use num_bigint::BigUint;

    fn reduced(json: &str, curve: Curve) -> (String, Vec<String>) {
        let mut bytes = json.as_bytes().to_vec();
        let names = Vec::from_iter(reduce_inputs(&mut bytes, curve));
        (String::from_utf8(bytes).unwrap(), names)
    }

    #[test]
    fn every_spelling_of_a_quoted_integer_gives_its_remainder() {
        let signal = Signal { name: "x".into(), dimensions: vec![], public: false };
        let schema = Schema { outputs: vec![], inputs: vec![signal] };
        for curve in Curve::ALL {
            let modulus = &BigUint::from_bytes_le(curve.scalar_modulus());
            let edges = [modulus.clone(), modulus * 16u8, BigUint::from(1u8) << 256];
            let edges =
                edges.into_iter().flat_map(|edge: BigUint| [&edge - 1u8, &edge + 1u8, edge]);
            for n in
                edges.chain((155..400).step_by(3).map(|exponent| BigUint::from(3u8).pow(exponent)))
            {
                let spellings = format!(r#""{n}","{n:#x}","{n:#o}","{n:#b}","\t+0{n}","-{n}""#);
                for text in spellings.split(',') {
                    let (json, names) = reduced(&format!("{{\"x\":{text}}}"), curve);
                    let inputs = Inputs::parse(&json, &schema, curve).unwrap();
                    let value = BigUint::from_bytes_le(&inputs.signals().next().unwrap().1[0]);
                    let signed = if text.contains('-') { &n * (modulus - 1u8) } else { n.clone() };
                    assert_eq!(
                        (value, names.is_empty()),
                        (signed % modulus, n < *modulus),
                        "{text}"
                    );
                }
            }
        }
    }

    #[test]
    fn each_input_is_named_once_and_what_is_no_quoted_integer_stays() {
        let with = |json: &str| json.replace('Q', "\"N\"").replace('N', &"9".repeat(80));
        let json =
            with(r#"{"a": [[Q, 1], [Q]], "b": 2, "c": [{"x": Q}, {"x": Q}], "d": {"y": Q}}"#);
        assert_eq!(reduced(&json, Curve::Bn254).1, ["a", "c", "d.y"]);
        for json in
            [r#"{"N": 1, "a": [N, -N, N.0, Ne1, "Nn", "-0xN"]}"#, "[Q]", r#"{"a": Q"#].map(with)
        {
            assert_eq!(reduced(&json, Curve::Bn254), (json, vec![]));
        }
    }
}
