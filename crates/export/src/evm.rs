//! Contracts that verify proofs on Ethereum and its relatives.
//!
//! [`solidity`] makes a contract for one circuit. `contracts/` has one for each curve that serves
//! all circuits: it takes the [`key`] in its constructor. Both answer the same [`calldata`].

use serde_json::{Value, json};
use zkpnet_circom::{Curve, G1Point, G2Point, KeyPoints, ProofPoints};

use crate::number::{negative, padded};

/// The contract for all circuits of the curve.
#[must_use]
pub fn contract(curve: Curve) -> &'static str {
    match curve {
        Curve::Bls12_381 => include_str!("../contracts/Groth16VerifierBls12381.sol"),
        Curve::Bn254 => include_str!("../contracts/Groth16VerifierBn254.sol"),
    }
}

/// The key as the contract for all circuits expects it: the argument `key` of its constructor.
#[must_use]
pub fn key(key: &KeyPoints) -> Vec<u8> {
    template(key).into_iter().flat_map(|(_, bytes)| bytes).collect()
}

/// The argument `proof` of `verifyProof(bytes,uint256[])`: A, B and C.
#[must_use]
pub fn proof(proof: &ProofPoints) -> Vec<u8> {
    let curve = proof.curve;
    [g1(curve, &proof.a), g2(curve, &proof.b), g1(curve, &proof.c)].concat()
}

/// A call of `verifyProof(bytes,uint256[])`. The answer is one word: 1 if the proof is valid.
#[must_use]
pub fn calldata(proof: &ProofPoints, signals: &[[u8; 32]]) -> Vec<u8> {
    let proof = self::proof(proof);
    let mut call = vec![0x1e, 0x8e, 0x1e, 0x13];
    // The places of both arguments, which follow with their lengths.
    call.extend(word(64));
    call.extend(word(96 + proof.len()));
    call.extend(word(proof.len()));
    call.extend(proof);
    call.extend(word(signals.len()));
    call.extend(signals.iter().flat_map(|signal| signal.iter().rev()));
    call
}

/// The types of the arguments of snarkjs' `verifyProof(a, b, c, signals)`.
///
/// Solidity has no `uint256[0]`. Without signals, snarkjs takes one zero on BLS12-381. On BN254 its
/// contract does not compile then, and ours takes the empty list that its calldata has.
#[must_use]
pub fn snarkjs_types(curve: Curve, signals: usize) -> [String; 4] {
    let list = format!("[{}]", signals.max(1));
    let shapes = match (curve, signals) {
        (Curve::Bls12_381, _) => ["[4]", "[8]", "[4]", &list],
        (Curve::Bn254, 0) => ["[2]", "[2][2]", "[2]", "[]"],
        (Curve::Bn254, _) => ["[2]", "[2][2]", "[2]", &list],
    };
    shapes.map(|shape| format!("uint256{shape}"))
}

/// The arguments of the types [`snarkjs_types`]. The points are the words of [`proof`].
#[must_use]
pub fn snarkjs_arguments(proof: &ProofPoints, signals: &[[u8; 32]]) -> [Value; 4] {
    let prefixed = |word: &[u8]| format!("0x{}", hex::encode(word));
    let words: Vec<_> = self::proof(proof).chunks(32).map(prefixed).collect();
    let big_endian = |signal: &[u8; 32]| Vec::from_iter(signal.iter().rev().copied());
    let mut signals: Vec<_> = signals.iter().map(|signal| prefixed(&big_endian(signal))).collect();
    match proof.curve {
        Curve::Bls12_381 => {
            if signals.is_empty() {
                signals.push(prefixed(&word(0)));
            }
            [json!(words[..4]), json!(words[4..12]), json!(words[12..]), json!(signals)]
        }
        Curve::Bn254 => {
            let b = json!([words[2..4], words[4..6]]);
            [json!(words[..2]), b, json!(words[6..]), json!(signals)]
        }
    }
}

/// The functions that the contract for one circuit exports.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Interface {
    /// `verifyProof(bytes,uint256[])`, and the function of [`Self::Snarkjs`].
    #[default]
    Full,
    /// Only the public `verifyProof(a, b, c, signals)`, as in the contracts of snarkjs.
    /// It takes [`snarkjs_arguments`].
    Snarkjs,
}

/// A contract that verifies the proofs of one circuit, ready to deploy. It has [`Interface::Full`].
///
/// `name` is the name of the circuit. `age-check` gives the contract `AgeCheckVerifier`.
#[must_use]
pub fn solidity(key: &KeyPoints, name: &str) -> String {
    solidity_with(key, name, Interface::Full)
}

/// As [`solidity`], with a choice of the exported functions.
#[must_use]
pub fn solidity_with(key: &KeyPoints, name: &str, interface: Interface) -> String {
    let curve = key.curve;
    let signals = key.ic.len().saturating_sub(1);
    let (head, _) = contract(curve).split_once("    // The key: begin.").unwrap_or_default();
    let head = head
        .replace("for any circuit. `zkpnet` encodes the key and the proofs.", "for one circuit.")
        .replace(general_name(curve), &contract_name(name));
    let check = check(key, signals);
    let source = match interface {
        // Build scripts search for snarkjs' pragma. The mark of the assembly needs Solidity 0.8.13.
        Interface::Snarkjs => (head + &function_of_points(curve, signals, &check))
            .replace("^0.8.20", ">=0.7.0 <0.9.0")
            .replace(" (\"memory-safe\")", ""),
        Interface::Full => format!(
            "{head}{}\n{}\n    function groth16Holds(uint256[{}] memory words) private view \
             returns (bool) {{\n        {check}\n    }}\n",
            function_of_points(curve, signals, "return groth16Holds(words);"),
            function_of_bytes(curve, signals, "return groth16Holds(words);"),
            proof_words(curve) + signals
        ),
    };
    source + "}\n"
}

/// The bytes that the code of a contract may have (EIP-170).
const CODE_BYTES_MAX: usize = 24_576;

/// The code of the contract of [`solidity`] without its signals. `solar` needs up to 600 less.
const fn fixed_code_bytes(curve: Curve) -> usize {
    match curve {
        Curve::Bls12_381 => 4_200,
        Curve::Bn254 => 2_975,
    }
}

/// The code that each public signal adds: the digits of its point, and 9 bytes of instructions for
/// each of the point's words. `solar` needs about 20 more to decode an array of fixed length.
const fn signal_code_bytes(curve: Curve) -> usize {
    curve.g1_bytes() + 9 * (2 * coordinate(curve) / 32)
}

/// A warning if the contract of [`solidity`] for this key is too large for Ethereum.
#[must_use]
pub fn size_warning(key: &KeyPoints) -> Option<String> {
    let signals = key.ic.len().saturating_sub(1);
    let max = (CODE_BYTES_MAX - fixed_code_bytes(key.curve)) / signal_code_bytes(key.curve);
    (signals > max).then(|| {
        format!(
            "a Solidity verifier for {signals} public signals outgrows the 24,576 bytes of a \
             contract (EIP-170): about {max} fit on {}, so make only a hash of the signals public",
            key.curve
        )
    })
}

const fn general_name(curve: Curve) -> &'static str {
    match curve {
        Curve::Bls12_381 => "Groth16VerifierBls12381",
        Curve::Bn254 => "Groth16VerifierBn254",
    }
}

/// `AgeCheckVerifier` for `age-check`. Only letters and digits of ASCII get into the source.
fn contract_name(circuit: &str) -> String {
    let mut name = String::new();
    let words = circuit.trim_end_matches(":latest");
    for word in words.split(|character: char| !character.is_ascii_alphanumeric()) {
        if let Some(first) = word.chars().next() {
            if name.is_empty() && first.is_ascii_digit() {
                name.push_str("Circuit");
            }
            name.push(first.to_ascii_uppercase());
            name.push_str(&word[1..]);
        }
    }
    name + "Verifier"
}

/// The function of snarkjs' contracts. Its head is one line, because build scripts edit it with
/// `sed`. It reads its arguments by name, because an heir can have them anywhere in the calldata.
fn function_of_points(curve: Curve, signals: usize, check: &str) -> String {
    let proof = proof_words(curve);
    let all = proof + signals;
    let [a, b, c, list] = snarkjs_types(curve, signals);
    let of_signals = match (curve, signals) {
        (Curve::Bls12_381, 0) => "if (signals[0] != 0) return false;".to_owned(),
        (Curve::Bn254, 0) => "if (signals.length != 0) return false;".to_owned(),
        _ => format!("for (uint256 i = 0; i < {signals}; i++) words[{proof} + i] = signals[i];"),
    };
    let rows: &[_] = match curve {
        Curve::Bls12_381 => &[("a", 4), ("b", 8), ("c", 4)],
        Curve::Bn254 => &[("a", 2), ("b[0]", 2), ("b[1]", 2), ("c", 2)],
    };
    let indices = rows.iter().flat_map(|(name, length)| (0..*length).map(move |at| (name, at)));
    let mut of_points = String::new();
    for (word, (name, at)) in indices.enumerate() {
        of_points += &format!("        words[{word}] = {name}[{at}];\n");
    }
    format!(
        "    /// True if the proof is valid for these public signals.
    function verifyProof({a} calldata a, {b} calldata b, {c} calldata c, \
         {list} calldata signals) public view returns (bool) {{
        uint256[{all}] memory words;
{of_points}        {of_signals}
        {check}
    }}
"
    )
}

/// The function that answers [`calldata`].
fn function_of_bytes(curve: Curve, signals: usize, check: &str) -> String {
    let bytes = 32 * proof_words(curve);
    let all = proof_words(curve) + signals;
    format!(
        r#"    /// True if the proof is valid for these public signals. `proof` is A, B and C: {bytes} bytes.
    function verifyProof(bytes calldata proof, uint256[] calldata signals) external view returns (bool) {{
        if (proof.length != {bytes} || signals.length != {signals}) return false;
        uint256[{all}] memory words;
        assembly ("memory-safe") {{
            calldatacopy(words, proof.offset, {bytes})
            calldatacopy(add(words, {bytes}), signals.offset, mul({signals}, 32))
        }}
        {check}
    }}
"#
    )
}

/// The statements that return the verdict on `words`. Their arithmetic is that of the contract for
/// all circuits, but reads memory instead of calldata.
fn check(key: &KeyPoints, signals: usize) -> String {
    let proof = proof_words(key.curve);
    let constants = constants(key);
    let all = proof + signals;
    let (_, rest) = contract(key.curve).split_once("// The copy: end.\n").unwrap_or_default();
    let lines = rest.split_inclusive('\n').take_while(|line| *line != "    }\n");
    let arithmetic = String::from_iter(lines.filter(|line| !line.contains("proof.offset")))
        .replace("calldataload", "mload")
        .replace("signals.offset", &format!("add(words, {})", 32 * proof))
        .replace("signals.length", &signals.to_string());
    format!(
        r#"// `words` has A, B, C and the signals.
        for (uint256 i = {proof}; i < {all}; i++) {{
            if (words[i] >= ORDER) return false;
        }}
        bool valid;
        // Each precompile works in place, and its output stands where the next one needs it.
        assembly ("memory-safe") {{
            let key := mload(0x40)
{constants}{arithmetic}        return valid;"#
    )
}

/// Writes the template to memory, with the proof. The arithmetic fills in the signals.
fn constants(key: &KeyPoints) -> String {
    let mut source = String::new();
    let mut index = 0;
    for (name, bytes) in template(key) {
        source += &format!("            // {name}\n");
        for (at, word) in (0..).step_by(32).zip(bytes.chunks(32)) {
            let value = match name.as_str() {
                SIGNAL => continue,
                PROOF => format!("mload(add(words, {at}))"),
                _ => format!("0x{}", hex::encode(word)),
            };
            source += &format!("            mstore(add(key, {}), {value})\n", index + at);
        }
        index += bytes.len();
    }
    source
}

/// The names of the template's parts that come with the call.
const SIGNAL: &str = "room for its signal";
const PROOF: &str = "A, B and C";

/// The input of the precompiles, with zeros for what comes with a call. The contracts describe it.
fn template(key: &KeyPoints) -> Vec<(String, Vec<u8>)> {
    let curve = key.curve;
    let size = coordinate(curve);
    let minus = |point: &G2Point| {
        let y = [&point.y[0], &point.y[1]].map(|part| negative(curve, part));
        g2(curve, &G2Point { x: point.x.clone(), y })
    };
    let alpha = G1Point { x: key.alpha.x.clone(), y: negative(curve, &key.alpha.y) };

    let mut parts: Vec<(String, Vec<u8>)> = Vec::new();
    for (index, point) in key.ic.iter().enumerate().skip(1) {
        parts.push((format!("IC[{index}]"), g1(curve, point)));
        parts.push((SIGNAL.to_owned(), word(0)));
    }
    if let Some(constant) = key.ic.first() {
        let position = if curve == Curve::Bn254 { 0 } else { parts.len() };
        parts.insert(position, ("IC[0]".to_owned(), g1(curve, constant)));
    }
    parts.push(("-gamma".to_owned(), minus(&key.gamma)));
    parts.push(("-alpha".to_owned(), g1(curve, &alpha)));
    parts.push(("beta".to_owned(), g2(curve, &key.beta)));
    parts.push((PROOF.to_owned(), vec![0; 8 * size]));
    parts.push(("-delta".to_owned(), minus(&key.delta)));
    parts
}

/// The bytes of a coordinate: a multiple of 32.
const fn coordinate(curve: Curve) -> usize {
    match curve {
        Curve::Bls12_381 => 64,
        Curve::Bn254 => 32,
    }
}

const fn proof_words(curve: Curve) -> usize {
    8 * coordinate(curve) / 32
}

fn g1(curve: Curve, point: &G1Point) -> Vec<u8> {
    [&point.x, &point.y].iter().flat_map(|part| padded(part, coordinate(curve))).collect()
}

/// EIP-197 (BN254) wants the coefficient of `u` first, and EIP-2537 (BLS12-381) last.
fn g2(curve: Curve, point: &G2Point) -> Vec<u8> {
    let parts = [&point.x, &point.y].map(|[c0, c1]| match curve {
        Curve::Bls12_381 => [c0, c1],
        Curve::Bn254 => [c1, c0],
    });
    parts.as_flattened().iter().flat_map(|part| padded(part, coordinate(curve))).collect()
}

fn word(number: usize) -> Vec<u8> {
    padded(&number.to_be_bytes(), 32)
}

#[cfg(test)]
mod tests;
