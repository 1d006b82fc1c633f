//! Tests which cluster is served and which coordinator leads it.

use super::*;
use serde_json::json;

fn coordinators(count: usize) -> Vec<Arc<Coordinator>> {
    let one =
        |position| Arc::new(Coordinator::configured(format!("c{position}:1").parse().unwrap()));
    (0..count).map(one).collect()
}

/// The answer of a coordinator that follows `leader`. It leads if `leader` is its own name.
fn says(name: &str, leader: &str, term: u64, cluster: &str) -> Result<HealthReport, String> {
    let raft = json!({
        "is_leader": name == leader, "leader_address": leader, "node_id": name, "term": term,
        "commit_index": 1,
        "cluster_id": cluster,
    });
    Ok(serde_json::from_value(json!({"status": "healthy", "raft": raft})).unwrap())
}

fn down() -> Result<HealthReport, String> {
    Err("no connection".to_owned())
}

fn leader(view: &View) -> Option<&str> {
    view.leader.as_ref().map(|leader| leader.address())
}

#[test]
fn a_coordinator_of_another_cluster_never_leads_though_its_term_is_higher() {
    let all = coordinators(3);
    let mut view = View::new(all.clone());
    view.note(&all[0], says("c0", "c0", 9, "new"));
    assert_eq!((leader(&view), view.cluster.as_deref()), (None, None), "one of three was believed");
    view.note(&all[1], says("c1", "c1", 3, "old"));
    view.note(&all[2], says("c2", "c1", 3, "old"));
    assert_eq!((leader(&view), view.cluster.as_deref()), (Some("c1:1"), Some("old")));
    assert!(view.is_foreign(&view.probes[0]) && !view.is_foreign(&view.probes[1]));
    assert!(
        all[1].is_healthy.load(Ordering::Relaxed),
        "what it said before the cluster was known counts"
    );
    // The old cluster loses its leader and then all coordinators. The other cluster is still not
    // served.
    view.note(&all[1], down());
    assert_eq!(leader(&view), None);
    view.note(&all[2], down());
    view.note(&all[0], says("c0", "c0", 9, "new"));
    assert_eq!((leader(&view), view.cluster.as_deref()), (None, Some("old")));
}

#[test]
fn a_cluster_that_most_coordinators_changed_to_is_served() {
    let all = coordinators(3);
    let mut view = View::new(all.clone());
    all.iter().for_each(|one| view.note(one, says("c", "c0", 3, "old")));
    view.note(&all[0], says("c0", "c0", 1, "restored"));
    assert_eq!(view.cluster.as_deref(), Some("old"));
    view.note(&all[1], says("c1", "c0", 1, "restored"));
    assert_eq!((leader(&view), view.cluster.as_deref()), (Some("c0:1"), Some("restored")));
}

#[test]
fn a_lone_coordinator_is_served_once_it_is_clear_that_no_other_answers() {
    let all = coordinators(3);
    let mut view = View::new(all.clone());
    view.note(&all[0], says("c0", "c0", 3, "one"));
    view.note(&all[1], down());
    assert_eq!(leader(&view), None);
    view.note(&all[2], down());
    assert_eq!((leader(&view), view.is_settled()), (Some("c0:1"), true));
}

#[test]
fn two_clusters_of_equal_size_are_none() {
    let all = coordinators(2);
    let mut view = View::new(all.clone());
    view.note(&all[0], says("c0", "c0", 3, "one"));
    view.note(&all[1], says("c1", "c1", 3, "two"));
    assert_eq!((leader(&view), view.cluster.as_deref()), (None, None));
}

#[test]
fn of_two_leaders_of_one_term_the_followed_one_leads() {
    for followed in [0, 1] {
        let all = coordinators(3);
        let mut view = View::new(all.clone());
        for (position, leads) in [(0, 0), (1, 1), (2, followed)] {
            let report = says(&format!("c{position}"), &format!("c{leads}"), 4, "one");
            view.note(&all[position], report);
        }
        assert_eq!(leader(&view), Some(all[followed].address()));
    }
}

#[test]
fn a_leader_that_refuses_is_none_until_it_says_so_again() {
    let all = coordinators(2);
    let mut view = View::new(all.clone());
    all.iter().for_each(|one| view.note(one, says(&one.address()[..2], "c0", 4, "one")));
    assert!(!view.is_no_leader(&all[1]) && view.is_no_leader(&all[0]));
    assert_eq!(leader(&view), None);
    view.note(&all[0], says("c0", "c0", 4, "one"));
    assert_eq!(leader(&view), Some("c0:1"));
}

#[test]
fn the_code_of_a_finding_decides_what_the_public_sees() {
    let detail = "payroll:latest is too large";
    let findings = [Finding::fault("worker_memory", detail)];
    let health = json!({"status": "degraded", "problems": [detail], "findings": findings});
    let report = serde_json::from_value::<HealthReport>(health).unwrap().redacted();
    assert_eq!(report.problems, [Finding::SOME_LACK_MEMORY]);
    assert_eq!(report.findings, [Finding::fault("worker_memory", Finding::SOME_LACK_MEMORY)]);
}
