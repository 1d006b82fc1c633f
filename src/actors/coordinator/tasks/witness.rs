//! A witness that arrives as a stream. Each chunk is checked and encrypted on its way to a draft,
//! so neither memory nor a disk holds the witness. The draft then takes the path of other large
//! inputs (`large_inputs`).

use super::checked_request::new_task_id;
use super::large_inputs::{Next, Staged};
use super::refusals::{CircuitReplaced, Stored};
use super::replay::KeyedInputs;
use super::submit::{Receipt, for_input, traced};
use super::{AcceptedBatch, TaskError, TaskOptions, TasksHandle};
use crate::coordinator::circuits::{
    CircuitError, CircuitService, ExpectedWitness, UserCircuitView, WaitingClient, big_endian,
    wrong_witness,
};
use crate::coordinator::files::BlobError;
use crate::runtime::{NoShare, QuotaOwner, Share, Shares};
use std::sync::Arc;
use zeroize::Zeroizing;
use zkpnet_base::telemetry::trace::TraceContext;
use zkpnet_ledger::{
    BlobId, Checked, Digest, IdempotencyKey, NewTask, TaskId, TenantId, UserCircuit,
};
use zkpnet_proof::UserInput;
use zkpnet_proof::circom::WitnessScan;
use zkpnet_sealing::{InputFile, InputWriter, WitnessHasher};
use zkpnet_store::{Draft, Store};

/// The most witnesses that arrive at once. Each holds a chunk in memory, and its room on the disk.
const UPLOADS_MAX: usize = 32;
const UPLOADS_PER_TENANT_MAX: usize = 8;

/// A submission whose witness has not arrived yet.
pub struct SubmitWitness {
    pub tenant: TenantId,
    pub circuit: UserCircuitView,
    /// The announced size.
    pub bytes: u64,
    pub options: TaskOptions,
    pub idempotency_key: Option<IdempotencyKey>,
}

/// Where the bytes of a witness come from.
pub trait WitnessSource {
    type Error: From<TaskError> + From<CircuitError>;

    /// Returns exactly so many further bytes, within a limited time.
    fn read(
        &mut self,
        bytes: usize,
    ) -> impl Future<Output = Result<Zeroizing<Vec<u8>>, Self::Error>>;

    /// Adds a chunk to a copy in memory, within the source's limit for that.
    fn keep(&mut self, chunk: &[u8]) -> Result<(), Self::Error>;

    /// The copy and its share of that limit. `None` if no chunk was kept.
    fn take_kept(&mut self) -> Option<(Vec<u8>, Share)>;
}

/// Reads a witness. That of a small circuit is checked against the constraints with its last chunk.
struct Reader<'a, S> {
    source: &'a mut S,
    bytes_left: u64,
    circuits: &'a CircuitService,
    quota_owner: QuotaOwner,
    to_satisfy: Option<&'a UserCircuit>,
    checked: Checked,
    /// Only a request with an idempotency key needs this.
    hasher: Option<(IdempotencyKey, WitnessHasher)>,
}

impl<S: WitnessSource> Reader<'_, S> {
    /// What the request's idempotency key stands for. This reads the rest of the witness.
    async fn keyed(&mut self, task: TaskId) -> Result<Option<KeyedInputs>, S::Error> {
        while self.bytes_left > 0 {
            self.read(InputFile::chunk_bytes(self.bytes_left)).await?;
        }
        let hashed = self.hasher.as_ref();
        Ok(hashed.map(|(key, hasher)| KeyedInputs::new(task, key, &[hasher.finish()])))
    }

    async fn read(&mut self, bytes: usize) -> Result<Zeroizing<Vec<u8>>, S::Error> {
        let chunk = self.source.read(bytes).await?;
        self.bytes_left = self.bytes_left.saturating_sub(bytes as u64);
        if let Some((_, hasher)) = &mut self.hasher {
            hasher.update(&chunk);
        }
        let Some(circuit) = self.to_satisfy else { return Ok(chunk) };
        self.source.keep(&chunk)?;
        if self.bytes_left == 0
            && let Some((witness, _reservation)) = self.source.take_kept()
        {
            let witness = Arc::new(Zeroizing::new(witness));
            let client = WaitingClient::new(self.quota_owner);
            let (found, _) = self.circuits.check_for(client, &circuit.id, &witness).await?;
            if found.input.constraints != circuit.constraints.digest {
                return Err(TaskError::from(CircuitReplaced).into());
            }
            self.checked = found.checked;
        }
        Ok(chunk)
    }
}

/// The slots of the witnesses that are arriving. Clones share their state.
#[derive(Clone)]
pub(super) struct Arriving(Shares);

impl Default for Arriving {
    fn default() -> Self {
        Self(Shares::new(UPLOADS_MAX, UPLOADS_PER_TENANT_MAX))
    }
}

impl Arriving {
    fn enter(&self, tenant: TenantId) -> Result<Share, TaskError> {
        self.0.take(QuotaOwner::Tenant(tenant)).map_err(|refusal| match refusal {
            NoShare::UsedUp => TaskError::LimitReached(format!(
                "a tenant may send {UPLOADS_PER_TENANT_MAX} large witnesses at once, and fewer \
                 while others send some"
            )),
            NoShare::Full => {
                TaskError::Overloaded(format!("{UPLOADS_MAX} large witnesses are arriving"))
            }
        })
    }
}

impl TasksHandle {
    /// Submits a task whose witness comes from `source`. A refusal by the size reads nothing. A
    /// retry is read to compare it, but is not stored.
    ///
    /// A stream cannot be read again, so only its client can retry after a replaced circuit.
    pub async fn submit_witness<S: WitnessSource>(
        &self,
        circuits: &CircuitService,
        request: SubmitWitness,
        source: &mut S,
        request_span: TraceContext,
    ) -> Result<Receipt, S::Error> {
        let SubmitWitness { tenant, circuit: view, bytes, options, idempotency_key } = request;
        let ExpectedWitness { mut scan, input, needs_full_check } =
            ExpectedWitness::new(circuits, &view, bytes)?;
        let earlier = |key| self.parts.raft.with_ledger(|ledger| ledger.tasks_of_key(tenant, key));
        // The version of an earlier task may be gone.
        let is_new = idempotency_key.as_ref().and_then(earlier).is_none();
        let to_satisfy = (needs_full_check && is_new).then_some(&view.circuit);
        let quota_owner = QuotaOwner::Tenant(tenant);
        let checked = Checked::Signals;
        let hasher = idempotency_key.clone().map(|key| (key, WitnessHasher::new(&options)));
        let mut source = Reader {
            source,
            bytes_left: bytes,
            circuits,
            quota_owner,
            to_satisfy,
            checked,
            hasher,
        };
        self.require_leader()?;
        let _permit = self.arriving.enter(tenant)?;
        let id = new_task_id();
        let new = NewTask::new(id, tenant, view.circuit.id.clone(), self.parts.raft.now());
        let mut new = for_input(NewTask { options, idempotency_key, ..new }, &input);
        let admitted = match self.admit_witness(&new, bytes).await {
            Ok(()) => Ok(()),
            // No limit stops a retry. Without public signals, this compares everything else.
            Err(refusal) => match self.before_storing(std::slice::from_ref(&new)).await? {
                Next::Repeat(_) => Err(refusal),
                Next::Store(_) => return Err(refusal.into()),
            },
        };
        let first = source.read(InputFile::chunk_bytes(bytes)).await?;
        let signals = scan.first(&first).map_err(wrong_witness)?;
        let signals: Vec<Digest> = signals.iter().map(big_endian).collect();
        let staged = match self.before_storing(std::slice::from_ref(&new)).await? {
            Next::Repeat(accepted) => {
                let keyed = source.keyed(id).await?;
                let stored = Ok(accepted);
                self.confirm_all(tenant, keyed.as_slice(), &stored)
                    .await
                    .map_err(TaskError::from)?;
                return Ok(Receipt::of(id, stored)?);
            }
            Next::Store(staged) => staged,
        };
        admitted?;
        let file = self.receive_witness(id, bytes, scan, first, &mut source).await?;
        // Only now, because a conflict of signals would tell of a guess that is not counted.
        new.public_inputs = signals;
        let keyed = source.keyed(id).await?;
        new.checked = Some(source.checked);
        let store = async {
            let stored = self.store_witness(new, keyed.as_slice(), input, file, staged).await?;
            self.confirm_all(tenant, keyed.as_slice(), &stored).await.map(|()| stored)
        };
        Ok(Receipt::of(id, traced(&[id], request_span, store).await.map_err(TaskError::from)?)?)
    }

    /// Makes the refusals that need only the size.
    async fn admit_witness(&self, task: &NewTask, bytes: u64) -> Result<(), TaskError> {
        let peers = self.parts.input_files.peers().acting_for(QuotaOwner::Tenant(task.tenant));
        let bytes = InputFile::chunked_bytes(bytes);
        self.check_pin(&task.circuit, &task.options)?;
        self.check_large_input(task.tenant, &task.circuit, bytes, true)?;
        let capacity = peers.with_store(move |store| store.make_space(bytes)).await;
        capacity.map_err(BlobError::from)?.map_err(BlobError::from)?;
        // The digest is not known yet. No member has this one either.
        let capacity = peers.check_capacity(BlobId::file(Digest::ZERO), bytes).await;
        capacity
            .map_err(|reason| TaskError::LimitReached(format!("the input does not fit: {reason}")))
    }

    /// Writes the first chunk, which is checked, and all further ones. An error deletes the draft.
    async fn receive_witness<S: WitnessSource>(
        &self,
        task: TaskId,
        bytes: u64,
        mut scan: WitnessScan,
        mut first: Zeroizing<Vec<u8>>,
        source: &mut Reader<'_, S>,
    ) -> Result<InputWriter<Draft>, S::Error> {
        let peers = self.parts.input_files.peers().acting_for(source.quota_owner);
        let not_run = |error| TaskError::from(BlobError::Job(error));
        let begin = move |store: &Store| {
            let draft = store.begin(InputFile::chunked_bytes(bytes)).map_err(BlobError::from)?;
            let mut file = InputWriter::new(draft, task, bytes).map_err(not_written)?;
            file.write(&mut first).map_err(not_written)?;
            Ok::<_, TaskError>(file)
        };
        let mut file = peers.with_store(begin).await.map_err(not_run)??;
        while file.next_chunk_bytes() > 0 {
            let mut chunk = source.read(file.next_chunk_bytes()).await?;
            let write = move || {
                let written = scan.further(&chunk).map(|()| file.write(&mut chunk));
                written.map(|written| written.map(|()| (scan, file)))
            };
            let written = peers.pool().run(write).await.map_err(not_run)?;
            (scan, file) = written.map_err(wrong_witness)?.map_err(not_written)?;
        }
        Ok(file)
    }

    /// Copies the file to a majority, and proposes its task.
    async fn store_witness(
        &self,
        mut new: NewTask,
        keyed: &[KeyedInputs],
        mut input: UserInput,
        file: InputWriter<Draft>,
        mut staged: Staged,
    ) -> Result<Stored<AcceptedBatch>, TaskError> {
        let id = new.id;
        let (key, draft) = file.finish();
        let blob = self.parts.input_files.store_input(new.tenant, draft, true).await?;
        input.inputs = InputFile::new(blob.digest(), key).reference();
        staged.inputs.push((id, blob));
        self.seal_user_input(&mut new, input)?;
        // The upload does not count towards the deadline.
        new.at = self.parts.raft.now();
        self.propose(vec![new], keyed, staged).await
    }
}

fn not_written(error: std::io::Error) -> TaskError {
    tracing::error!(%error, "a witness cannot be written");
    TaskError::Unavailable(format!("the witness cannot be written: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_tenant_takes_all_places() {
        let arriving = Arriving::default();
        let all = |tenant| std::iter::from_fn(|| arriving.enter(TenantId(tenant)).ok()).collect();
        let mut held: Vec<Vec<Share>> = (0..12).map(all).collect();
        assert_eq!(held[0].len(), UPLOADS_PER_TENANT_MAX);
        assert!(held[..10].iter().all(|held| !held.is_empty()));
        assert!(matches!(arriving.enter(TenantId(12)), Err(TaskError::Overloaded(_))));
        held[1].pop();
        assert!(matches!(arriving.enter(TenantId(0)), Err(TaskError::LimitReached(_))));
        assert!(arriving.enter(TenantId(12)).is_ok());
    }
}
