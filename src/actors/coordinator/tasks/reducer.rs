//! Reduces Merkle submissions to what their circuits need, on a bounded thread pool. A tree of
//! leaves becomes one leaf, its path and the root. The rest is dropped here and stored nowhere.

use super::refusals::internal;
use super::{MerkleRoot, Statement, TaskError, TasksHandle};
use crate::runtime::{CpuPool, JobError, QuotaOwner};
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;
use zeroize::{Zeroize, Zeroizing};
use zkpnet_ledger::{CircuitId, Digest, TaskId, TaskOptions, TenantId};
use zkpnet_proof::{Bytes32, CircuitInput, CircuitSpec, MerkleError, MerkleTree, MerkleWitness};
use zkpnet_sealing::DataKey;

/// A submission whose reduction has not begun within this time is refused as overloaded. Its client
/// would give up before the end.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(8);
/// The most leaves of a tree that is hashed within some milliseconds.
const QUICK_LEAVES_MAX: usize = 128;
/// The most leaves in one batch, unless a single submission has more. This is some milliseconds of
/// work.
const LEAVES_AT_A_TIME_MAX: usize = 2 * QUICK_LEAVES_MAX;

impl TasksHandle {
    /// Computes the root of a tree, and the path of the leaf at `leaf_index`. This counts as a
    /// submission, because it takes as much memory and time.
    pub async fn merkle_root(
        &self,
        quota_owner: QuotaOwner,
        leaves: Vec<Bytes32>,
        leaf_index: Option<u64>,
    ) -> Result<MerkleRoot, TaskError> {
        let permit = self.submission_slot(quota_owner)?;
        let leaves = Zeroizing::new(leaves);
        let parts = &self.parts;
        let pool =
            if leaves.len() <= QUICK_LEAVES_MAX { &parts.reducer } else { &parts.tree_builder };
        let pool = pool.acting_for(quota_owner);
        let work = pool.run_soon(QUEUE_TIMEOUT, move || {
            let _permit = permit;
            let tree = MerkleTree::new(&leaves).map_err(|error| merkle_error(&error))?;
            let path = leaf_index.map(|index| tree.path(index)).transpose();
            let path = path.map_err(|error| merkle_error(&error))?;
            Ok(MerkleRoot { root: tree.root(), depth: tree.depth(), path })
        });
        work.await.map_err(|error| TaskError::Overloaded(error.to_string()))?
    }

    /// Reduces the trees of one request, in their order.
    pub(super) async fn reduce(
        &self,
        tenant: TenantId,
        trees: Vec<MerkleSubmission>,
    ) -> Result<Reductions, TaskError> {
        // Large trees take seconds, and small ones must not wait behind them.
        let reducer =
            if weight(&trees) <= QUICK_LEAVES_MAX { &self.reducer } else { &self.tree_builder };
        let too_late = |_| TaskError::Overloaded("submissions wait too long to be reduced".into());
        reducer.queue(tenant, trees)?.await.map_err(too_late)
    }
}

/// A Merkle statement as the client sent it. Its leaves are wiped on drop.
pub(super) struct MerkleSubmission {
    pub(super) task: TaskId,
    pub(super) statement: Statement,
    pub(super) options: TaskOptions,
}

impl Drop for MerkleSubmission {
    fn drop(&mut self) {
        if let Statement::MerkleLeaves { leaves, .. } = &mut self.statement {
            leaves.zeroize();
        }
    }
}

pub(super) struct Reduced {
    pub(super) circuit: CircuitId,
    pub(super) root: Digest,
    pub(super) sealed_input: Vec<u8>,
}

type Reductions = Vec<Result<Reduced, TaskError>>;

/// The cost of hashing the trees, as a number of leaves. A path counts as one leaf for each level.
fn weight(trees: &[MerkleSubmission]) -> usize {
    let of_tree = |tree: &MerkleSubmission| match &tree.statement {
        Statement::MerkleLeaves { leaves, .. } => leaves.len(),
        Statement::MerklePath { path, .. } => path.len() + 1,
        Statement::User { .. } => 1,
    };
    trees.iter().map(of_tree).sum()
}

/// Reduces submissions on a thread pool. A thread takes all waiting submissions of one tenant and
/// reduces them together. Eight hashes at once cost little more than one, and under load one
/// wake-up of a thread serves many submissions.
///
/// The pool's queue bounds how many submissions wait, and each batch is bounded, too. If a
/// tree makes the reduction panic, only that one fails. Clones share one queue.
#[derive(Clone)]
pub(super) struct Reducer {
    pool: CpuPool,
    data_key: DataKey,
    waiting: Arc<Mutex<BTreeMap<TenantId, VecDeque<Waiting>>>>,
}

struct Waiting {
    trees: Vec<MerkleSubmission>,
    queued: Instant,
    reply: oneshot::Sender<Reductions>,
}

impl Reducer {
    pub(super) fn new(pool: CpuPool, data_key: DataKey) -> Self {
        Self { pool, data_key, waiting: Arc::default() }
    }

    /// The reply is dropped if the submission has waited too long.
    fn queue(
        &self,
        tenant: TenantId,
        trees: Vec<MerkleSubmission>,
    ) -> Result<oneshot::Receiver<Reductions>, TaskError> {
        let reducer = self.clone();
        let pool = self.pool.acting_for(QuotaOwner::Tenant(tenant));
        // The lock is held until the submission is queued, because the job looks for it there.
        let mut waiting = self.waiting.lock();
        let queued = pool.queue(move || reducer.reduce_waiting(tenant));
        queued.map_err(|error| TaskError::Overloaded(error.to_string()))?;
        let (reply, reduced) = oneshot::channel();
        waiting.entry(tenant).or_default().push_back(Waiting {
            trees,
            queued: Instant::now(),
            reply,
        });
        Ok(reduced)
    }

    /// Each submission queues a job, and each job takes as many submissions as it may. So many jobs
    /// find nothing to do.
    fn reduce_waiting(&self, tenant: TenantId) {
        let mut all = Vec::new();
        let mut replies = Vec::new();
        for Waiting { trees, queued, reply } in self.take(tenant) {
            if queued.elapsed() <= QUEUE_TIMEOUT && !reply.is_closed() {
                replies.push((trees.len(), reply));
                all.extend(trees);
            }
        }
        // If one of them panics, each is tried alone, and only that one fails.
        let reduced = self.try_to_reduce(&all).unwrap_or_else(|| {
            let alone =
                |tree| self.try_to_reduce(std::slice::from_ref(tree)).and_then(|mut one| one.pop());
            // This is not a retryable error: the submission would only panic again.
            let panicked = || Err(TaskError::Internal(JobError::Panicked("reducer").to_string()));
            all.iter().map(|tree| alone(tree).unwrap_or_else(panicked)).collect()
        });
        let mut reduced = reduced.into_iter();
        for (count, reply) in replies {
            // The client may have left meanwhile.
            let _ = reply.send(reduced.by_ref().take(count).collect());
        }
    }

    fn try_to_reduce(&self, all: &[MerkleSubmission]) -> Option<Reductions> {
        catch_unwind(AssertUnwindSafe(|| reduce_all(&self.data_key, all))).ok()
    }

    fn take(&self, tenant: TenantId) -> Vec<Waiting> {
        let mut all = self.waiting.lock();
        let Some(waiting) = all.get_mut(&tenant) else { return Vec::new() };
        let mut leaves = 0;
        let mut taken = Vec::new();
        while let Some(next) = waiting.front() {
            leaves += weight(&next.trees);
            if !taken.is_empty() && leaves > LEAVES_AT_A_TIME_MAX {
                break;
            }
            taken.extend(waiting.pop_front());
        }
        if waiting.is_empty() {
            all.remove(&tenant);
        }
        taken
    }
}

/// Hashes several trees together. This blocks for up to seconds with 100,000 leaves.
fn reduce_all(data_key: &DataKey, all: &[MerkleSubmission]) -> Reductions {
    let witnesses = witnesses(all.iter().map(|tree| &tree.statement)).into_iter();
    let seal = |(opened, tree): (Result<_, _>, _)| {
        opened.and_then(|(witness, root)| seal(data_key, tree, witness, root))
    };
    witnesses.zip(all).map(seal).collect()
}

/// The size in bytes of a circuit's longest input. All inputs are padded to it, because the length
/// of a sealed input must not reveal the depth of the tree or the position of the leaf.
const fn padded_input_len(circuit: &CircuitSpec) -> usize {
    // The leaf and its siblings. The index, the lengths and the frame take less than 64 bytes.
    32 * (circuit.depth as usize + 1) + 64
}

fn seal(
    data_key: &DataKey,
    tree: &MerkleSubmission,
    witness: MerkleWitness,
    root: Bytes32,
) -> Result<Reduced, TaskError> {
    let input = CircuitInput::MerklePoseidon(witness);
    let spec = input
        .smallest_circuit()
        .ok_or_else(|| invalid("path", "is longer than the deepest circuit of this version"))?;
    // `input.public_inputs()` would hash the path again, and hashing is most of a submission's
    // cost.
    let circuit = CircuitId::new(spec.name).map_err(internal)?;
    let encoded = Zeroizing::new(zkpnet_base::codec::encode(&input).map_err(internal)?);
    let sealed = data_key.seal_input(tree.task, &encoded, padded_input_len(spec), &tree.options);
    Ok(Reduced { circuit, root: Digest(*root.as_bytes()), sealed_input: sealed.map_err(internal)? })
}

/// The witnesses, and the roots to which they lead.
fn witnesses<'a>(
    statements: impl Iterator<Item = &'a Statement> + Clone,
) -> Vec<Result<(MerkleWitness, Bytes32), TaskError>> {
    let trees = statements.clone().filter_map(|statement| match statement {
        Statement::MerkleLeaves { leaves, leaf_index } => Some((leaves.as_slice(), *leaf_index)),
        Statement::MerklePath { .. } | Statement::User { .. } => None,
    });
    let mut opened = MerkleWitness::open_all(&trees.collect::<Vec<_>>()).into_iter();
    let witness = |statement: &Statement| match statement {
        Statement::MerkleLeaves { .. } => match opened.next() {
            Some(opened) => opened.map_err(|error| merkle_error(&error)),
            None => Err(TaskError::Internal("a tree was not built".into())),
        },
        Statement::MerklePath { leaf, leaf_index, path, root } => path_witness(
            MerkleWitness { leaf: *leaf, index: *leaf_index, path: path.clone() },
            *root,
        ),
        Statement::User { .. } => Err(TaskError::Internal("this input has no tree".into())),
    };
    statements.map(witness).collect()
}

fn path_witness(
    witness: MerkleWitness,
    root: Bytes32,
) -> Result<(MerkleWitness, Bytes32), TaskError> {
    if witness.root().map_err(|error| merkle_error(&error))? != root {
        return Err(invalid("path", "does not lead from the leaf to the root"));
    }
    Ok((witness, root))
}

fn invalid(field: &str, reason: &str) -> TaskError {
    TaskError::Invalid { field: field.into(), reason: reason.into() }
}

fn merkle_error(error: &MerkleError) -> TaskError {
    let field = match error {
        MerkleError::IndexOutOfRange { .. } | MerkleError::IndexBeyondPath { .. } => "leaf_index",
        MerkleError::NoLeaves | MerkleError::TooManyLeaves { .. } => "leaves",
        MerkleError::PathTooLong { .. } => "path",
        MerkleError::PathElementNotCanonical { position } => {
            return invalid(&format!("path[{position}]"), "is not below the field's modulus");
        }
    };
    invalid(field, &error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn leaves(count: u8) -> Vec<Bytes32> {
        (0..count).map(|byte| Bytes32::new([byte; 32])).collect()
    }

    fn tree() -> MerkleSubmission {
        let statement = Statement::MerkleLeaves { leaves: leaves(2), leaf_index: 0 };
        MerkleSubmission {
            task: TaskId(uuid::Uuid::nil()),
            statement,
            options: TaskOptions::default(),
        }
    }

    #[test]
    fn the_root_that_is_carried_along_is_the_one_that_the_witness_leads_to() {
        let statements: Vec<_> = (0..5)
            .map(|leaf_index| Statement::MerkleLeaves { leaves: leaves(5), leaf_index })
            .collect();
        for witness in witnesses(statements.iter()) {
            let (witness, root) = witness.unwrap();
            assert_eq!(witness.root().unwrap(), root, "leaf {}", witness.index);
        }
    }

    #[test]
    fn a_tenant_is_reduced_beside_the_full_queue_of_another() {
        let pool = CpuPool::fair("reducer", 1, 4);
        let reducer = Reducer::new(pool.clone(), DataKey::from_bytes(&[7; 32]));
        let (release, blocked) = std::sync::mpsc::channel::<()>();
        let (started, has_started) = std::sync::mpsc::channel();
        let busy = pool.acting_for(QuotaOwner::Tenant(TenantId(1)));
        busy.queue(move || _ = (started.send(()), blocked.recv())).unwrap();
        has_started.recv().unwrap();
        let queue =
            |tenant, count| reducer.queue(TenantId(tenant), (0..count).map(|_| tree()).collect());
        let mut of_busy: Vec<_> = (0..4).map(|_| queue(1, 2).unwrap()).collect();
        assert!(matches!(queue(1, 1), Err(TaskError::Overloaded(_))));
        assert!(matches!(queue(2, 1).unwrap().blocking_recv().unwrap()[..], [Ok(_)]));
        let staying = of_busy.pop().unwrap();
        drop((of_busy, release));
        assert!(matches!(staying.blocking_recv().unwrap()[..], [Ok(_), Ok(_)]));
    }

    #[test]
    fn the_length_of_a_sealed_input_tells_the_circuit_alone() {
        let key = DataKey::from_bytes(&[7; 32]);
        let length = |depth: usize, index| {
            let witness = MerkleWitness {
                leaf: Bytes32::new([0xff; 32]),
                index,
                path: vec![Bytes32::ZERO; depth],
            };
            let reduced = seal(&key, &tree(), witness, Bytes32::ZERO).unwrap();
            (reduced.circuit.as_str().to_owned(), reduced.sealed_input.len())
        };
        let deepest = length(32, (1 << 32) - 1);
        for index in [0, 251, 1 << 16, 1 << 28] {
            assert_eq!(length(29, index), deepest);
        }
        assert_eq!(length(0, 0), length(4, 15));
    }

    #[test]
    fn statements_that_are_reduced_together_keep_their_places() {
        let (witness, root) = MerkleWitness::open_with_root(&leaves(3), 1).unwrap();
        let path = |root| Statement::MerklePath {
            leaf: witness.leaf,
            leaf_index: witness.index,
            path: witness.path.clone(),
            root,
        };
        let tree =
            |count, leaf_index| Statement::MerkleLeaves { leaves: leaves(count), leaf_index };
        let statements =
            [tree(4, 2), path(root), tree(0, 0), path(Bytes32::ZERO), tree(2, 0), tree(2, 2)];
        let outcomes: Vec<_> = witnesses(statements.iter()).into_iter().map(Result::ok).collect();
        let indices: Vec<_> = outcomes
            .iter()
            .map(|outcome| outcome.as_ref().map(|(w, _)| (w.index, w.path.len())))
            .collect();
        assert_eq!(indices, [Some((2, 2)), Some((1, 2)), None, None, Some((0, 1)), None]);
    }
}
