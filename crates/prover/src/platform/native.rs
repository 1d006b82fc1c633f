//! The targets that have an operating system.

use std::time::{Duration, Instant, SystemTime};

pub(crate) use zkpnet_allocator::make_way_for;
use zkpnet_witness::CodeCache;

pub(crate) fn unix_time() -> Duration {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default()
}

pub(crate) fn stopwatch() -> impl Fn() -> Duration + Sync {
    let began = Instant::now();
    move || began.elapsed()
}

pub(crate) fn user_cache() -> Option<CodeCache> {
    let mut random = [0; 32];
    getrandom::fill(&mut random).ok()?;
    CodeCache::for_user(random)
}
