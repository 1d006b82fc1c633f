//! The circuits of `tests/fixtures/cases` and `tests/fixtures/typed`, with generators that circom
//! makes. The tests of `crates/witness` cover the interfaces of earlier compilers.

use super::as_shipped::{add_files, fixture, names, proves, refusal};
use super::*;

/// These were compiled with `--O2`, which was the default of early compilers.
const FULLY_OPTIMISED: [&str; 3] = ["nothing-left", "circom-2-0-1", "circom-2-0-3"];

/// Compiles a circuit into this folder, and returns the path of its generator.
fn compile(source: &Path, options: &[&str], to: &Path) -> PathBuf {
    std::fs::create_dir_all(to).unwrap();
    let mut circom = Command::new("circom");
    // The curve of the keys. Since circom 2.3, it is not the default.
    circom.arg("--prime=bn128");
    succeeded(circom.arg(source).arg("--wasm").args(options).arg("-o").arg(to));
    let name = source.file_stem().unwrap().to_str().unwrap();
    to.join(format!("{name}_js/{name}.wasm"))
}

#[test]
#[ignore = "needs circom"]
fn every_case_has_its_right_result_with_circom() {
    let folder = tempfile::tempdir().unwrap();
    let built = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let files = |case: &str| {
        let options: &[&str] = if FULLY_OPTIMISED.contains(&case) { &["--O2"] } else { &[] };
        let folder = fixture("cases").join(case);
        [compile(&folder.join("circuit.circom"), options, &built.path().join(case)), folder]
    };
    for case in [
        "wasm-and-zkey-only",
        "no-sym",
        "many-public-signals",
        "flat-bus",
        "empty-array",
        "array-shape",
        "number-forms",
        "many-bus-fields",
        "nothing-left",
        "circom-2-0-1",
        "circom-2-0-3",
        "circom-2-2-0",
    ] {
        let [wasm, folder] = files(case);
        let alone = format!("{case}:alone");
        succeeded(&mut add_files(client, case, &[wasm.clone(), folder.clone()]));
        succeeded(&mut add_files(client, &alone, &[wasm, folder.join("circuit.zkey")]));
        for name in [case, &alone] {
            proves(client, name, &folder.join("input.json"), &folder);
        }
    }
    for case in ["stale-sym-order", "stale-sym-name"] {
        let [wasm, folder] = files(case);
        let sym = folder.join("circuit.sym");
        let zkey = folder.join("circuit.zkey");
        for files in [&[wasm.clone(), folder][..], &[wasm, sym, zkey]] {
            let said = refusal(client, files);
            assert!(said.contains("sym: "), "{said}");
        }
    }
    let stale = files("stale-key");
    succeeded(&mut add_files(client, "stale-key", &stale));
    let said = zkpnet_test_support::said(&prove(client, "stale-key", &stale[1].join("input.json")));
    assert!(said.contains("the key and the constraints differ"), "{said}");
}

#[test]
#[ignore = "needs circom"]
fn a_value_never_appears_under_a_wrong_name_with_circom() {
    let folder = tempfile::tempdir().unwrap();
    let built = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let version = |name: &str| {
        let source = fixture(&format!("typed/names/{name}.circom"));
        let to = built.path().join(name);
        compile(&source, &["--r1cs", "--sym"], &to);
        to
    };
    let [first, second, third] = ["v1", "v2", "v3"].map(version);
    succeeded(&mut add_files(client, "lim", std::slice::from_ref(&first)));
    let proved = task(&prove(client, "lim", &fixture("typed/names/input.json")));
    let value = |number: u8| format!("0x{number:064x}");
    let expected = json!({"o": value(16), "low": value(1), "high": value(9)});
    let path = format!("/api/v1/tasks/{}", proved["task_id"].as_str().unwrap());
    succeeded(&mut command(client, &["circuit", "remove", "lim"]));
    assert_eq!(client.get(&path).unwrap().body["public_inputs"], expected);
    succeeded(&mut add_files(client, "lim", &[second]));
    let later = task(&prove(client, "lim", &fixture("typed/names/input.json")));
    assert_eq!(client.get(&path).unwrap().body["public_inputs"], expected);
    assert_eq!(later["public_inputs"], expected);
    let key = &proved["verifying_key"];
    let proof = &proved["proof"];
    let body = json!({"circuit": key, "proof": proof, "public_inputs": proved["snarkjs"]["publicSignals"]});
    assert_eq!(client.post("/api/v1/proofs/verify", &[], &body).unwrap().body["valid"], true);
    assert!(refusal(client, &[third, first.join("v1.sym")]).contains("sym: "));

    let bus = built.path().join("bus");
    compile(&fixture("typed/bus.circom"), &["--r1cs", "--sym"], &bus);
    succeeded(&mut add_files(client, "bus", &[bus]));
    let proved = task(&prove(client, "bus", &fixture("typed/bus-flat.json")));
    assert!(!names(&proved).is_empty() && proved["status"] == "completed", "{proved}");
}

#[test]
#[ignore = "needs circom"]
fn a_failed_sanity_check_is_a_wrong_input_with_circom() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(&folder.path().join("data"), &[]);
    let source = folder.path().join("lookup.circom");
    let text = "pragma circom 2.0.0;
        template Lookup() {
            signal input prices[3], item, people; signal output share;
            signal price <-- prices[item];
            share <-- price / people; share * people === price;
        }
        component main = Lookup();";
    std::fs::write(&source, text).unwrap();
    let built = folder.path().join("built");
    compile(&source, &["--r1cs", "--sanity_check=3"], &built);
    succeeded(&mut add_files(&node.client, "lookup", &[built]));
    for (item, people, reason) in [
        (31_415, 2, "an index is out of bounds in template Lookup_0 line 4"),
        (31_415_i64 << 32, 2, "an index is far out of bounds"),
        (1, 0, "a divisor is zero in template Lookup_0 line 5"),
    ] {
        let body = json!({"inputs": {"prices": [10, 20, 30], "item": item, "people": people}});
        let refused = node.client.post("/api/v1/circuits/lookup/prove", &[], &body).unwrap();
        assert_eq!(refused.problem_code(), "invalid_inputs");
        assert!(refused.body["detail"].as_str().unwrap().ends_with(reason), "{}", refused.text);
    }
}

/// Writes a witness of small numbers.
fn witness(folder: &Path, values: impl IntoIterator<Item = u64>) -> PathBuf {
    let value =
        |number: u64| std::array::from_fn(|byte| *number.to_le_bytes().get(byte).unwrap_or(&0));
    let witness = Witness::new(Curve::Bn254, values.into_iter().map(value).collect()).unwrap();
    let path = folder.join("witness.wtns");
    witness.write(File::create(&path).unwrap()).unwrap();
    path
}

#[test]
#[ignore = "is slow"]
fn cases_are_proved_from_finished_witnesses() {
    let folder = tempfile::tempdir().unwrap();
    let files = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let case = fixture("cases/circom-0-5");
    let said = refusal(client, std::slice::from_ref(&case));
    assert!(said.contains("circom 0.5"), "{said}");
    succeeded(&mut add_files(
        client,
        "old",
        &["circuit.r1cs", "circuit.zkey"].map(|name| case.join(name)),
    ));
    proves(client, "old", &witness(files.path(), [1, 854, 22, 37]), &case);

    let case = fixture("cases/many-public-signals");
    succeeded(&mut add_files(client, "wide", std::slice::from_ref(&case)));
    let values = [1].into_iter().chain((0..256).map(|row| 13 * (13 + row))).chain([13]);
    let proved = proves(client, "wide", &witness(files.path(), values), &case);
    assert_eq!(proved["public_inputs"]["row[255]"], format!("0x{:064x}", 13 * 268));
}
