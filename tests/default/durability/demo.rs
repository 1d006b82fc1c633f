//! `zkpnet demo`, the first command that a new user runs.

use crate::durability::support::{Process, folder_with_awkward_name, poll_until, zkpnet};
use zkpnet_test_support::Bounded as _;

#[test]
fn the_demo_proves_its_tasks_checks_the_proofs_and_ends_well() {
    let folder = folder_with_awkward_name();
    let temporary = ["TMPDIR", "TMP"].map(|name| (name, folder.path()));
    let output =
        zkpnet().arg("demo").current_dir(&folder).envs(temporary).bounded_output().unwrap();
    let told = String::from_utf8_lossy(&output.stdout);
    let logged = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{told}\n{logged}");
    // The root of the demo's two leaves, as another implementation computes it
    // (tests/fixtures/merkle).
    assert!(
        told.contains("0x5b771c5b9cbcd829df4beff1124104d2b6f05906cb798475c0662658ddc68d18"),
        "{told}"
    );
    assert!(told.contains("Valid:") && told.contains("does not verify"), "{told}");
    // The public signals of the circom circuit, as snarkjs computes them.
    let public = include_str!("../../fixtures/circom/bls12381/age_check/public.json");
    let public: Vec<String> = serde_json::from_str(public).unwrap();
    let signals =
        format!("commitment  {}\n   today       20261217\n   years       18\n   Valid:", public[0]);
    assert!(told.contains(&signals) && told.contains("for tests only"), "{told}");
    assert!(told.find("circom").unwrap() < told.find("built-in").unwrap(), "{told}");
    assert!(told.ends_with(" dev\n"), "the demo names no next command: {told}");
    assert_eq!(logged, "", "the demo shows log lines");
    assert_eq!(folder.path().read_dir().unwrap().count(), 0, "the demo leaves files");
}

#[test]
fn a_demo_that_cannot_start_says_why_and_fails() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let output = zkpnet()
        .arg("demo")
        .env("ZKPNET_HTTP__TLS_CERT_FILE", file.path())
        .env("ZKPNET_HTTP__TLS_KEY_FILE", file.path())
        .bounded_output()
        .unwrap();
    let logged = String::from_utf8_lossy(&output.stderr);
    assert_ne!(output.status.code(), Some(0));
    assert!(logged.contains("HTTPS"), "{logged}");
}

#[test]
fn the_banner_of_dev_names_the_dashboard_first() {
    let folder = tempfile::tempdir().unwrap();
    let mut dev = zkpnet();
    dev.args(["dev", "--http-port", "0", "--data-dir"]).arg(folder.path().join("data"));
    let dev = Process::start(&mut dev, &folder.path().join("log"));
    let said = poll_until("the banner", || Some(dev.said()).filter(|said| said.contains('└')));
    let first = said.lines().find(|line| line.starts_with('│') && line.contains("http://"));
    assert!(first.unwrap().contains("(the dashboard)"), "{said}");
}
