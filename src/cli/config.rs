//! `zkpnet config`: checks a configuration and the files that it names, and waits until running
//! nodes use those files.

use super::client::{CallError, Client};
use super::node_args::{LoadArgs, Override, load_whole};
use super::own_node::{OwnNode, local_url};
use super::service_user::unreadable_files;
use super::{
    ExitStatus, Failure, duration, print_error, print_line, print_note, print_warning, printable,
};
use anyhow::Context as _;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use zkpnet_api::NodeHealth;
use zkpnet_base::common::millis;
use zkpnet_base::reload::LOOK_EVERY;
use zkpnet_base::tls::{ClusterToken, Defect, Purpose, TlsFiles, read_authorities};
use zkpnet_config::{Config, LoadRequest, Loaded, Role, render_effective};
use zkpnet_sealing::DataKey;

/// The time limit of one request to a node.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Arguments of `zkpnet config`.
#[derive(Debug, clap::Args)]
pub struct ConfigArgs {
    #[command(subcommand)]
    command: ConfigCommand,
}

#[derive(Debug, clap::Subcommand)]
enum ConfigCommand {
    /// Print the effective configuration with secrets redacted, or all errors; also checks the
    /// files that it names
    Check(CheckArgs),
    /// Wait until running nodes of this machine use their secrets and certificates as they are now;
    /// fails if a node refuses one
    Wait(WaitArgs),
}

#[derive(Debug, clap::Args)]
struct WaitArgs {
    /// The configuration file of each node
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// How long to wait
    #[arg(long, default_value = "1m", value_name = "DURATION", value_parser = duration)]
    timeout: Duration,
}

#[derive(Debug, clap::Args)]
struct CheckArgs {
    /// The role to check for: demo, dev, coordinator, worker or gateway
    #[arg(long, default_value = "dev")]
    role: Role,
    #[command(flatten)]
    load: LoadArgs,
}

/// A certificate that matches its key.
pub(super) struct Certificate {
    pub(super) setting: &'static str,
    /// When it expires, in seconds since 1970.
    pub(super) ends_at: i64,
    /// Each flaw, and whether peers will refuse the certificate for it.
    pub(super) flaws: Vec<(Defect, bool)>,
}

/// Checks the same as a node does at its start: that certificates match their keys, that the token
/// is long enough, and that the data key is valid.
pub(super) fn check_secrets(config: &Config) -> anyhow::Result<Vec<Certificate>> {
    let certificates = read_secrets(config)?;
    zkpnet_store::bucket::Bucket::open(&config.bucket).map_err(anyhow::Error::msg)?;
    Ok(certificates)
}

/// Loads a configuration and its secrets, as the next start of a running node would.
pub fn rehearse_start(request: &LoadRequest) -> anyhow::Result<Loaded> {
    let loaded = load_whole(request)?;
    read_secrets(&loaded.config)?;
    Ok(loaded)
}

fn read_secrets(config: &Config) -> anyhow::Result<Vec<Certificate>> {
    let http = &config.http;
    let raft = &config.raft;
    let worker = &config.worker;
    let has_peers = raft.peers.len() > 1 || !raft.join.is_empty();
    let mut certificates = Vec::new();
    let mut check = |setting, is_enabled, files: [&Option<PathBuf>; 3], purpose| {
        let (true, [Some(cert), Some(key), ca]) = (is_enabled, files) else { return Ok(()) };
        let files = TlsFiles { cert: cert.clone(), key: key.clone(), ca: ca.clone() };
        let (ends_at, flaws) = files.check(&purpose)?;
        let is_refused = |defect| match (defect, &purpose) {
            (Defect::Expired | Defect::NotYetValid, _) | (Defect::Usage, Purpose::Worker) => true,
            // The node may get its address from a flag or a variable that this command lacks.
            (Defect::Host, _) => false,
            (_, purpose) => has_peers && matches!(purpose, Purpose::Coordinator(_)),
        };
        let flaws = flaws.into_iter().map(|defect| (defect, is_refused(defect))).collect();
        certificates.push(Certificate { setting, ends_at, flaws });
        anyhow::Ok(())
    };
    let files = [&http.tls_cert_file, &http.tls_key_file, &None];
    check("http.tls_cert_file", true, files, Purpose::Https)?;
    let files = [&raft.cert_file, &raft.key_file, &raft.ca_file];
    let host = raft.advertise_address.host().to_string();
    check("raft.cert_file", raft.tls_enabled, files, Purpose::Coordinator(host))?;
    let files = [&worker.cert_file, &worker.key_file, &worker.ca_file];
    check("worker.cert_file", worker.tls_enabled, files, Purpose::Worker)?;
    config.gateway.ca_file.as_deref().map(read_authorities).transpose()?;
    config.bucket.ca_file.as_deref().map(read_authorities).transpose()?;
    // `load_whole` has reported the files that the role needs and cannot read.
    for (setting, file) in [
        ("database.ca_file", &config.database.ca_file),
        ("webhooks.ca_file", &config.webhooks.ca_file),
        ("tracing.ca_file", &config.tracing.ca_file),
    ] {
        let file = file.as_deref().filter(|file| std::fs::File::open(file).is_ok());
        file.map(read_authorities).transpose().context(setting)?;
    }
    config.cluster.token_file.as_deref().map(ClusterToken::read).transpose()?;
    config.storage.key_file.as_deref().map(DataKey::load).transpose()?;
    Ok(certificates)
}

/// Fails for a flaw for which peers refuse a certificate. Returns the other flaws in words.
pub(super) fn refuse_flaws(certificates: Vec<Certificate>) -> anyhow::Result<Vec<String>> {
    let mut doubts = Vec::new();
    for Certificate { setting, flaws, .. } in certificates {
        for (defect, is_refused) in flaws {
            anyhow::ensure!(!is_refused, "{setting}: {defect}");
            doubts.push(format!("{setting}: {defect}"));
        }
    }
    Ok(doubts)
}

pub(super) fn run(args: &ConfigArgs) -> Result<ExitStatus, Failure> {
    match &args.command {
        ConfigCommand::Check(args) => check(args),
        ConfigCommand::Wait(args) => wait(args),
    }
}

fn check(args: &CheckArgs) -> Result<ExitStatus, Failure> {
    let no_overrides: [Override<'_>; 0] = [];
    match load_whole(&args.load.request(args.role, &no_overrides)) {
        Ok(loaded) => {
            let doubts = check_secrets(&loaded.config).and_then(refuse_flaws);
            doubts.map_err(Failure::Usage)?.iter().for_each(|doubt| print_warning(doubt));
            loaded.notices.iter().for_each(|notice| print_note(&notice.to_string()));
            loaded.unencrypted_links().iter().for_each(|link| print_warning(&link.to_string()));
            for file in unreadable_files(&loaded) {
                print_warning(&format!("{}; {}", file.found, file.advice));
            }
            print_line(&render_effective(&loaded))?;
            Ok(ExitStatus::Done)
        }
        Err(errors) => {
            // The caller prints the last error, since it also sets the exit code.
            let (last, others) = errors
                .errors()
                .split_last()
                .map_or((None, &[][..]), |(last, rest)| (Some(last), rest));
            others.iter().for_each(|error| print_error(&error.to_string()));
            let last = last.map_or_else(|| errors.to_string(), ToString::to_string);
            Err(Failure::Usage(anyhow::Error::msg(last)))
        }
    }
}

fn wait(args: &WaitArgs) -> Result<ExitStatus, Failure> {
    let began = Instant::now();
    for file in &args.files {
        let node = OwnNode::read(file).map_err(Failure::Usage)?;
        let client = Client::local(&local_url(&node.config)).map_err(Failure::Usage)?;
        loop {
            match obstacle(&client, began) {
                Ok(None) => break,
                _ if began.elapsed() < args.timeout => std::thread::sleep(LOOK_EVERY / 2),
                Ok(Some(obstacle)) => {
                    print_error(&format!("{}: {}", file.display(), printable(&obstacle)));
                    return Ok(ExitStatus::No);
                }
                Err(error) => return Err(error.into()),
            }
        }
        print_line(&format!("{}: the {} uses its files", file.display(), node.role))?;
    }
    Ok(ExitStatus::Done)
}

/// Why the node does not use its files as they were at `began`, if so.
fn obstacle(client: &Client, began: Instant) -> Result<Option<String>, CallError> {
    let waited = millis(began.elapsed());
    let age = client.read::<NodeHealth>("/health", REQUEST_TIMEOUT)?.files_checked_ms_ago;
    // A second request, so that the findings are no older than the age.
    let health: NodeHealth = client.read("/health", REQUEST_TIMEOUT)?;
    let name = health.raft.map(|raft| raft.node_id);
    let own = health
        .findings
        .into_iter()
        .filter(|finding| finding.member.is_none() || finding.member == name);
    let refused = own
        .filter(|finding| finding.code == "file_unusable" || finding.code == "certificate_invalid");
    let refused: Vec<String> = refused.map(|finding| finding.detail).collect();
    Ok(match health.files_checked_ms_ago.and(age) {
        _ if !refused.is_empty() => Some(refused.join("; ")),
        Some(age) if age < waited => None,
        Some(_) => {
            Some("the node still reads its files, or inputs still need an earlier data key".into())
        }
        None => Some("the node has not checked its files yet".into()),
    })
}
