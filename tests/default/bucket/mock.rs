//! A server with just enough of the API of S3, and with the faults that a test chooses. It checks
//! no signature. It is also a proxy that leads every host to itself.

use std::collections::BTreeMap;
use std::io::{BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use zkpnet_config::{BucketConfig, FlagOverride, LoadRequest, Role, load};
use zkpnet_test_support::http::Seen;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Put,
    Begin,
    Part(u32),
    Complete,
    Abort,
    Get,
    List,
    Delete,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Fault {
    /// A status and the code in the body.
    Refusal(u16, &'static str),
    /// No response comes.
    Stall,
    /// The request is served, but the connection ends before the response.
    LostResponse,
}

#[derive(Default)]
pub(crate) struct State {
    /// Each hits the next request of its step.
    pub(crate) faults: Vec<(Step, Fault)>,
    /// The version id of every object.
    pub(crate) version: Option<&'static str>,
    /// Whether it refuses to list versions.
    pub(crate) hides_versions: bool,
    /// Each request's step, and its host with its target.
    pub(crate) seen: Vec<(Step, String)>,
    pub(crate) objects: BTreeMap<String, Vec<u8>>,
    parts: BTreeMap<u32, Vec<u8>>,
}

/// A status, header lines and a body.
type Response = (u16, String, Vec<u8>);

/// Its threads end with the test program.
pub(crate) struct Mock {
    pub(crate) url: String,
    pub(crate) state: Arc<Mutex<State>>,
}

impl Mock {
    pub(crate) fn start(faults: &[(Step, Fault)]) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let state = Arc::new(Mutex::new(State { faults: faults.to_vec(), ..State::default() }));
        let shared = Arc::clone(&state);
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let state = Arc::clone(&shared);
                std::thread::spawn(move || converse(&client, &state));
            }
        });
        Self { url, state }
    }

    pub(crate) fn count(&self, step: Step) -> usize {
        self.state.lock().unwrap().seen.iter().filter(|(seen, _)| *seen == step).count()
    }
}

/// The settings for the bucket `keys` at this endpoint.
pub(crate) fn config(endpoint: &str) -> Result<BucketConfig, String> {
    let flags = [
        ("bucket.url", "s3://keys/zk"),
        ("bucket.endpoint", endpoint),
        ("bucket.access_key_id", "id"),
        ("bucket.secret_access_key", "secret"),
        ("coordinator.id", "one"),
        ("raft.advertise_address", "127.0.0.1:7000"),
    ];
    let flags =
        flags.map(|(key, text)| FlagOverride { key, value: text.to_owned(), flag: "--test" });
    let loaded = load(&LoadRequest { flags: flags.into(), ..LoadRequest::new(Role::Coordinator) });
    loaded.map(|loaded| loaded.config.bucket).map_err(|errors| errors.to_string())
}

fn converse(mut client: &TcpStream, state: &Mutex<State>) -> Option<()> {
    let mut reader = BufReader::new(client);
    loop {
        let request = Seen::read(&mut reader)?;
        if request.method == "CONNECT" {
            client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").ok()?;
            continue;
        }
        let step = step_of(&request);
        let mut state = state.lock().unwrap();
        state.seen.push((step, format!("{}{}", request.header("host")?, request.target)));
        let position = state.faults.iter().position(|(hit, _)| *hit == step);
        let (status, headers, body) = match position.map(|position| state.faults.remove(position).1)
        {
            None => state.serve(step, request),
            Some(Fault::Refusal(status, code)) => refusal(status, code),
            Some(Fault::Stall) => continue,
            Some(Fault::LostResponse) => {
                state.serve(step, request);
                return None;
            }
        };
        drop(state);
        let head = format!(
            "HTTP/1.1 {status} \r\netag: \"1\"\r\ncontent-length: {}\r\n{headers}\r\n",
            body.len()
        );
        client.write_all(&[head.as_bytes(), &body].concat()).ok()?;
    }
}

fn step_of(request: &Seen) -> Step {
    let query = request.target.split_once('?').map_or("", |(_, query)| query);
    let part = query.split('&').find_map(|pair| pair.strip_prefix("partNumber=")?.parse().ok());
    match (&*request.method, query.contains("uploadId")) {
        ("PUT", _) => part.map_or(Step::Put, Step::Part),
        ("POST", false) => Step::Begin,
        ("POST", true) => Step::Complete,
        ("DELETE", false) => Step::Delete,
        ("DELETE", true) => Step::Abort,
        _ if query.contains("list-type") => Step::List,
        _ => Step::Get,
    }
}

fn refusal(status: u16, code: &str) -> Response {
    (status, String::new(), format!("<Error><Code>{code}</Code></Error>").into())
}

impl State {
    fn serve(&mut self, step: Step, request: Seen) -> Response {
        let name = request.target.split('?').next().unwrap().to_owned();
        if self.hides_versions && request.target.contains("versions=") {
            return refusal(403, "AccessDenied");
        }
        let version = self.version.map(|id| format!("x-amz-version-id: {id}\r\n"));
        match step {
            Step::Get if request.method == "HEAD" && self.objects.contains_key(&name) => {
                return (200, version.unwrap_or_default(), Vec::new());
            }
            Step::Put => drop(self.objects.insert(name, request.body)),
            Step::Part(number) => drop(self.parts.insert(number, request.body)),
            Step::Complete if self.parts.is_empty() => return refusal(404, "NoSuchUpload"),
            Step::Complete => {
                let parts: Vec<_> = std::mem::take(&mut self.parts).into_values().collect();
                self.objects.insert(name, parts.concat());
            }
            Step::Delete => drop(self.objects.remove(&name)),
            Step::Get => {
                return self.read(&name, &request).unwrap_or_else(|| refusal(404, "NoSuchKey"));
            }
            Step::Begin | Step::Abort | Step::List => {}
        }
        (200, version.unwrap_or_default(), b"<R><UploadId>1</UploadId><ETag>1</ETag></R>".into())
    }

    fn read(&self, name: &str, request: &Seen) -> Option<Response> {
        let object = self.objects.get(name)?;
        let Some(range) = request.header("range") else {
            return Some((200, String::new(), object.clone()));
        };
        let (first, last) = range.strip_prefix("bytes=")?.split_once('-')?;
        let last = last.parse().unwrap_or(usize::MAX).min(object.len() - 1);
        let range = format!("content-range: bytes {first}-{last}/{}\r\n", object.len());
        Some((206, range, object[first.parse().ok()?..=last].to_vec()))
    }
}
