//! Submits a finished witness as binary, straight from its file.

use super::client::{CallError, Client, Uploaded, percent_encode};
use super::{Failure, mebibytes};
use bytes::Bytes;
use serde_json::Value;
use std::fs::File;
use std::io::{self, Cursor, Read as _, Seek as _};
use std::path::Path;
use std::time::Duration;
use zeroize::Zeroizing;
use zkpnet_base::client::BodySource;
use zkpnet_circom::AnyFile;
use zkpnet_offline::typed_file::is_witness;
use zkpnet_offline::waiting::Waiting;

const PIECE_BYTES: u64 = 256 << 10;
/// The pause before each further attempt. Together they outlast an election.
const PAUSES_MS: [u64; 5] = [500, 1_000, 2_000, 4_000, 8_000];

/// A witness that can be read more than once.
pub(super) struct WitnessFile {
    name: String,
    content: Box<dyn AnyFile>,
    bytes: u64,
}

impl WitnessFile {
    /// `None` if this is no regular file that begins like a witness.
    pub(super) fn open(path: &Path) -> Option<Self> {
        let about = path.metadata().ok().filter(|it| it.is_file() && path != Path::new("-"))?;
        let (mut file, mut head) = (File::open(path).ok()?, [0; 4]);
        file.read_exact(&mut head).ok()?;
        let name = path.display().to_string();
        is_witness(&head).then(|| Self { name, content: Box::new(file), bytes: about.len() })
    }

    /// A witness that came from a pipe.
    pub(super) fn in_memory(content: Zeroizing<Vec<u8>>) -> Self {
        let bytes = content.len() as u64;
        Self { name: "the witness".to_owned(), content: Box::new(Cursor::new(content)), bytes }
    }

    /// Submits the witness. All attempts have the same idempotency key. Returns `None` if the
    /// service is of an earlier release, which takes only JSON.
    pub(super) fn submit(
        &mut self,
        client: &Client,
        path: &str,
        labels: &[(String, String)],
        idempotency_key: Option<&str>,
    ) -> Result<Option<Value>, Failure> {
        let key = idempotency_key.map_or_else(|| uuid::Uuid::new_v4().to_string(), str::to_owned);
        let (url, waiting) = (with_labels(path, labels), Waiting::new("sending the witness"));
        let mut attempts = 0;
        loop {
            let bytes = self.bytes;
            let sent = self.content.rewind().and_then(|()| {
                client.upload(
                    &url,
                    &key,
                    bytes,
                    &mut Sending { of: self, sent: 0, waiting: &waiting },
                )
            });
            let error = match sent.map_err(|error| self.unreadable(error))? {
                Uploaded::Sent(Ok(answer)) => return Ok(Some(answer)),
                Uploaded::Sent(Err(CallError::Problem { code, .. })) if code == "invalid_json" => {
                    return Ok(None);
                }
                // A wrong address is reported at once.
                Uploaded::NotSent(error) if attempts == 0 => return Err(error.into()),
                Uploaded::Sent(Err(error)) | Uploaded::NotSent(error) => error,
            };
            let may_pass = matches!(
                error,
                CallError::Problem { status: 408 | 503, .. } | CallError::NoAnswer { .. }
            );
            let Some(pause) = PAUSES_MS.get(attempts).filter(|_| may_pass) else {
                return Err(error.into());
            };
            waiting.say(format!("trying again after: {error}"));
            std::thread::sleep(Duration::from_millis(*pause));
            attempts += 1;
        }
    }

    /// The witness for a field of JSON, if it has at most so many bytes.
    pub(super) fn in_base64(&mut self, bytes_max: u64) -> Result<String, Failure> {
        use base64::Engine as _;
        if self.bytes > bytes_max {
            let reason = format!("{} is too large for this release of the service", self.name);
            return Err(Failure::Usage(anyhow::Error::msg(reason)));
        }
        let mut content = Zeroizing::new(vec![0; self.bytes as usize]);
        let read = self.content.rewind().and_then(|()| self.content.read_exact(&mut content));
        read.map_err(|error| self.unreadable(error))?;
        Ok(base64::engine::general_purpose::STANDARD.encode(&*content))
    }

    fn unreadable(&self, error: io::Error) -> Failure {
        Failure::Usage(anyhow::Error::from(error).context(format!("cannot read {}", self.name)))
    }
}

fn with_labels(path: &str, labels: &[(String, String)]) -> String {
    // As in JSON, the last value of a name counts.
    let labels: std::collections::BTreeMap<_, _> = labels.iter().cloned().collect();
    let pair = |(name, value): (&String, &String)| {
        format!("meta.{}={}", percent_encode(name), percent_encode(value))
    };
    let query = labels.iter().map(pair).collect::<Vec<_>>().join("&");
    if query.is_empty() { path.to_owned() } else { format!("{path}?{query}") }
}

/// One attempt to send a witness.
struct Sending<'a> {
    of: &'a mut WitnessFile,
    sent: u64,
    waiting: &'a Waiting,
}

impl BodySource for Sending<'_> {
    type Error = io::Error;

    async fn next_piece(&mut self) -> io::Result<Bytes> {
        let mut piece = vec![0; PIECE_BYTES.min(self.of.bytes - self.sent) as usize];
        self.of.content.read_exact(&mut piece)?;
        self.sent += piece.len() as u64;
        let [sent, all] = [self.sent, self.of.bytes].map(mebibytes);
        self.waiting.say(match self.sent < self.of.bytes {
            true => format!("sending {}: {sent} of {all}", self.of.name),
            false => format!("the service stores {}", self.of.name),
        });
        Ok(piece.into())
    }
}
