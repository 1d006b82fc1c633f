//! A cluster says when it has fewer voters than it was set up with.

use crate::monitoring::findings::{WARNING, command, degraded_but_ready, until_healthy};
use crate::monitoring::support::lab::{JoinMode, Lab};
use crate::monitoring::support::{poll_until, said, said_with};
use zkpnet_test_support::Bounded as _;

#[test]
#[ignore = "is slow"]
fn missing_voters_are_reported_until_they_join_or_the_configuration_agrees() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "data");
    let [first, second, third] =
        [0, 1, 2].map(|n| lab.coordinator(&hosts[n], &JoinMode::Founds(&hosts)));
    let run = |line: &str| {
        command(&lab, &hosts[0], &Vec::from_iter(line.split(' '))).bounded_output().unwrap()
    };
    let pass = |line: &str| poll_until(line, || run(line).status.success().then_some(()));
    let is_reported = |code, text: &str| {
        poll_until(text, || {
            let health = degraded_but_ready(&hosts[0].client(), code, WARNING);
            health["problems"].to_string().contains(text).then_some(())
        });
        assert!(said_with(1, &run("cluster status --strict")).contains(text));
        let doctor = said(&run("doctor"));
        assert!(doctor.contains(text), "{doctor}");
        doctor
    };
    said_with(0, &run("cluster wait --voters 3 --stable-for 0ms"));

    third.stop();
    let doctor = is_reported("members_missing", "coordinator-3 does not answer");
    assert!(doctor.contains("Lost entries") && !doctor.contains("start it"), "{doctor}");
    pass("cluster remove coordinator-3 --yes");
    is_reported("voters_missing", "has 2 of the 3 voters");
    said_with(0, &run("cluster wait --healthy --stable-for 0ms"));
    said_with(3, &run("cluster wait --voters 3 --stable-for 0ms --timeout 1s"));

    let replacement = lab.coordinator(&lab.host("new", "new"), &JoinMode::Joins(&hosts[0]));
    said_with(0, &run("cluster wait --healthy --voters 3 --stable-for 0ms"));
    pass("cluster status --strict");
    pass("cluster demote new");
    is_reported("voters_missing", "without a vote: new");

    pass("cluster remove new --yes");
    pass("cluster remove coordinator-2 --yes");
    drop((replacement, second));
    is_reported("voters_missing", "has 1 of the 3 voters");
    first.stop();
    let _first = lab.coordinator(&hosts[0], &JoinMode::Founds(&hosts[..1]));
    until_healthy(&hosts[0].client());
    pass("cluster status --strict");
}
