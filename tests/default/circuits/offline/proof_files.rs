//! `task prove --to`, and the order in which public signals are shown.

use super::Folder;
use super::stand_ins::Circuit;
use crate::circuits::DevNode;
use serde_json::{Value, json};

#[test]
fn a_task_writes_its_proof_and_shows_its_signals_in_the_order_of_the_verifier() {
    let folder = Folder::new();
    let data = tempfile::tempdir().unwrap();
    let node = DevNode::start(data.path(), &[]);
    let run =
        |code, line: &str| folder.ends(code, &format!("{line} --server {}", node.client.address()));
    let inputs = ["zeta", "alpha", "secret"].map(|name| (name, &[][..], None));
    let (mut circuit, [zeta, alpha, secret]) = Circuit::new(&inputs, 2);
    circuit.require_product(alpha, secret, zeta);
    circuit.write(&[], &folder, "order", "bn128");
    run(0, "circuit add compiled/order.circom-bn128");
    let listed = run(0, "circuit list");
    assert!(listed.contains("KEY ORIGIN") && listed.lines().nth(1).unwrap().starts_with("order:"));

    folder.write("wrong.json", r#"{"zeta": 34, "alpha": 3, "secret": 11}"#);
    folder.write("input.json", r#"{"zeta": 33, "alpha": 3, "secret": 11}"#);
    run(1, "task prove order wrong.json --to out");
    assert_eq!(folder.path("out").read_dir().unwrap().count(), 0);
    assert!(run(2, "task prove order input.json --to input.json/out").contains("cannot create"));
    let said = run(0, "task prove order input.json --to out");
    assert!(said.contains("public signals\n  zeta   33\n  alpha  3\n"), "{said}");
    assert_eq!(folder.json("out/public.json"), json!(["33", "3"]));
    let verify = "groth16 verify out/verification_key.json out/public.json out/proof.json";
    folder.says(0, verify, "OK!");

    // The key in the folder may be one that the user trusts.
    let proof = folder.text("out/proof.json");
    folder.write("out/verification_key.json", "{}");
    let said = run(2, "task prove order input.json --to out");
    assert!(said.contains("--force") && said.contains("proof export"), "{said}");
    assert_eq!(folder.text("out/proof.json"), proof);
    let said = run(0, "task prove order input.json --to out --force --output json");
    folder.says(0, verify, "OK!");
    let task: Value = serde_json::from_str(&said[..=said.rfind('}').unwrap()]).unwrap();
    let id = task["task_id"].as_str().unwrap();
    assert!(run(0, &format!("task get {id}")).contains("  zeta   33\n  alpha  3\n"));
    let response = node.client.get(&format!("/api/v1/tasks/{id}")).unwrap().text;
    assert!(response.find(r#""zeta""#).unwrap() < response.find(r#""alpha""#).unwrap());

    run(0, "circuit export order --to files");
    assert!(folder.path("files/order.graph").exists() && !folder.path("files/order.wasm").exists());
    assert!(run(0, "circuit add --name again files").contains("input secret  private"));
}
