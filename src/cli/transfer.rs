//! Sends large files to the service in pieces, waits for their check, and fetches them.

use super::client::{CallError, Client, EXCHANGE_TIMEOUT, decode};
use super::leader::leader_of_follower;
use super::{Failure, print_note, printable, size_text};
use anyhow::anyhow;
use bytes::Bytes;
use hyper::Method;
use sha2::{Digest as _, Sha256};
use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};
use zkpnet_api::{AddCircuitRequest, UploadResponse};
use zkpnet_offline::draft::{Draft, Readers};
use zkpnet_offline::output_file::check_destinations;
use zkpnet_offline::waiting::Waiting;
use zkpnet_proof::circom::is_graph;
use zkpnet_store::DOWNLOAD_BYTES_MAX;

/// The bytes of a file in one request. Services accept bodies of 10 MiB by default.
const CHUNK_BYTES: u64 = 4 << 20;
/// A smaller file is read faster than the service can be asked about it.
const ASKED_BYTES_MIN: u64 = 64 << 20;
/// How long a request is repeated while the service is busy with the circuit.
pub(super) const RETRY_LIMIT: Duration = Duration::from_secs(3600);
pub(super) const PAUSE: Duration = Duration::from_secs(1);
/// The query with which a request for a check gets its progress soon.
pub(super) const WITH_PROGRESS: &str = "?wait=2s";
/// The time between two notes about progress, if there is no terminal.
const NOTE_EVERY: Duration = Duration::from_secs(10);
/// How often an upload continues at another byte than expected, as after a change of the leader.
const GAPS_MAX: usize = 8;

/// Shows progress: in one line on a terminal, and as occasional notes in a log.
pub(super) struct Progress {
    line: Waiting,
    next_note: Instant,
}

impl Progress {
    /// A log gets no note within the time `quiet`.
    pub(super) fn new(text: &str, quiet: Duration) -> Self {
        Self { line: Waiting::new(text), next_note: Instant::now() + quiet }
    }

    pub(super) fn say(&mut self, text: String) {
        if !self.line.is_shown() && Instant::now() >= self.next_note {
            print_note(&text);
            self.next_note = Instant::now() + NOTE_EVERY;
        }
        self.line.say(text);
    }

    /// Shows what the service is busy with, and waits until the request is due again.
    pub(super) fn pause_after(&mut self, error: &CallError) {
        match error {
            // The service has waited already.
            CallError::Problem { detail, .. } if is_still_checking(error) => {
                self.say(printable(detail));
                sleep(PAUSE / 10);
            }
            _ => {
                self.say(format!("trying again: {error}"));
                sleep(PAUSE);
            }
        }
    }
}

pub(super) fn is_still_checking(error: &CallError) -> bool {
    error.has_code("still_checking")
}

/// Whether the same request may succeed soon. A full disk needs an operator.
fn is_transient(error: &CallError) -> bool {
    match error {
        CallError::Problem { status, code, .. } => {
            matches!(status, 408 | 503) && code != "storage_low"
        }
        CallError::NoResponse { .. } => true,
        CallError::Unexpected { .. } => false,
    }
}

/// As [`is_transient`], for a request that only the leader takes. A former leader keeps refusing.
fn is_transient_at(leader: &Client, error: &CallError) -> bool {
    is_transient(error) && !(error.has_code("no_leader") && leader_of_follower(leader).is_some())
}

/// Repeats a request while the service is busy with it. A running check has no time limit.
pub(super) fn retry<T>(
    progress: &mut Progress,
    call: impl Fn() -> Result<T, CallError>,
) -> Result<T, CallError> {
    retry_if(&is_transient, progress, call)
}

/// As [`retry`], but fails with `no_leader` once this coordinator knows of another leader.
pub(super) fn retry_while_leading<T>(
    leader: &Client,
    progress: &mut Progress,
    call: impl Fn() -> Result<T, CallError>,
) -> Result<T, CallError> {
    retry_if(&|error| is_transient_at(leader, error), progress, call)
}

fn retry_if<T>(
    is_transient: &dyn Fn(&CallError) -> bool,
    progress: &mut Progress,
    call: impl Fn() -> Result<T, CallError>,
) -> Result<T, CallError> {
    let mut began = Instant::now();
    loop {
        match call() {
            Err(error) if is_transient(&error) && began.elapsed() < RETRY_LIMIT => {
                if is_still_checking(&error) {
                    began = Instant::now();
                }
                progress.pause_after(&error);
            }
            response => return response,
        }
    }
}

/// Asks the service whether it takes a file of this size, before gigabytes are read in vain.
pub(super) fn check_size(client: &Client, kind: &str, path: &Path) -> Result<(), Failure> {
    // A file that cannot be read fails its upload.
    let bytes = path.metadata().map_or(0, |about| about.len());
    if bytes <= ASKED_BYTES_MIN {
        return Ok(());
    }
    let url = format!("/api/v1/uploads/{:064}?bytes={bytes}&kind={kind}", 0);
    match client.get_within(&url, EXCHANGE_TIMEOUT) {
        Err(CallError::Problem { status: 400, detail, .. }) => {
            let reason = detail.split_once(": ").map_or(&*detail, |(_, reason)| reason);
            Err(Failure::Usage(anyhow!("{} {}", path.display(), printable(reason))))
        }
        asked => Ok(asked.map(drop)?),
    }
}

/// Uploads a file in pieces, and returns its digest. Pieces that the service has are not sent
/// again.
pub(super) fn upload(client: &Client, path: &Path) -> Result<String, Failure> {
    check_size(client, "", path)?;
    let usage = |error| file_failure("read", path, error);
    let mut file = File::open(path).map_err(usage)?;
    let mut progress = Progress::new(&format!("reading {}", path.display()), NOTE_EVERY);
    let modified = || path.metadata().and_then(|metadata| metadata.modified()).ok();
    let mut hash = Sha256::new();
    let hashed_version = modified();
    let total = std::io::copy(&mut file, &mut HashWriter(&mut hash)).map_err(usage)?;
    let digest = hex::encode(hash.finalize());
    if total == 0 {
        return Err(Failure::Usage(anyhow!("{} is empty", path.display())));
    }
    let url = format!("/api/v1/uploads/{digest}");
    // Also an unreachable service is reported at once here, and not after an hour.
    let mut state = client.read::<UploadResponse>(&url, EXCHANGE_TIMEOUT)?;
    let mut advanced = Instant::now();
    let mut gaps = 0;
    let mut discards = 0;
    while !state.complete {
        // The service has all bytes, but not on a majority of the coordinators: send the last
        // again.
        let first = state.received.min(total - 1);
        let length = CHUNK_BYTES.min(total - first);
        let mut chunk = vec![0; length as usize];
        file.seek(SeekFrom::Start(first)).map_err(usage)?;
        file.read_exact(&mut chunk).map_err(usage)?;
        let [sent, of] = [first, total].map(size_text);
        let percent = first * 100 / total;
        progress.say(format!("sending {}: {percent} %, {sent} of {of}", path.display()));
        let range = format!("bytes {first}-{}/{total}", first + length - 1);
        let headers =
            [("content-type", "application/octet-stream"), ("content-range", range.as_str())];
        let mut error = match client.send(Method::PUT, &url, &headers, Bytes::from(chunk)) {
            Ok(response) => {
                (state, advanced) = (decode(&response)?, Instant::now());
                continue;
            }
            Err(error) => error,
        };
        let ask = || client.read::<UploadResponse>(&url, EXCHANGE_TIMEOUT);
        if is_transient_at(client, &error) && advanced.elapsed() < RETRY_LIMIT {
            progress.pause_after(&error);
            state = retry_while_leading(client, &mut progress, ask)?;
            continue;
        }
        // A gap has no code of its own: it shows in that the service now expects another piece. A
        // file that has changed since it was hashed would only be refused again.
        let is_refused = matches!(error, CallError::Problem { status: 400, .. });
        if is_refused && gaps < GAPS_MAX && modified() == hashed_version {
            let current = retry_while_leading(client, &mut progress, ask)?;
            // A wrong digest looks the same at the last piece, so that gets only one more try.
            discards += usize::from(first + length == total && current.received == 0);
            if current.received != first && discards < 2 {
                (state, gaps) = (current, gaps + 1);
                continue;
            }
        }
        if let CallError::Problem { detail, .. } = &mut error {
            *detail = format!("cannot upload {}: {detail}", path.display());
        }
        return Err(error.into());
    }
    Ok(digest)
}

fn file_failure(operation: &str, path: &Path, error: std::io::Error) -> Failure {
    let context = format!("cannot {operation} {}", path.display());
    Failure::Usage(anyhow::Error::from(error).context(context))
}

/// Adds a circuit whose two files are in memory, and fit into one request each.
pub fn add_small_circuit(
    client: &Client,
    name: &str,
    wasm: &'static [u8],
    zkey: &'static [u8],
) -> anyhow::Result<()> {
    let send = |content: &'static [u8]| {
        let digest = hex::encode(Sha256::digest(content));
        let headers = [("content-type", "application/octet-stream")];
        let url = format!("/api/v1/uploads/{digest}");
        client.send(Method::PUT, &url, &headers, Bytes::from_static(content)).map(|_| Some(digest))
    };
    let name = name.to_owned();
    let wasm = send(wasm)?;
    let zkey = send(zkey)?;
    let body = AddCircuitRequest { name, wasm, zkey, ..AddCircuitRequest::default() };
    let mut progress = Progress::new("the service checks the files", NOTE_EVERY);
    retry(&mut progress, || client.post("/api/v1/circuits", &[], &body))?;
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

/// Downloads a file in pieces, and checks its digest. Returns its path, which does not change until
/// the draft is published. A witness graph gets the extension `graph`, because other programs take
/// a `.wasm` for WebAssembly.
pub(super) fn download(
    client: &Client,
    url: &str,
    mut path: PathBuf,
) -> Result<(PathBuf, Draft), Failure> {
    let read = |offset: usize| client.get_bytes(&format!("{url}?offset={offset}"));
    let (mut chunk, expected) = read(0)?;
    if is_graph(&chunk) {
        path.set_extension("graph");
    }
    let kind = path.extension().unwrap_or_default().to_string_lossy();
    check_destinations(&[&path], &kind, &[]).map_err(Failure::Usage)?;
    let usage = |error| file_failure("write", &path, error);
    let mut draft = Draft::new(&path, Readers::Anyone).map_err(usage)?;
    let mut progress = Progress::new(&format!("writing {}", path.display()), NOTE_EVERY);
    let mut offset = 0;
    let mut hash = Sha256::new();
    loop {
        draft.file().write_all(&chunk).map_err(usage)?;
        hash.update(&chunk);
        offset += chunk.len();
        progress.say(format!("writing {}: {}", path.display(), size_text(offset as u64)));
        if chunk.len() < DOWNLOAD_BYTES_MAX {
            break;
        }
        chunk = read(offset)?.0;
    }
    let found = hex::encode(hash.finalize());
    // A proxy may put a tag of its own there.
    match expected.filter(|tag| tag.len() == found.len() && *tag != found) {
        Some(expected) => Err(Failure::Call(client.unexpected(format!(
            "{url} has the SHA-256 digest {found}, not {expected}; it was damaged on its way, or \
             the circuit was replaced meanwhile"
        )))),
        None => Ok((path, draft)),
    }
}
