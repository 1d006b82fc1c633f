//! A survey is written with one character for each coordinator: its cluster, or `-` for silence.

use super::*;

fn replies(clusters: &str) -> Vec<(SocketAddr, Option<ClusterReply>)> {
    let reply = |(cluster, host): (char, u8)| {
        let socket = SocketAddr::from(([127, 0, 0, host], 9090));
        let reply = (cluster != '-').then(|| ClusterReply {
            cluster: cluster.to_string().repeat(32),
            process: host.into(),
            coordinators: vec![socket.to_string()],
        });
        (socket, reply)
    };
    clusters.chars().zip(1..).map(reply).collect()
}

fn worker() -> OwnCluster {
    OwnCluster::new(vec!["coordinators:9090".to_owned()])
}

fn chosen(worker: &mut OwnCluster, clusters: &str) -> char {
    let mut discovery = Discovery::default();
    discovery.add(replies(clusters));
    worker.choose(&discovery);
    worker.id().and_then(|id| id.chars().next()).unwrap_or('-')
}

#[test]
fn a_new_worker_takes_the_majority_or_the_only_cluster() {
    for (clusters, expected, refuses) in
        [("baa", 'a', true), ("b--", 'b', false), ("ba-", '-', true), ("---", '-', false)]
    {
        let mut worker = worker();
        assert_eq!(chosen(&mut worker, clusters), expected, "{clusters}");
        assert_eq!(worker.refusal().is_some(), refuses, "{clusters}");
    }
}

#[test]
fn a_worker_leaves_only_a_cluster_that_stays_silent_and_returns_to_its_majority() {
    let mut worker = worker();
    chosen(&mut worker, "aaa");
    let addresses = worker.addresses();
    assert_eq!(chosen(&mut worker, "b--"), 'a');
    for (clusters, expected) in [("ba-", 'a'), ("---", 'a'), ("b--", 'b'), ("ba-", 'b')] {
        worker.heard -= WAIT_LIMIT;
        assert_eq!(chosen(&mut worker, clusters), expected, "{clusters}");
        assert!(worker.is_in_doubt() && worker.addresses() == addresses);
    }
    assert_eq!(chosen(&mut worker, "baa"), 'a');
    assert!(!worker.is_in_doubt());
    assert_eq!(chosen(&mut worker, "cc-"), 'c');
}

#[test]
fn a_coordinator_with_several_addresses_counts_once() {
    let mut discovery = Discovery::default();
    discovery.add([replies("b"), vec![("[::1]:9090".parse().unwrap(), None)]].concat());
    discovery.add(replies("baa"));
    assert_eq!((discovery.answers.len(), discovery.silent), (3, 0));
}

#[test]
fn the_file_counts_only_if_it_is_whole_and_the_configured_addresses_are_the_same() {
    let folder = tempfile::tempdir().unwrap();
    let started = |mut worker: OwnCluster| {
        worker.remember_in(folder.path());
        worker
    };
    let mut first = started(worker());
    chosen(&mut first, "aaa");
    first.unsaved().unwrap()();
    let mut second = started(worker());
    assert_eq!((second.id(), second.addresses()), (first.id(), first.addresses()));
    assert!(second.unsaved().is_none());
    assert_eq!(started(OwnCluster::new(vec!["other:9090".to_owned()])).id(), None);
    fs::write(folder.path().join(FILE), "coordinators:9090\naa\n\n").unwrap();
    assert_eq!(started(worker()).id(), None);
}
