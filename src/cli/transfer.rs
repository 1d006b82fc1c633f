//! Sends large files to the service in pieces, and fetches them.

use super::client::{CallError, Client};
use super::waiting::Waiting;
use super::{Failure, mebibytes, member};
use crate::proof::files::DOWNLOAD_BYTES_MAX;
use anyhow::anyhow;
use bytes::Bytes;
use hyper::Method;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// The bytes of a file in one request. Services accept bodies of 10 MiB by default.
const PIECE_BYTES: u64 = 4 << 20;
/// How long a request is repeated while the service is busy with the circuit.
pub(super) const PATIENCE: Duration = Duration::from_secs(3600);
pub(super) const PAUSE: Duration = Duration::from_secs(1);

/// Repeats a request while the service is busy with it.
pub(super) fn repeated(call: impl Fn() -> Result<Value, CallError>) -> Result<Value, CallError> {
    let began = Instant::now();
    loop {
        match call() {
            Err(CallError::Problem { status: 503, .. } | CallError::NoAnswer { .. })
                if began.elapsed() < PATIENCE =>
            {
                sleep(PAUSE);
            }
            answer => return answer,
        }
    }
}

/// Uploads a file in pieces, and returns its digest. Pieces that the service has are not sent
/// again.
pub(super) fn upload(client: &Client, path: &Path) -> Result<String, Failure> {
    let usage = |error: std::io::Error| {
        Failure::Usage(
            anyhow::Error::from(error).context(format!("cannot read {}", path.display())),
        )
    };
    let mut file = File::open(path).map_err(usage)?;
    let waiting = Waiting::new(&format!("reading {}", path.display()));
    let mut hash = Sha256::new();
    let total = std::io::copy(&mut file, &mut HashWriter(&mut hash)).map_err(usage)?;
    let digest = hex::encode(hash.finalize());
    if total == 0 {
        return Err(Failure::Usage(anyhow!("{} is empty", path.display())));
    }
    let url = format!("/api/v1/uploads/{digest}");
    // Also an unreachable service is reported at once here, and not after an hour.
    let mut state = client.get(&url, Duration::ZERO)?;
    loop {
        let received = state.get("received").and_then(Value::as_u64).unwrap_or(0).min(total);
        if member(&state, "complete") == "true" {
            return Ok(digest);
        }
        // The service has all bytes, but not on a majority of the coordinators: send the last
        // again.
        let first = received.min(total - 1);
        let length = PIECE_BYTES.min(total - first);
        let mut piece = vec![0; length as usize];
        file.seek(SeekFrom::Start(first)).map_err(usage)?;
        file.read_exact(&mut piece).map_err(usage)?;
        let [sent, of] = [first, total].map(mebibytes);
        waiting.say(format!("sending {}: {sent} of {of}", path.display()));
        let range = format!("bytes {first}-{}/{total}", first + length - 1);
        let headers =
            [("content-type", "application/octet-stream"), ("content-range", range.as_str())];
        let piece = Bytes::from(piece);
        state = match client.send(Method::PUT, &url, &headers, piece) {
            Err(CallError::Problem { status: 503, .. } | CallError::NoAnswer { .. }) => {
                sleep(PAUSE);
                repeated(|| client.get(&url, Duration::ZERO))?
            }
            answer => answer?,
        };
    }
}

/// Adds a circuit whose two files are in memory, and fit into one request each.
pub(crate) fn add_small_circuit(
    client: &Client,
    name: &str,
    wasm: &'static [u8],
    zkey: &'static [u8],
) -> anyhow::Result<()> {
    let mut body = json!({"name": name});
    for (field, content) in [("wasm", wasm), ("zkey", zkey)] {
        let digest = hex::encode(Sha256::digest(content));
        let headers = [("content-type", "application/octet-stream")];
        let url = format!("/api/v1/uploads/{digest}");
        client.send(Method::PUT, &url, &headers, Bytes::from_static(content))?;
        body[field] = digest.into();
    }
    repeated(|| client.post("/api/v1/circuits", &[], &body))?;
    Ok(())
}

struct HashWriter<'a>(&'a mut Sha256);

impl std::io::Write for HashWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.update(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Downloads a file in pieces.
pub(super) fn download(client: &Client, url: &str, path: &Path) -> Result<(), Failure> {
    let usage = |error: std::io::Error| {
        Failure::Usage(
            anyhow::Error::from(error).context(format!("cannot write {}", path.display())),
        )
    };
    let read = |offset: u64| client.download(&format!("{url}?offset={offset}"), PATIENCE);
    // The first piece comes before the file is created, because there may be none.
    let mut piece = read(0)?;
    let mut file = File::create(path).map_err(usage)?;
    let waiting = Waiting::new(&format!("writing {}", path.display()));
    let mut offset = 0;
    loop {
        let length = std::io::copy(&mut piece, &mut file).map_err(usage)?;
        offset += length;
        waiting.say(format!("writing {}: {}", path.display(), mebibytes(offset)));
        if length < DOWNLOAD_BYTES_MAX as u64 {
            return Ok(());
        }
        piece = read(offset)?;
    }
}
