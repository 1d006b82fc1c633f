//! What handlers read from a request: the JSON body, the query, times, its id and its client.

mod body;
pub(crate) mod days;
pub(crate) mod forwarded;
mod id;
mod json;
mod query;
mod quota_owner;
#[cfg(test)]
mod tests;
mod times;
mod zstd;

pub use body::{Received, next_chunk, receive, streamed_bytes};
pub(super) use body::{
    check_content_type, content_length, is_binary, offload, offload_within, read_body,
    read_compressed_body, read_empty_body, read_json,
};
pub(super) use id::context_of;
pub use id::{RequestId, TRACEPARENT, span_of};
pub(super) use json::{parse, parse_verbatim, parse_with_signals, text_of};
pub(super) use query::Query;
pub(super) use quota_owner::{Slots, note_response, quota_owner_of, take_slots};
pub(super) use times::{parse_rfc3339, rfc3339};
pub(super) use zkpnet_api::fields::{
    Fields, FromFields, FromJson, array, bytes32_array, in_range, member_path, text, wrong_kind,
};
pub(super) use zkpnet_api::json::{Json, RawJson};
