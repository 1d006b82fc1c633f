//! The verifier's batches: proofs that wait together are checked together, but answered separately.

use super::*;
use crate::runtime::Supervisor;
use futures_util::future::join_all;
use std::sync::LazyLock;
use std::sync::mpsc;
use zkpnet_ledger::TenantId;
use zkpnet_proof::{CircuitInput, MerkleWitness};
use zkpnet_proof::{ProvingKey, catalog};

fn request(proof: Vec<u8>, public_inputs: Vec<Bytes32>) -> CheckProof {
    let key_bytes = KEY.verifying_key().as_bytes().to_vec();
    let key = KEY.verifying_key().digest();
    CheckProof { key, key_bytes, proof, public_inputs }
}

fn honest() -> CheckProof {
    let witness = MerkleWitness::open(&[Bytes32::new([7; 32])], 0).unwrap();
    let input = CircuitInput::MerklePoseidon(witness);
    let proof = KEY.prove(&input).unwrap();
    request(proof.as_bytes().to_vec(), input.public_inputs().unwrap())
}

/// A verifier whose one thread for this party is busy until the sender is dropped, and the proofs
/// that wait for it.
async fn blocked(
    quota_owner: QuotaOwner,
) -> (VerifierHandle, Arc<Mutex<Waiting>>, mpsc::Sender<()>) {
    let pool = CpuPool::fair("verifier", 1, 64);
    let (release, held) = mpsc::channel::<()>();
    let (started, has_started) = tokio::sync::oneshot::channel();
    pool.acting_for(quota_owner).queue(move || _ = (started.send(()), held.recv())).unwrap();
    has_started.await.unwrap();
    let (supervisor, _) = Supervisor::launch();
    let verifier = Verifier::launch(&supervisor, pool).await;
    let waiting = Arc::clone(&verifier.1.waiting);
    (verifier, waiting, release)
}

#[actix_rt::test]
async fn proofs_that_wait_together_are_checked_together_and_each_gets_its_own_answer() {
    let honest = honest();
    let (verifier, waiting, release) = blocked(QuotaOwner::Node).await;
    let false_one = CheckProof { public_inputs: vec![Bytes32::ZERO], ..honest.clone() };
    let cut_short = CheckProof { proof: honest.proof[..191].to_vec(), ..honest.clone() };
    let no_points = CheckProof { proof: vec![0; 192], ..honest.clone() };
    let too_many = CheckProof { public_inputs: vec![Bytes32::ZERO; 2], ..honest.clone() };
    let requests = [
        honest.clone(),
        false_one.clone(),
        cut_short,
        honest.clone(),
        no_points,
        too_many,
        false_one,
        honest,
    ];
    let count = requests.len();
    let asked = actix_rt::spawn(join_all(requests.map(|request| {
        let verifier = verifier.clone();
        async move { verifier.check(request).await }
    })));
    while waiting.lock().0.values().map(|queue| queue.proofs.len()).sum::<usize>() < count {
        tokio::task::yield_now().await;
    }
    drop(release);
    let responses = asked.await.unwrap();
    let verdicts: Vec<Option<bool>> = responses
        .iter()
        .map(|response| response.as_ref().ok().map(|verdict| verdict.is_valid))
        .collect();
    assert_eq!(
        verdicts,
        [Some(true), Some(false), None, Some(true), None, None, Some(false), Some(true)],
        "{responses:?}"
    );
    let refused = |position: usize| match &responses[position] {
        Err(CheckError::Refused(refused)) => refused.to_string(),
        other => panic!("{other:?}"),
    };
    assert_eq!(refused(2), "a proof on bls12-381 has 192 bytes, got 191");
    assert_eq!(refused(4), "point a of the proof is invalid");
    assert_eq!(refused(5), "expected 1 public signals, got 2");
    // All proofs were checked together, so each has the same share.
    let shares: std::collections::BTreeSet<Duration> =
        responses.iter().flatten().map(|verdict| verdict.took).collect();
    assert_eq!(shares.len(), 1, "{responses:?}");
    assert!(waiting.lock().0.values().all(|queue| queue.proofs.is_empty()));
}

#[actix_rt::test]
async fn the_jobs_that_batches_leave_over_do_not_fill_the_queue() {
    let honest = honest();
    let (verifier, waiting, _release) = blocked(QuotaOwner::Node).await;
    let group = (QuotaOwner::Node, honest.key);
    // The pool's queue has room for two batches.
    for _ in 0..4 {
        for _ in 0..BATCH_MAX {
            let pending = Pending { request: honest.clone(), reply: ReplyTo::to_nobody() };
            verifier.1.queue(QuotaOwner::Node, pending);
        }
        assert_eq!(waiting.lock().take(group).map(|batch| batch.len()), Some(BATCH_MAX));
    }
    assert_eq!(waiting.lock().0[&group].jobs, BATCH_MAX);
}

#[actix_rt::test]
async fn a_tenant_with_a_full_queue_holds_up_neither_workers_nor_other_tenants() {
    let [busy, quiet] = [1, 2].map(|tenant| QuotaOwner::Tenant(TenantId(tenant)));
    let honest = honest();
    let (verifier, _, _release) = blocked(busy).await;
    for _ in 0..64 {
        verifier.1.queue(busy, Pending { request: honest.clone(), reply: ReplyTo::to_nobody() });
    }
    let full = CheckError::Job(JobError::QueueFull("verifier"));
    assert_eq!(verifier.check_for(busy, honest.clone()).await, Err(full));
    assert!(verifier.check_for(quiet, honest.clone()).await.unwrap().is_valid);
    assert!(verifier.check(honest).await.unwrap().is_valid);
}

#[test]
fn a_second_thread_joins_a_key_only_for_a_full_batch_and_no_proof_is_left_behind() {
    let group = |key: u8| (QuotaOwner::Node, Digest([key; 32]));
    let mut waiting = Waiting::default();
    for (key, number) in (0..70).map(|number| (1, number)).chain([(2, 0)]) {
        let request = CheckProof { key: group(key).1, ..request(vec![number], Vec::new()) };
        waiting.push(QuotaOwner::Node, Pending { request, reply: ReplyTo::to_nobody() });
    }
    let taken = waiting.take(group(1)).unwrap();
    assert!(taken.iter().map(|pending| pending.request.proof[0]).eq(0..32));
    assert_eq!(waiting.take(group(1)).unwrap().len(), BATCH_MAX);
    assert!(waiting.take(group(1)).is_none(), "six proofs wait for a thread that works already");
    assert!(!waiting.end(group(1)));
    assert!(waiting.end(group(1)), "the last thread must not leave them behind");
    for (key, count) in [(1, 6), (2, 1)] {
        assert_eq!(waiting.take(group(key)).unwrap().len(), count);
        assert!(!waiting.end(group(key)));
    }
    assert!(waiting.0.is_empty());
}

static KEY: LazyLock<ProvingKey> = LazyLock::new(|| {
    ProvingKey::generate(
        catalog::find("merkle-poseidon-4").unwrap(),
        &mut rand_core::UnwrapErr(getrandom::SysRng),
    )
    .unwrap()
});

#[actix_rt::test]
#[ignore = "is slow"]
async fn keys_stay_prepared_while_all_circuits_take_turns() {
    let (verifier, ..) = blocked(QuotaOwner::Node).await;
    let honest = honest();
    let of = |circuit: usize| {
        let key = Digest(std::array::from_fn(|position| circuit.to_le_bytes()[position % 4]));
        CheckProof { key, ..honest.clone() }
    };
    for circuit in 0..Policy::USER_CIRCUITS_MAX {
        assert!(verifier.check(of(circuit)).await.unwrap().is_valid);
    }
    let without_key = CheckProof { key_bytes: Vec::new(), ..of(0) };
    assert!(verifier.check(without_key).await.unwrap().is_valid);
}
