//! The census: which members lack which of the blobs that circuits and open tasks require. Health,
//! the removal of members and the acceptance of losses read it.

use super::blobs::Blobs;
use super::bucket::{BucketLink, Home};
use super::errors::{BlobError, TransferError};
use super::peers::Stock;
use crate::coordinator::raft_node::Consistency;
use futures_util::future::join_all;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use zkpnet_ledger::{BlobId, BlobKind, Digest, Need, UsedBlob};
use zkpnet_raft::NodeId;

/// How long a member may take to list what it lacks.
const STOCK_LIMIT: Duration = Duration::from_secs(8);
/// Under load, the newest inputs are still on their way to some members. So a member that lacks
/// some is asked for them again, so many times and after such a pause.
const ASKED_AGAIN_MAX: usize = 4;
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub struct ReplicaReport {
    /// How many blobs are required.
    pub required: usize,
    pub members: Vec<MemberFiles>,
    /// The blobs whose loss was accepted.
    pub lost: Vec<UsedBlob>,
    /// `None` if this node has no bucket in its settings.
    pub bucket: Option<BucketFiles>,
}

#[derive(Debug, Default)]
pub struct BucketFiles {
    /// The cluster's prefix.
    pub url: String,
    /// Why the cluster keeps its files on the disks, if it does.
    pub unused: Option<String>,
    /// Why its files could not be counted.
    pub error: Option<String>,
    /// The required blobs that it lacks or has damaged.
    pub missing: Vec<UsedBlob>,
}

#[derive(Debug)]
pub struct MemberFiles {
    pub node: NodeId,
    pub name: String,
    /// Why its files could not be counted. Its lists are then empty.
    pub error: Option<String>,
    pub missing: Vec<UsedBlob>,
    pub damaged: Vec<UsedBlob>,
}

impl MemberFiles {
    fn lacks(&self) -> impl Iterator<Item = &UsedBlob> {
        self.missing.iter().chain(&self.damaged)
    }
}

impl ReplicaReport {
    /// The blobs that no member has, of those that answered.
    pub fn nowhere(&self) -> Vec<UsedBlob> {
        self.lacked_by_all_but(None).unwrap_or_default()
    }

    /// The blobs of which this member has the last known copy, or may have it because it did not
    /// answer. `None` if no other member answered.
    pub(crate) fn last_copies_on(&self, node: NodeId) -> Option<Vec<UsedBlob>> {
        let own = self.members.iter().filter(|member| member.node == node);
        let lacked: BTreeSet<BlobId> =
            own.flat_map(MemberFiles::lacks).map(|blob| blob.id).collect();
        let mut last = self.lacked_by_all_but(Some(node))?;
        last.retain(|blob| !lacked.contains(&blob.id));
        Some(last)
    }

    fn lacked_by_all_but(&self, node: Option<NodeId>) -> Option<Vec<UsedBlob>> {
        let mut counted = self
            .members
            .iter()
            .filter(|member| member.error.is_none() && Some(member.node) != node);
        let mut blobs: Vec<UsedBlob> = counted.next()?.lacks().cloned().collect();
        for member in counted {
            let lacked: BTreeSet<BlobId> = member.lacks().map(|blob| blob.id).collect();
            blobs.retain(|blob| lacked.contains(&blob.id));
        }
        Some(blobs)
    }
}

/// What a member lacks, or why that is unknown.
type StockResponse = Result<Stock, BlobError>;

fn lacked(response: &StockResponse) -> Vec<BlobId> {
    response.iter().flat_map(|stock| stock.missing.iter().chain(&stock.damaged)).copied().collect()
}

impl Blobs {
    /// Asks the members, each given with its name and whether it is reachable. No content is read.
    ///
    /// # Errors
    /// Fails if no leader confirms that this node's ledger is current.
    pub(crate) async fn replica_report(
        &self,
        members: Vec<(NodeId, String, bool)>,
    ) -> Result<ReplicaReport, BlobError> {
        let required = self.required().await?;
        let of_bucket = async {
            let Some(link) = self.peers.bucket() else { return Ok(None) };
            self.replica_report_of_bucket(link, &required).await.map(Some)
        };
        let (replica_report, bucket) =
            tokio::join!(self.replica_report_of_members(members, required.clone()), of_bucket);
        Ok(ReplicaReport { bucket: bucket?, ..replica_report? })
    }

    async fn replica_report_of_bucket(
        &self,
        link: &BucketLink,
        required: &BTreeSet<BlobId>,
    ) -> Result<BucketFiles, BlobError> {
        let url = link.prefix()?.url();
        let mut files = BucketFiles { url, ..BucketFiles::default() };
        match link.home() {
            Home::Bucket => {
                let kept = required.iter().filter(|id| id.kind == BlobKind::File);
                let lacking = link.lacking(kept.map(|id| id.digest).collect());
                match tokio::time::timeout(STOCK_LIMIT, lacking).await {
                    Ok(Ok(lacking)) => {
                        files.missing = self.users(&lacking).await?.into_values().collect()
                    }
                    Ok(Err(error)) => files.error = Some(error.to_string()),
                    Err(_) => files.error = Some(TransferError::SlowList.to_string()),
                }
            }
            Home::Disks(reason) => files.unused = Some(reason),
            Home::Unknown => {
                files.error = Some("too few members have reported their settings".to_owned())
            }
        }
        Ok(files)
    }

    async fn replica_report_of_members(
        &self,
        members: Vec<(NodeId, String, bool)>,
        mut required: BTreeSet<BlobId>,
    ) -> Result<ReplicaReport, BlobError> {
        // Until a member has answered, it counts as lacking everything.
        let unasked = |is_reachable: bool| match is_reachable {
            true => Ok(Stock { missing: required.iter().copied().collect(), damaged: Vec::new() }),
            false => Err(TransferError::Silent.into()),
        };
        let mut responses: Vec<StockResponse> =
            members.iter().map(|member| unasked(member.2)).collect();
        let is_complete =
            |responses: &[StockResponse]| responses.iter().all(|stock| lacked(stock).is_empty());
        for round in 0..=ASKED_AGAIN_MAX {
            if round > 0 {
                tokio::time::sleep(ASK_AGAIN_AFTER).await;
            }
            let asked =
                members.iter().zip(responses).map(|(member, last)| self.ask_again(member.0, last));
            responses = join_all(asked).await;
            if !is_complete(&responses) {
                // A member deletes a blob when its task has ended, which this node may learn later.
                required = self.required().await?;
                for stock in responses.iter_mut().flatten() {
                    stock.missing.retain(|id| required.contains(id));
                    stock.damaged.retain(|id| required.contains(id));
                }
            }
            if is_complete(&responses) {
                break;
            }
        }
        let lacking = responses.iter().flat_map(lacked).map(|id| id.digest).collect();
        let users = self.users(&lacking).await?;
        let used = |ids: Vec<BlobId>| -> Vec<UsedBlob> {
            ids.iter().filter_map(|id| users.get(&id.digest).cloned()).collect()
        };
        let members = members.into_iter().zip(responses).map(|((node, name, _), response)| {
            let error = response.as_ref().err().map(ToString::to_string);
            let Stock { missing, damaged } = response.unwrap_or_default();
            MemberFiles { node, name, error, missing: used(missing), damaged: used(damaged) }
        });
        let lost = self.raft.with_ledger(UsedBlob::lost);
        Ok(ReplicaReport {
            required: required.len(),
            members: members.collect(),
            lost,
            bucket: None,
        })
    }

    /// The required blobs of a current ledger.
    async fn required(&self) -> Result<BTreeSet<BlobId>, BlobError> {
        self.raft.query(|_| (), Consistency::Linearizable).await?;
        let needed = self.needed().await?.into_values();
        Ok(needed.filter(|blob| blob.need == Need::Required).map(|blob| blob.id).collect())
    }

    /// Asks a member for the blobs that it lacked.
    async fn ask_again(&self, member: NodeId, last: StockResponse) -> StockResponse {
        let blobs = lacked(&last);
        if blobs.is_empty() {
            return last;
        }
        let response = tokio::time::timeout(STOCK_LIMIT, self.peers.stock(member, &blobs)).await;
        response.unwrap_or_else(|_| Err(TransferError::SlowList.into()))
    }

    /// A user of each of these blobs, also under earlier rules.
    async fn users(
        &self,
        blobs: &BTreeSet<Digest>,
    ) -> Result<BTreeMap<Digest, UsedBlob>, BlobError> {
        if blobs.is_empty() {
            return Ok(BTreeMap::new());
        }
        let mut hidden = self.hidden_inputs().await?;
        hidden.retain(|(_, blob)| blobs.contains(&blob.key.digest));
        Ok(self.raft.with_ledger(|ledger| {
            let hidden = hidden.iter().filter_map(|(task, blob)| {
                let circuit = ledger.task(*task).filter(|task| task.is_open())?.circuit.clone();
                Some(UsedBlob { id: BlobId::file(blob.key.digest), circuit, task: Some(*task) })
            });
            let recorded = UsedBlob::among(ledger, |digest| blobs.contains(&digest));
            hidden.chain(recorded).map(|blob| (blob.id.digest, blob)).collect()
        }))
    }
}
