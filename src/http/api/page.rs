//! Ends a page of a list at a size in bytes. A number of items is no limit, because one task or
//! circuit can have thousands of signals.

use serde::Serialize;

/// For the list of tasks, whose clients all expect pages.
pub(super) const SHORT_BYTES: usize = 4 << 20;
/// For lists that clients often take for complete. It is just below the 16 MiB that a gateway
/// accepts.
pub(super) const LONG_BYTES: usize = (16 << 20) - (64 << 10);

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
        for (place, item) in items {
            let bytes = serde_json::to_vec(&item).map_or(0, |json| json.len()) + ",".len();
            if bytes > self.bytes_left && !self.items.is_empty() {
                return Some(place);
            }
            self.bytes_left = self.bytes_left.saturating_sub(bytes);
            self.items.push(item);
        }
        None
    }
}
