//! Witness generators of up to 256 MiB. A coordinator leaves them to the workers.

use super::adding::upload;
use super::as_shipped::{add_files, read_json};
use super::*;
use std::io::Write as _;
use zkpnet_test_support::Bounded as _;

const MODULE_BYTES_MAX: u64 = 256 << 20;
const NOP: u8 = 0x01;

/// A number in LEB128, always with five bytes.
pub(super) fn number(value: usize) -> [u8; 5] {
    [0, 1, 2, 3, 4]
        .map(|index| (value >> (7 * index)) as u8 & 0x7f | if index < 4 { 0x80 } else { 0 })
}

pub(super) fn take_number(bytes: &mut &[u8]) -> usize {
    let (digits, rest) = bytes.split_at(bytes.iter().position(|byte| *byte < 0x80).unwrap() + 1);
    *bytes = rest;
    digits.iter().rev().fold(0, |value, byte| value << 7 | usize::from(byte & 0x7f))
}

/// Writes our generator with 12 MiB more code and 20 MiB more data. A custom section fills the
/// rest.
fn write_padded(path: &Path, bytes: u64) {
    let own = std::fs::read(age_check("bn128", "own.wasm")).unwrap();
    let mut module = own[..8].to_vec();
    let mut rest = &own[8..];
    let mut new_type = 0;
    while let Some((&id, after)) = rest.split_first() {
        rest = after;
        let size = take_number(&mut rest);
        let mut content = rest.split_off(..size).unwrap();
        if id == 0 {
            continue;
        }
        let count = take_number(&mut content);
        let (added, entry) = match id {
            1 => {
                new_type = count;
                (1, vec![0x60, 0, 0])
            }
            3 => (3, number(new_type).to_vec()),
            10 => (3, [&number((4 << 20) + 2)[..], &[0], &vec![NOP; 4 << 20], &[0x0b]].concat()),
            11 => (1, [&[1][..], &number(20 << 20), &vec![7; 20 << 20]].concat()),
            12 => (1, Vec::new()),
            _ => (0, Vec::new()),
        };
        let content = [&number(count + added)[..], content, &entry.repeat(added)].concat();
        module.extend([&[id][..], &number(content.len()), &content].concat());
    }
    module.push(0);
    module.extend(number(bytes as usize - module.len() - 5));
    let mut file = File::create(path).unwrap();
    file.write_all(&module).unwrap();
    // The zeros are an empty name and the section's content.
    file.set_len(bytes).unwrap();
}

#[test]
#[ignore = "is slow; scripts/test.sh runs it"]
fn a_generator_of_256_mib_is_proved_with_and_never_loaded_by_the_coordinator() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    // A worker that a busy machine delays must not be lost.
    let settings = [("ZKPNET_TASKS__LEASE_DURATION", "60s".to_owned())];
    let coordinator = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &settings);
    lab.ready(&hosts[0]);
    let client = hosts[0].client();
    let wasm = lab.path("large.wasm");
    write_padded(&wasm, MODULE_BYTES_MAX);
    let file = |name| age_check("bn128", name);
    let add = |name: &str, files: &[PathBuf]| {
        let mut add = add_files(&client, name, files);
        add.arg(&wasm).arg("--token-file").arg(lab.path("token")).bounded_output().unwrap()
    };
    let said = said_with(1, &add("other", &[age_check("bls12381", "circuit.zkey")]));
    assert!(said.contains("wasm: is for bn254, and the key is for bls12-381"), "{said}");
    said_with(0, &add("large", &["circuit.r1cs", "circuit.sym", "circuit.zkey"].map(file)));

    let _worker = lab.worker(&hosts);
    let proof = task(&prove(&client, "large", &file("input.json")));
    assert_eq!(proof["snarkjs"]["publicSignals"], read_json(&file("public.json")));
    let wrong = json!({"inputs": read_json(&file("bad_input.json"))});
    let response = client.post("/api/v1/circuits/large/prove?wait=20s", &[], &wrong).unwrap();
    assert!(response.body["error"].as_str().unwrap().contains("an assertion failed"));
    assert_eq!(response.body["status"], "failed", "only the worker runs the generator");

    if cfg!(target_os = "linux") {
        let status = std::fs::read_to_string(format!("/proc/{}/status", coordinator.id())).unwrap();
        let peak = status.split_once("VmHWM:").unwrap().1.split_whitespace().next().unwrap();
        println!("the coordinator took {peak} kB");
        assert!(peak.parse::<u64>().unwrap() << 10 < MODULE_BYTES_MAX, "{peak} kB");
    }
    let witness = lab.path("offline.wtns");
    succeeded(
        zkpnet().args(["wtns", "calculate"]).arg(&wasm).arg(file("input.json")).arg(&witness),
    );
    assert_eq!(std::fs::read(witness).unwrap(), std::fs::read(file("circuit.wtns")).unwrap());
}

#[test]
#[ignore = "is slow"]
fn a_larger_generator_is_refused_by_its_size_and_a_damaged_one_by_its_form() {
    let folder = tempfile::tempdir().unwrap();
    let files = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let wasm = files.path().join("large.wasm");
    let zkey = age_check("bn128", "circuit.zkey");
    let add =
        || add_files(client, "large", &[wasm.clone(), zkey.clone()]).bounded_output().unwrap();
    let limit = "has 268435457 bytes, and a witness generator may have at most 256 MiB";
    write_padded(&wasm, MODULE_BYTES_MAX + 1);
    let said = said_with(2, &add());
    assert!(said.contains(limit), "{said}");

    // The service has the same limit for other clients.
    let content = std::fs::read(&wasm).unwrap();
    let digest = hex::encode(Sha256::digest(&content));
    for (number, chunk) in content.chunks(8 << 20).enumerate() {
        let first = number << 23;
        let range = format!("bytes {first}-{}/{}", first + chunk.len() - 1, content.len());
        let path = format!("/api/v1/uploads/{digest}");
        assert!(
            client.send("PUT", &path, &[("content-range", &range)], chunk).unwrap().status < 300
        );
    }
    let key = upload(client, &std::fs::read(&zkey).unwrap());
    let body = json!({"name": "large", "wasm": digest, "zkey": key});
    let response = client.post("/api/v1/circuits", &[], &body).unwrap();
    assert!(response.status == 400 && response.text.contains(limit), "{}", response.text);
    assert!(!node.said().contains("checks the files of a circuit"));

    std::fs::write(&wasm, &content[..9 << 20]).unwrap();
    let said = said_with(1, &add());
    assert!(said.contains("wasm: ") && said.contains("its sections are damaged"), "{said}");
}
