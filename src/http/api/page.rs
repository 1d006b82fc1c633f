//! Ends a page of a list at a size in bytes. A number of items is no limit, because one task or
//! circuit can have thousands of signals.

use actix_web::HttpRequest;
use actix_web::http::header::ACCEPT;
use serde::Serialize;

/// A quarter of what a gateway accepts.
pub(super) const PAGE_BYTES: usize = 4 << 20;

/// The size of a page for lists that are complete unless the client asks for pages. It asks with a
/// header, because a server refuses a query that it does not know.
pub(super) fn requested_bytes(request: &HttpRequest) -> usize {
    let mut accepted = request.headers().get_all(ACCEPT).filter_map(|value| value.to_str().ok());
    if accepted.any(|value| value.contains("pages=true")) { PAGE_BYTES } else { usize::MAX }
}

pub(super) struct Page<T> {
    pub(super) items: Vec<T>,
    bytes_left: usize,
}

impl<T: Serialize> Page<T> {
    pub(super) const fn new(bytes_max: usize) -> Self {
        Self { items: Vec::new(), bytes_left: bytes_max }
    }

    /// Takes items while their JSON fits, and returns the place of the first that does not. An
    /// empty page takes an item of any size, so that a list always advances.
    pub(super) fn fill<P>(&mut self, items: impl IntoIterator<Item = (P, T)>) -> Option<P> {
        for (position, item) in items {
            let bytes = serde_json::to_vec(&item).map_or(0, |json| json.len()) + ",".len();
            if bytes > self.bytes_left && !self.items.is_empty() {
                return Some(position);
            }
            self.bytes_left = self.bytes_left.saturating_sub(bytes);
            self.items.push(item);
        }
        None
    }
}
