//! Tests of the network itself: a cut affects only the two hosts that it is for.

use crate::scenarios::support::lab::Lab;
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;
use zkpnet_test_support::Bounded as _;

/// Whether a packet from one host to another is answered. A port without a listener refuses at
/// once.
fn reaches(lab: &Lab, from: &str, to: &str) -> bool {
    let try_it = format!("exec 3<>/dev/tcp/{to}/9");
    let status = lab
        .command(from, "timeout")
        .args(["0.5", "bash", "-c", &try_it])
        .bounded_output()
        .unwrap()
        .status;
    // `timeout` returns 124 when its time is over.
    status.code() != Some(124)
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_cut_between_two_hosts_is_silent_and_leaves_the_others_and_the_test_alone() {
    let mut lab = Lab::new();
    ["a", "b", "c"].iter().for_each(|host| lab.add_host(host));
    assert!(reaches(&lab, "a", "b") && reaches(&lab, "b", "a"));
    lab.cut("a", "b");
    assert!(!reaches(&lab, "a", "b") && !reaches(&lab, "b", "a"));
    assert!(reaches(&lab, "a", "c") && reaches(&lab, "c", "b"));
    let address: SocketAddr = format!("{}:9", lab.address("a")).parse().unwrap();
    let refused = TcpStream::connect_timeout(&address, Duration::from_millis(500)).unwrap_err();
    assert_eq!(refused.kind(), std::io::ErrorKind::ConnectionRefused);
    lab.heal("a", "b");
    assert!(reaches(&lab, "a", "b") && reaches(&lab, "b", "a"));
}
