//! The messages in which a worker gets the witness that the leader has computed. The values travel
//! as they are in memory, so the length of a message says nothing about them.

use super::{lease, lease_message, proto, worker};
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _};
use std::fmt;
use std::sync::Arc;
use tonic::Status;
use zkpnet_actors::coordinator::worker_registry::{FetchWitness, LeadersWitness};
use zkpnet_proof::circuit::Witness;

/// The values in one message. So many stay in the processor's cache while they are copied.
const CHUNK_VALUES: usize = 4096;
/// More than any leader computes. It bounds the memory that a message can make a worker take.
const WIRES_MAX: usize = 1 << 21;

impl fmt::Debug for proto::WitnessPiece {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WitnessPiece([redacted])")
    }
}

pub(crate) fn request(message: &proto::FetchWitnessRequest) -> Result<FetchWitness, Status> {
    let (task, attempt) = lease(message.lease.as_ref())?;
    Ok(FetchWitness { worker: worker(&message.worker)?, session: message.session, task, attempt })
}

pub(crate) fn request_message(request: &FetchWitness) -> proto::FetchWitnessRequest {
    proto::FetchWitnessRequest {
        worker: request.worker.as_str().to_owned(),
        session: request.session,
        lease: Some(lease_message(request.task, request.attempt)),
    }
}

/// Lends a witness to messages. It is wiped when the last of them is dropped.
struct Values(Arc<Witness>);

impl AsRef<[u8]> for Values {
    fn as_ref(&self) -> &[u8] {
        self.0.values().as_flattened()
    }
}

fn whole(witness: &Arc<Witness>) -> proto::WitnessPiece {
    proto::WitnessPiece {
        curve: witness.curve().as_str().to_owned(),
        wires: witness.values().len() as u32,
        values: Bytes::from_owner(Values(Arc::clone(witness))),
    }
}

pub(crate) fn chunks(witness: &Arc<Witness>) -> impl Iterator<Item = proto::WitnessPiece> + use<> {
    let mut rest = whole(witness);
    std::iter::from_fn(move || {
        let values = rest.values.split_to(rest.values.len().min(32 * CHUNK_VALUES));
        (!values.is_empty()).then(|| proto::WitnessPiece { values, ..rest.clone() })
    })
}

/// Adds a piece to the values before it. `None` if it is malformed.
fn append(values: &mut Vec<[u8; 32]>, chunk: &proto::WitnessPiece) -> Option<()> {
    let (new, []) = chunk.values.as_chunks() else { return None };
    let wires = Some(chunk.wires as usize).filter(|wires| *wires <= WIRES_MAX)?;
    let lacking = wires.checked_sub(values.len()).filter(|lacking| new.len() <= *lacking)?;
    values.reserve_exact(lacking);
    values.extend_from_slice(new);
    Some(())
}

fn finish(values: Vec<[u8; 32]>, last: &proto::WitnessPiece) -> Option<Arc<Witness>> {
    let witness = Witness::new(last.curve.parse().ok()?, values).ok()?;
    (witness.values().len() == last.wires as usize).then(|| Arc::new(witness))
}

/// `None` if the stream fails, ends early, or has no witness.
pub(crate) async fn collect(
    mut chunks: impl Stream<Item = Result<proto::WitnessPiece, Status>> + Unpin,
) -> Option<Arc<Witness>> {
    let mut values = Vec::new();
    let mut last = None;
    while let Some(chunk) = chunks.next().await {
        append(&mut values, last.insert(chunk.ok()?))?;
    }
    finish(values, &last?)
}

pub(super) fn offer_message(offer: &LeadersWitness) -> proto::assignment::Witness {
    match offer {
        LeadersWitness::Attached(witness) => proto::assignment::Witness::Attached(whole(witness)),
        LeadersWitness::OnRequest => proto::assignment::Witness::CanFetchWitness(true),
    }
}

/// A malformed witness is ignored, because the worker can compute it.
pub(super) fn offer(message: proto::assignment::Witness) -> Option<LeadersWitness> {
    match message {
        proto::assignment::Witness::Attached(chunk) => {
            let mut values = Vec::new();
            append(&mut values, &chunk)?;
            finish(values, &chunk).map(LeadersWitness::Attached)
        }
        proto::assignment::Witness::CanFetchWitness(can) => {
            can.then_some(LeadersWitness::OnRequest)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::{FutureExt as _, stream};

    fn witness(wires: u32) -> Arc<Witness> {
        let value = |number: u32| {
            let mut value = [0; 32];
            value[..4].copy_from_slice(&number.to_le_bytes());
            value
        };
        let values = (1..=wires).map(value).collect();
        Arc::new(Witness::new("bls12-381".parse().unwrap(), values).unwrap())
    }

    fn collected(chunks: &[proto::WitnessPiece]) -> Option<Arc<Witness>> {
        collect(stream::iter(chunks.iter().cloned().map(Ok))).now_or_never().unwrap()
    }

    #[test]
    fn a_witness_arrives_whole_or_not_at_all() {
        let sent = witness(2 * CHUNK_VALUES as u32 + 1);
        let all: Vec<_> = chunks(&sent).collect();
        assert_eq!((all.len(), collected(&all)), (3, Some(sent)));
        assert_eq!(collected(&all[..2]), None);
        type Spoil = fn(&mut proto::WitnessPiece);
        let spoilt: [Spoil; 5] = [
            |chunk| chunk.curve.clear(),
            |chunk| chunk.wires = u32::MAX,
            |chunk| chunk.wires -= 1,
            |chunk| chunk.values.truncate(33),
            |chunk| chunk.values = vec![0xff; 64].into(),
        ];
        for spoil in spoilt {
            let mut chunk = whole(&witness(2));
            spoil(&mut chunk);
            assert!(offer(proto::assignment::Witness::Attached(chunk.clone())).is_none());
            assert_eq!(collected(&[chunk]), None);
        }
    }

    #[test]
    fn no_print_of_a_piece_shows_its_values() {
        assert_eq!(format!("{:?}", whole(&witness(2))), "WitnessPiece([redacted])");
    }
}
