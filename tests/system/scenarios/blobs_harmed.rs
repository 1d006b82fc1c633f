//! Keys, files of circuits and large inputs are deleted or damaged on one host.

use crate::scenarios::support::blobs::{self, Harm};
use crate::scenarios::support::{Cluster, Kind, Plan, checks};

const SCRUB: (&str, &str) = ("ZKPNET_STORAGE__SCRUB_INTERVAL", "1s");

/// Harms every blob of a host, and returns how many these are.
fn harm_all(cluster: &Cluster, host: &str, harm: Harm) -> u64 {
    let names = blobs::of(cluster, host);
    // The key of the Merkle circuit, and the constraints and keys of three others.
    assert!(names.len() >= 7, "{host} has only {names:?}");
    blobs::harm(cluster, host, &names, harm);
    names.len() as u64
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn coordinators_repair_blobs_that_no_request_reads() {
    let coordinator_variables = vec![(SCRUB.0, SCRUB.1.to_owned())];
    let mut cluster = Cluster::start(&Plan { coordinator_variables, ..Plan::default() });
    cluster.lose_disk("worker-1");
    blobs::queue_inputs(&cluster, 4);
    // Each host in turn, so that at the end no first copy is left.
    for host in &cluster.coordinators {
        harm_all(&cluster, host, Harm::Delete);
        blobs::until_complete(&cluster, host);
        let count = harm_all(&cluster, host, Harm::Damage);
        blobs::until_complete(&cluster, host);
        let found = checks::metric(&cluster, host, "zkpnet_files_damaged_total");
        assert_eq!(found, count, "the damaged files that {host} has counted");
    }
    cluster.start_host("worker-1");
    checks::conclude(&mut cluster);
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_leader_whose_blobs_are_all_damaged_accepts_correct_inputs_and_gets_them_proved() {
    let mut cluster = Cluster::start(&Plan::default());
    cluster.lose_disk("worker-1");
    blobs::queue_inputs(&cluster, 4);
    // It has not loaded any of them, and its first scrub is minutes away.
    let next = cluster.others(&cluster.leader()).remove(0);
    harm_all(&cluster, &next, Harm::Damage);
    cluster.lead_with(&next);
    cluster.start_host("worker-1");
    for kind in Kind::ALL {
        cluster.prove_one_of("damaged", kind);
    }
    // The worker may have taken other copies, and then only the scrub finds the leader's.
    cluster.kill(&next);
    cluster.process(&next).set_variable(SCRUB.0, SCRUB.1);
    cluster.start_host(&next);
    cluster.caught_up(&next);
    checks::conclude(&mut cluster);
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_worker_fetches_deleted_and_damaged_files_again_and_no_task_loses_an_attempt() {
    let mut cluster = Cluster::start(&Plan::default());
    for harm in [Harm::Damage, Harm::Delete] {
        // A running worker has the circuits in its memory.
        cluster.kill("worker-1");
        harm_all(&cluster, "worker-1", harm);
        cluster.start_host("worker-1");
        for kind in Kind::ALL {
            let proved = cluster.prove_one_of("harmed", kind);
            let history = proved["attempt_history"].as_array().into_iter().flatten();
            let failed = history.filter(|attempt| attempt["cause"].is_string()).count();
            assert_eq!(failed, 0, "{harm:?}: {proved}");
        }
    }
    checks::conclude(&mut cluster);
}
