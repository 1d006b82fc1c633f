//! The gateway is killed and started again. It stores nothing, so nothing can be lost with it.

use crate::scenarios::support::{Cluster, Load, Plan, checks, poll_until};
use std::time::Duration;

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_gateway_that_is_killed_loses_nothing_and_serves_again_after_its_start() {
    let mut cluster = Cluster::start(&Plan::light());
    let load =
        Load::start(&cluster.book, &[cluster.api("gateway")], 3, Duration::from_millis(60), 5);
    for _ in 0..3 {
        let before = cluster.book.acknowledgements();
        poll_until("submissions", || (cluster.book.acknowledgements() > before + 15).then_some(()));
        cluster.kill("gateway");
        cluster.start_host("gateway");
    }
    let before = cluster.book.acknowledgements();
    poll_until("submissions after the last start", || {
        (cluster.book.acknowledgements() > before).then_some(())
    });
    load.stop();
    checks::conclude(&mut cluster);
}
