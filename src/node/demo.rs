//! `zkpnet dev`: runs the whole service in one process until a signal. `zkpnet demo` instead takes
//! two tasks from their submission to a checked proof, and explains each step: one of a circuit of
//! circom (`age_check`), and one of a built-in circuit (`merkle`).

mod age_check;
mod merkle;

use super::files::NodeFiles;
use super::logging::{self, start_logging, start_logging_with_notices};
use super::process::{
    self, RunningNode, configure_prover, install_metrics, start_tracing, within_system,
};
use super::{Node, NodeError, parts};
use anyhow::{Context as _, anyhow, ensure};
use serde_json::Value;
use std::process::ExitCode;
use std::time::{Duration, Instant};
use zkpnet_cli::Client;
use zkpnet_config::Loaded;

/// How long a proof may take.
const PROOF_LIMIT: Duration = Duration::from_secs(60);

/// Runs the demonstration.
///
/// # Errors
/// If any step fails.
pub fn run_demo(loaded: Loaded) -> anyhow::Result<ExitCode> {
    start_logging(&loaded);
    configure_prover(&loaded.config);
    within_system(async move {
        let began = Instant::now();
        println!("1. Starting the whole service in this process ...");
        let node = start_node(&loaded).await?;
        let server = parts::url(&loaded.config, node.addr());
        println!("   It serves {server}, after {} ms.\n", began.elapsed().as_millis());
        let told = actix_rt::task::spawn_blocking(move || tell(&server))
            .await
            .context("the demonstration was cut short");
        node.shutdown(loaded.config.shutdown.grace).await;
        told??;
        Ok(ExitCode::SUCCESS)
    })
}

fn tell(server: &str) -> anyhow::Result<()> {
    let client = Client::local(server)?;
    age_check::tell(&client)?;
    merkle::tell(&client)?;
    // Cargo sets this for the programs that it runs.
    let program = if std::env::var_os("CARGO").is_some() { "cargo run --" } else { "zkpnet" };
    println!(
        "\nNext, start a service that keeps running, for your own circuits:\n   {program} dev"
    );
    Ok(())
}

/// Submits a task, and returns it when it is completed.
fn prove(client: &Client, path: &str, request: &Value) -> anyhow::Result<Value> {
    let began = Instant::now();
    let id = text(&client.post(path, &[], request)?, "task_id")?;
    println!("   Task {id} is on disk, and would survive a crash.");
    let path = format!("/api/v1/tasks/{id}?wait={}s", PROOF_LIMIT.as_secs());
    let task = client.get(&path, PROOF_LIMIT)?;
    ensure!(text(&task, "status")? == "completed", "the task did not complete: {task}");
    println!(
        "   It is proved and verified, {} ms after its submission.",
        began.elapsed().as_millis()
    );
    Ok(task)
}

fn text(value: &Value, field: &str) -> anyhow::Result<String> {
    let text = value.get(field).and_then(Value::as_str);
    text.map(str::to_owned).ok_or_else(|| anyhow!("the answer has no field {field}: {value}"))
}

/// Runs a node until SIGTERM or SIGINT, and then stops it in order.
///
/// # Errors
/// If the node cannot be started or cannot continue.
pub fn run_dev(loaded: Loaded) -> anyhow::Result<ExitCode> {
    start_logging_with_notices(&loaded);
    configure_prover(&loaded.config);
    within_system(async move {
        let start = async { Ok(start_node(&loaded).await?) };
        let greet = |node: &Node| logging::greet(&greeting(node, &loaded));
        process::run_until_ended(start, loaded.config.shutdown.grace, greet).await
    })
}

impl RunningNode for Node {
    async fn failed(&mut self) -> NodeError {
        NodeError::Failed(Self::failed(self).await)
    }

    async fn shutdown(self, grace: Duration) {
        Self::shutdown(self, grace).await;
    }

    fn quit(&self, limit: Duration) -> process::Quit {
        let session = self.session.clone();
        Box::pin(async move { session.quit(limit).await })
    }
}

pub(super) async fn start_node(loaded: &Loaded) -> Result<Node, NodeError> {
    let config = &loaded.config;
    let metrics = install_metrics()?;
    let exporter = start_tracing(config, "dev", config.coordinator.id.as_str())?;
    let node = Node::start_watching(config, NodeFiles::from_config(loaded), metrics).await?;
    process::start_loops(&node.core.loops, exporter);
    process::watch_for_hangs(&node.core.loops, &node.core.raft);
    Ok(node)
}

/// A box with the addresses of the node.
fn greeting(node: &Node, loaded: &Loaded) -> String {
    let url = parts::url(&loaded.config, node.addr());
    let config = &loaded.config;
    let mut lines = vec![
        format!("zkpnet {} dev: everything in one process", env!("CARGO_PKG_VERSION")),
        String::new(),
        format!("open     {url}/   (the dashboard)"),
        format!("API      {url}/api/v1/tasks"),
        format!("health   {url}/health   (also /livez, /readyz?verbose)"),
        format!("metrics  {url}/metrics"),
        format!("OpenAPI  {url}/openapi.json"),
        format!("data     {}", config.storage.data_dir.display()),
        String::new(),
    ];
    if config.auth.required {
        let token = parts::admin_token_file(config);
        lines.extend([
            "Requests need an API key. This command creates one:".to_owned(),
            format!("  zkpnet keys create my-first-key --server {url} \\"),
            format!("    --token-file {}", token.display()),
            String::new(),
        ]);
    }
    let lacks = if config.auth.required { "one node" } else { "one node, no authentication" };
    lines.extend([
        format!("NOT FOR PRODUCTION: {lacks}, and proving keys whose"),
        "secret randomness this machine drew (key origin dev). Stop with Ctrl-C.".to_owned(),
    ]);
    let width = lines.iter().map(|line| line.chars().count()).max().unwrap_or(0);
    let rule = "─".repeat(width + 2);
    let body: String = lines.iter().map(|line| format!("│ {line:width$} │\n")).collect();
    format!("┌{rule}┐\n{body}└{rule}┘\n")
}
