//! Moves blobs between this coordinator's store and those of the other members, or the bucket. A
//! member always pulls, and checks what it gets against the digest.

use super::bucket::{BucketLink, Home};
use super::errors::{BlobError, NoSpaceElsewhere, SpreadError, TransferError};
use super::keyed_mutex::KeyedMutex;
use crate::runtime::{CpuPool, JobError, QuotaOwner};
use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use std::time::Duration;
use zkpnet_base::telemetry::table;
use zkpnet_ledger::{BlobId, BlobKind, CircuitId, Digest, TenantId};
use zkpnet_raft::{
    KeyReply, KeyRequest, KeyRequestHandler, MemberRole, NodeId, PeerReply, PeerRequest,
    RaftService,
};
use zkpnet_store::bucket::BucketError;
use zkpnet_store::{CHUNK_BYTES_MAX, FileError, Holding, Pin, Progress, Store};

/// Bytes of a blob in one message. This is small compared to the limit of a frame, so that other
/// messages can pass in between.
const CHUNK_BYTES: usize = 1 << 20;
/// Checking a larger blob takes so long that the inputs of other tenants must not wait for it.
const QUICK_BYTES_MAX: u64 = 16 << 20;
/// How long one piece may take.
const CHUNK_LIMIT: Duration = Duration::from_secs(10);
/// How long a peer may take to fetch and check a blob.
const HOLD_LIMIT: Duration = Duration::from_secs(120);
/// How long a peer may take to say how much room it has.
const CAPACITY_LIMIT: Duration = Duration::from_secs(2);
/// How many blobs one request for the stock names.
const STOCK_BLOBS_MAX: usize = 2_048;

/// Where a blob is fetched from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, derive_more::Display)]
enum Source {
    Member(NodeId),
    #[display("bucket")]
    Bucket,
}

/// Too few voters have agreed.
struct Minority {
    holders: usize,
    voters: usize,
    last: BlobError,
}

/// How a copy that is here is checked.
type Check = fn(&Store, BlobId) -> Result<Pin, FileError>;

/// Which of some blobs a member lacks.
#[derive(Clone, Debug, Default)]
pub(crate) struct Stock {
    pub(crate) missing: Vec<BlobId>,
    pub(crate) damaged: Vec<BlobId>,
}

/// Clones share their state.
#[derive(Clone)]
pub struct Peers {
    raft: RaftService,
    store: Store,
    pool: CpuPool,
    /// One transfer for each blob. A large one does not delay the others.
    fetching: KeyedMutex<Digest>,
    bucket: Option<BucketLink>,
}

impl Peers {
    /// Files are read and checked on `pool`.
    #[must_use]
    pub fn new(raft: RaftService, store: Store, pool: CpuPool) -> Self {
        Self { raft, store, pool, fetching: KeyedMutex::default(), bucket: None }
    }

    pub fn with_bucket(self, bucket: Option<BucketLink>) -> Self {
        Self { bucket, ..self }
    }

    pub const fn bucket(&self) -> Option<&BucketLink> {
        self.bucket.as_ref()
    }

    /// Whether blobs may be out of reach, because the bucket fails.
    pub(crate) fn is_bucket_down(&self) -> bool {
        self.bucket().is_some_and(|link| link.is_down() && link.is_relied_on())
    }

    /// The bucket, if blobs of this kind are kept there. Keys in bellman's format are small, so
    /// every disk has them.
    fn home_of(&self, id: BlobId) -> Option<&BucketLink> {
        self.bucket().filter(|link| id.kind == BlobKind::File && link.home() == Home::Bucket)
    }

    /// Whether a file belongs into the bucket, and this node has not seen it there.
    pub(crate) fn awaits_bucket(&self, digest: Digest) -> bool {
        self.home_of(BlobId::file(digest)).is_some() && self.size_in_bucket(digest).is_none()
    }

    /// The size of a blob, if the bucket had it when this node last looked.
    pub(super) fn size_in_bucket(&self, digest: Digest) -> Option<u64> {
        self.bucket().filter(|link| link.is_relied_on())?.knowledge().size_of(digest)
    }

    /// The same, with jobs that count against this party's share of the threads.
    pub(crate) fn acting_for(&self, quota_owner: QuotaOwner) -> Self {
        Self { pool: self.pool.acting_for(quota_owner), ..self.clone() }
    }

    /// The same, for work on a blob of this size. A transfer between members has no tenant.
    fn for_size(&self, bytes: u64) -> Self {
        match self.pool.quota_owner() {
            QuotaOwner::Node if bytes > QUICK_BYTES_MAX => self.acting_for(QuotaOwner::LargeFiles),
            _ => self.clone(),
        }
    }

    pub(crate) const fn store(&self) -> &Store {
        &self.store
    }

    /// The threads that read, write and check files.
    pub(crate) const fn pool(&self) -> &CpuPool {
        &self.pool
    }

    /// Runs work on this node's store, on the threads for files.
    pub(crate) async fn with_store<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Store) -> T + Send + 'static,
    ) -> Result<T, JobError> {
        let store = self.store.clone();
        self.pool.run(move || work(&store)).await
    }

    /// Makes the other voters fetch a blob that this node holds. Returns when a majority has
    /// fsynced it, including this node, or when the bucket has it. After a timeout, the next call
    /// continues the transfers.
    pub(crate) async fn replicate(&self, id: BlobId) -> Result<(), SpreadError> {
        if let Some(link) = self.home_of(id) {
            let kept = tokio::time::timeout(HOLD_LIMIT, self.keep_in_bucket(link, id)).await;
            kept.map_err(|_| SpreadError::Uploading)??;
            // The cluster may have begun to leave the bucket meanwhile.
            if self.home_of(id).is_some() {
                return Ok(());
            }
        }
        let hold = match (id.kind, CircuitId::new("key")) {
            // No receiver reads the circuit's name.
            (BlobKind::BellmanKey, Ok(circuit)) => KeyRequest::Hold { circuit, digest: id.digest },
            _ => KeyRequest::HoldFile { digest: id.digest },
        };
        let holds = |voter| {
            let reply = self.call(voter, hold.clone(), HOLD_LIMIT);
            async move { matches!(reply.await?, KeyReply::Held).ok_or(TransferError::OtherReply.into()) }
        };
        // Slower voters continue to fetch the blob by themselves.
        self.majority(holds).await.map_err(|Minority { holders, voters, last }| {
            SpreadError::NoMajority { holders, voters, last: last.to_string() }
        })
    }

    pub(super) fn keep_in_bucket<'a>(
        &'a self,
        link: &'a BucketLink,
        id: BlobId,
    ) -> BoxFuture<'a, Result<(), SpreadError>> {
        Box::pin(async move {
            match link.keep(id.digest).await {
                Ok(()) => Ok(()),
                Err(BucketError::Local(_)) => {
                    // This replaces a damaged copy, if a member has a sound one.
                    let opened = self.provide(id, Some(Store::open), self.sources(id)).await;
                    let _pin = opened.map_err(|error| error.into_spread(id.digest))?;
                    link.keep(id.digest).await.map_err(|_| SpreadError::Bucket)
                }
                Err(_) => Err(SpreadError::Bucket),
            }
        })
    }

    /// Fails if too many voters say that they have no room for a blob. This node is not asked.
    pub(crate) async fn check_capacity(
        &self,
        id: BlobId,
        bytes: u64,
    ) -> Result<(), NoSpaceElsewhere> {
        if self.home_of(id).is_some() {
            return Ok(());
        }
        let has_capacity = |voter| async move {
            let stock = KeyRequest::Stock { blobs: vec![id] };
            match self.call(voter, stock, CAPACITY_LIMIT).await {
                // A refusal must not tell a tenant whether another one has stored the same file.
                Ok(KeyReply::Stock { free_bytes, .. }) if free_bytes < bytes => {
                    Err(FileError::NoSpace { bytes, free_bytes, keeps_reserve: true }.into())
                }
                _ => Ok(()),
            }
        };
        self.majority(has_capacity).await.map_err(|minority| NoSpaceElsewhere(minority.last))
    }

    /// Asks the other voters, until a majority has agreed. This node counts as agreeing.
    async fn majority<F: Future<Output = Result<(), BlobError>>>(
        &self,
        ask: impl Fn(NodeId) -> F,
    ) -> Result<(), Minority> {
        let own = self.raft.node();
        let members = self.raft.members().into_iter();
        let voters: Vec<NodeId> = members
            .filter(|member| member.role == MemberRole::Voter)
            .map(|member| member.id)
            .collect();
        let mut holders = usize::from(voters.contains(&own));
        let mut responses = FuturesUnordered::new();
        for voter in voters.iter().copied().filter(|voter| *voter != own) {
            responses.push(ask(voter));
        }
        let mut last = TransferError::Alone.into();
        while holders <= voters.len() / 2 {
            match responses.next().await {
                Some(Ok(())) => holders += 1,
                Some(Err(reason)) => last = reason,
                None => {
                    return Err(Minority { holders, voters: voters.len(), last });
                }
            }
        }
        Ok(())
    }

    /// Pins a blob whose digest is right. One that is missing or damaged here is fetched. Calls
    /// take turns, and a copy that was sound a moment ago is not read again.
    pub async fn open(&self, id: BlobId) -> Result<Pin, SpreadError> {
        let opened = self.provide(id, Some(Store::open_unless_recent), self.sources(id)).await;
        opened.map_err(|error| error.into_spread(id.digest))
    }

    /// Like [`Self::open`], but a copy that is here is not read.
    pub(crate) async fn obtain(&self, id: BlobId) -> Result<Pin, SpreadError> {
        self.try_obtain(id).await.map_err(|error| error.into_spread(id.digest))
    }

    /// Like [`Self::obtain`], with the exact cause of a failure.
    pub(super) async fn try_obtain(&self, id: BlobId) -> Result<Pin, BlobError> {
        self.provide(id, None, self.sources(id)).await
    }

    /// Like [`Self::open`], but nothing is fetched.
    pub(crate) async fn open_here(&self, id: BlobId) -> Result<Pin, SpreadError> {
        let opened = self.provide(id, Some(Store::open_unless_recent), Vec::new()).await;
        opened.map_err(|error| error.into_spread(id.digest))
    }

    /// The other members. Those that have not been heard recently come last.
    fn others(&self) -> Vec<NodeId> {
        let own = self.raft.node();
        let reports = self.raft.peer_reports();
        let mut others: Vec<_> = self
            .raft
            .members()
            .into_iter()
            .map(|member| member.id)
            .filter(|id| *id != own)
            .collect();
        others.sort_by_key(|id| {
            reports.get(id).is_none_or(|(_, age)| *age > RaftService::REPORT_AGE_MAX)
        });
        others
    }

    /// The bucket comes first while it works, because that spares the other members.
    fn sources(&self, id: BlobId) -> Vec<Source> {
        let mut sources: Vec<Source> = self.others().into_iter().map(Source::Member).collect();
        if let Some(link) =
            self.bucket().filter(|link| id.kind == BlobKind::File && link.is_relied_on())
        {
            sources.insert(if link.is_down() { sources.len() } else { 0 }, Source::Bucket);
        }
        sources
    }

    fn provide(
        &self,
        id: BlobId,
        check: Option<Check>,
        sources: Vec<Source>,
    ) -> BoxFuture<'_, Result<Pin, BlobError>> {
        Box::pin(async move {
            let pin = self.store.pin(id.digest);
            let bytes = match self.with_store(move |store| store.holding(id)).await? {
                // Downloads take no turn, because another tenant may need the same file.
                Holding::Here(_) if check.is_none() => return Ok(pin),
                Holding::Here(bytes) => bytes,
                Holding::Missing | Holding::Damaged => 0,
            };
            let guard = self.fetching.lock(id.digest).await;
            let look = move |store: &Store| match (store.holding(id), check) {
                (Holding::Here(bytes), Some(check)) => match check(store, id) {
                    Ok(checked) => Ok((Holding::Here(bytes), Some(checked))),
                    Err(FileError::Damaged(_) | FileError::NotFound(_)) => {
                        Ok((store.holding(id), None))
                    }
                    Err(error) => Err(error),
                },
                (other, _) => Ok((other, None)),
            };
            // The job keeps the turn, because it continues when the client leaves.
            let look = move |store: &Store| (look(store), guard);
            let (holding, _guard) = self.for_size(bytes).with_store(look).await?;
            let (holding, checked) = holding?;
            if let Holding::Here(_) = holding {
                // Only the check's own pin can be confirmed without another read.
                return Ok(checked.unwrap_or(pin));
            }
            let mut failure = BlobError::from(TransferError::Alone);
            for source in sources {
                match self.fetch_from(source, id).await {
                    Ok(()) if holding == Holding::Damaged => {
                        tracing::info!(file = %id.digest, from = %source, "repaired a damaged file");
                        table::FILES_REPAIRED.counter(&[]).increment(1);
                        return Ok(pin);
                    }
                    Ok(()) => return Ok(pin),
                    // The bucket may have the blob, whatever the members say. Nor must they hide
                    // this node's own trouble.
                    Err(_)
                        if matches!(
                            failure,
                            BlobError::Spread(SpreadError::Bucket) | BlobError::Job(_)
                        ) || failure.is_disk_full() => {}
                    Err(error) => failure = error,
                }
            }
            let reconsider = move |store: &Store| store.reconsider(id);
            match holding == Holding::Damaged && self.with_store(reconsider).await == Ok(true) {
                true => Ok(pin),
                false => Err(failure),
            }
        })
    }

    /// Continues the blob where an earlier transfer stopped.
    async fn fetch_from(&self, source: Source, id: BlobId) -> Result<(), BlobError> {
        let mut offset = self.store.received(id.digest, TenantId::DEFAULT);
        let is_whole = offset == 0;
        loop {
            let (bytes, total) = match source {
                Source::Member(member) => self.read_from(member, id.digest, offset).await?,
                Source::Bucket => self.read_bucket(id.digest, offset, CHUNK_BYTES_MAX).await?,
            };
            if bytes.is_empty() && offset < total {
                return Err(TransferError::Incomplete.into());
            }
            // A damaged copy may have been longer than this one. The store then begins again.
            let start = offset.min(total);
            let write =
                move |store: &Store| store.receive(id, TenantId::DEFAULT, start, total, &bytes);
            let written = self.for_size(total).with_store(write).await;
            offset = match written? {
                Ok(Progress::Complete(_)) => break,
                Ok(Progress::Partial(received)) => received,
                Err(error) => {
                    let is_wrong =
                        matches!(error, FileError::OtherContent { .. } | FileError::Size(_));
                    if let Some(link) =
                        self.bucket().filter(|_| is_wrong && source == Source::Bucket)
                    {
                        link.suspect(id.digest);
                    }
                    return Err(error.into());
                }
            };
        }
        if let Some(link) = self.bucket().filter(|_| source == Source::Bucket && is_whole) {
            link.knowledge().note_sound(id.digest);
        }
        if id.kind == BlobKind::BellmanKey {
            tracing::info!(key = %id.digest, from = %source, "fetched a proving key");
        }
        Ok(())
    }

    async fn read_bucket(
        &self,
        digest: Digest,
        offset: u64,
        bytes_max: usize,
    ) -> Result<(Vec<u8>, u64), BlobError> {
        let missing = || BlobError::from(TransferError::NoSuchFile);
        let read = self.bucket().ok_or_else(missing)?.read(digest, offset, bytes_max).await;
        read.map_err(|_| SpreadError::Bucket)?.ok_or_else(missing)
    }

    /// Asks a member for a piece. Also returns the size of the whole.
    async fn read_from(
        &self,
        member: NodeId,
        digest: Digest,
        offset: u64,
    ) -> Result<(Vec<u8>, u64), BlobError> {
        match self.call(member, KeyRequest::Read { digest, offset }, CHUNK_LIMIT).await? {
            KeyReply::Chunk { bytes, bytes_total } => Ok((bytes, bytes_total)),
            _ => Err(TransferError::OtherReply.into()),
        }
    }

    /// The size of a file, here, in the bucket or on another member.
    pub(crate) async fn size_of(&self, digest: Digest) -> Option<u64> {
        if let Some(bytes) = self.size_in_bucket(digest) {
            return Some(bytes);
        }
        let here = self.with_store(move |store| store.holding(BlobId::file(digest))).await;
        if let Ok(Holding::Here(bytes)) = here {
            return Some(bytes);
        }
        for member in self.others() {
            if let Ok((_, bytes)) = self.read_from(member, digest, PAST_EVERY_END).await {
                return Some(bytes);
            }
        }
        None
    }

    /// Whether every member says that it lacks a file.
    pub(crate) async fn all_lack(&self, digest: Digest) -> bool {
        for member in self.others().into_iter().chain([self.raft.node()]) {
            let stock = self.stock(member, &[BlobId::file(digest)]).await;
            if !stock.is_ok_and(|stock| !stock.missing.is_empty() || !stock.damaged.is_empty()) {
                return false;
            }
        }
        true
    }

    /// Which of the blobs a member lacks. The member may be this one. No content is read.
    pub(crate) async fn stock(&self, member: NodeId, blobs: &[BlobId]) -> Result<Stock, BlobError> {
        let is_own = member == self.raft.node();
        if !is_own && !self.raft.peer_reports().contains_key(&member) {
            return Err(TransferError::NotReached.into());
        }
        let mut stock = Stock::default();
        for blobs in blobs.chunks(STOCK_BLOBS_MAX).map(<[BlobId]>::to_vec) {
            let reply = match is_own {
                true => self.own_stock(blobs).await?,
                false => self.call(member, KeyRequest::Stock { blobs }, CHUNK_LIMIT).await?,
            };
            let KeyReply::Stock { missing, damaged, .. } = reply else {
                return Err(TransferError::OtherReply.into());
            };
            stock.missing.extend(missing);
            stock.damaged.extend(damaged);
        }
        Ok(stock)
    }

    /// A blob that this node can read from the cluster's bucket counts as present.
    async fn own_stock(&self, blobs: Vec<BlobId>) -> Result<KeyReply, BlobError> {
        let count = move |store: &Store| {
            let mut stock = Stock::default();
            for id in blobs.into_iter().take(STOCK_BLOBS_MAX) {
                match store.holding(id) {
                    Holding::Here(_) => {}
                    Holding::Missing => stock.missing.push(id),
                    Holding::Damaged => stock.damaged.push(id),
                }
            }
            (stock, store.upload_free_bytes())
        };
        let counted = self.with_store(count).await?;
        let (Stock { mut missing, mut damaged }, free_bytes) = counted;
        if let Some(link) = self.bucket().filter(|link| link.is_relied_on()) {
            // An error keeps the cluster from being healthy, and these blobs from counting as lost.
            if link.parts.leaves {
                return Err(TransferError::LeavesBucket.into());
            }
            let files = missing.iter().chain(&damaged).filter(|id| id.kind == BlobKind::File);
            let files: Vec<Digest> = files.map(|id| id.digest).collect();
            if !files.is_empty() {
                let lacking = link.lacking(files).await.map_err(BlobError::Uncounted)?;
                for ids in [&mut missing, &mut damaged] {
                    ids.retain(|id| id.kind != BlobKind::File || lacking.contains(&id.digest));
                }
            }
        }
        Ok(KeyReply::Stock { missing, damaged, free_bytes })
    }

    async fn call(
        &self,
        member: NodeId,
        request: KeyRequest,
        limit: Duration,
    ) -> Result<KeyReply, BlobError> {
        match self.raft.call(member, PeerRequest::Key(request), limit).await {
            Ok(PeerReply::Key(KeyReply::Unavailable(reason))) => Err(BlobError::OfMember(reason)),
            Ok(PeerReply::Key(reply)) => Ok(reply),
            Ok(_) => Err(TransferError::OtherReply.into()),
            Err(error) => Err(error.into()),
        }
    }

    async fn reply_to(self, from: NodeId, request: KeyRequest) -> Result<KeyReply, BlobError> {
        let id = match request {
            KeyRequest::Hold { digest, .. } => BlobId::bellman_key(digest),
            KeyRequest::HoldFile { digest } => BlobId::file(digest),
            KeyRequest::Stock { blobs } => return self.own_stock(blobs).await,
            KeyRequest::Read { digest, offset } => {
                let read = move |store: &Store| store.outgoing(&digest)?.read(offset, CHUNK_BYTES);
                let read = self.with_store(read).await?;
                let reads_bucket = self.bucket().is_some_and(|link| link.is_shared_with(from));
                let (bytes, bytes_total) = match read {
                    Ok(chunk) => chunk,
                    Err(FileError::NotFound(_)) if reads_bucket => {
                        return Err(TransferError::NoSuchFile.into());
                    }
                    Err(FileError::NotFound(_)) => {
                        self.read_bucket(digest, offset, CHUNK_BYTES).await?
                    }
                    Err(error) => return Err(error.into()),
                };
                return Ok(KeyReply::Chunk { bytes, bytes_total });
            }
        };
        let held = self.provide(id, Some(Store::open), vec![Source::Member(from)]).await;
        held.map(|_| KeyReply::Held)
    }
}

/// A read from here returns no bytes, and the size.
const PAST_EVERY_END: u64 = 1 << 62;

impl KeyRequestHandler for Peers {
    fn answer(&self, from: NodeId, request: KeyRequest) -> BoxFuture<'static, KeyReply> {
        let reply = self.clone().reply_to(from, request);
        let refusal = |error: BlobError| KeyReply::Unavailable(error.to_string());
        Box::pin(async move { reply.await.unwrap_or_else(refusal) })
    }
}
