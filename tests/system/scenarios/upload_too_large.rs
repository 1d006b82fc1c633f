//! A user uploads a file that is larger than the coordinators' disks.

use crate::scenarios::support::disk::SmallDisk;
use crate::scenarios::support::{Cluster, LIMIT, Load, Plan, checks, poll_until};
use std::time::Duration;

const DISK_MEBIBYTES: u32 = 128;
const FILE_BYTES: usize = 450 << 20;

/// Sends the first piece, which announces the size. Then waits for more submissions.
fn is_refused_and_tasks_go_on(cluster: &Cluster) {
    for host in [cluster.leader(), "gateway".to_owned()] {
        let refused = poll_until("a verdict on the upload", || {
            let client = cluster.client(&host, LIMIT);
            let response = client.upload(&"ab".repeat(32), (0, FILE_BYTES), &[7; 4096]).ok()?;
            (response.status != 503).then_some(response)
        });
        assert_eq!(refused.status, 413, "{refused:?}");
        let detail = refused.body["detail"].as_str().unwrap();
        assert!(detail.contains("450 MiB") && detail.contains("free_bytes_min"), "{detail}");
    }
    let before = cluster.book.acknowledgements();
    poll_until("submissions", || (cluster.book.acknowledgements() > before + 14).then_some(()));
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn an_upload_that_cannot_fit_is_refused_at_its_first_piece_and_takes_no_room() {
    let coordinator_variables = vec![("ZKPNET_STORAGE__FREE_BYTES_MIN", "32MiB".to_owned())];
    let plan = Plan { coordinator_variables, ..Plan::default() };
    let mut cluster = Cluster::start_prepared(&plan, |cluster| {
        for host in cluster.coordinators.clone() {
            let disk = SmallDisk::mount(&cluster.data(&host), DISK_MEBIBYTES);
            cluster.disks.insert(host, disk);
        }
    });
    let load = Load::start(&cluster.book, &cluster.apis(), 2, Duration::from_millis(80), 5);
    is_refused_and_tasks_go_on(&cluster);
    let hosts = cluster.coordinators.clone();
    hosts.iter().for_each(|host| cluster.kill(host));
    hosts.iter().for_each(|host| cluster.start_host(host));
    cluster.leader_among(&hosts);
    is_refused_and_tasks_go_on(&cluster);
    load.stop();
    // This also finds a beginning of the file on any disk.
    checks::conclude(&mut cluster);
}
