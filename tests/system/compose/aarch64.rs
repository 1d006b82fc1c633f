//! The service for aarch64, alone and in one cluster with this machine's. `ZKPNET_AARCH64` names a
//! script that runs it in an emulator. `scripts/aarch64.sh` makes that, and runs these tests.

use crate::acceptance::{CANARY, Service, main_job};
use crate::compose::support::lab::{Host, JoinMode, Lab};
use crate::compose::support::{succeeded, without_settings, zkpnet};
use std::process::Command;

fn emulated() -> Command {
    let mut command = Command::new(std::env::var_os("ZKPNET_AARCH64").unwrap());
    without_settings(&mut command);
    command
}

/// The lab's short leases are for tests that lose workers.
fn long_leases() -> Vec<(&'static str, String)> {
    vec![("ZKPNET_TASKS__LEASE_DURATION", "30s".to_owned())]
}

fn service(lab: &Lab, host: &Host) -> Service {
    let token = std::fs::read_to_string(lab.path("token")).unwrap();
    Service { url: host.server(), api_key: Some(token.trim().to_owned()), ca_file: None }
}

#[test]
#[ignore = "needs scripts/aarch64.sh"]
fn with_aarch64_a_coordinator_and_a_worker_do_the_main_job() {
    let version = succeeded(emulated().arg("--version"));
    assert!(version.contains("portable     yes\nprover uses  no vector instr"), "{version}");

    let lab = Lab::new();
    let hosts = lab.hosts(1, "data");
    let founds = JoinMode::Founds(&hosts);
    let coordinator = lab.coordinator_of(emulated(), &hosts[0], &founds, &long_leases());
    // A configuration for x86-64 must work unchanged.
    let for_x86 = ("ZKPNET_PROVER__INSTRUCTIONS", "avx2".to_owned());
    let settings = [for_x86, ("ZKPNET_ARM__NEON", "true".to_owned())];
    let (worker, _) = lab.worker_of(emulated(), "worker-1", &hosts, &settings);
    lab.ready(&hosts[0]);
    main_job(&service(&lab, &hosts[0]));
    assert!(worker.said().contains("NEON") && !worker.said().contains("wrong results"));
    for process in [worker, coordinator] {
        assert!(!process.said().contains(CANARY), "an input is in the log");
        process.stop();
    }
}

#[test]
#[ignore = "needs scripts/aarch64.sh"]
fn with_aarch64_a_member_agrees_with_others_and_a_worker_takes_over_the_folder_of_another() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "data");
    // The first member leads, because the others wait too long to stand for election.
    let mut patient = long_leases();
    patient.push(("ZKPNET_RAFT__ELECTION_TIMEOUT_MIN", "30s".to_owned()));
    patient.push(("ZKPNET_RAFT__ELECTION_TIMEOUT_MAX", "60s".to_owned()));
    let _coordinators = [
        lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts[..1]), &long_leases()),
        lab.coordinator_with(&hosts[1], &JoinMode::Joins(&hosts[0]), &patient),
        lab.coordinator_of(emulated(), &hosts[2], &JoinMode::Joins(&hosts[0]), &patient),
    ];
    lab.has_three_voters(&hosts[0]);

    let folder = lab.path("worker");
    let settings = [("ZKPNET_STORAGE__DATA_DIR", folder.display().to_string())];
    for (program, generators) in [(zkpnet(), 1), (emulated(), 2)] {
        let (worker, _) = lab.worker_of(program, "worker-1", &hosts, &settings);
        main_job(&service(&lab, &hosts[0]));
        worker.stop();
        // Each architecture compiles the generator for itself, and leaves the other's code alone.
        let files = std::fs::read_dir(folder.join("generator-cache")).unwrap().flatten();
        let files = files.filter(|file| file.file_name() != ".gitignore");
        assert_eq!(files.filter(|file| file.file_name() != "secret").count(), generators);
    }
    lab.has_three_voters(&hosts[0]);
}
