//! A bucket that does not give up the old versions of inputs is reported. `tests/system/bucket/`
//! deletes them on a real server.

use crate::bucket::mock::Mock;
use zkpnet_test_support::lab::{JoinMode, Lab};
use zkpnet_test_support::poll_until;

#[test]
fn a_bucket_with_versioning_is_reported_if_it_hides_its_versions() {
    let lab = Lab::new();
    let mock = Mock::start(&[]);
    let mut state = mock.state.lock().unwrap();
    (state.version, state.hides_versions) = (Some("3HL4kq"), true);
    drop(state);
    let settings = [
        ("ZKPNET_BUCKET__URL", "s3://keys/zk"),
        ("ZKPNET_BUCKET__ENDPOINT", &mock.url),
        ("ZKPNET_BUCKET__ACCESS_KEY_ID", "id"),
        ("ZKPNET_BUCKET__SECRET_ACCESS_KEY", "secret"),
        ("ZKPNET_BUCKET__DELETE_AFTER", "1s"),
    ];
    let settings = settings.map(|(name, value)| (name, value.to_owned()));
    let hosts = lab.hosts(1, "one");
    let _node = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &settings);
    let until_reported = |is_wanted: bool| {
        poll_until("the finding to change", || {
            let health = hosts[0].client().get("/health").ok()?.text;
            (health.contains("inputs_unerased") == is_wanted).then_some(health)
        })
    };
    assert!(until_reported(true).contains("does not let the leader list old versions"));
    // Without versioning, the right to list versions is not needed.
    mock.state.lock().unwrap().version = None;
    until_reported(false);
}
