//! One fsync of a follower fails, once. The kernel then regards the pages as clean, though they
//! never reach the disk. They stay readable for as long as the machine runs.

use crate::scenarios::support::shim::Setting;
use crate::scenarios::support::{
    Cluster, Load, Plan, blobs, checks, poll_maybe, poll_until, rounds,
};
use rand_core::SeedableRng as _;
use std::time::Duration;

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_blob_whose_fsync_failed_is_fetched_again() {
    let mut rng = rand_chacha::ChaCha8Rng::seed_from_u64(28);
    let mut cluster = Cluster::start(&Plan { has_machines: true, ..Plan::default() });
    cluster.kill("worker-1");
    blobs::queue_inputs(&cluster, 4);
    let follower = cluster.others(&cluster.leader()).remove(0);
    let machine = cluster.machine(&follower);
    let mut names = blobs::of(&cluster, &follower);
    names.retain(|name| name.extension().is_none());
    // The log has an entry now and then. If its fsync is the one that fails, the follower ends.
    poll_until("the fsync of a blob to fail", || {
        blobs::harm(&cluster, &follower, &names, blobs::Harm::Delete);
        machine.set(Setting::FsyncErrors, 1);
        let has_ended = poll_until("the follower to fetch its blobs", || {
            let has_ended = cluster.process(&follower).ended().is_some();
            (has_ended || blobs::lacking(&cluster, &follower, &names).is_empty())
                .then_some(has_ended)
        });
        cluster.kill(&follower);
        machine.set(Setting::FsyncErrors, 0);
        machine.lose_power(&mut rng);
        cluster.start_host(&follower);
        cluster.caught_up(&follower);
        (!has_ended).then_some(())
    });
    assert!(machine.get(Setting::Failures) > 0);
    // A blob whose pages were lost would stay damaged until the first scrub.
    blobs::until_complete(&cluster, &follower);
    cluster.start_host("worker-1");
    checks::conclude(&mut cluster);
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn entries_of_a_failed_fsync_do_not_count_as_stored_after_a_restart() {
    let mut rng = rand_chacha::ChaCha8Rng::seed_from_u64(26);
    let mut cluster = Cluster::start(&Plan { has_machines: true, ..Plan::for_many_tasks() });
    for round in 0..rounds(2, 15) {
        let leader = cluster.leader_among(&cluster.coordinators);
        let [failing, absent] = &cluster.others(&leader)[..] else { panic!("three coordinators") };
        // From here on every entry needs the follower that will fail. With this many clients,
        // entries fill pages of their own, which later entries do not write again.
        cluster.kill(absent);
        let load = Load::start_for_the_log(
            &cluster.book,
            &[cluster.api(&leader)],
            40,
            Duration::ZERO,
            100,
        );
        let some_more = |cluster: &Cluster| {
            let before = cluster.book.acknowledgements();
            poll_until("submissions", || {
                (cluster.book.acknowledgements() > before + 60).then_some(())
            });
        };
        some_more(&cluster);
        let machine = cluster.machine(failing);
        let status = poll_until("the follower to end", || {
            // If a blob's fsync fails, the follower goes on. Then the next fsync fails, too.
            machine.set(Setting::FsyncErrors, 1);
            poll_maybe(Duration::from_secs(1), || cluster.process(failing).ended())
        });
        machine.set(Setting::FsyncErrors, 0);
        println!("round {round}: {failing} ended with {status}");
        cluster.kill(failing);
        cluster.start_host(failing);
        some_more(&cluster);
        // The leader is gone, and the follower's machine loses power. The pages of the failed fsync
        // are not on its disk.
        cluster.kill(&leader);
        cluster.kill(failing);
        load.stop();
        let loss = cluster.machine(failing).lose_power(&mut rng);
        println!("round {round}: {failing} lost {loss:?}");
        cluster.start_host(failing);
        cluster.start_host(absent);
        let hosts = [failing.clone(), absent.clone()];
        let next = cluster.leader_among(&hosts);
        let client = cluster.client(&next, Duration::from_secs(10));
        for (key, submission) in cluster.book.submissions() {
            let Some(task) = submission.task else { continue };
            let (reply, told) = client.look(&task, "");
            assert!(
                matches!(reply, crate::scenarios::history::Reply::Seen(..)),
                "{key} was acknowledged, and is gone: {told}"
            );
        }
        cluster.start_host(&leader);
        cluster.caught_up(&leader);
    }
    checks::conclude(&mut cluster);
}
