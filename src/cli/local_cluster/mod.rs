//! `zkpnet cluster local`: three coordinators, workers and a gateway as processes on this machine.
//! The scripts in `scripts/sh` and `scripts/bat` call it.

mod plan;
mod process;

use super::client::Client;
use super::{ExitStatus, Failure, as_text, print_line, print_warning, system};
use anyhow::{Context as _, ensure};
use plan::{COORDINATORS, Node, Plan, WORKERS_MAX, token_in};
use process::{POLL, Process, remove, stop_together};
use std::io::{self, BufRead as _, Read as _, Write as _};
use std::net::TcpListener;
use std::path::Path;
use std::time::{Duration, Instant};
use zkpnet_base::tls::random_secret;
use zkpnet_system::git::write_secret;

const START_LIMIT: Duration = Duration::from_secs(120);
const PROBE_LIMIT: Duration = Duration::from_secs(5);

#[derive(Debug, clap::Args)]
pub(super) struct LocalArgs {
    #[command(subcommand)]
    command: LocalCommand,
}

#[derive(Debug, clap::Subcommand)]
enum LocalCommand {
    /// Start the nodes that do not run yet, in the background, and wait until they accept tasks
    Start(Plan),
    /// Stop the gateway, then the workers, then the coordinators; the data is kept
    Stop(Plan),
    /// Start the nodes, and stop them at Ctrl-C
    Run(Plan),
    /// Stop the nodes, DELETE ALL TASKS, and start a new cluster
    Bootstrap {
        /// Do not ask for confirmation
        #[arg(long, short = 'y')]
        yes: bool,
        #[command(flatten)]
        plan: Plan,
    },
}

pub(super) fn run(LocalArgs { mut command }: LocalArgs) -> Result<ExitStatus, Failure> {
    use LocalCommand::{Bootstrap, Run, Start, Stop};
    let (Start(plan) | Stop(plan) | Run(plan) | Bootstrap { plan, .. }) = &mut command;
    plan.data = std::path::absolute(&plan.data).context("--data").map_err(Failure::Usage)?;
    let result = match &command {
        Start(plan) => start(plan),
        Stop(plan) => stop(plan),
        Run(plan) => run_until_interrupted(plan),
        Bootstrap { yes: false, plan } if !is_confirmed(plan)? => {
            say("nothing was changed");
            return Ok(ExitStatus::No);
        }
        Bootstrap { plan, .. } => bootstrap(plan),
    };
    result.map(|()| ExitStatus::Done).map_err(Failure::Refused)
}

/// A closed terminal or pipe must not leave the cluster half started or half stopped.
fn say(text: &str) {
    let _ = print_line(text);
}

fn process_of(plan: &Plan, node: Node) -> Process<'_> {
    Process { data: &plan.data, name: node.name() }
}

fn start(plan: &Plan) -> anyhow::Result<()> {
    let address = plan.http_address(Node::Gateway);
    if process_of(plan, Node::Gateway).pid().is_none() {
        // Another service on this port would answer that it is ready.
        TcpListener::bind(&address).with_context(|| {
            format!("the gateway cannot listen on {address} (--port-base selects other ports)")
        })?;
    }
    plan.nodes().try_for_each(|node| launch(plan, node))?;
    let (workers, needed): (Vec<_>, Vec<_>) =
        plan.nodes().partition(|node| matches!(node, Node::Worker(_)));
    wait_until_ready(plan, &needed, &Client::local(&address)?)?;
    ended(plan, &workers).for_each(|worker| print_warning(&worker.last_words()));
    say(&plan.addresses());
    Ok(())
}

fn launch(plan: &Plan, node: Node) -> anyhow::Result<()> {
    let process = process_of(plan, node);
    if process.pid().is_some() {
        say(&format!("{} runs already", process.name));
        return Ok(());
    }
    if let Node::Coordinator(_) = node {
        share_secrets(plan, node)
            .with_context(|| format!("cannot write the secrets in {}", plan.data.display()))?;
    }
    process.start(plan.command(node)?)
}

/// Gives a coordinator the cluster's data key and its one admin token. A coordinator that requires
/// API keys would otherwise make its own token, which the other two refuse.
fn share_secrets(plan: &Plan, node: Node) -> anyhow::Result<()> {
    let copy = |from: &Path, to: &Path| write_secret(to, &std::fs::read(from)?);
    let token = token_in(&plan.data);
    let first = token_in(&plan.folder(COORDINATORS[0]));
    if !token.try_exists()? && first.try_exists()? {
        copy(&first, &token)?;
    }
    for path in [&plan.data_key(), &token] {
        if !path.try_exists()? {
            write_secret(path, format!("{}\n", *random_secret()?).as_bytes())?;
        }
    }
    zkpnet_system::create_private_folders(&plan.folder(node))?;
    Ok(copy(&token, &token_in(&plan.folder(node)))?)
}

fn ended<'a>(plan: &'a Plan, nodes: &[Node]) -> impl Iterator<Item = Process<'a>> {
    nodes.iter().map(|node| process_of(plan, *node)).filter(|process| process.pid().is_none())
}

/// Fails as soon as one of the needed nodes has ended.
fn wait_until_ready(plan: &Plan, needed: &[Node], gateway: &Client) -> anyhow::Result<()> {
    let began = Instant::now();
    while gateway.probe("/readyz", PROBE_LIMIT).is_err() {
        if let Some(process) = ended(plan, needed).next() {
            anyhow::bail!(process.last_words());
        }
        ensure!(system::interruption().is_none(), "the start was interrupted");
        ensure!(
            began.elapsed() < START_LIMIT,
            "the cluster did not become ready in time; see {}",
            plan.data.join("log").display()
        );
        std::thread::sleep(POLL);
    }
    Ok(())
}

/// The workers stop before the coordinators, to which they return their tasks.
fn stop(plan: &Plan) -> anyhow::Result<()> {
    let workers = (1..=WORKERS_MAX).map(Node::Worker).collect();
    let results = [vec![Node::Gateway], workers, COORDINATORS.to_vec()].map(|nodes| {
        stop_together(&nodes.into_iter().map(|node| process_of(plan, node)).collect::<Vec<_>>())
    });
    results.into_iter().collect()
}

fn run_until_interrupted(plan: &Plan) -> anyhow::Result<()> {
    system::catch_interruptions();
    let started = start(plan);
    if started.is_ok() {
        say("Ctrl-C stops them.");
        while system::interruption().is_none() {
            std::thread::sleep(POLL);
        }
    }
    let signal = system::interruption();
    say("\nstopping …");
    stop(plan)?;
    // This is the code with which shells report a signal.
    signal.map_or(started, |signal| std::process::exit(128 + i32::from(signal)))
}

/// Asks without a terminal, too, unlike other commands: a script deletes nothing without `--yes`.
fn is_confirmed(plan: &Plan) -> io::Result<bool> {
    let folder = as_text(&plan.data.to_string_lossy());
    write!(io::stderr(), "This removes all tasks in {folder}. Go on? [y/N] ")?;
    let response = io::stdin().lock().take(64).lines().next().and_then(Result::ok);
    Ok(response.is_some_and(|response| ["y", "yes"].contains(&&*response.trim().to_lowercase())))
}

/// The first coordinator creates the new cluster, because its name sorts first.
fn bootstrap(plan: &Plan) -> anyhow::Result<()> {
    stop(plan)?;
    for folder in COORDINATORS.map(|node| plan.folder(node)) {
        remove(&folder.join("raft"))?;
        remove(&folder.join("cluster.id"))?;
    }
    remove(&process_of(plan, COORDINATORS[0]).log())?;
    start(plan)
}
