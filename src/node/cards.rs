//! The GPUs of a node that proves, and what its log and its metrics say about them.

use super::NodeError;
use std::sync::Arc;
use zkpnet_base::telemetry::table;
use zkpnet_config::Config;
use zkpnet_gpu::backend::Tuning;
use zkpnet_gpu::cards::{Card, Cards, Event};
use zkpnet_gpu::device::DeviceError;
use zkpnet_gpu::driver::Cuda;

/// # Errors
/// If the setting demands a card that is not there.
pub(super) fn cards(config: &Config) -> Result<Arc<Cards>, NodeError> {
    let choice = config.prover.device;
    let cards = Cards::new(choice, Box::new(Cuda), Tuning::default(), Box::new(report));
    cards.expect_many_proofs().map_err(|source| NodeError::Cards { choice, source })?;
    cards.opened().iter().for_each(export);
    Ok(cards)
}

fn export(card: &Card) {
    let index = card.index.to_string();
    table::PROVER_GPU_PROOFS.counter(&[&index]).increment(0);
    table::PROVER_GPU_UP.gauge(&[&index]).set(f64::from(card.health().fault.is_none()));
    table::PROVER_GPU_BYTES.gauge(&[&index]).set(card.used_bytes() as f64);
}

fn report(event: &Event<'_>) {
    let count_fault = |card: &Card, error: &DeviceError| {
        table::PROVER_GPU_FAULTS.counter(&[&card.index.to_string(), error.cause()]).increment(1);
        export(card);
        tracing::warn!("{event}");
    };
    match event {
        Event::Proved { card, is_first } => {
            table::PROVER_GPU_PROOFS.counter(&[&card.index.to_string()]).increment(1);
            export(card);
            if *is_first {
                tracing::info!("{event}");
            }
        }
        Event::NoSpace(card) => count_fault(card, &DeviceError::OutOfMemory),
        Event::Fault(card, error) => count_fault(card, error),
        Event::Unusable(_) => tracing::warn!("{event}"),
    }
}
