//! The files actor: it keeps this coordinator's store equal to what the ledger needs.
//!
//! It compares the disk with the ledger about once a second. It fetches what is missing or damaged
//! from other members, and deletes what the ledger has released. A slow scrub finds damage.
//! With a bucket, it compares that with the ledger, and the disk is a cache.
//!
//! Requests do not pass through the actor. They use [`Blobs`], which stages a blob and copies it,
//! and [`Peers`], which moves the bytes. `docs/decisions/0037` has the reasons.

mod blobs;
mod bucket;
mod bucket_repair;
mod bucket_rounds;
mod bucket_versions;
mod errors;
mod keyed_mutex;
mod legacy;
mod loss;
mod peers;
mod reconciliation;
mod replica_report;
mod scrub;

pub use self::blobs::Blobs;
pub(crate) use self::blobs::{StagedInput, staging};
pub use self::bucket::{BucketLink, BucketParts};
pub(crate) use self::errors::BlobError;
pub use self::errors::SpreadError;
pub use self::keyed_mutex::{KeyedGuard, KeyedMutex};
pub use self::loss::AcceptedLoss;
pub use self::peers::Peers;
pub use self::replica_report::{BucketFiles, MemberFiles, ReplicaReport};

use self::legacy::FilesAtStart;
use self::reconciliation::{MissingBlob, Reconciliation};
use crate::runtime::{Address, Supervised, SupervisorHandle};
use actix::fut::wrap_future;
use actix::{Actor, ActorContext as _, ActorFutureExt, AsyncContext, Context, Handler, Message};
use parking_lot::Mutex;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use zkpnet_base::finding::Finding;
use zkpnet_base::telemetry::table;
use zkpnet_ledger::{Digest, Need};
use zkpnet_store::Presence;

/// The pause between two surveys. It is longer if there are so many blobs that surveys would take
/// more than one part in [`RECONCILIATION_SHARE`] of the time.
const RECONCILIATION_PAUSE: Duration = Duration::from_secs(1);
const RECONCILIATION_PAUSE_MAX: Duration = Duration::from_secs(5);
const RECONCILIATION_SHARE: u32 = 20;
/// How many blobs are fetched at once.
const FETCHES_MAX: usize = 4;
/// The pause after no member could send a blob.
const RETRY_PAUSE: Duration = Duration::from_secs(3);
/// How many blobs that cannot be fetched are logged by name.
const LOGGED_MAX: usize = 20;

pub struct Files {
    blobs: Blobs,
    scrub_interval: Duration,
    presence: Arc<Presence>,
    inherited: FilesAtStart,
    is_alone: bool,
    /// What the latest survey found lacking, and has not arrived since.
    lacks: BTreeMap<Digest, MissingBlob>,
    /// The lacks to fetch, the most urgent last.
    queue: Vec<Digest>,
    fetching: BTreeSet<Digest>,
    /// When and why each blob could not be fetched.
    failed: BTreeMap<Digest, (Instant, BlobError)>,
    /// Set if a required blob is among them. One that is only on its way is no finding.
    finding: Arc<Mutex<Option<Finding>>>,
    /// The latest reason why the store could not be looked after. Each is logged once.
    blocker: Option<String>,
}

/// Stops the actor. The supervisor must have retired.
#[derive(Message)]
#[rtype(result = "()")]
pub struct Stop;

impl Files {
    pub async fn launch(
        supervisor: &SupervisorHandle,
        blobs: Blobs,
        scrub_interval: Duration,
    ) -> Address<Self> {
        table::FILES_DAMAGED.counter(&[]).increment(0);
        table::FILES_REPAIRED.counter(&[]).increment(0);
        let inherited = blobs.files_at_start().await;
        let finding = Arc::<Mutex<Option<Finding>>>::default();
        let told = Arc::clone(&finding);
        blobs.raft.service().add_facts(move |facts| facts.findings.extend(told.lock().clone()));
        let factory = move || Self {
            blobs: blobs.clone(),
            scrub_interval,
            presence: Arc::new(blobs.peers().store().be_present()),
            inherited: inherited.clone(),
            is_alone: true,
            lacks: BTreeMap::new(),
            queue: Vec::new(),
            fetching: BTreeSet::new(),
            failed: BTreeMap::new(),
            finding: Arc::clone(&finding),
            blocker: None,
        };
        supervisor.supervise(factory).await
    }

    fn reconcile(&mut self, context: &mut Context<Self>) {
        let blobs = self.blobs.clone();
        let presence = Arc::clone(&self.presence);
        let began = Instant::now();
        let inherited = self.inherited.clone();
        let work = async move { (blobs.reconcile(presence).await, blobs.lead(inherited).await) };
        context.spawn(wrap_future(work).map(
            move |(reconciliation, led), files: &mut Self, context| {
                let blocker = reconciliation
                    .and_then(|reconciliation| files.take(reconciliation, context))
                    .and(led)
                    .err();
                let blocker = blocker.map(|error| error.to_string());
                if let Some(error) = blocker.as_ref().filter(|_| blocker != files.blocker) {
                    tracing::warn!(error, "the files are not compared with the ledger now");
                }
                files.blocker = blocker;
                let pause = (began.elapsed() * RECONCILIATION_SHARE)
                    .clamp(RECONCILIATION_PAUSE, RECONCILIATION_PAUSE_MAX);
                context.run_later(pause, Self::reconcile);
            },
        ));
    }

    fn take(
        &mut self,
        reconciliation: Reconciliation,
        context: &mut Context<Self>,
    ) -> Result<(), BlobError> {
        let Reconciliation { required, lost, is_alone, blocker, mut lacks } = reconciliation;
        if std::mem::replace(&mut self.is_alone, is_alone) && !is_alone {
            tracing::warn!(
                "another coordinator uses storage.keys_dir, so no file is deleted there"
            );
        }
        table::FILES.gauge(&["needed"]).set(required as f64);
        table::FILES.gauge(&["lost"]).set(lost as f64);
        // Small blobs come first, because that protects the most tasks soonest.
        lacks.sort_by_key(|lack| (lack.blob.need, Reverse(lack.blob.bytes)));
        self.queue = lacks.iter().map(|lack| lack.blob.id.digest).collect();
        self.lacks = lacks.into_iter().map(|lack| (lack.blob.id.digest, lack)).collect();
        self.failed.retain(|digest, _| self.lacks.contains_key(digest));
        self.publish();
        self.fetch_more(context);
        blocker.map_or(Ok(()), Err)
    }

    fn fetch_more(&mut self, context: &mut Context<Self>) {
        while self.fetching.len() < FETCHES_MAX {
            let Some(digest) = self.queue.pop() else { break };
            let is_paused =
                self.failed.get(&digest).is_some_and(|(at, _)| at.elapsed() < RETRY_PAUSE);
            let Some(lack) = self.lacks.get(&digest).filter(|_| !is_paused) else { continue };
            if !self.fetching.insert(digest) {
                continue;
            }
            let peers = self.blobs.peers().clone();
            let id = lack.blob.id;
            let fetch = wrap_future(async move { peers.try_obtain(id).await.map(drop) });
            context.spawn(fetch.map(move |result, files: &mut Self, context| {
                files.note_fetch(digest, result);
                files.fetch_more(context);
            }));
        }
        if self.fetching.is_empty() {
            self.publish();
        }
    }

    fn note_fetch(&mut self, digest: Digest, result: Result<(), BlobError>) {
        self.fetching.remove(&digest);
        let Err(error) = result else {
            self.lacks.remove(&digest);
            self.failed.remove(&digest);
            return;
        };
        let is_required =
            self.lacks.get(&digest).is_some_and(|lack| lack.blob.need == Need::Required);
        if is_required && !self.failed.contains_key(&digest) && self.failed.len() < LOGGED_MAX {
            tracing::warn!(file = %digest, %error, "a needed file is not in this node's folder; tries again");
        }
        self.failed.insert(digest, (Instant::now(), error));
    }

    fn publish(&self) {
        let required = || self.lacks.values().filter(|lack| lack.blob.need == Need::Required);
        let failures = required().filter_map(|lack| self.failed.get(&lack.blob.id.digest));
        *self.finding.lock() =
            failures.map(|(_, error)| error.is_disk_full()).max().map(|is_full| {
                let detail = match is_full {
                    true => "required files are missing, and its disk has no room for them",
                    false => "required files are missing or damaged, and cannot be fetched",
                };
                Finding::warning("files_missing", detail)
            });
        for (state, is_damaged) in [("missing", false), ("damaged", true)] {
            let count = required().filter(|lack| lack.is_damaged == is_damaged).count();
            table::FILES.gauge(&[state]).set(count as f64);
        }
    }
}

impl Supervised for Files {
    const NAME: &'static str = "files";
    const MAILBOX_CAPACITY: usize = 16;
}

impl Actor for Files {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        for state in ["needed", "missing", "damaged", "lost"] {
            table::FILES.gauge(&[state]).increment(0);
        }
        context.spawn(wrap_future(self.blobs.clone().scrub(self.scrub_interval)));
        if let Some(link) = self.blobs.peers().bucket() {
            context.spawn(wrap_future(self.blobs.clone().look_after_bucket(link.clone())));
        }
        self.reconcile(context);
    }
}

impl Handler<Stop> for Files {
    type Result = ();

    fn handle(&mut self, _: Stop, context: &mut Self::Context) {
        context.stop();
    }
}
