//! The messages with which workers prepare keys.

use super::proto::prepare_request::News as Said;
use super::{digest, malformed, proto, worker};
use crate::worker_text::shown;
use tonic::Status;
use zkpnet_actors::coordinator::circuits::{PreparationCall, PreparationReply, PreparationUpdate};
use zkpnet_ledger::{CircuitId, Preparation, PreparationJob, TenantName};

fn job(message: &proto::PreparationJob) -> Result<PreparationJob, Status> {
    Ok(PreparationJob {
        circuit: CircuitId::stored(&message.circuit).map_err(|_| malformed("job.circuit"))?,
        key: digest(&message.proving_key, "job.proving_key")?,
        constraints: digest(&message.constraints, "job.constraints")?,
        attempt: message.attempt,
    })
}

fn job_message(job: &PreparationJob) -> proto::PreparationJob {
    proto::PreparationJob {
        circuit: job.circuit.as_str().to_owned(),
        proving_key: job.key.0.to_vec(),
        constraints: job.constraints.0.to_vec(),
        attempt: job.attempt,
    }
}

pub(crate) fn call(request: proto::PrepareRequest) -> Result<PreparationCall, Status> {
    let update = match request.news {
        None => None,
        Some(Said::Percent(percent)) => Some(PreparationUpdate::Percent(percent.min(100) as u8)),
        Some(Said::Failure(text)) => {
            let text = &text[..text.floor_char_boundary(Preparation::CAUSE_BYTES_MAX)];
            Some(PreparationUpdate::Failed(shown(text)))
        }
        Some(Said::Piece(proto::PointsPiece { digest: name, offset, bytes })) => {
            Some(PreparationUpdate::Chunk { digest: digest(&name, "piece.digest")?, offset, bytes })
        }
    };
    Ok(PreparationCall {
        worker: worker(&request.worker)?,
        session: request.session,
        memory_bytes: request.memory_bytes,
        update: request.job.as_ref().map(job).transpose()?.zip(update),
    })
}

pub(crate) fn call_message(call: PreparationCall) -> proto::PrepareRequest {
    let PreparationCall { worker, session, memory_bytes, update } = call;
    let (job, update) = update.unzip();
    let update = update.map(|update| match update {
        PreparationUpdate::Percent(percent) => Said::Percent(percent.into()),
        PreparationUpdate::Failed(cause) => Said::Failure(cause),
        PreparationUpdate::Chunk { digest, offset, bytes } => {
            Said::Piece(proto::PointsPiece { digest: digest.0.to_vec(), offset, bytes })
        }
    });
    let worker = worker.as_str().to_owned();
    let job = job.as_ref().map(job_message);
    proto::PrepareRequest { worker, session, memory_bytes, job, news: update }
}

pub(crate) fn reply(message: &proto::PrepareReply) -> Option<PreparationReply> {
    let job = message.job.as_ref().map(job).transpose().ok()?;
    Some(PreparationReply {
        job,
        received: message.received,
        tenant: TenantName::new(&message.tenant).ok(),
    })
}

pub(crate) fn reply_message(reply: &PreparationReply) -> proto::PrepareReply {
    proto::PrepareReply {
        job: reply.job.as_ref().map(job_message),
        received: reply.received,
        tenant: reply.tenant.as_ref().map(ToString::to_string).unwrap_or_default(),
    }
}
