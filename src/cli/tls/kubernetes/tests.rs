//! The setup in a namespace in memory. `tests/system/kubernetes/` runs it in a real one.

use super::api::Objects;
use super::first_start::Stage::{Formed, Forming, Missing};
use super::first_start::advance;
use super::majority::Membership;
use super::secrets::{complete, read, trusted_by};
use anyhow::Context as _;
use serde_json::Value;
use std::collections::BTreeMap;

struct Namespace {
    objects: BTreeMap<String, Value>,
    writes_left: usize,
}

impl Objects for Namespace {
    fn get(&self, _: &str, name: &str) -> anyhow::Result<Option<Value>> {
        Ok(self.objects.get(name).cloned())
    }

    fn put(&mut self, _: &str, object: &Value) -> anyhow::Result<()> {
        self.writes_left = self.writes_left.checked_sub(1).context("interrupted")?;
        self.objects.insert(object["metadata"]["name"].as_str().unwrap().into(), object.clone());
        Ok(())
    }
}

impl Namespace {
    fn allowing(writes_left: usize) -> Self {
        Self { objects: BTreeMap::new(), writes_left }
    }

    fn set_up(&mut self) -> Result<String, String> {
        complete(self, &["gateway".to_owned()]).map_err(|error| error.to_string())
    }
}

#[test]
fn an_interrupted_setup_is_completed_with_one_ca_and_no_secret_is_written_twice() {
    for written in 0..=4 {
        let mut namespace = Namespace::allowing(written);
        assert_eq!(namespace.set_up().is_ok(), written == 4);
        namespace.writes_left = 4 - written;
        let trusted = namespace.set_up().unwrap();
        for (name, file) in [("authority", "ca.pem"), ("worker", "ca.pem"), ("gateway", "ca.crt")] {
            assert_eq!(read(&namespace.objects[name], file).unwrap(), trusted, "{name}");
        }
    }
}

#[test]
fn a_lost_data_key_is_not_replaced() {
    for trace in ["worker", "first-start"] {
        let mut namespace = Namespace::allowing(9);
        namespace.set_up().unwrap();
        advance(&mut namespace, 3, |_| true).unwrap();
        namespace.objects.retain(|name, _| name == trace);
        assert!(namespace.set_up().unwrap_err().contains("restore the secret"));
        assert_eq!(namespace.objects.len(), 1);
    }
}

#[test]
fn the_operators_secrets_get_no_certificate_from_another_ca_and_must_be_whole() {
    let [mut own, mut other] = [9, 9].map(Namespace::allowing);
    complete(&mut own, &[]).unwrap();
    own.objects.remove("authority");
    complete(&mut own, &[]).unwrap();
    assert!(own.set_up().unwrap_err().contains("the secret gateway is missing"));
    other.set_up().unwrap();
    own.objects.extend(other.objects.remove_entry("authority"));
    assert!(own.set_up().unwrap_err().contains("the secret gateway is missing"));
    own.objects.get_mut("coordinator").unwrap()["data"]["data.key"].take();
    assert!(trusted_by(&own, "coordinator").unwrap_err().to_string().ends_with("lacks data.key"));
}

#[test]
fn bootstrapping_ends_with_the_first_member_and_never_begins_again() {
    let mut namespace = Namespace::allowing(3);
    for (joined, stage, bootstrap) in [
        ("none", Forming, Some("true")),
        ("coordinator-0.", Forming, Some("false")),
        ("none", Missing, Some("false")),
        ("coordinator-", Formed, None),
        ("none", Missing, None),
        ("coordinator-2.", Formed, None),
    ] {
        assert_eq!(advance(&mut namespace, 3, |host| host.starts_with(joined)).unwrap(), stage);
        let data = &namespace.objects["first-start"]["data"];
        assert_eq!(data["COORDINATOR_RAFT_BOOTSTRAP"].as_str(), bootstrap);
        assert_eq!(data.is_null(), bootstrap.is_none());
    }
}

#[test]
fn first_members_without_a_pod_fail_the_setup_and_bootstrapping_still_ends() {
    let mut namespace = Namespace::allowing(2);
    advance(&mut namespace, 3, |_| false).unwrap();
    let error = advance(&mut namespace, 1, |host| host.starts_with("coordinator-0.")).unwrap_err();
    assert!(error.to_string().contains("lists the 3 first members"), "{error}");
    assert_eq!(namespace.objects["first-start"]["data"]["COORDINATOR_RAFT_BOOTSTRAP"], "false");
}

#[test]
fn each_voter_needs_a_pod_and_a_learner_needs_none() {
    let metrics = "zkpnet_raft_has_leader 0\nzkpnet_raft_members{standing=\"learner\"} 2\n\
                   zkpnet_raft_members{standing=\"voter\"} 3\n";
    let membership = Membership::parse(metrics).unwrap();
    assert_eq!(membership, Membership { voters: 3, has_leader: false });
    assert_eq!([1, 3, 5].map(|pods| membership.check(pods).is_ok()), [false, true, true]);
    assert_eq!(Membership::parse("not found"), None);
}
