//! `zkpnet dev`, without a container and with its default limits.

use crate::acceptance::{CANARY, Service, main_job};
use crate::compose::support::DevNode;

#[test]
#[ignore = "needs curl"]
fn a_development_node_does_the_main_job_twice() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let url = format!("http://{}", node.client.address());
    let service = Service { url, api_key: None, ca_file: None };
    main_job(&service);
    main_job(&service);
    assert!(!node.said().contains(CANARY), "an input is in the log");
}
