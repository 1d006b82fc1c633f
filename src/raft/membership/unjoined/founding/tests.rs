//! Tests of which initial member creates the cluster.

use super::super::InitialMembers;
use super::*;

fn list(names: &[&str]) -> InitialMembers {
    let member = |name: &&str| Member::new(*name, format!("{name}:7000"));
    InitialMembers::new(names.iter().map(member).collect())
}

fn members(names: &[&str]) -> BTreeMap<NodeId, Member> {
    list(names).0
}

fn report(will_found: bool, cluster: Option<ClusterId>) -> PeerReport {
    PeerReport { will_found, cluster, ..PeerReport::default() }
}

#[test]
fn the_first_of_the_list_founds_without_waiting_and_a_later_one_only_when_the_earlier_ones_leave_it()
 {
    let all = members(&["c-1", "c-2", "c-3"]);
    let none = Responses::new();
    assert!(is_turn(NodeId(1), &all, &none));
    assert!(!is_turn(NodeId(2), &all, &none), "the first one may be about to");
    let first_will = Responses::from([(NodeId(1), report(true, None))]);
    assert!(!is_turn(NodeId(2), &all, &first_will));
    let first_will_not = Responses::from([(NodeId(1), report(false, None))]);
    assert!(is_turn(NodeId(2), &all, &first_will_not));
    assert!(!is_turn(NodeId(3), &all, &first_will_not), "the second is not heard of");
}

#[test]
fn nobody_founds_a_second_cluster_beside_one_that_is_there() {
    let all = members(&["c-1", "c-2", "c-3"]);
    let cluster = Some(ClusterId::default());
    let responses = Responses::from([(NodeId(3), report(true, cluster))]);
    assert!(!is_turn(NodeId(1), &all, &responses));
}

#[test]
fn a_peer_with_another_list_is_told_of_once() {
    let own = list(&["c-1", "c-2"]).digest();
    let other = list(&["c-1", "c-3"]).digest();
    let mut lists = OtherLists::default();
    assert!(!lists.tell("c-2", own, own));
    assert!(!lists.tell("c-2", own, None), "who joined has no list");
    assert!(lists.tell("c-2", own, other));
    assert!(!lists.tell("c-2", own, other));
    assert!(lists.tell("c-3", own, other), "another peer is news");
    assert!(
        !lists.tell("c-2", own, own) && lists.tell("c-2", own, other),
        "it was well in between"
    );
}

#[test]
fn a_node_that_lost_its_disk_founds_no_second_cluster() {
    assert_eq!(may_create(None, false, false), MayCreate::Now);
    assert_eq!(may_create(None, false, true), MayCreate::NotYet);
    assert_eq!(
        may_create(None, true, false),
        MayCreate::NotYet,
        "a member knows it by another disk"
    );
    assert_eq!(may_create(Some("00ff".into()), false, false), MayCreate::Never("00ff".into()));
}
