//! Contracts that verify proofs on Ethereum and its relatives.
//!
//! [`solidity`] makes a contract for one circuit. `contracts/` has one for each curve that serves
//! all circuits: it takes the [`key`] in its constructor. Both answer the same [`calldata`].

use zkpnet_circom::{Curve, G1Point, G2Point, KeyPoints, ProofPoints};

use crate::number::{is_zero, negative, padded};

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

/// A contract that verifies the proofs of one circuit, ready to deploy.
///
/// `name` is the name of the circuit. `age-check` gives the contract `AgeCheckVerifier`. On BN254,
/// it also has the function of the contracts that snarkjs makes, and can replace one of them.
#[must_use]
pub fn solidity(key: &KeyPoints, name: &str) -> String {
    let source = contract(key.curve)
        .replace("for any circuit. `zkpnet` encodes the key and the proofs.", "for one circuit.")
        .replace(general_name(key.curve), &contract_name(name));
    let source = replace(&source, "key", &for_snarkjs(key));
    replace(&source, "copy", &constants(key)).replace("\n\n\n", "\n\n")
}

/// The bytes that the code of a contract may have (EIP-170).
const CODE_BYTES_MAX: usize = 24_576;

/// The code of the contract of [`solidity`] without its signals. `solar` needs a little less.
const FIXED_CODE_BYTES: usize = 2_000;

/// The code that each public signal adds: the digits of its point, and 9 bytes of instructions for
/// each of the point's words.
const fn signal_code_bytes(curve: Curve) -> usize {
    curve.g1_bytes() + 9 * (2 * coordinate(curve) / 32)
}

/// A warning if the contract of [`solidity`] for this key is too large for Ethereum.
#[must_use]
pub fn size_warning(key: &KeyPoints) -> Option<String> {
    let signals = key.ic.len().saturating_sub(1);
    let max = (CODE_BYTES_MAX - FIXED_CODE_BYTES) / signal_code_bytes(key.curve);
    (signals > max).then(|| {
        format!(
            "a Solidity verifier for {signals} public signals outgrows the 24,576 bytes of a \
             contract (EIP-170): about {max} fit on {}, so make only a hash of the signals public",
            key.curve
        )
    })
}

/// Replaces the lines from `// The PART: begin.` to `// The PART: end.`
fn replace(source: &str, part: &str, with: &str) -> String {
    let lines = source.split_inclusive('\n');
    let (begin, end) = (format!("// The {part}: begin."), format!("// The {part}: end."));
    let (mut replaced, mut inside) = (String::new(), false);
    for line in lines {
        if line.trim() == begin {
            inside = true;
            replaced.push_str(with);
        } else if line.trim() == end {
            inside = false;
        } else if !inside {
            replaced.push_str(line);
        }
    }
    replaced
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

/// Writes the key to memory, as numbers in the code.
fn constants(key: &KeyPoints) -> String {
    let mut source = format!(
        "        if (signals.length != {}) return false;\n        \
         assembly (\"memory-safe\") {{\n            let key := mload(0x40)\n",
        key.ic.len().saturating_sub(1)
    );
    let mut place = 0;
    for (name, bytes) in template(key) {
        source.push_str(&format!("            // {name}\n"));
        for word in bytes.chunks(32) {
            // What comes with the call needs no zeros.
            if !is_zero(word) || !name.contains(CALLER) {
                let word = hex::encode(word);
                source.push_str(&format!("            mstore(add(key, {place}), 0x{word})\n"));
            }
            place += 32;
        }
    }
    source
}

/// On BN254, a function for callers of the contracts that snarkjs makes.
fn for_snarkjs(key: &KeyPoints) -> String {
    let signals = key.ic.len().saturating_sub(1);
    if key.curve != Curve::Bn254 || signals == 0 {
        return String::new();
    }
    SNARKJS
        .replace("SIGNALS", &signals.to_string())
        .replace("SIGNAL_BYTES", &(32 * signals).to_string())
        .replace("CALL_BYTES", &(388 + 32 * signals).to_string())
}

/// The contract calls itself. The arguments have fixed lengths, so they stand one after the other.
/// `solar` 0.2.0 accepts the contract's own address in a call only if it comes from memory.
const SNARKJS: &str = r#"    /// The same as `verifyProof(bytes,uint256[])`, for callers of a contract that snarkjs made.
    function verifyProof(
        uint256[2] calldata,
        uint256[2][2] calldata,
        uint256[2] calldata,
        uint256[SIGNALS] calldata
    ) external view returns (bool valid) {
        assembly ("memory-safe") {
            let data := mload(0x40)
            mstore(data, shl(224, 0x1e8e1e13))
            mstore(add(data, 4), 64)
            mstore(add(data, 36), 352)
            mstore(add(data, 68), 256)
            calldatacopy(add(data, 100), 4, 256)
            mstore(add(data, 356), SIGNALS)
            calldatacopy(add(data, 388), 260, SIGNAL_BYTES)
            mstore(0, address())
            let ok := staticcall(gas(), mload(0), data, CALL_BYTES, 0, 32)
            valid := and(ok, eq(mload(0), 1))
        }
    }
"#;

/// Marks the parts of the template that come with the call.
const CALLER: &str = "from the caller";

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
        parts.push((format!("signal {index}, {CALLER}"), word(0)));
    }
    if let Some(constant) = key.ic.first() {
        let place = if curve == Curve::Bn254 { 0 } else { parts.len() };
        parts.insert(place, ("IC[0]".to_owned(), g1(curve, constant)));
    }
    parts.push(("-gamma".to_owned(), minus(&key.gamma)));
    parts.push(("-alpha".to_owned(), g1(curve, &alpha)));
    parts.push(("beta".to_owned(), g2(curve, &key.beta)));
    parts.push((format!("A, B and C, {CALLER}"), vec![0; 8 * size]));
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
#[path = "evm_tests.rs"]
mod tests;
