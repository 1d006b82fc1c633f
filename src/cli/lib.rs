//! The command line: the arguments of `zkpnet`, and the client commands for a running service.
//!
//! This module defines the arguments of every subcommand and the exit codes. It does not start
//! nodes: for `dev`, `demo` and the other roles it only loads and checks the configuration, and
//! `main` runs them through `node`. Client commands use only the service's HTTP API.
//!
//! Exit codes of commands:
//! - 0: done.
//! - 1: the answer is no: an invalid proof, a failed task, a refused request, or an unhealthy node.
//! - 2: wrong usage, files or configuration.
//! - 3: no answer: the service is not reachable or too busy, the outcome is unknown, or the task
//!   did not end within `--wait`.
//!
//! The commands of snarkjs and rapidsnark, in `offline`, have the exit codes of those programs.
//!
//! Exit codes of nodes:
//! - 0: the node was stopped.
//! - 1: the node failed. A restart may help.
//! - 2: the node fails again until an operator corrects its configuration or its files.

mod arguments;
mod audit;
mod backup;
mod bench;
mod circuit;
mod circuit_files;
mod client;
mod cluster;
mod cluster_files;
mod cluster_move;
mod cluster_status;
mod completion;
mod config;
mod context;
mod doctor;
mod examination;
mod export;
mod follow;
mod gpu;
mod healthcheck;
mod jobs;
mod keys;
mod leader;
mod leaves;
mod list;
mod local_cluster;
mod man;
mod merkle;
mod node_args;
mod output;
mod own_node;
mod paging;
mod proof;
mod raft;
mod service_user;
mod setup;
mod signals;
mod stored_contexts;
mod submission;
mod system;
mod task;
mod tenant_settings;
mod terminal;
mod tls;
mod transfer;
mod tree;
mod usage;
mod version;
mod webhook;
mod witness;
mod workers;

pub use arguments::parse;
pub use bench::MovedArgs;
pub use client::Client;
pub use config::rehearse_start;
pub use node_args::{
    CoordinatorArgs, DemoArgs, DemoLoaded, DevArgs, GatewayArgs, TemporaryFolder, WorkerArgs,
};
pub use output::{Format, Printer, print_note};
pub use system::STOP_FILE_VARIABLE;
pub use transfer::add_small_circuit;
pub use zkpnet_offline::print::printable;

use client::CallError;
use context::Access;
use output::{member, print_text, size_text, table};
use std::io::{self, Write};
use std::process::ExitCode;
use tree::GroupedHelp as _;
use zkpnet_base::client::Cause;
use zkpnet_offline::print::{
    as_text, error_label, in_words, print_error, print_line, print_warning,
};
use zkpnet_offline::{self as offline, ExitStatus};

/// Environment variable with the service's address, for the client commands.
pub const SERVER_VARIABLE: &str = "ZKPNET_SERVER";

/// Environment variable with the API key, for the client commands.
pub const API_KEY_VARIABLE: &str = "ZKPNET_API_KEY";

/// The whole command line. [`parse`] reads it.
#[derive(Debug, clap::Parser)]
#[command(
    name = "zkpnet",
    version,
    long_version = version::long(),
    propagate_version = true,
    about = "Makes Groth16 proofs of circom circuits on BN254 and BLS12-381, as a command or as a service",
    grouped_help(),
    after_help = "Examples:
  zkpnet groth16 fullprove input.json age.wasm age.zkey proof.json public.json
  zkpnet dev                                           run the service on this machine
  zkpnet circuit add --name age --wasm age.wasm --zkey age.zkey
  zkpnet task prove age input.json --to proof          make a proof, and write its files
  zkpnet doctor                                        find out what is wrong

Exit codes: 0 done, 1 the answer is no, 2 wrong usage, files or configuration, 3 no answer (yet)"
)]
pub struct Cli {
    /// For help and completion only: [`parse`] moves these options behind the command.
    #[command(flatten)]
    _access: Access,
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
}

/// What `zkpnet` can do.
#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Run the whole service in this process, for development
    Dev(DevArgs),
    /// Run the whole service, prove two example circuits, check the proofs, and exit
    Demo(DemoArgs),
    /// Run a coordinator: a member of the cluster, with the scheduler and the port for workers
    Coordinator(CoordinatorArgs),
    /// Run a gateway: an HTTP proxy that finds the cluster's leader and handles failovers
    Gateway(GatewayArgs),
    /// Run a worker: make the proofs that the cluster's leader assigns; or list the workers
    Worker(WorkerArgs),
    /// A command that does not start a node.
    #[command(flatten)]
    Client(ClientCommand),
}

/// The commands below `zkpnet worker`, which itself runs a worker.
#[derive(Debug, clap::Subcommand)]
enum WorkersCommand {
    /// List the workers of a running service, how many tasks they hold, and which are paused
    List(ServiceArgs),
}

impl WorkerArgs {
    /// Answers a question about the workers. `None` if the arguments are those of a new worker.
    #[must_use]
    pub fn answer(&self) -> Option<ExitCode> {
        let WorkersCommand::List(service) = self.question.as_ref()?;
        let show = |client| workers::show_workers(&client, &service.printer());
        Some(exit_code(service.client().and_then(show)))
    }
}

/// The commands that do not start a node.
#[derive(Debug, clap::Subcommand)]
pub enum ClientCommand {
    /// Submit, show, list and cancel tasks
    Task(task::TaskArgs),
    /// Check proofs without the service, export them for other programs
    Proof(proof::ProofArgs),
    /// Inspect the files of a stopped node
    Raft(raft::RaftArgs),
    /// Add circuits, list them, print their verifying keys, replace keys
    Circuit(circuit::CircuitArgs),
    /// Compute the root of a Merkle tree
    Merkle(merkle::MerkleArgs),
    /// Create, list, rotate and revoke API keys
    Keys(keys::KeysArgs),
    /// Create and delete tenants, and change their quotas
    Tenant(keys::TenantArgs),
    /// Show the tasks and the CPU time by tenant, circuit and day
    Usage(usage::UsageArgs),
    /// Show who changed circuits, keys, tenants, webhooks and members, and who deleted tasks
    #[command(after_help = "Example:\n  zkpnet audit --kind circuit --object age-check")]
    Audit(audit::AuditArgs),
    /// Have messages sent to your server when tasks end
    Webhook(webhook::WebhookArgs),
    /// Measure a running service, with the program zkpnet-bench
    Bench(MovedArgs),
    /// Plan a cluster, show and change its members, back it up, restore it
    Cluster(cluster::ClusterArgs),
    /// Install this host's bundle from `cluster init`, and start its services
    Install(setup::InstallArgs),
    /// Check a configuration, this machine and a running cluster, and say what to do
    Doctor(doctor::DoctorArgs),
    /// Check this machine's GPUs
    Gpu(gpu::GpuArgs),
    /// Check a configuration, or wait until a node uses its changed files
    Config(config::ConfigArgs),
    /// Check whether a node is alive; for containers
    Healthcheck(healthcheck::HealthcheckArgs),
    /// Make certificates, a token, or a data key for a cluster
    Tls(tls::TlsArgs),
    /// Store the addresses of several clusters, and choose one
    Context(stored_contexts::ContextArgs),
    /// Print a script that completes commands in your shell
    Completion(completion::CompletionArgs),
    /// Print the words that can come next; the scripts of `completion` ask for them
    #[command(hide = true)]
    Complete(completion::CompleteArgs),
    /// Print or write man pages
    Man(man::ManArgs),
    Groth16(offline::Groth16Args),
    Wtns(offline::WtnsArgs),
    Zkey(offline::ZkeyArgs),
    Powersoftau(offline::PowersArgs),
    R1cs(offline::R1csArgs),
}

/// Environment variable with the authorities that client commands trust.
pub const CA_VARIABLE: &str = "ZKPNET_CA_FILE";

/// Address of the service, credentials, and output format.
#[derive(Clone, Debug, clap::Args)]
struct ServiceArgs {
    #[command(flatten)]
    access: Access,
    /// Output format
    #[arg(long, short, value_enum, default_value_t = Format::Text)]
    output: Format,
}

/// Why a command failed.
#[derive(Debug)]
enum Failure {
    /// Wrong usage, files or configuration.
    Usage(anyhow::Error),
    /// The request to the service failed or was refused.
    Call(CallError),
    /// The service would refuse the request, so it was not sent. Or the local cluster failed.
    Refused(anyhow::Error),
    /// Standard output cannot be written.
    Output(std::io::Error),
}

impl From<CallError> for Failure {
    fn from(error: CallError) -> Self {
        Self::Call(error)
    }
}

impl From<std::io::Error> for Failure {
    fn from(error: std::io::Error) -> Self {
        Self::Output(error)
    }
}

/// Runs a command that does not start a node.
pub fn run(command: ClientCommand) -> ExitCode {
    exit_code(match command {
        ClientCommand::Task(args) => task::run(args),
        ClientCommand::Proof(args) => proof::run(&args),
        ClientCommand::Raft(args) => raft::run(&args),
        ClientCommand::Circuit(args) => circuit::run(args),
        ClientCommand::Merkle(args) => merkle::run(&args),
        ClientCommand::Keys(args) => keys::run(&args),
        ClientCommand::Tenant(args) => keys::run_tenant(&args),
        ClientCommand::Usage(args) => usage::run(&args),
        ClientCommand::Audit(args) => audit::run(&args),
        ClientCommand::Webhook(args) => webhook::run(&args),
        ClientCommand::Bench(args) => bench::run(&args),
        ClientCommand::Cluster(args) => cluster::run(args),
        ClientCommand::Install(args) => setup::install(&args),
        ClientCommand::Config(args) => config::run(&args),
        ClientCommand::Healthcheck(args) => healthcheck::check_health(&args),
        ClientCommand::Tls(args) => tls::run(&args),
        ClientCommand::Doctor(args) => doctor::run(&args),
        ClientCommand::Gpu(args) => gpu::run(&args),
        ClientCommand::Context(args) => stored_contexts::run(args),
        ClientCommand::Completion(args) => completion::completion(&args),
        ClientCommand::Complete(args) => completion::complete(&args),
        ClientCommand::Man(args) => man::man(&args),
        ClientCommand::Groth16(args) => Ok(offline::run_groth16(&args)),
        ClientCommand::Wtns(args) => Ok(offline::run_wtns(&args)),
        ClientCommand::Zkey(args) => Ok(offline::run_zkey(&args)),
        ClientCommand::Powersoftau(args) => Ok(offline::run_powers(&args)),
        ClientCommand::R1cs(args) => Ok(offline::run_r1cs(&args)),
    })
}

/// Prints a failure, and turns the result of a command into an exit code.
fn exit_code(result: Result<ExitStatus, Failure>) -> ExitCode {
    ExitCode::from(match result {
        Ok(verdict) => verdict as u8,
        // The reader of the output has closed it, as `| head` does. This is not an error.
        Err(Failure::Output(error)) if error.kind() == std::io::ErrorKind::BrokenPipe => 0,
        Err(failure) => report(&failure),
    })
}

/// Prints a configuration error and returns exit code 2.
pub fn refuse(error: &dyn std::fmt::Display) -> ExitCode {
    print_error(&error.to_string());
    ExitCode::from(2)
}

/// Prints why a node did not start or had to stop. The exit code tells a supervisor whether a
/// restart may help.
pub fn fail(error: &anyhow::Error, wants_a_person: bool) -> ExitCode {
    let (line, code) = describe_failure(error, wants_a_person);
    let _ = io::stderr().write_all(line.as_bytes());
    code
}

/// The line that [`fail`] prints, and its exit code.
pub fn describe_failure(error: &anyhow::Error, wants_a_person: bool) -> (String, ExitCode) {
    let label = error_label();
    let text = as_text(&in_words(error));
    (format!("{label} {text}\n"), ExitCode::from(if wants_a_person { 2 } else { 1 }))
}

fn report(failure: &Failure) -> u8 {
    let (text, code) = match failure {
        Failure::Usage(error) => (in_words(error), 2),
        Failure::Call(error) => (error.to_string(), if error.is_refusal() { 1 } else { 3 }),
        Failure::Refused(error) => (in_words(error), 1),
        Failure::Output(error) => (format!("cannot write the output: {error}"), 2),
    };
    print_error(&text);
    match failure {
        Failure::Call(CallError::Problem { status: 401, .. }) => print_note(
            "set ZKPNET_API_KEY to your API key; an operator can use --token-file instead, with \
             the file of cluster.token_file, or admin.token in the coordinator's data folder",
        ),
        Failure::Call(error) if error.has_code("no_leader") => {
            print_note("`zkpnet cluster status` shows the leader, if there is one")
        }
        Failure::Call(CallError::NoResponse {
            cause: Cause::UnknownIssuer | Cause::InvalidCertificate,
            ..
        }) => {
            print_note(
                "--ca-file needs the service's current CA, and --server a name in its certificate",
            );
        }
        Failure::Call(CallError::NoResponse { .. }) => print_note(
            "--server names another address; `zkpnet dev` and gateways use port 8080, coordinators \
             8090",
        ),
        _ => {}
    }
    code
}

impl ServiceArgs {
    fn client(&self) -> Result<Client, Failure> {
        self.access.client(context::GATEWAY)
    }

    /// Sends a change. If the address is a follower's, follows it to the leader.
    fn at_leader<T>(&self, send: impl FnMut(&Client) -> Result<T, Failure>) -> Result<T, Failure> {
        leader::at_leader_or_gateway(&self.access.endpoint(context::GATEWAY)?, send)
    }

    fn post(&self, path: &str, body: &impl serde::Serialize) -> Result<serde_json::Value, Failure> {
        self.at_leader(|client| Ok(client.post(path, &[], body)?))
    }

    fn printer(&self) -> Printer {
        Printer::new(self.output)
    }
}

/// Reads a duration such as `500ms`, `30s` or `7d`.
pub fn duration(text: &str) -> Result<std::time::Duration, String> {
    zkpnet_config::parse_duration(text).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests;
