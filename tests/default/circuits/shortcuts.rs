//! What the leader lets a worker do to save time.

use super::preparation::proto::{self, order::Order, worker_client::WorkerClient};
use super::*;

fn ceremony(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("crates/groth16/fixtures/ceremony/bn128").join(file)
}

#[test]
fn only_a_ceremony_defers_the_check_and_only_the_owner_merges_values() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let settings = [("ZKPNET_TASKS__LEASE_DURATION", "10m".to_owned())];
    let _coordinator = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &settings);
    lab.ready(&hosts[0]);
    let client = hosts[0].client();
    let add = |name: &str, files: &[&str], options: &[&str]| {
        let mut add = command(&client, &["circuit", "add", "--name", name]);
        add.args(files.iter().map(|file| ceremony(file))).args(options);
        succeeded(add.arg("--token-file").arg(lab.path("token")))
    };
    let files = ["circuit.r1cs", "circuit.zkey", "powers.ptau"];
    add("checked", &files, &[]);
    add("imported", &files[..2], &[]);
    let said = add("merging", &files[..2], &["--merge-equal-values", "true"]);
    assert!(said.contains("its proofs merge equal values"), "{said}");

    let runtime = tokio::runtime::Runtime::new().unwrap();
    let mut work = tonic::Request::new(proto::WorkRequest {
        worker: "mock".to_owned(),
        session: 7,
        capacity: 8,
        circuits: ["circom", "circom-2", "circom-3"].map(str::to_owned).to_vec(),
        holds: Some(Default::default()),
        ..Default::default()
    });
    let token = format!("Bearer {}", std::fs::read_to_string(lab.path("token")).unwrap().trim());
    work.metadata_mut().insert("authorization", token.parse().unwrap());
    let connect = WorkerClient::connect(format!("http://127.0.0.1:{}", hosts[0].grpc));
    let mut worker = runtime.block_on(connect).unwrap();
    let mut orders = runtime.block_on(worker.work(work)).unwrap().into_inner();
    let mut shortcuts = |name: &str| {
        submit(&client, name, &ceremony("circuit.wtns"));
        loop {
            let next = async { tokio::time::timeout(LIMIT, orders.message()).await };
            let message = runtime.block_on(next).unwrap().unwrap().unwrap();
            if let Some(Order::Assign(assignment)) = message.order {
                return [assignment.defers_check, assignment.merges_equal_values];
            }
        }
    };
    assert_eq!(shortcuts("checked"), [true, false]);
    assert_eq!(shortcuts("imported"), [false, false]);
    assert_eq!(shortcuts("merging"), [false, true]);
    add("merging", &[], &["--merge-equal-values", "false"]);
    assert_eq!(shortcuts("merging"), [false, false]);
}
