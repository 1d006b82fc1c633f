//! What the test suites share: waiting, ports, processes, clusters, an HTTP client and servers.
//!
//! This crate knows the service only as a program and by its API. So it is compiled once for all
//! suites, and a change of the service does not compile it again.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod bounded;
pub mod files;
pub mod graphs;
pub mod http;
mod key_pair;
pub mod lab;
pub mod postgres;
pub mod process;
pub mod programs;
pub mod s3;
pub mod system;
mod zeros;

pub use bounded::{Bounded, finish};
pub use http::{Client, Response};
pub use key_pair::write_key_pair;
pub use process::{DevNode, Process, said, said_with, succeeded, without_settings, zkpnet};
pub use zeros::Zeros;

use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::ops::Range;
use std::sync::Mutex;
use std::time::{Duration, Instant};
// These are here only for their features. Cargo.toml says why.
use {byteorder as _, digest as _, lazy_static as _, rustc_hash as _};

/// The longest wait of any test, unless it sets its own limit. A test that reaches it has failed.
pub const LIMIT: Duration = Duration::from_secs(180);

/// The second value in `scripts/test.sh --long`, and otherwise the first.
pub fn usual_or_long<T>(usual: T, long: T) -> T {
    if std::env::var_os("ZKPNET_LONG").is_some() { long } else { usual }
}

/// Making and loading the Merkle key takes a second of CPU time. With this setting, only the nodes
/// that get a Merkle task do that.
pub const NO_PRELOAD: (&str, &str) = ("ZKPNET_PROVER__PRELOAD", "");

/// Lets a cluster make the keys of built-in circuits. The programs of earlier releases ignore this
/// spelling, and would refuse `ZKPNET_…`.
pub const BUILT_IN_DEV_KEYS: (&str, &str) = ("COORDINATOR_KEYS_BUILT_IN_DEV_KEYS", "true");

/// Polls until `probe` finds something, for [`LIMIT`] at most.
pub fn poll_until<T>(what: &str, probe: impl FnMut() -> Option<T>) -> T {
    poll_for(LIMIT, what, probe)
}

/// Polls until `probe` finds something, for `limit` at most.
pub fn poll_for<T>(limit: Duration, what: &str, probe: impl FnMut() -> Option<T>) -> T {
    let found = poll_maybe(limit, probe);
    found.unwrap_or_else(|| panic!("waited in vain for {limit:?}: {what}"))
}

/// Polls until `probe` finds something. Returns `None` after `limit`.
pub fn poll_maybe<T>(limit: Duration, probe: impl FnMut() -> Option<T>) -> Option<T> {
    poll(limit, Duration::from_millis(20), probe)
}

/// Like [`poll_until`], with a longer pause for probes that are themselves expensive.
pub fn poll_every<T>(pause: Duration, what: &str, probe: impl FnMut() -> Option<T>) -> T {
    let found = poll(LIMIT, pause, probe);
    found.unwrap_or_else(|| panic!("waited in vain for {LIMIT:?}: {what}"))
}

fn poll<T>(limit: Duration, pause: Duration, mut probe: impl FnMut() -> Option<T>) -> Option<T> {
    const BACKOFF_MAX: Duration = Duration::from_millis(200);
    let began = Instant::now();
    loop {
        let probed = Instant::now();
        let found = probe();
        if found.is_some() || began.elapsed() >= limit {
            return found;
        }
        // A probe that runs a command or renders a page would keep a core busy during a long wait.
        // Cheap probes and short waits do not back off, so they still see brief states.
        let backoff = (10 * probed.elapsed()).min(began.elapsed() / 8).min(BACKOFF_MAX);
        std::thread::sleep(pause.max(backoff));
    }
}

/// Ports that the system does not assign by itself. Linux assigns ports from 32768 on to
/// connections, and to listeners that name no port. So another process could take such a port
/// before the server binds it.
const PORTS: Range<u16> = 10_000..32_000;

/// How many ports a process reserves at once.
const BLOCK: usize = 50;

/// A port for a server that must be given a port. Nothing listens on it, and no other test gets it
/// while this process lives.
pub fn free_port() -> u16 {
    static RESERVED: Mutex<Range<u16>> = Mutex::new(0..0);
    let mut reserved = RESERVED.lock().unwrap();
    // Only on Linux does a listener on one address keep a port from a listener on all addresses.
    let host = if cfg!(target_os = "linux") { Ipv4Addr::UNSPECIFIED } else { Ipv4Addr::LOCALHOST };
    loop {
        let is_free = |port: &u16| TcpListener::bind((host, *port)).is_ok();
        match reserved.find(is_free) {
            Some(port) => return port,
            None => *reserved = reserve_block(),
        }
    }
}

/// The UDP port at a block's beginning is its lock, which the system releases with the process.
fn reserve_block() -> Range<u16> {
    // The connections of an earlier process may linger, so each one begins elsewhere.
    let blocks = PORTS.step_by(BLOCK);
    let count = blocks.len();
    let skipped = std::process::id() as usize % blocks.len();
    let lock = |first| Some((first, UdpSocket::bind((Ipv4Addr::LOCALHOST, first)).ok()?));
    let (first, lock) = blocks.cycle().skip(skipped).take(count).find_map(lock).expect("no ports");
    std::mem::forget(lock);
    first..first + BLOCK as u16
}

/// Where `part` begins in `bytes`. The suites are not optimised, so a loop of their own would take
/// seconds for a database or the memory of a process.
pub fn positions_of(part: &[u8], bytes: &[u8]) -> Vec<usize> {
    memchr::memmem::find_iter(bytes, part).collect()
}

/// Whether `part` occurs in `bytes`.
pub fn occurs_in(part: &[u8], bytes: &[u8]) -> bool {
    !positions_of(part, bytes).is_empty()
}

/// The value of the first metric on a `/metrics` page whose line starts with `series`.
pub fn metric(page: &str, series: &str) -> u64 {
    let line = page.lines().find(|line| line.starts_with(series));
    let line = line.unwrap_or_else(|| panic!("no {series} in\n{page}"));
    line.rsplit(' ').next().unwrap().parse::<f64>().unwrap() as u64
}

/// A temporary folder whose name has a space, and letters that no single code page of Windows has.
pub fn folder_with_awkward_name() -> tempfile::TempDir {
    tempfile::TempDir::with_prefix("Zoë Ж ").unwrap()
}

/// The root of the source tree.
pub fn repository() -> &'static std::path::Path {
    std::path::Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap()
}

/// The `sh` blocks between this heading of a page and the next heading, with each command on one
/// line.
pub fn manual_blocks(page: &str, heading: &str) -> Vec<String> {
    let path = repository().join("docs").join(page);
    let text = std::fs::read_to_string(path).unwrap();
    let section = text.split_once(&format!("\n{heading}\n"));
    let section = section.unwrap_or_else(|| panic!("{page} has no section {heading}")).1;
    let section = section.split("\n##").next().unwrap().replace("\\\n", "");
    let blocks = section.split("```sh\n").skip(1);
    blocks.map(|rest| rest.split_once("```").unwrap().0.trim_end().to_owned()).collect()
}

/// All blocks of a recovery. Write `let [a, b] = manual_steps("PAGE", "HEADING")`, which
/// `tests/default/operations/manual.rs` looks for.
pub fn manual_steps<const N: usize>(page: &str, heading: &str) -> [String; N] {
    let steps = manual_blocks(page, heading).try_into();
    steps.unwrap_or_else(|steps| panic!("{heading} in {page} has other steps: {steps:#?}"))
}
