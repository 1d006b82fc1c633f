//! Runs the contracts, with real proofs and with spoiled ones.
//!
//! The contracts in `contracts/compiled/` were made by the compiler `solar`. After a change, run
//! `REGENERATE=1 scripts/contracts.sh`.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, Command, Stdio};
use std::{env, fs, path::PathBuf};

use ark_ec::{AffineRepr, CurveGroup, PrimeGroup, pairing::Pairing};
use ark_ff::{BigInteger, Field, PrimeField};
use num_bigint::BigUint;
use serde_json::Value;
use sha3::{Digest as _, Keccak256};
use zkpnet_circom::{Curve, G1Point, G2Point, KeyPoints, ProofPoints};

use super::*;
use crate::fixtures::{self, Example, table};
use zkpnet_test_support::Bounded as _;

/// A chain with one contract, in a process of `tests/evm`.
struct Chain(Child);

impl Chain {
    /// Deploys the contract, or returns `None` if its constructor reverts.
    fn new(code: Vec<u8>, rules: &str) -> Option<Self> {
        let mut evm = Command::new(env::var_os("ZKPNET_EVM").unwrap_or_else(|| "evm".into()));
        let evm = evm.arg(rules).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut chain = Chain(evm.unwrap_or_else(|error| panic!("ZKPNET_EVM: {error}")));
        chain.send("create", &code).0.map(|_| chain)
    }

    /// Returns the output, unless the transaction reverted, and its gas.
    fn send(&mut self, action: &str, data: &[u8]) -> (Option<Vec<u8>>, u64) {
        writeln!(self.0.stdin.as_mut().unwrap(), "{action} {}", hex::encode(data)).unwrap();
        let mut line = String::new();
        BufReader::new(self.0.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
        let (gas, output) = line.trim_end_matches('\n').split_once(' ').unwrap();
        ((output != "reverted").then(|| hex::decode(output).unwrap()), gas.parse().unwrap())
    }

    /// Gives the general contract a key of any size. Its constructor takes up to 3,900 bytes if
    /// `solar` compiled it: the arguments and its own variables are in the same memory.
    fn replace_key(&mut self, key: Vec<u8>) {
        self.send("replace", &[vec![0], key].concat());
    }

    fn call(&mut self, data: Vec<u8>) -> (Option<Vec<u8>>, u64) {
        self.send("call", &data)
    }

    /// Whether the contract answers `true`. Everything else must be `false` or a revert.
    fn accepts(&mut self, data: Vec<u8>) -> bool {
        self.call(data).0.is_some_and(|response| {
            let number = BigUint::from_bytes_be(&response);
            assert!(response.len() == 32 && number <= 1u8.into(), "{response:?}");
            number == 1u8.into()
        })
    }
}

impl Drop for Chain {
    fn drop(&mut self) {
        // This closes its input, at which it ends.
        let _ = self.0.wait();
    }
}

fn keccak256(bytes: impl AsRef<[u8]>) -> Vec<u8> {
    Keccak256::digest(bytes).to_vec()
}

fn path(name: &str, extension: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(format!("contracts/compiled/{name}.{extension}"))
}

fn compiled(name: &str) -> Vec<u8> {
    hex::decode(fs::read_to_string(path(name, "hex")).unwrap().trim()).unwrap()
}

fn general(key: &KeyPoints) -> Vec<u8> {
    let mut code = compiled(general_name(key.curve));
    // The length of a key is a multiple of 32, so the argument needs no padding.
    let key = super::key(key);
    code.extend([word(32), word(key.len()), key].concat());
    code
}

/// Both contracts for the example of the curve.
fn contracts(curve: Curve) -> [Chain; 2] {
    let key = fixtures::example(curve).key;
    [general(&key), compiled(&format!("age-check-{curve}"))]
        .map(|code| Chain::new(code, "Prague").unwrap())
}

fn plus(number: &[u8], modulus: &[u8], width: usize) -> Vec<u8> {
    let sum = BigUint::from_bytes_be(number) + BigUint::from_bytes_le(modulus);
    padded(&sum.to_bytes_be(), width)
}

/// Takes a proof that it ignores, and then another one, with the arguments in reverse. Its answer
/// comes from memory that it wrote before the call.
const HEIR: &str = "
contract Heir is Groth16Verifier {
    function claim(
        uint256[ALL] calldata ignored,
        uint256[3] calldata signals,
        uint256[POINT] calldata c,
        uint256[SECOND] calldata b,
        uint256[POINT] calldata a
    ) external view returns (uint256) {
        uint256[2] memory answers;
        answers[0] = 40;
        answers[1] = 41;
        if (verifyProof(a, b, c, signals)) return answers[1];
        return answers[0];
    }
}
";

const HEIRS: [(&str, Curve, Interface); 4] = [
    ("heir-full-bls12-381", Curve::Bls12_381, Interface::Full),
    ("heir-full-bn254", Curve::Bn254, Interface::Full),
    ("heir-snarkjs-bn254", Curve::Bn254, Interface::Snarkjs),
    ("heir-snarkjs-bls12-381", Curve::Bls12_381, Interface::Snarkjs),
];

/// Fills in the lengths of the arrays for a proof with three signals.
fn sized(text: &str, curve: Curve) -> String {
    let words = proof_words(curve);
    text.replace("ALL", &(words + 3).to_string())
        .replace("POINT", &(words / 4).to_string())
        .replace("[SECOND]", if curve == Curve::Bn254 { "[2][2]" } else { "[8]" })
}

/// `solar` 0.2.0 decodes an argument that is a nested array as one word. So on BN254 it gets B as
/// a flat array. That changes the selector, but no other byte of a call.
fn with_flat_b(text: &str) -> String {
    text.replace("uint256[2][2]", "uint256[4]").replace("b[0][", "b[").replace("b[1][", "b[2 + ")
}

fn selector(signature: &str) -> Vec<u8> {
    keccak256(with_flat_b(signature))[..4].to_vec()
}

fn with_signals(curve: Curve, signals: usize) -> Example {
    match curve {
        Curve::Bls12_381 => simulated::<ark_bls12_381::Bls12_381>(curve, signals),
        Curve::Bn254 => simulated::<ark_bn254::Bn254>(curve, signals),
    }
}

/// A call with the output of `soliditycalldata`. Arrays of a fixed length are just their words.
fn call_of_snarkjs(signature: &str, proof: &ProofPoints, signals: &[[u8; 32]]) -> Vec<u8> {
    let arguments = crate::snarkjs::solidity_calldata(proof, signals);
    let words = arguments.split("0x").skip(1).flat_map(|word| hex::decode(&word[..64]).unwrap());
    selector(signature).into_iter().chain(words).collect()
}

const VERIFY: &str = "verifyProof(uint256[POINT],uint256[SECOND],uint256[POINT],uint256[3])";

/// The name and the source of each contract in `contracts/compiled/`.
fn sources() -> Vec<(String, String)> {
    let mut sources = Vec::new();
    for curve in Curve::ALL {
        sources.extend([
            (general_name(curve).to_owned(), contract(curve).to_owned()),
            (format!("no-signals-{curve}"), solidity(&with_signals(curve, 0).key, "")),
            (format!("age-check-{curve}"), solidity(&fixtures::example(curve).key, "age-check")),
        ]);
    }
    for (name, curve, interface) in HEIRS {
        let base = solidity_with(&fixtures::example(curve).key, "groth16", interface);
        sources.push((name.to_owned(), base + &sized(HEIR, curve)));
    }
    sources
}

/// The text of a `.digests` file, which ties compiled code to its source.
fn digests(source: &str, code: &[u8]) -> String {
    let [source, code] = [source.as_bytes(), code].map(|bytes| hex::encode(keccak256(bytes)));
    format!("source {source}\ncode {code}\n")
}

/// Building `solar` takes minutes. Only a run of it writes the digests, so they stand in for it.
#[test]
fn no_contract_has_changed_since_it_was_compiled() {
    for (name, source) in sources() {
        assert_eq!(
            fs::read_to_string(path(&name, "digests")).unwrap(),
            digests(&source, &compiled(&name)),
            "{name} has changed: run `REGENERATE=1 scripts/contracts.sh`"
        );
    }
}

#[test]
#[ignore = "needs the compiler solar; scripts/contracts.sh installs it"]
fn with_solar_the_compiled_contracts_are_those_in_the_source() {
    let solar = env::var_os("ZKPNET_SOLAR").unwrap_or_else(|| "solar".into());
    let folder = tempfile::tempdir().unwrap();
    for (name, source) in sources() {
        let file = folder.path().join("contract.sol");
        fs::write(&file, with_flat_b(&source)).unwrap();
        let output =
            Command::new(&solar).args(["-Zcodegen", "--emit", "bin"]).arg(&file).bounded_output();
        let output = output.unwrap_or_else(|error| panic!("{solar:?}: {error}"));
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{name}: {stderr}");
        let json: Value = serde_json::from_slice(&output.stdout).unwrap();
        let contracts = json["contracts"].as_object().unwrap();
        let (_, contract) =
            contracts.iter().max_by_key(|(name, _)| name.ends_with(":Heir")).unwrap();
        let code = contract["bin"].as_str().unwrap();
        if env::var_os("REGENERATE").is_some() {
            fs::write(path(&name, "hex"), format!("{code}\n")).unwrap();
            fs::write(path(&name, "digests"), digests(&source, &compiled(&name))).unwrap();
        }
        assert_eq!(fs::read_to_string(path(&name, "hex")).unwrap().trim(), code, "{name}");
    }
}

/// Users compile with `solc`, whose stack can be too small with or without its optimiser.
#[test]
#[ignore = "needs solc"]
fn with_solc_every_contract_compiles() {
    let folder = tempfile::tempdir().unwrap();
    for (name, source) in sources() {
        fs::write(folder.path().join("contract.sol"), source).unwrap();
        for options in [&[][..], &["--optimize"]] {
            let mut solc = Command::new("solc");
            solc.current_dir(folder.path()).args(options);
            let output =
                solc.args(["--combined-json", "bin", "contract.sol"]).bounded_output().unwrap();
            let stderr = String::from_utf8_lossy(&output.stderr);
            assert!(output.status.success(), "{name} with {options:?}: {stderr}");
            let json: Value = serde_json::from_slice(&output.stdout).unwrap();
            for (contract, compiled) in json["contracts"].as_object().unwrap() {
                assert_ne!(compiled["bin"].as_str().unwrap(), "", "{name}: {contract}");
            }
        }
    }
}

#[test]
fn the_call_has_the_selector_of_its_function() {
    let example = fixtures::example(Curve::Bn254);
    let call = calldata(&example.proof, &example.signals);
    assert_eq!(call[..4], keccak256("verifyProof(bytes,uint256[])")[..4]);
}

/// The call for the files of snarkjs. Our reader would refuse the numbers that are out of range.
fn unchecked_call(curve: Curve, public: &str, proof: &str) -> Vec<u8> {
    let [public, proof]: [Value; 2] =
        [public, proof].map(|json| serde_json::from_str(json).unwrap());
    let number = |json: &Value| json.as_str().unwrap().parse::<BigUint>().unwrap().to_bytes_be();
    let part = |json: &Value, z: &Value| if z == "0" { vec![0] } else { number(json) };
    let [a, b, c] = ["pi_a", "pi_b", "pi_c"].map(|name| &proof[name]);
    let [a, c] = [a, c]
        .map(|point| G1Point { x: part(&point[0], &point[2]), y: part(&point[1], &point[2]) });
    let [x, y] = [0, 1].map(|i| [0, 1].map(|j| part(&b[i][j], &b[2][0])));
    let signal = |json| {
        let bytes = padded(&number(json), 32);
        std::array::from_fn(|index| bytes[31 - index])
    };
    let signals: Vec<_> = public.as_array().into_iter().flatten().map(signal).collect();
    calldata(&ProofPoints { curve, a, b: G2Point { x, y }, c }, &signals)
}

/// A contract trusts its key, which is checked when it is exported.
#[test]
#[ignore = "needs ZKPNET_EVM"]
fn the_contracts_agree_with_the_table_of_claims() {
    for claim in
        table::claims("contract").into_iter().filter(|claim| !claim.verdict.ends_with("key"))
    {
        let [key, public, proof] = &claim.files;
        let key = crate::snarkjs::read_verification_key(key.as_bytes()).unwrap();
        let chains = if key == fixtures::example(key.curve).key {
            contracts(key.curve).into()
        } else {
            vec![Chain::new(general(&key), "Prague").unwrap()]
        };
        for mut chain in chains {
            let is_accepted = chain.accepts(unchecked_call(key.curve, public, proof));
            assert_eq!(is_accepted, claim.verdict == "valid", "{}", claim.name);
        }
    }
}

#[test]
#[ignore = "needs ZKPNET_EVM"]
fn the_contracts_refuse_other_lengths() {
    for curve in Curve::ALL {
        let Example { proof, signals, .. } = fixtures::example(curve);
        let good = calldata(&proof, &signals);
        for mut chain in contracts(curve) {
            for (index, change) in [(4 + 95, 32), (4 + 95, 1), (4 + 63, 32), (4 + 31, 32)] {
                let mut call = good.clone();
                call[index] = call[index].wrapping_sub(change);
                assert!(!chain.accepts(call));
            }
            for length in [0, 3, 4, 68, 100, good.len() - 32, good.len() - 1] {
                assert!(!chain.accepts(good[..length].to_vec()));
            }
            // Lengths and places near 2^256.
            for index in [4, 36, 68, good.len() - 32 * 4] {
                let mut call = good.clone();
                call[index..index + 32].fill(0xff);
                assert!(!chain.accepts(call));
            }
        }
    }
}

#[test]
#[ignore = "needs ZKPNET_EVM"]
fn a_contract_answers_callers_of_snarkjs() {
    for curve in Curve::ALL {
        let Example { proof, signals, .. } = fixtures::example(curve);
        let [_, mut chain] = contracts(curve);
        let mut call = call_of_snarkjs(&sized(VERIFY, curve), &proof, &signals);
        assert!(chain.accepts(call.clone()));
        *call.last_mut().unwrap() ^= 1;
        assert!(!chain.accepts(call.clone()));
        call.pop();
        assert!(!chain.accepts(call));
    }
}

#[test]
fn on_bls12_381_one_signal_or_none_gives_the_selector_of_snarkjs() {
    for signals in [0, 1] {
        let types = snarkjs_types(Curve::Bls12_381, signals).join(",");
        assert_eq!(hex::encode(&keccak256(format!("verifyProof({types})"))[..4]), "0e1f9a8f");
    }
}

#[test]
#[ignore = "needs ZKPNET_EVM"]
fn an_heir_gets_the_verdict_on_the_proof_that_it_passes() {
    let claim = "claim(uint256[ALL],uint256[3],uint256[POINT],uint256[SECOND],uint256[POINT])";
    for (name, curve, interface) in HEIRS {
        let Example { proof, signals, .. } = fixtures::example(curve);
        let mut chain = Chain::new(compiled(name), "Prague").unwrap();
        assert_eq!(chain.accepts(calldata(&proof, &signals)), interface == Interface::Full);
        let [claim, verify] = [claim, VERIFY].map(|signature| selector(&sized(signature, curve)));
        let signals = signals.iter().flat_map(|signal| signal.iter().rev().copied()).collect();
        let good = [g1(curve, &proof.a), g2(curve, &proof.b), g1(curve, &proof.c), signals];
        let mut check = |ignored: &[Vec<u8>], passed: &[Vec<u8>], is_valid: bool| {
            let mut call = [claim.clone(), ignored.concat()].concat();
            call.extend(passed.iter().rev().flatten());
            assert_eq!(chain.call(call).0, Some(word(40 + usize::from(is_valid))), "{name}");
            assert_eq!(chain.accepts([verify.clone(), passed.concat()].concat()), is_valid);
        };
        for (argument, wrong) in [
            (0, good[2].clone()),
            (1, vec![0; good[1].len()]),
            (2, good[0].clone()),
            (2, vec![1; good[2].len()]),
            (3, plus(&good[3], &[1], 96)),
            (3, plus(&good[3], curve.scalar_modulus(), 96)),
        ] {
            let mut bad = good.clone();
            bad[argument] = wrong;
            check(&good, &bad, false);
            check(&bad, &good, true);
        }
    }
}

#[test]
#[ignore = "needs ZKPNET_EVM"]
fn on_bls12_381_without_public_signals_the_last_argument_is_one_zero() {
    let Example { proof, .. } = with_signals(Curve::Bls12_381, 0);
    let mut chain = Chain::new(compiled("no-signals-bls12-381"), "Prague").unwrap();
    let signature = "verifyProof(uint256[4],uint256[8],uint256[4],uint256[1])";
    assert!(chain.accepts(call_of_snarkjs(signature, &proof, &[])));
    assert!(chain.accepts(calldata(&proof, &[])));
    assert!(!chain.accepts(call_of_snarkjs(signature, &proof, &[[1; 32]])));
    let wrong = ProofPoints { a: proof.c.clone(), ..proof };
    assert!(!chain.accepts(call_of_snarkjs(signature, &wrong, &[])));
}

#[test]
#[ignore = "needs ZKPNET_EVM"]
fn on_bn254_without_public_signals_the_last_argument_is_an_empty_list() {
    let Example { proof, .. } = with_signals(Curve::Bn254, 0);
    let mut chain = Chain::new(compiled("no-signals-bn254"), "Prague").unwrap();
    let selector = selector("verifyProof(uint256[2],uint256[2][2],uint256[2],uint256[])");
    let call = |proof: &ProofPoints, signals: usize| {
        let list = [word(9 * 32), word(signals), vec![0; 32 * signals]].concat();
        [selector.clone(), super::proof(proof), list].concat()
    };
    assert!(chain.accepts(call(&proof, 0)) && chain.accepts(calldata(&proof, &[])));
    assert!(!chain.accepts(call(&proof, 1)));
    assert!(!chain.accepts(call(&ProofPoints { a: proof.c.clone(), ..proof }, 0)));
}

#[test]
fn the_interface_of_snarkjs_has_the_lines_that_build_scripts_edit() {
    for curve in Curve::ALL {
        let source = solidity_with(&fixtures::example(curve).key, "groth16", Interface::Snarkjs);
        assert!(source.contains("\npragma solidity >=0.7.0 <0.9.0;\n"));
        let heads: Vec<_> = source.lines().filter(|line| line.contains("verifyProof")).collect();
        let head = "    function verifyProof(uint256[POINT] calldata a, uint256[SECOND] calldata b, \
            uint256[POINT] calldata c, uint256[3] calldata signals) public view returns (bool) {";
        assert_eq!(heads, [sized(head, curve)]);
        for absent in ["calldataload", "calldatacopy", "memory-safe"] {
            assert!(!source.contains(absent), "{absent}");
        }
    }
}

/// There, a call of a precompile succeeds and returns nothing.
#[test]
#[ignore = "needs ZKPNET_EVM"]
fn a_chain_without_the_precompiles_accepts_no_proof() {
    let Example { proof, signals, key } = fixtures::example(Curve::Bls12_381);
    let mut chain = Chain::new(general(&key), "Cancun").unwrap();
    let (response, _) = chain.call(calldata(&proof, &signals));
    assert_eq!(response.unwrap(), vec![0; 32]);
}

#[test]
#[ignore = "needs ZKPNET_EVM"]
fn the_constructor_refuses_a_key_of_a_wrong_length() {
    for curve in Curve::ALL {
        let key = super::key(&fixtures::example(curve).key);
        for (length, accepted) in [(key.len(), true), (key.len() - 32, false), (64, false)] {
            let mut code = compiled(general_name(curve));
            code.extend([word(32), word(length), key[..length].to_vec()].concat());
            assert_eq!(Chain::new(code, "Prague").is_some(), accepted);
        }
    }
}

/// A valid proof for a key whose secrets are known, with any number of signals.
fn simulated<E: Pairing>(curve: Curve, signals: usize) -> Example {
    fn coordinates<P: AffineRepr>(point: P) -> [Vec<Vec<u8>>; 2] {
        let (x, y) = point.xy().unwrap();
        [x, y].map(|number| {
            let parts = number.to_base_prime_field_elements();
            parts.map(|part| part.into_bigint().to_bytes_be()).collect()
        })
    }
    let scalar = |number: u64| E::ScalarField::from(number).pow([5]);
    let g1 = |scalar: E::ScalarField| {
        let [x, y] = coordinates((E::G1::generator() * scalar).into_affine()).map(|x| x[0].clone());
        G1Point { x, y }
    };
    let g2 = |scalar: E::ScalarField| {
        let [x, y] = coordinates((E::G2::generator() * scalar).into_affine());
        G2Point { x: x.try_into().unwrap(), y: y.try_into().unwrap() }
    };
    let [a, b, alpha, beta, gamma, delta] = [2, 3, 5, 7, 11, 13].map(scalar);
    let ic: Vec<_> = (0..=signals as u64).map(|index| scalar(17 + index)).collect();
    let values: Vec<_> = (0..signals as u64).map(|index| scalar(1 << 50 | index)).collect();
    let sum =
        ic[0] + ic[1..].iter().zip(&values).map(|(ic, value)| *ic * value).sum::<E::ScalarField>();
    let c = (a * b - alpha * beta - sum * gamma) / delta;
    Example {
        proof: ProofPoints { curve, a: g1(a), b: g2(b), c: g1(c) },
        key: KeyPoints {
            curve,
            alpha: g1(alpha),
            beta: g2(beta),
            gamma: g2(gamma),
            delta: g2(delta),
            ic: ic.into_iter().map(g1).collect(),
        },
        signals: values
            .into_iter()
            .map(|value| value.into_bigint().to_bytes_le().try_into().unwrap())
            .collect(),
    }
}

/// Also checks the figures in the documentation.
#[test]
#[ignore = "needs ZKPNET_EVM"]
fn one_contract_serves_any_number_of_signals() {
    let docs = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/proofs-elsewhere.md");
    let docs = fs::read_to_string(docs).unwrap();
    for curve in Curve::ALL {
        let mut row = format!("| {curve} |");
        for signals in [0, 1, 3, 16, 100] {
            let Example { proof, key, mut signals } = with_signals(curve, signals);
            let mut chain = contracts(curve).into_iter().next().unwrap();
            chain.replace_key(super::key(&key));
            let (response, gas) = chain.call(calldata(&proof, &signals));
            assert_eq!(response.unwrap(), word(1), "{curve}, {} signals", signals.len());
            let thousands = (gas + 500) / 1000;
            row += &format!(" {thousands},000 |");
            if let Some(signal) = signals.last_mut() {
                signal[0] ^= 1;
                assert!(!chain.accepts(calldata(&proof, &signals)));
            }
        }
        assert!(docs.contains(&row), "docs/proofs-elsewhere.md should have this row:\n{row}");
    }
}

#[test]
fn the_estimate_of_a_contracts_size_follows_the_compiled_code() {
    for curve in Curve::ALL {
        let key = fixtures::example(curve).key;
        let code = compiled(&format!("age-check-{curve}"));
        let estimate = fixed_code_bytes(curve) + 3 * signal_code_bytes(curve);
        assert!((estimate - 600..=estimate).contains(&code.len()), "{curve}: {}", code.len());
        let [second, third] = [2, 3].map(|signal| {
            let end = &key.ic[signal].y[16..];
            code.windows(end.len()).position(|bytes| bytes == end).unwrap()
        });
        // An offset below 256 takes a byte less, and so does a number that begins with a zero byte.
        assert!(signal_code_bytes(curve).abs_diff(third - second) <= 2, "{curve}");
        assert!(third - second <= signal_code_bytes(curve), "{curve}");
    }
}

#[test]
fn a_contract_that_is_too_large_gets_a_warning() {
    for (curve, max) in [(Curve::Bls12_381, 154), (Curve::Bn254, 263)] {
        let mut key = fixtures::example(curve).key;
        key.ic.resize(1 + max, key.alpha.clone());
        assert_eq!(size_warning(&key), None);
        key.ic.push(key.alpha.clone());
        let warning = size_warning(&key).unwrap();
        assert!(warning.contains(&format!("{} public signals outgrows", max + 1)), "{warning}");
    }
}

#[test]
fn the_contract_is_named_after_the_circuit() {
    for (circuit, contract) in [
        ("age-check", "AgeCheckVerifier"),
        ("age-check:v2", "AgeCheckV2Verifier"),
        ("2fa", "Circuit2faVerifier"),
        ("a { selfdestruct(0) } \u{e9}", "ASelfdestruct0Verifier"),
        ("", "Verifier"),
    ] {
        assert_eq!(contract_name(circuit), contract);
        for curve in Curve::ALL {
            let source = solidity(&fixtures::example(curve).key, circuit);
            assert!(source.contains(&format!("\ncontract {contract} {{\n")));
            assert!(!source.contains("constructor") && !source.contains("any circuit"));
        }
    }
}
