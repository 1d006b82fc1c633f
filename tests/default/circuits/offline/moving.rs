//! Runs the commands of docs/bls12-381.md as they are written, with stand-ins for the hashes and
//! for Foundry.

use super::Folder;
use super::manual::{all_blocks, run};
use super::stand_ins::{CIRCOM, Circuit, ONE, Signal, curve_of};
use crate::circuits::{DevNode, command, prove, task};
use blstrs::{G1Affine, G2Affine};
use num_bigint::BigUint;
use serde_json::{Value, json};
use zkpnet_test_support::graphs::Declared;
use zkpnet_test_support::{said_with, succeeded};

const GUIDE: &str = include_str!("../../../../docs/bls12-381.md");

/// No hash at all, but the order of its inputs matters, and its results wrap around the modulus.
const HASH: &str = "pragma circom 2.1.0;
template NAME(n) {
    signal input in[n];
    signal output out;
    signal sum <== in[0] + in[1] + in[1] + 1;
    signal power[5];
    power[0] <== sum * sum;
    for (var i = 1; i < 5; i++) power[i] <== power[i - 1] * power[i - 1];
    out <== power[4];
}";

/// `git clone` brings [`HASH`]. No Solidity compiler is at hand, so `forge` takes the compiled
/// general contract, with the key that it finds in the exported one.
const TOOLS: &str = r#"
git() { for target; do :; done; mv "remote/$target" .; }
forge() {
    grep -q "^contract ${2#*:} {" "${2%:*}"
    zkpnet proof export "$TASK" --format evm-general --to general > /dev/null
    key=$(sed 's/^0x//' general/key.txt)
    for word in $(echo "$key" | fold -w 64 | grep -v '^0*$'); do grep -q "0x$word" "${2%:*}" || exit; done
    printf 'create %s%064x%064x%s\n' "$(cat general.hex)" 32 $((${#key} / 2)) "$key" > deployed
    echo "Deployed to: deployed"
}
cast() { { cat "$2"; echo "call ${4#0x}"; } | "$EVM" Prague | sed -n '2s/.* /0x/p'; }
"#;

const GENERAL_CONTRACT: &str =
    include_str!("../../../../crates/export/contracts/compiled/Groth16VerifierBls12381.hex");

/// [`HASH`] as constraints.
fn hash(circuit: &mut Circuit, left: Signal, right: Signal) -> Signal {
    let sum = [right, right, ONE].into_iter().fold(left, |sum, term| circuit.add(sum, term));
    (0..5).fold(sum, |power, _| circuit.multiply(power, power))
}

/// The guide's template `Member`.
fn write_member(folder: &Folder, name: &str, prime: &str) {
    let inputs: [Declared; 5] = [
        ("root", &[], None),
        ("scope", &[], None),
        ("secret", &[], None),
        ("path", &[2], None),
        ("side", &[2], None),
    ];
    let (mut circuit, [root, scope, secret, path_0, path_1, side_0, side_1]) =
        Circuit::new(&inputs, 2);
    let nullifier = hash(&mut circuit, scope, secret);
    let zero = circuit.subtract(ONE, ONE);
    let mut node = hash(&mut circuit, secret, zero);
    for (path, side) in [(path_0, side_0), (path_1, side_1)] {
        circuit.require_product(side, side, side);
        let difference = circuit.subtract(path, node);
        let swap = circuit.multiply(side, difference);
        let left = circuit.add(node, swap);
        let right = circuit.subtract(path, swap);
        node = hash(&mut circuit, left, right);
    }
    circuit.require_product(node, ONE, root);
    circuit.write(&[nullifier], folder, name, prime);
}

/// The inputs of the guide's first member, and the public signals of their proof.
fn first_member(prime: &str) -> (Value, Value) {
    let modulus = BigUint::from_bytes_le(curve_of(prime).scalar_modulus());
    let hash = |left: &str, right: &str| {
        let [left, right] = [left, right].map(|number| number.parse::<BigUint>().unwrap());
        (left + right * 2u8 + 1u8).modpow(&32u8.into(), &modulus).to_string()
    };
    let leaves = ["1", "2", "3", "4"].map(|secret| hash(secret, "0"));
    let right = hash(&leaves[2], &leaves[3]);
    let root = hash(&hash(&leaves[0], &leaves[1]), &right);
    let path = [&leaves[1], &right];
    let inputs = json!({"root": root, "scope": 7, "secret": 1, "path": path, "side": [0, 0]});
    (inputs, json!([hash("7", "1"), root, "7"]))
}

/// `circom` is a shell function, or empty. The guide offers two libraries, and one is `left_out`.
fn follow_the_guide(folder: &Folder, circom: &str, left_out: &str) {
    for (library, file, template) in [
        ("circomlib-2", "poseidon", "Poseidon"),
        ("circomlib-3", "poseidon", "Poseidon"),
        ("poseidon255", "poseidon255", "Poseidon255"),
    ] {
        let circuits = format!("remote/{library}/circuits");
        std::fs::create_dir_all(folder.path(&circuits)).unwrap();
        folder.write(&format!("{circuits}/{file}.circom"), HASH.replace("NAME", template));
    }
    folder.write("general.hex", GENERAL_CONTRACT);
    let evm = format!("EVM='{}'\n", std::env::var("ZKPNET_EVM").unwrap_or("evm".into()));
    let tools = [evm.as_str(), TOOLS, circom].concat();
    let data = tempfile::tempdir().unwrap();
    let node = DevNode::start(data.path(), &[]);

    let mut script = vec![tools.as_str()];
    let (skipped, chosen): (Vec<_>, Vec<_>) =
        all_blocks(GUIDE).into_iter().partition(|block| block.contains(left_out));
    assert_eq!(skipped.len(), 1);
    script.extend(chosen);
    script.push("echo \"$TASK\" > task");
    let said = run(&node, &folder.path(""), &script);
    let response = format!("0x{:064x}\n", 1);
    assert!(said.contains("key origin ceremony") && said.ends_with(&response), "{said}");
    assert!(GUIDE.contains(&response));
    let (inputs, signals) = first_member("bls12381");
    assert_eq!(folder.json("input.json"), inputs);
    assert_eq!(folder.json("evm/public.json"), signals);

    // The last signal is the scope.
    let other_scope = "cast call deployed --data \"$(sed 's/7$/8/' evm/calldata.txt)\"";
    assert_eq!(run(&node, &folder.path(""), &[&tools, other_scope]), format!("0x{:064x}\n", 0));

    // The old version still proves, and neither version takes the other's tree.
    let (old_inputs, old_signals) = first_member("bn128");
    folder.write("old.json", old_inputs.to_string());
    let old = task(&prove(&node.client, "member:v1", &folder.path("old.json")));
    assert_eq!(old["snarkjs"]["publicSignals"], old_signals);
    for (version, inputs) in [("member:v1", "input.json"), ("member:v2", "old.json")] {
        let refusal = said_with(1, &prove(&node.client, version, &folder.path(inputs)));
        assert!(refusal.contains("invalid_inputs"), "{refusal}");
    }
    assert_layouts_for_other_chains(&node, folder);
    succeeded(&mut command(&node.client, &["circuit", "remove", "member:v1"]));
}

/// blst reads the points at the places that docs/proofs-elsewhere.md gives.
fn assert_layouts_for_other_chains(node: &DevNode, folder: &Folder) {
    let [short, long] = ["arkworks", "gnark"].map(|format| {
        let mut export = command(&node.client, &["proof", "export", folder.text("task").trim()]);
        succeeded(export.args(["--format", format, "--to"]).arg(folder.path(format)));
        let read = |file| std::fs::read(folder.path(&format!("{format}/{file}.bin"))).unwrap();
        ["proof", "verifying_key", "public"].map(read)
    });
    let g1 = |bytes: &[u8]| {
        G1Affine::from_compressed(bytes.try_into().unwrap()).unwrap().to_uncompressed().to_vec()
    };
    let g2 = |bytes: &[u8]| {
        G2Affine::from_compressed(bytes.try_into().unwrap()).unwrap().to_uncompressed().to_vec()
    };
    let [proof, key, signals] = short;
    assert_eq!([g1(&proof[..48]), g2(&proof[48..144]), g1(&proof[144..])].concat(), long[0][..384]);
    assert_eq!(g1(&key[..48]), long[1][..96]);
    assert_eq!([g2(&key[48..144]), g2(&key[144..240])].concat(), long[1][192..576]);
    assert_eq!(g2(&key[240..336]), long[1][672..864]);
    assert_eq!(key[344..].chunks(48).flat_map(g1).collect::<Vec<_>>(), long[1][868..1252]);
    assert_eq!([long[0].len(), long[1].len()], [384 + 100, 1252 + 8]);
    let little = signals[8..].chunks(32).map(BigUint::from_bytes_le);
    let big = long[2][12..].chunks(32).map(BigUint::from_bytes_be);
    for numbers in [little.collect::<Vec<_>>(), big.collect()] {
        let numbers: Vec<String> = numbers.iter().map(BigUint::to_string).collect();
        assert_eq!(json!(numbers), folder.json("evm/public.json"));
    }
}

#[test]
#[ignore = "needs ZKPNET_EVM"]
fn the_guide_leads_from_compiled_circuits_to_a_call_of_the_contract() {
    let folder = Folder::new();
    write_member(&folder, "v1", "bn128");
    write_member(&folder, "v2", "bls12381");
    let (mut pair, [left, right]) = Circuit::new(&[("left", &[], None), ("right", &[], None)], 0);
    let output = hash(&mut pair, left, right);
    pair.write(&[output], &folder, "pair", "bls12381");
    follow_the_guide(&folder, CIRCOM, "poseidon255");
}

#[test]
#[ignore = "needs circom and ZKPNET_EVM"]
fn the_guide_leads_from_source_to_a_call_of_the_contract_with_circom() {
    for left_out in ["poseidon255", "circomlib-3"] {
        follow_the_guide(&Folder::new(), "", left_out);
    }
}
