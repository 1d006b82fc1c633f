//! Where the cluster keeps its blobs. It follows from what the members report about their settings.

use super::BucketParts;
use zkpnet_ledger::Ledger;
use zkpnet_raft::{MemberRole, RaftService};

/// What a member reports that has no bucket, or leaves it.
const DISKS: &str = "disks";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Home {
    /// A majority of the voters uses this bucket, and no member wants anything else.
    Bucket,
    /// Every member has every blob. The text says why.
    Disks(String),
    /// Too few members have reported. New blobs go to the disks, and none is fetched or evicted.
    Unknown,
}

/// What a member reports: its bucket's URL, or [`DISKS`].
pub(super) fn wish(parts: Option<&BucketParts>) -> String {
    parts
        .filter(|parts| !parts.leaves)
        .map_or_else(|| DISKS.to_owned(), |parts| parts.bucket.url().to_string())
}

pub(super) fn current(raft: &RaftService, parts: &BucketParts) -> Home {
    if parts.leaves {
        return Home::Disks("bucket.leave is set".to_owned());
    }
    let own = wish(Some(parts));
    let reports = raft.peer_reports();
    let members = raft.members().into_iter().map(|member| {
        let reported = reports.get(&member.id).and_then(|report| report.0.facts.files_home.clone());
        let wish = if member.id == raft.node() { Some(own.clone()) } else { reported };
        (member.name, member.role == MemberRole::Voter, wish)
    });
    match agreed(&own, &members.collect::<Vec<_>>()) {
        // The ledger must know all blobs first, because one that it does not name is deleted.
        Home::Bucket | Home::Unknown if !raft.with_ledger(Ledger::knows_all_blobs) => Home::Disks(
            "the cluster does not follow version 6 of the ledger's rules yet".to_owned(),
        ),
        home => home,
    }
}

/// Each member is given with its name, whether it votes, and its wish if that is known.
fn agreed(own: &str, members: &[(String, bool, Option<String>)]) -> Home {
    let mut voters = 0;
    let mut agreeing = 0;
    for (name, is_voter, wish) in members {
        match wish.as_deref() {
            Some(DISKS) => return Home::Disks(format!("{name} has no bucket.url, or leaves it")),
            Some(other) if other != own => return Home::Disks(format!("{name} has {other}")),
            wish => agreeing += usize::from(*is_voter && wish.is_some()),
        }
        voters += usize::from(*is_voter);
    }
    if agreeing > voters / 2 { Home::Bucket } else { Home::Unknown }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_majority_must_have_the_bucket_and_no_member_anything_else() {
        let ours = Some("s3://ours");
        let other = Some("s3://other");
        let home = |voters: [Option<&str>; 3], learner: Option<&str>| {
            let all = voters.map(|wish| (true, wish)).into_iter().chain([(false, learner)]);
            let member =
                |(votes, wish): (bool, Option<&str>)| ("c".into(), votes, wish.map(Into::into));
            agreed("s3://ours", &all.map(member).collect::<Vec<_>>())
        };
        assert_eq!(home([ours, ours, None], None), Home::Bucket);
        assert_eq!(home([ours, None, None], ours), Home::Unknown);
        assert_eq!(home([ours, ours, other], None), Home::Disks("c has s3://other".into()));
        assert!(matches!(home([ours, ours, ours], Some(DISKS)), Home::Disks(_)));
    }
}
