//! A complete node in this process, and a client that shows the whole answer.

use crate::api::http::{HttpClient, Response};
use serde_json::{Value, json};
use std::fs::File;
use std::ops::Deref;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use zkpnet::node::Node;
use zkpnet_config::{FlagOverride, LoadRequest, Role, load};

/// The body limit of the nodes under test.
pub(crate) const BODY_LIMIT_BYTES: usize = 1 << 20;

/// A node and a client for it. The node runs on its own thread until the last clone is dropped.
#[derive(Clone)]
pub(crate) struct Service {
    client: HttpClient,
    /// The folder with the node's data.
    pub(crate) data: PathBuf,
    _in_use: watch::Receiver<()>,
}

impl Deref for Service {
    type Target = HttpClient;

    fn deref(&self) -> &HttpClient {
        &self.client
    }
}

impl Service {
    /// The node that most tests share.
    pub(crate) fn shared() -> &'static Self {
        static SHARED: OnceLock<Service> = OnceLock::new();
        SHARED.get_or_init(|| Self::start(&folder("keys"), &[]))
    }

    /// A new node, for tests that count the stored tasks.
    pub(crate) fn fresh() -> Self {
        Self::with(&[])
    }

    /// A new node whose worker has too little memory for the circuits of users.
    pub(crate) fn without_memory() -> Self {
        Self::with(&[("prover.circuit_memory_bytes_max", "1MiB")])
    }

    /// A new node with further settings.
    pub(crate) fn with(settings: &[(&'static str, &str)]) -> Self {
        // The shared node's key must exist before another node looks for it.
        Self::shared().a_completed_task();
        Self::start(&folder("keys"), settings)
    }

    fn start(keys: &std::path::Path, settings: &[(&'static str, &str)]) -> Self {
        static NUMBER: AtomicU32 = AtomicU32::new(0);
        zkpnet_test_support::system::allow_open_files();
        let data = folder(&format!("node-{}", NUMBER.fetch_add(1, Ordering::Relaxed)));
        let (sender, addr) = std::sync::mpsc::channel();
        let own = [
            ("http.port", "0".to_owned()),
            ("http.body_limit_bytes", BODY_LIMIT_BYTES.to_string()),
            ("http.workers", "2".to_owned()),
            ("storage.data_dir", data.display().to_string()),
            ("storage.keys_dir", keys.display().to_string()),
        ];
        let further = settings.iter().map(|(key, value)| (*key, (*value).to_owned()));
        let flags = own.into_iter().chain(further);
        let flags = flags.map(|(key, value)| FlagOverride { key, value, flag: "--test" }).collect();
        let loaded = load(&LoadRequest { flags, ..LoadRequest::new(Role::Dev) }).unwrap();
        let (users, _in_use) = watch::channel(());
        std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
            let system = actix_rt::System::with_tokio_rt(move || runtime);
            system.block_on(async move {
                let mut node = Node::start(&loaded.config, crate::metrics()).await.unwrap();
                sender.send(node.addr()).unwrap();
                tokio::select! {
                    error = node.failed() => eprintln!("a node under test has failed: {error}"),
                    () = users.closed() => node.shutdown(Duration::from_secs(1)).await,
                }
            });
            // This ends the actors' threads.
            actix_rt::System::current().stop();
            system.run().unwrap();
        });
        let addr = addr.recv_timeout(Duration::from_secs(120)).unwrap();
        Self { client: HttpClient::new(addr), data, _in_use }
    }

    pub(crate) fn submit(&self, headers: &[(&str, &str)], body: &Value) -> Response {
        self.post("/api/v1/tasks/merkle", headers, &body.to_string())
    }

    /// Submits a tree with this leaf and returns the task's id.
    pub(crate) fn take(&self, leaf: &str) -> String {
        let response = self.submit(&[], &tree(leaf));
        assert_eq!(response.status, 202, "{}", response.text);
        response.json()["task_id"].as_str().unwrap().to_owned()
    }

    /// Waits until the task is completed.
    pub(crate) fn completed(&self, id: &str) -> Value {
        let task = self.get(&format!("/api/v1/tasks/{id}?wait=60s")).json();
        assert_eq!(task["status"], "completed", "{task}");
        task
    }

    /// A completed task that all tests share.
    pub(crate) fn a_completed_task(&self) -> &'static Value {
        static TASK: OnceLock<Value> = OnceLock::new();
        TASK.get_or_init(|| self.completed(&self.take("0xc0")))
    }

    /// The number of stored tasks. Panics if there are too many to count.
    pub(crate) fn stored(&self) -> usize {
        let page = self.get("/api/v1/tasks?limit=500").json();
        assert_eq!(page.get("next_cursor"), None, "too many to count");
        page["tasks"].as_array().unwrap().len()
    }
}

/// A submission of a tree with one leaf.
pub(crate) fn tree(leaf: &str) -> Value {
    json!({"leaves": [leaf], "leaf_index": 0})
}

/// A leaf that no other test uses.
pub(crate) fn new_leaf() -> String {
    static NUMBER: AtomicU32 = AtomicU32::new(0x1000);
    format!("0x{:x}", NUMBER.fetch_add(1, Ordering::Relaxed))
}

/// An empty folder for this process. Under nextest each test is a process, so only one that runs
/// alone removes the folders of earlier ones.
fn folder(name: &str) -> PathBuf {
    static ROOT: OnceLock<(PathBuf, File)> = OnceLock::new();
    let (root, _in_use) = ROOT.get_or_init(|| {
        let all = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("api");
        let in_use = File::create(all.with_extension("lock")).unwrap();
        if in_use.try_lock().is_ok() {
            let _ = std::fs::remove_dir_all(&all);
            in_use.unlock().unwrap();
        }
        in_use.lock_shared().unwrap();
        std::fs::create_dir_all(&all).unwrap();
        (tempfile::tempdir_in(all).unwrap().keep(), in_use)
    });
    let path = root.join(name);
    std::fs::create_dir_all(&path).unwrap();
    path
}
