//! Submits a finished witness as binary, straight from its file.

use super::client::percent_encode;
use super::submission::submit;
use super::{Failure, ServiceArgs, size_text};
use bytes::Bytes;
use serde_json::Value;
use std::fs::File;
use std::io::{self, Cursor, Read as _, Seek as _};
use std::path::Path;
use zeroize::Zeroizing;
use zkpnet_base::client::BodySource;
use zkpnet_circom::AnyFile;
use zkpnet_offline::typed_file::is_witness;
use zkpnet_offline::waiting::Waiting;

const CHUNK_BYTES: u64 = 256 << 10;

/// A witness that can be read more than once.
pub(super) struct WitnessFile {
    name: String,
    content: Box<dyn AnyFile>,
    bytes: u64,
}

impl WitnessFile {
    /// `None` if this is no regular file that begins like a witness.
    pub(super) fn open(path: &Path) -> Option<Self> {
        let about =
            path.metadata().ok().filter(|metadata| metadata.is_file() && path != Path::new("-"))?;
        let mut file = File::open(path).ok()?;
        let mut head = [0; 4];
        file.read_exact(&mut head).ok()?;
        let name = path.display().to_string();
        is_witness(&head).then(|| Self { name, content: Box::new(file), bytes: about.len() })
    }

    /// A witness that came from a pipe.
    pub(super) fn in_memory(content: Zeroizing<Vec<u8>>) -> Self {
        let bytes = content.len() as u64;
        Self { name: "the witness".to_owned(), content: Box::new(Cursor::new(content)), bytes }
    }

    pub(super) fn submit(
        &mut self,
        service: &ServiceArgs,
        path: &str,
        parameters: &[(String, String)],
        idempotency_key: Option<&str>,
    ) -> Result<Value, Failure> {
        let url = with_query(path, parameters);
        let bytes = self.bytes;
        submit(
            service,
            idempotency_key,
            |_| true,
            |client, key, waiting| {
                let sent = self.content.rewind().and_then(|()| {
                    client.upload(&url, key, bytes, &mut Sending { of: self, sent: 0, waiting })
                });
                sent.map_err(|error| self.unreadable(error))
            },
        )
    }

    fn unreadable(&self, error: io::Error) -> Failure {
        Failure::Usage(anyhow::Error::from(error).context(format!("cannot read {}", self.name)))
    }
}

fn with_query(path: &str, parameters: &[(String, String)]) -> String {
    // As in JSON, the last value of a name counts.
    let parameters: std::collections::BTreeMap<_, _> = parameters.iter().cloned().collect();
    let pair = |(name, value): (&String, &String)| {
        format!("{}={}", percent_encode(name), percent_encode(value))
    };
    let query = parameters.iter().map(pair).collect::<Vec<_>>().join("&");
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

    async fn next_chunk(&mut self) -> io::Result<Bytes> {
        let mut chunk = vec![0; CHUNK_BYTES.min(self.of.bytes - self.sent) as usize];
        self.of.content.read_exact(&mut chunk)?;
        self.sent += chunk.len() as u64;
        let [sent, all] = [self.sent, self.of.bytes].map(size_text);
        self.waiting.say(match self.sent < self.of.bytes {
            true => format!("sending {}: {sent} of {all}", self.of.name),
            false => format!("the service stores {}", self.of.name),
        });
        Ok(chunk.into())
    }
}
