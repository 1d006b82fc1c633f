//! What the busy tenant does. Its clients repeat one request each, and pause after a refusal for
//! overload, as `Retry-After` asks them to.

use super::tenant::{Failure, Tenant, parsed, text};
use crate::TurnsArgs;
use crate::statistics::Faults;
use crate::target::Kind;
use anyhow::{Context as _, ensure};
use bytes::Bytes;
use hyper::Method;
use serde_json::{Value, json};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::task::JoinHandle;
use tokio::time::sleep;

/// The circuit that both tenants have, and the same with a generator that never returns.
pub(super) const CIRCUIT: &str = "age-check";
const ENDLESS: &str = "endless";
/// The pause after a refusal for overload.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// How often a client looks whether its wait is over.
const POLL: Duration = Duration::from_millis(50);
/// How long a client waits for a key that the service makes.
const KEY_LIMIT: Duration = Duration::from_secs(60);
/// As many webhooks as a tenant may have.
const WEBHOOKS: usize = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Load {
    /// Inputs for a witness generator that never returns
    Inputs,
    /// Small circuits that are added, loaded and removed
    Circuits,
    /// Checks of the key that --key names
    KeyChecks,
    /// Circuits without a key, for which the service makes one
    DevKeys,
    /// Files of 4 MiB
    Uploads,
    /// A circuit's key
    Downloads,
    /// Submissions with inputs of 2 MiB
    LargeInputs,
    /// Small submissions
    Submissions,
    /// Roots of trees with 20,000 leaves
    Trees,
    /// Proofs to verify, with the service's key and with one in the request
    Verify,
    /// Bodies of 8 MB
    Memory,
    /// Streams of events
    Streams,
    /// Requests that wait for a task
    Waits,
    /// Messages to receivers that never answer
    Webhooks,
}

impl Load {
    pub(super) fn name(self) -> String {
        let value = clap::ValueEnum::to_possible_value(&self);
        value.map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    /// Enough for every thread of the resource, and mostly for the tenant's share of its queue.
    const fn clients(self) -> usize {
        match self {
            Self::KeyChecks => 1,
            Self::Circuits | Self::DevKeys | Self::Webhooks => 10,
            Self::Uploads | Self::Downloads | Self::LargeInputs | Self::Submissions => 16,
            Self::Trees | Self::Memory | Self::Verify => 24,
            Self::Inputs => 80,
            Self::Streams => 300,
            Self::Waits => 4_200,
        }
    }
}

pub(super) fn read(file: &Path) -> anyhow::Result<Bytes> {
    Ok(std::fs::read(file).with_context(|| format!("cannot read {}", file.display()))?.into())
}

/// The files of the circuit `age_check`.
pub(super) struct Fixtures {
    /// The files of the circuit, by their kinds.
    circuit: Vec<(&'static str, Bytes)>,
    endless: Bytes,
    input: Bytes,
    /// A proof, its public signals and its verifying key.
    proof: [Value; 3],
}

impl Fixtures {
    pub(super) fn read(folder: &Path) -> anyhow::Result<Self> {
        let of = |name| read(&folder.join("bn128/age_check").join(name));
        let json = |name| of(name).map(|content| parsed(&content));
        Ok(Self {
            circuit: vec![
                ("r1cs", of("circuit.r1cs")?),
                ("sym", of("circuit.sym")?),
                ("wasm", of("own.wasm")?),
                ("zkey", of("circuit.zkey")?),
            ],
            endless: read(&folder.join("bad/endless_loop.wasm"))?,
            input: of("input.json")?,
            proof: [json("proof.json")?, json("public.json")?, json("verification_key.json")?],
        })
    }

    /// The body of a submission whose inputs have this many more spaces.
    pub(super) fn submission(&self, padding: usize) -> Bytes {
        let fields = self.input.trim_ascii().strip_prefix(b"{").unwrap_or_default();
        [&b"{\"inputs\":{"[..], &vec![b' '; padding], fields, b"}"].concat().into()
    }

    /// Adds [`CIRCUIT`], and returns the digests of its files.
    pub(super) async fn add_circuit(&self, tenant: &Tenant) -> anyhow::Result<Value> {
        let mut files = json!({});
        for (kind, content) in &self.circuit {
            files[kind] = tenant.upload(content).await.context("cannot upload a file")?.into();
        }
        tenant.add_circuit(CIRCUIT, &files).await.context("cannot add a circuit")?;
        Ok(files)
    }
}

pub(super) struct Busy {
    tenant: Tenant,
    fixtures: Fixtures,
    /// The digests of the files of [`CIRCUIT`], and of those of the large circuit.
    files: Value,
    large_files: Option<Value>,
    /// Makes names and files differ.
    next: AtomicU64,
}

/// What the clients of one load share.
struct Round {
    busy: Arc<Busy>,
    load: Load,
    body: Bytes,
    /// The ids of the task that is awaited, or of the webhooks.
    ids: Vec<String>,
    is_over: AtomicBool,
    /// Takes the connections of webhooks into its backlog, and never answers.
    _receiver: Option<TcpListener>,
}

pub(super) struct Running {
    round: Arc<Round>,
    clients: Vec<JoinHandle<Faults>>,
}

impl Busy {
    pub(super) async fn new(
        tenant: Tenant,
        fixtures: Fixtures,
        args: &TurnsArgs,
    ) -> anyhow::Result<Self> {
        let files = fixtures.add_circuit(&tenant).await?;
        let mut endless = files.clone();
        endless["wasm"] = tenant.upload(&fixtures.endless).await?.into();
        tenant.add_circuit(ENDLESS, &endless).await.context("cannot add a circuit")?;
        let mut large_files = None;
        for (kind, file) in [("zkey", &args.key), ("wasm", &args.generator)] {
            if let Some(file) = file {
                let digest = tenant.upload(&read(file)?).await.context("cannot upload a file")?;
                large_files.get_or_insert_with(|| json!({}))[kind] = digest.into();
            }
        }
        Ok(Self { tenant, fixtures, files, large_files, next: AtomicU64::new(0) })
    }

    /// Starts the clients, and returns when they have had time to fill the queues.
    pub(super) async fn start(self: &Arc<Self>, load: Load) -> anyhow::Result<Running> {
        let mut ids = Vec::new();
        let mut receiver = None;
        match load {
            Load::KeyChecks => ensure!(self.large_files.is_some(), "it needs --key"),
            Load::Waits => ids.push(self.tenant.submit(CIRCUIT, self.body(load)).await?),
            Load::Webhooks => ids = self.add_webhooks(&mut receiver).await?,
            _ => {}
        }
        let busy = Arc::clone(self);
        let body = self.body(load);
        let is_over = AtomicBool::new(false);
        let round = Arc::new(Round { busy, load, body, ids, is_over, _receiver: receiver });
        let client = |number| tokio::spawn(Arc::clone(&round).client(number));
        let clients = (0..load.clients()).map(client).collect();
        sleep(Duration::from_millis(if load == Load::Waits { 3_000 } else { 500 })).await;
        Ok(Running { round, clients })
    }

    fn body(&self, load: Load) -> Bytes {
        let leaves = |leaf: &str, count| json!({"leaves": vec![leaf; count]}).to_string().into();
        match load {
            Load::LargeInputs => self.fixtures.submission(2 << 20),
            Load::Uploads => vec![7; 4 << 20].into(),
            Load::Trees => leaves("0x1", 20_000),
            // These are too many leaves, which the service finds when it has parsed them.
            Load::Memory => leaves("0x123456", 730_000),
            _ => self.fixtures.submission(0),
        }
    }

    async fn add_webhooks(
        &self,
        receiver: &mut Option<TcpListener>,
    ) -> anyhow::Result<Vec<String>> {
        // On another machine, the receiver's address would be that of some other program.
        let is_here =
            self.tenant.server.parse().is_ok_and(|address: SocketAddr| address.ip().is_loopback());
        ensure!(is_here, "it needs a service at a loopback address, such as 127.0.0.1");
        let address = receiver.insert(TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?).local_addr()?;
        let webhook = json!({"url": format!("http://{address}/")});
        let mut ids = Vec::new();
        for _ in 0..WEBHOOKS {
            let added = self.tenant.post("/api/v1/webhooks", &webhook).await;
            ids.push(text(&added.context("it needs webhooks.allow_private")?, "id"));
        }
        Ok(ids)
    }

    /// Adds a circuit under a new name, uses it, and removes it.
    async fn with_circuit(&self, load: Load) -> Result<(), Failure> {
        let name = format!("c{}", self.next.fetch_add(1, Ordering::Relaxed));
        let path = format!("/api/v1/circuits/{name}");
        let tenant = &self.tenant;
        let files = match (load, &self.large_files) {
            (Load::KeyChecks, Some(files)) => files.clone(),
            (Load::DevKeys, _) => json!({"r1cs": self.files["r1cs"], "dev_key": true}),
            _ => self.files.clone(),
        };
        tenant.add_circuit(&name, &files).await?;
        if load == Load::Circuits {
            tenant.cancel(&tenant.submit(&name, self.fixtures.submission(0)).await?).await?;
        }
        let began = Instant::now();
        while parsed(&tenant.get(&path).await?)["has_key"] != true && began.elapsed() < KEY_LIMIT {
            sleep(POLL).await;
        }
        tenant.delete(&path).await
    }
}

impl Round {
    /// Counts the outcomes of a client's requests.
    async fn client(self: Arc<Self>, number: usize) -> Faults {
        let mut outcomes = Faults::default();
        while !self.is_over.load(Ordering::Relaxed) {
            let failure = self.request(number).await.err();
            let is_wrong = |failure: &Failure| [400, 422].contains(&failure.status);
            if failure.as_ref().is_some_and(|failure| !is_wrong(failure)) {
                sleep(RETRY_AFTER).await;
            }
            outcomes
                .record(&Kind(failure.map_or_else(|| "done".to_owned(), |problem| problem.code)));
        }
        outcomes
    }

    async fn request(&self, client: usize) -> Result<(), Failure> {
        let Busy { tenant, fixtures, next, .. } = &*self.busy;
        let body = self.body.clone();
        let id = self.ids.get(client % self.ids.len().max(1)).map_or("", String::as_str);
        match self.load {
            Load::Inputs => _ = tenant.submit(ENDLESS, body).await?,
            Load::Circuits | Load::KeyChecks | Load::DevKeys => {
                self.busy.with_circuit(self.load).await?;
            }
            Load::Uploads => {
                let number = next.fetch_add(1, Ordering::Relaxed).to_le_bytes();
                tenant.upload(&[&body[..], &number].concat().into()).await?;
            }
            Load::Downloads => {
                tenant.get(&format!("/api/v1/circuits/{CIRCUIT}/files/zkey")).await?;
            }
            Load::LargeInputs | Load::Submissions => {
                tenant.cancel(&tenant.submit(CIRCUIT, body).await?).await?;
            }
            Load::Trees | Load::Memory => {
                tenant.send(Method::POST, "/api/v1/merkle/root", body).await?;
            }
            Load::Verify => {
                let [proof, signals, key] = &fixtures.proof;
                let mut claim = json!({"proof": proof, "public_inputs": signals});
                match client % 2 {
                    0 => claim["circuit"] = CIRCUIT.into(),
                    _ => claim["verifying_key"] = key.clone(),
                }
                tenant.post("/api/v1/proofs/verify", &claim).await?;
            }
            Load::Streams => {
                let _stream = tenant.events().await?;
                while !self.is_over.load(Ordering::Relaxed) {
                    sleep(POLL * 5).await;
                }
            }
            Load::Waits => {
                tenant.get(&format!("/api/v1/tasks/{id}?wait=60s")).await?;
                // If a worker has proved the task, the request returns at once.
                sleep(RETRY_AFTER).await;
            }
            Load::Webhooks => {
                tenant.post(&format!("/api/v1/webhooks/{id}/test"), &json!({})).await?;
                sleep(POLL).await;
            }
        }
        Ok(())
    }
}

impl Running {
    /// Stops the clients, and waits for their last responses, so that the service is idle again.
    pub(super) async fn finish(self) -> anyhow::Result<Faults> {
        let Round { busy, load, ids, is_over, .. } = &*self.round;
        is_over.store(true, Ordering::Relaxed);
        for task in ids.iter().filter(|_| *load == Load::Waits) {
            busy.tenant.cancel(task).await.context("cannot cancel a task")?;
        }
        let mut outcomes = Faults::default();
        for client in self.clients {
            outcomes.merge(&client.await?);
        }
        for webhook in ids.iter().filter(|_| *load == Load::Webhooks) {
            let path = format!("/api/v1/webhooks/{webhook}");
            busy.tenant.delete(&path).await.context("cannot remove a webhook")?;
        }
        Ok(outcomes)
    }
}
