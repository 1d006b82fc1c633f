//! The settings that limit files, generators and public signals.

use super::as_shipped::add_files;
use super::*;

/// Writes a circuit with so many public inputs, and its witness.
fn with_signals(lab: &Lab, count: u32) -> [PathBuf; 2] {
    let one: [u8; 32] = std::array::from_fn(|index| u8::from(index == 0));
    let mut matrices = <[Matrix; 3]>::default();
    matrices.iter_mut().for_each(|matrix| matrix.push([Term { wire: 1, coefficient: 0 }]));
    let r1cs = R1cs {
        curve: Curve::Bls12_381,
        wires: count + 1,
        public_outputs: 0,
        public_inputs: count,
        private_inputs: 0,
        matrices,
        coefficients: vec![one],
    };
    let paths = ["r1cs", "wtns"].map(|kind| lab.path(&format!("{count}.{kind}")));
    r1cs.write(BufWriter::new(File::create(&paths[0]).unwrap())).unwrap();
    let mut values = vec![[0x55; 32]; count as usize + 1];
    values[..2].fill(one);
    Witness::new(r1cs.curve, values).unwrap().write(File::create(&paths[1]).unwrap()).unwrap();
    paths
}

#[test]
#[ignore = "is slow"]
fn the_most_public_signals_that_the_setting_allows_pass_through_a_cluster() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let settings = [
        ("ZKPNET_TASKS__PUBLIC_SIGNALS_MAX", "8192".to_owned()),
        ("ZKPNET_TASKS__LEASE_DURATION", "60s".to_owned()),
    ];
    let _coordinator = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &settings);
    lab.ready(&hosts[0]);
    let _worker = lab.worker(&hosts);
    let (_gateway, client) = lab.gateway(&hosts, &[]);
    poll_until("the gateway", || client.get("/readyz").ok().filter(|ready| ready.status == 200));
    let add = |r1cs: PathBuf| {
        let mut add = add_files(&client, "wide", &[r1cs]);
        add.args(["--dev-key", "--token-file"]).arg(lab.path("token")).bounded_output().unwrap()
    };
    let [r1cs, _] = with_signals(&lab, 8193);
    assert!(said_with(1, &add(r1cs)).contains("8192 are allowed (tasks.public_signals_max)"));
    let [r1cs, witness] = with_signals(&lab, 8192);
    said_with(0, &add(r1cs));
    let id = submit(&client, "wide", &witness);
    assert_eq!(proved(&client, &id)["snarkjs"]["publicSignals"].as_array().unwrap().len(), 8192);
    succeeded(command(&client, &["proof", "export", &id, "--to"]).arg(lab.path("export")));
}

#[test]
#[cfg_attr(windows, ignore = "needs sparse files")]
fn a_file_that_is_too_large_is_refused_unread_and_a_setting_admits_it() {
    const KEY_BYTES: u64 = 33_000_000_000;
    let folder = tempfile::tempdir().unwrap();
    let key = folder.path().join("large.zkey");
    File::create(&key).unwrap().set_len(KEY_BYTES).unwrap();
    let asks = |client: &Client, query: &str| {
        client.get(&format!("/api/v1/uploads/{:064}?{query}", 0)).unwrap().status
    };
    let begins = |client: &Client| {
        let range = format!("bytes 0-3/{KEY_BYTES}");
        let path = format!("/api/v1/uploads/{:064}", 1);
        client.send("PUT", &path, &[("content-range", &range)], b"zkey").unwrap().text
    };
    let usual = DevNode::start(&folder.path().join("usual"), &[]);
    let said = said_with(2, &add_files(&usual.client, "large", &[key]).bounded_output().unwrap());
    assert!(
        said.contains("large.zkey has 33000000000 bytes, and storage.file_bytes_max"),
        "{said}"
    );
    assert!(begins(&usual.client).contains("storage.file_bytes_max"));
    assert_eq!(asks(&usual.client, "bytes=300000000&kind=wasm"), 400);
    assert_eq!(asks(&usual.client, "bytes=300000000&kind="), 200);

    let settings = [
        ("ZKPNET_STORAGE__FILE_BYTES_MAX", "40GiB"),
        ("ZKPNET_PROVER__GENERATOR_BYTES_MAX", "1GiB"),
        ("ZKPNET_PROVER__GENERATOR_WIRES_MAX", "100"),
    ];
    let raised = DevNode::start(&folder.path().join("raised"), &settings);
    let client = &raised.client;
    assert_eq!(asks(client, &format!("bytes={KEY_BYTES}")), 200);
    assert_eq!(asks(client, "bytes=300000000&kind=wasm"), 200);
    // Only the disk can still refuse it.
    let begun = begins(client);
    assert!(begun.contains(r#""received":4"#) || begun.contains("disk has room"), "{begun}");
    let said = said_with(1, &add(client, "age", "bn128", None).bounded_output().unwrap());
    assert!(said.contains("wasm: ") && said.contains("100"), "{said}");
}
