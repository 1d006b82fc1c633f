//! The clock of the next leader's machine is days off, ahead or behind.

use crate::scenarios::support::shim::Setting;
use crate::scenarios::support::{Cluster, Plan, checks, poll_until};
use std::time::Duration;

const DAYS: [i64; 4] = [10, -10, 400, -400];

/// Submits to this host as the leader. On a busy machine, another one may have been elected.
fn submit(cluster: &Cluster, host: &str, caller: &str, key: &str, number: u64) -> String {
    let client = cluster.client(host, Duration::from_secs(10));
    poll_until("a submission to be taken", || {
        let task = cluster.book.try_submit(caller, &client, key, number);
        if task.is_none() {
            cluster.lead_with(host);
        }
        task
    })
}

/// Submits a few tasks, and cancels some of them at once.
fn submit_some(cluster: &Cluster, host: &str, count: u64) {
    let client = cluster.client(host, Duration::from_secs(10));
    for _ in 0..count {
        let number = cluster.book.new_number();
        let key = format!("request-{number}");
        let task = submit(cluster, host, "some", &key, number);
        if number.is_multiple_of(2) {
            let invoked = std::time::Instant::now();
            let reply = client.cancel(&task);
            cluster.book.recorder.note(
                "some",
                &key,
                crate::scenarios::history::Call::Cancel,
                reply,
                invoked,
            );
        }
    }
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_leader_whose_clock_is_days_off_forgets_neither_results_nor_keys() {
    let mut cluster = Cluster::start(&Plan { has_machines: true, ..Plan::light() });
    for days in DAYS {
        let leader = cluster.leader_among(&cluster.coordinators);
        submit_some(&cluster, &leader, 6);
        let wrong = cluster.others(&leader).remove(0);
        cluster.kill(&wrong);
        cluster.machine(&wrong).set(Setting::ClockSeconds, days * 86_400);
        cluster.start_host(&wrong);
        cluster.caught_up(&wrong);
        cluster.lead_with(&wrong);
        // With each command the ledger may drop what is old by the leader's clock.
        submit_some(&cluster, &wrong, 6);
        for (key, submission) in cluster.book.submissions() {
            let again = submit(&cluster, &wrong, "again", &key, submission.number);
            assert_eq!(Some(again), submission.task, "{days} days off, {key} is another task");
        }
        cluster.machine(&wrong).set(Setting::ClockSeconds, 0);
    }
    checks::conclude(&mut cluster);
}
