//! Parts of circomlib that are tied to BN254: what `groth16 setup`, `r1cs info` and `circuit add`
//! do about them. The tests of `zkpnet-circom` cover how they are recognised.

use super::as_shipped::fixture;
use super::origins::{says, shown, word};
use super::*;
use num_bigint::BigUint;
use zkpnet_groth16::Stop;
use zkpnet_groth16::circom::TestKeys;
use zkpnet_offline::functions::Call;

const WRONG: &str = "wrong or unsafe on BLS12-381: Baby Jubjub";
const UNKNOWN: &str = "Poseidon has the constants of BN254";
const UNSAFE: &str = "BN254 is reported to be unsafe";
const ANYWAY: &str = "--allow-bn254-parts";
const OF_POSEIDON: &[u8] = b"2e2419f9ec02ec394c9871c832963dc1b89d743c8c7b964029b2311687b1fe23";
/// With this factor, two of the rows are those of `BabyAdd`.
const BABY_JUBJUB: u32 = 168_696;

fn scalar(number: &BigUint) -> [u8; 32] {
    let mut bytes = number.to_bytes_le();
    bytes.resize(32, 0);
    bytes.try_into().unwrap()
}

/// Writes `(1 + factor·t)·x = y` for a constant of Poseidon, for `d` and for `-d`.
fn write_circuit(folder: &Path, curve: Curve, d: u32) -> String {
    let modulus = BigUint::from_bytes_le(curve.scalar_modulus());
    let of_poseidon = BigUint::parse_bytes(OF_POSEIDON, 16).unwrap();
    let coefficients = [1u8.into(), of_poseidon, d.into(), modulus - d];
    let [one, y, x] = [0, 1, 2].map(|wire| Term { wire, coefficient: 0 });
    let mut matrices = <[Matrix; 3]>::default();
    for coefficient in 1..4 {
        matrices[0].push([one, Term { wire: 3, coefficient }]);
        matrices[1].push([x]);
        matrices[2].push([y]);
    }
    let r1cs = R1cs {
        curve,
        wires: 4,
        public_outputs: 1,
        public_inputs: 0,
        private_inputs: 2,
        matrices,
        coefficients: coefficients.iter().map(scalar).collect(),
    };
    let path = folder.join(format!("{curve}-{d}.r1cs"));
    r1cs.write(File::create(&path).unwrap()).unwrap();
    word(&path)
}

fn offline(line: &str) -> Command {
    let mut command = zkpnet();
    command.args(line.split(' ').map(|word| word.replace('\0', " ")));
    command.current_dir(fixture("ceremony"));
    command
}

#[track_caller]
fn ends(code: i32, line: &str) -> String {
    said_with(code, &offline(line).bounded_output().unwrap())
}

#[test]
fn a_setup_refuses_parts_for_bn254_on_bls12_381_and_warns_once_on_bn254() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("first.zkey");
    let key = word(&path);
    let wrong = write_circuit(folder.path(), Curve::Bls12_381, BABY_JUBJUB);
    let files = format!("{wrong} bls12381.ptau {key}");
    for command in ["groth16 setup", "zkey new", "g16s --allow-test-key"] {
        let said = ends(1, &format!("{command} {files}"));
        assert!(said.contains(WRONG) && said.contains(ANYWAY) && !path.exists(), "{said}");
    }
    ends(99, &format!("groth16 setup {files} {ANYWAY}=false"));
    let said = ends(0, &format!("{ANYWAY} zkn {files}"));
    assert!(said.contains("warning: Baby Jubjub") && said.contains(UNKNOWN), "{said}");
    succeeded(offline(&format!("groth16 setup {files}")).env("ZKPNET_ALLOW_BN254_PARTS", "1"));

    let hash = write_circuit(folder.path(), Curve::Bls12_381, 5);
    let said = ends(1, &format!("groth16 setup {hash} bls12381.ptau {key}"));
    assert!(said.contains("on BLS12-381: Poseidon.") && !said.contains("Jubjub"), "{said}");

    let stays = write_circuit(folder.path(), Curve::Bn254, BABY_JUBJUB);
    let key = word(&folder.path().join("bn254.zkey"));
    let powers = word(&folder.path().join("new.ptau"));
    for line in [format!("g16s {stays} bn128.ptau {key}"), format!("ptn bn128 3 {powers}")] {
        let said = ends(0, &line);
        assert!(said.contains(UNSAFE) && said.matches("BN254").count() == 1, "{said}");
    }
    let powers = word(&folder.path().join("other.ptau"));
    for line in [format!("r1cs info {stays}"), format!("ptn bls12381 3 {powers}")] {
        assert!(!ends(0, &line).contains("BN254"), "{line}");
    }
    let said = ends(1, &format!("r1cs info {stays} --bn254-parts"));
    assert!(said.contains("Parts tied to BN254: Baby Jubjub, Poseidon\n"), "{said}");
    assert!(ends(0, "ri --bn254-parts bn128.r1cs").contains("none found"));
}

/// The npm package's `zKey.newZKey` is this function.
#[test]
fn a_setup_as_a_function_throws_for_wrong_parts_and_logs_its_warnings() {
    let folder = tempfile::tempdir().unwrap();
    let new_key = |curve, ptau| {
        let r1cs = write_circuit(folder.path(), curve, BABY_JUBJUB).replace('\0', " ");
        let ptau = fixture(ptau);
        Call::new(TestKeys::Refuse, Stop::new()).new_key(&r1cs.into(), &ptau.into(), None)
    };
    let refusal = new_key(Curve::Bls12_381, "ceremony/bls12381.ptau").err().unwrap();
    assert_eq!(refusal.code().0, "ZKPNET_INVALID_FILE");
    assert!(refusal.to_string().ends_with("set ZKPNET_ALLOW_BN254_PARTS=1"), "{refusal}");
    let lines = new_key(Curve::Bn254, "ceremony/bn128.ptau").unwrap().lines;
    assert!(lines.iter().any(|(level, text)| *level == "WARN" && text.contains(UNSAFE)));
}

#[test]
fn the_service_refuses_wrong_parts_unless_the_owner_insists_or_they_are_in_service() {
    let data = tempfile::tempdir().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(data.path(), &[]);
    let client = &node.client;
    let wrong = write_circuit(folder.path(), Curve::Bls12_381, BABY_JUBJUB);
    let hash = write_circuit(folder.path(), Curve::Bls12_381, 5);
    let stays = write_circuit(folder.path(), Curve::Bn254, BABY_JUBJUB);
    let [first, key] = ["0.zkey", "1.zkey"].map(|name| word(&folder.path().join(name)));
    ends(0, &format!("groth16 setup {wrong} bls12381.ptau {first} {ANYWAY}"));
    ends(0, &format!("zkey contribute {first} {key}"));

    let add = "circuit add --name c";
    says(client, 1, &format!("{add} {wrong}"), &["400", "r1cs: ", WRONG, ANYWAY]);
    says(client, 1, &format!("{add} {key}"), &["400", "zkey: ", WRONG, ANYWAY]);
    assert_eq!(client.get("/api/v1/circuits/c").unwrap().status, 404);
    says(client, 1, &format!("{add} {hash}"), &["400", "BLS12-381: Poseidon.", ANYWAY]);
    let stale = folder.path().join("stale.wasm");
    let constant = scalar(&BigUint::parse_bytes(OF_POSEIDON, 16).unwrap());
    std::fs::write(&stale, [&b"\0asm\x0a\x20"[..], &constant, &[0; 8]].concat()).unwrap();
    for clean in ["../ceremony/bls12381.r1cs", "../ceremony/bls12381.zkey"] {
        let line = format!("{add} {clean} {}", word(&stale));
        says(client, 1, &line, &["400", "wasm: ", "BLS12-381: Poseidon.", ANYWAY]);
    }
    let said = says(client, 0, &format!("{add}:stays {stays}"), &[UNSAFE]);
    assert_eq!(said.matches("BN254").count(), 1, "{said}");
    assert!(!says(client, 0, "circuit show c:stays", &[]).contains("BN254"));
    says(client, 0, &format!("{add} {wrong} {ANYWAY}"), &["Baby Jubjub", UNKNOWN]);

    // A deployment repeats its addition, and a ceremony brings another key.
    says(client, 0, &format!("{add} {wrong}"), &["Baby Jubjub"]);
    let server = format!("--server http://{}", client.address());
    says(client, 0, &format!("circuit replace-key c --zkey {key} {server}"), &[]);
    let said = says(client, 0, &format!("{add} {hash} --replace --dev-key {ANYWAY}"), &[UNKNOWN]);
    assert!(!said.contains("Jubjub"), "{said}");
    says(client, 0, "circuit rollback c", &[]);
    node.kill();

    let node = DevNode::start(data.path(), &[]);
    let witness = folder.path().join("c.wtns");
    let values = [1u8, 7, 7, 0].map(|value| scalar(&value.into()));
    let file = File::create(&witness).unwrap();
    Witness::new(Curve::Bls12_381, values.to_vec()).unwrap().write(file).unwrap();
    task(&prove(&node.client, "c", &witness));
    let warnings = shown(&node.client, "c")["warnings"].to_string();
    assert!(warnings.contains("Baby Jubjub") && warnings.contains(UNKNOWN), "{warnings}");
    let found = ["on BN254: c:stays\n", "c:latest is on BLS12-381, and has parts for BN254: Baby"];
    says(&node.client, 0, "doctor", &found);
}

#[test]
fn a_change_of_curve_is_named_and_a_setting_refuses_only_new_circuits_on_bn254() {
    let data = tempfile::tempdir().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let old = write_circuit(folder.path(), Curve::Bn254, 5);
    let new = write_circuit(folder.path(), Curve::Bls12_381, 5);
    let node = DevNode::start(data.path(), &[]);
    says(&node.client, 0, &format!("circuit add --name c {old}"), &[]);
    let replace = format!("circuit add --name c --replace {new} {ANYWAY}");
    says(&node.client, 0, &replace, &["the curve has changed from bn254 to bls12-381"]);
    let history = says(&node.client, 0, "circuit history c", &[]);
    let curves = history.lines().map(|line| line.split_whitespace().nth(4).unwrap_or_default());
    assert_eq!(Vec::from_iter(curves.skip(1).take(2)), ["bls12-381", "bn254"], "{history}");
    says(&node.client, 0, "circuit rollback c", &["changed from bls12-381 to bn254"]);
    node.kill();

    let node = DevNode::start(data.path(), &[("ZKPNET_KEYS__ALLOW_BN254", "false")]);
    let client = &node.client;
    says(client, 1, &format!("circuit add --name d {old}"), &["400", "keys.allow_bn254"]);
    says(client, 0, &format!("circuit add --name d {new} {ANYWAY}"), &[]);
    let [first, key] = ["0.zkey", "1.zkey"].map(|name| word(&folder.path().join(name)));
    ends(0, &format!("groth16 setup {old} bn128.ptau {first}"));
    ends(0, &format!("zkey contribute {first} {key}"));
    says(client, 0, &format!("circuit add --name c --replace {old} {key}"), &["imported"]);
    let witness = folder.path().join("c.wtns");
    let values = [1u8, 7, 7, 0].map(|value| scalar(&value.into()));
    let file = File::create(&witness).unwrap();
    Witness::new(Curve::Bn254, values.to_vec()).unwrap().write(file).unwrap();
    task(&prove(client, "c", &witness));
}
