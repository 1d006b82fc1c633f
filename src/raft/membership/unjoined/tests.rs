//! Tests of `raft::membership::unjoined`.

use super::*;
use crate::types::NodeId;

fn list(names: &[&str]) -> InitialMembers {
    let member = |name: &&str| Member::new(*name, format!("{name}:7000"));
    InitialMembers::new(names.iter().map(member).collect())
}

#[test]
fn numbers_follow_from_the_names_and_not_from_the_order_of_the_list() {
    let a = list(&["c-1", "c-2", "c-3"]);
    let b = list(&["c-3", "c-1", "c-2"]);
    assert_eq!(a, b);
    assert_eq!(a.id_of("c-1"), Some(NodeId(1)));
    assert_eq!(a.digest(), b.digest());
    assert_ne!(a.digest(), list(&["c-1", "c-2"]).digest());
    assert_eq!(InitialMembers::default().digest(), None);
}

#[tokio::test]
async fn a_leader_that_is_gone_and_still_named_is_asked_once_a_round() {
    let asked = std::cell::RefCell::new(Vec::new());
    let ask = async |address: String| {
        asked.borrow_mut().push(address.clone());
        let reply = if address == "gone:7000" {
            Err(AddressError::Unreachable {
                address: address.clone(),
                reason: "refused".to_owned(),
            })
        } else {
            let leader_address = Some("gone:7000".to_owned());
            Ok(PeerReply::Join(JoinReply::NotLeader { leader_address }))
        };
        (reply, address)
    };
    let given = ["a:7000".to_owned(), "b:7000".to_owned()];
    let round = ask_each(&given, &ask).await.unwrap();
    assert!(matches!(round, Round::NotYet(reason) if reason.contains("gone:7000")));
    assert_eq!(*asked.borrow(), ["a:7000", "gone:7000", "b:7000", "gone:7000"]);
}
