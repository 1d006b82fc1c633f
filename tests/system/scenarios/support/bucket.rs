//! An S3 server on a host of its own, as a cluster's bucket, and the check of its contents.

use super::cluster::Cluster;
use super::lab::Lab;
use super::{LIMIT, poll_maybe, poll_until};
use std::collections::BTreeSet;
use zkpnet_test_support::s3::S3Server;

pub(crate) const HOST: &str = "s3";

pub(super) fn start(lab: &mut Lab) -> S3Server {
    lab.add_host(HOST);
    S3Server::start_on(&lab.address(HOST), lab.launcher(HOST), None)
}

/// The variables for every coordinator. Without a cache, the bucket has the only copy of a file.
pub(super) fn variables(server: &S3Server) -> Vec<(&'static str, String)> {
    [server.settings(), vec![("ZKPNET_BUCKET__CACHE_BYTES_MAX", "0B".to_owned())]].concat()
}

/// Waits until the bucket has these files and no others.
pub(super) fn until_it_has_only(cluster: &Cluster, server: &S3Server, files: &BTreeSet<String>) {
    let id = poll_until("the cluster's id", || {
        let response = cluster.client(&cluster.leader(), LIMIT).get("/api/v1/cluster").ok()?;
        Some(response.body["cluster_id"].as_str()?.to_owned())
    });
    let mut found = BTreeSet::new();
    let is_tidy = poll_maybe(LIMIT, || {
        found = server.list(&format!("{id}/files/")).into_iter().collect();
        (found == *files).then_some(())
    });
    assert!(is_tidy.is_some(), "the bucket has {found:#?} instead of {files:#?}");
}
