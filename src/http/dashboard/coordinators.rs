//! The overview's table of coordinators. A single one has no lag, and gets none.

use super::words::number;
use maud::{Html, html};
use zkpnet_actors::coordinator::tasks::{MemberLag, Members};

pub(super) fn section(members: &Members, leader: Option<&str>) -> Html {
    html! {
        @if members.lags.len() > 1 {
            section #coordinators {
                .head { h2 { "Coordinators" } }
                table {
                    thead { tr { th { "Coordinator" } th { "Role" } th { "Lag in log entries" } } }
                    tbody { @for member in &members.lags { (row(member, members, leader)) } }
                }
            }
        }
    }
}

fn row(MemberLag { name, entries }: &MemberLag, members: &Members, leader: Option<&str>) -> Html {
    let role = match leader {
        Some(leader) if leader == name => "leader",
        _ if members.learners.contains(name) => "learner",
        _ => "follower",
    };
    let is_stalled = members
        .findings
        .iter()
        .any(|finding| finding.code == "member_stalled" && finding.member.as_ref() == Some(name));
    html! {
        tr {
            td.name { (name) }
            td.quiet { (role) }
            td.bad[is_stalled || entries.is_none()] {
                (entries.map_or_else(|| "does not answer".to_owned(), number))
                @if is_stalled { ", and does not catch up" }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_base::finding::Finding;

    #[test]
    fn each_coordinator_is_shown_with_its_lag() {
        let lags = [("c1", Some(0)), ("<c2>", Some(118)), ("c3", None)];
        let members = Members {
            lags: lags.map(|(name, entries)| MemberLag { name: name.into(), entries }).into(),
            findings: vec![Finding::warning("member_stalled", "").of("<c2>")],
            ..Members::default()
        };
        let page = section(&members, Some("c1")).into_string();
        let texts = page.split('<').filter_map(|part| part.split_once('>'));
        let texts: Vec<_> = texts.map(|(_, text)| text).filter(|text| !text.is_empty()).collect();
        let expected = "c1|leader|0|&lt;c2&gt;|follower|118, and does not catch up|c3|follower|\
                        does not answer";
        assert_eq!(texts[4..].join("|"), expected);
    }
}
