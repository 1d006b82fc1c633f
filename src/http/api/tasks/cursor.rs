//! The position where the next page of a list begins, as opaque text.
//!
//! A cursor holds a version, the position, and a checksum over the position and the list's filters,
//! in base64url. The checksum is not secret. It detects cursors that were cut, mistyped or used
//! with other filters, because these would silently return a wrong page. The cursor does not decide
//! whose tasks are listed, so a forged one gains nothing.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use zkpnet_actors::coordinator::tasks::ListPosition;
use zkpnet_ledger::TaskFilter;

const VERSION: u8 = 2;
const CHECK_BYTES: usize = 8;
const POSITION_BYTES: usize = 8 + 8;
const CURSOR_BYTES: usize = 1 + POSITION_BYTES + CHECK_BYTES;

/// The text is not a cursor of a list with these filters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("is not a cursor of a list with these filters; begin again without one")]
pub(crate) struct CursorError;

/// Encodes the cursor of the page that begins below `before`.
pub(crate) fn encode(before: ListPosition, filter: &TaskFilter) -> String {
    let position = position_bytes(before);
    let mut bytes = Vec::with_capacity(CURSOR_BYTES);
    bytes.push(VERSION);
    bytes.extend_from_slice(&position);
    bytes.extend_from_slice(&check(position, filter));
    URL_SAFE_NO_PAD.encode(bytes)
}

/// The epoch and the sequence number. Epoch 0 stands for this cluster's own tasks, because the
/// archive counts from 1.
fn position_bytes(position: ListPosition) -> [u8; POSITION_BYTES] {
    let mut bytes = [0; POSITION_BYTES];
    let (epoch, sequence) = bytes.split_at_mut(8);
    epoch.copy_from_slice(&position.epoch.unwrap_or(0).to_be_bytes());
    sequence.copy_from_slice(&position.sequence.unwrap_or(u64::MAX).to_be_bytes());
    bytes
}

pub(crate) fn decode(text: &str, filter: &TaskFilter) -> Result<ListPosition, CursorError> {
    let bytes = URL_SAFE_NO_PAD.decode(text).map_err(|_| CursorError)?;
    let bytes: [u8; CURSOR_BYTES] = bytes.try_into().map_err(|_| CursorError)?;
    let [version, rest @ ..] = bytes;
    let (position, found) = rest.split_at(POSITION_BYTES);
    let position: [u8; POSITION_BYTES] = position.try_into().map_err(|_| CursorError)?;
    if version != VERSION || found != check(position, filter) {
        return Err(CursorError);
    }
    let (epoch, sequence) = position.split_at(8);
    let epoch = i64::from_be_bytes(epoch.try_into().map_err(|_| CursorError)?);
    let sequence = u64::from_be_bytes(sequence.try_into().map_err(|_| CursorError)?);
    Ok(ListPosition { epoch: Some(epoch).filter(|epoch| *epoch != 0), sequence: Some(sequence) })
}

fn check(position: [u8; POSITION_BYTES], filter: &TaskFilter) -> [u8; CHECK_BYTES] {
    let mut hash = blake3::Hasher::new_derive_key("zkpnet task list cursor 2");
    hash.update(&position);
    let status = filter.status.map_or("", |status| status.as_str());
    let circuit = filter.circuit.as_ref().map_or("", |circuit| circuit.as_str());
    // Names and labels contain no line breaks, so the parts are always separate.
    hash.update(format!("{status}\n{circuit}\n{:?}", filter.since.map(|since| since.0)).as_bytes());
    if let Some(until) = filter.until {
        hash.update(format!("\nuntil {}", until.0).as_bytes());
    }
    for (name, value) in filter.labels.iter() {
        hash.update(format!("\n{name}={value}").as_bytes());
    }
    let mut check = [0; CHECK_BYTES];
    check.copy_from_slice(&hash.finalize().as_bytes()[..CHECK_BYTES]);
    check
}

#[cfg(test)]
mod tests;
