//! `zkpnet install`: places a bundle's files on this host, checks them as the service's user, and
//! starts the units.
//!
//! It waits for no other host. It restarts nothing either: a loop over the coordinators would take
//! their majority away.

use super::bundle::Bundle;
use super::configuration::{HostFile, Kind, Layout, files};
use super::host::Role;
use super::host_rotation::allow_step;
use super::placing::{Outcome, Record, decide, position, proposal};
use super::rotation::Secret;
use super::system::{self, BACKUP_TIMER, Owner, is_active, make_folder, tool};
use crate::config::{check_secrets, refuse_flaws};
use crate::node_args::load_whole;
use crate::{ExitStatus, Failure, print_error, print_line, print_note, print_warning, table};
use anyhow::{Context as _, anyhow, ensure};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use zkpnet_config::{self as config, LoadRequest};

/// A process that cannot use its port or its folder ends within this time. It is less than the
/// units' pause before a restart.
const SETTLE_TIME: Duration = Duration::from_millis(1500);

/// Arguments of `zkpnet install`.
#[derive(Debug, clap::Args)]
pub struct InstallArgs {
    /// This host's bundle from `zkpnet cluster init`; `-` is standard input
    #[arg(value_name = "BUNDLE")]
    bundle: PathBuf,
    /// Start no service, for example to restore a backup first
    #[arg(long)]
    no_start: bool,
    /// Install even if the bundle's address is not one of this machine, as behind NAT
    #[arg(long)]
    skip_address_check: bool,
    /// Write the files below this folder, for the current user; makes no user and no service
    #[arg(long, value_name = "FOLDER")]
    root: Option<PathBuf>,
    /// For `cluster rotate`: take one step of replacing this secret, and start no service
    #[arg(long, hide = true)]
    rotation: Option<Secret>,
}

pub(crate) fn install(args: &InstallArgs) -> Result<ExitStatus, Failure> {
    let bundle = Bundle::read(&args.bundle).map_err(Failure::Usage)?;
    let Installed { overview, changed } = install_files(&bundle, args).map_err(Failure::Usage)?;
    // The services start even if nobody reads the output.
    let _ = print_line(&overview);
    if args.root.is_some() || args.no_start || args.rotation.is_some() {
        return Ok(ExitStatus::Done);
    }
    start(&bundle, &changed)
}

struct Installed {
    overview: String,
    /// The roles whose configuration was written.
    changed: Vec<Role>,
}

fn install_files(bundle: &Bundle, args: &InstallArgs) -> anyhow::Result<Installed> {
    let root = std::path::absolute(args.root.as_deref().unwrap_or(Path::new("/")))?;
    let layout = Layout { etc: root.join("etc/zkp"), data: root.join("var/lib/zkp") };
    let etc = &layout.etc;
    check_machine(bundle, args, etc)?;
    let user = args.root.is_none().then(system::service_user).transpose()?;
    let readers = user.map(|user| Owner { user: 0, ..user });
    for folder in [etc, &etc.join("tls")] {
        make_folder(folder, 0o750, readers)?;
    }
    let _lock = system::lock(etc)?;
    let record = Record::read(etc)?;
    record.as_ref().map_or(Ok(()), |record| record.admit(bundle, etc))?;
    let files = files(bundle, &layout);
    let mut outcomes = decide(&files, etc, record.as_ref())?;
    if let Some(secret) = args.rotation {
        allow_step(secret, &files, &mut outcomes, etc)?;
    }
    rehearse(bundle, &layout).context("the bundle is damaged, and nothing was installed")?;

    for folder in [&layout.data, &root.join("var/backups/zkpnet")] {
        make_folder(folder, 0o700, user)?;
    }
    let running = std::env::current_exe()?;
    let program = if user.is_some() { system::provide_units(&root, &running)? } else { running };
    let files: Vec<(&HostFile, Outcome)> = files.iter().zip(outcomes).collect();
    position(bundle, &files, etc, record, readers)?;
    warn(bundle, &files, etc);
    for node in bundle.own() {
        check_as(user, &program, node.role, etc)
            .context("the files are in place, but no service was started")?;
    }
    let row = |(file, outcome): &(&HostFile, Outcome)| {
        vec![etc.join(&file.name).display().to_string(), outcome.in_words().to_owned()]
    };
    let changed = files.iter().filter_map(|(file, outcome)| match (&file.kind, outcome) {
        (Kind::Configuration(role), Outcome::Written | Outcome::Replaced) => Some(*role),
        _ => None,
    });
    let overview = table(&["FILE", "STATE"], &files.iter().map(row).collect::<Vec<_>>());
    Ok(Installed { overview, changed: changed.collect() })
}

/// Refuses a machine before anything is made on it.
fn check_machine(bundle: &Bundle, args: &InstallArgs, etc: &Path) -> anyhow::Result<()> {
    if args.root.is_none() {
        ensure!(cfg!(target_os = "linux"), "`zkpnet install` runs only on Linux");
        ensure!(tool("id", &["-u"])? == "0", "run `zkpnet install` as root");
        ensure!(
            args.no_start || Path::new("/run/systemd/system").is_dir(),
            "systemd does not run on this machine; --no-start installs the files alone"
        );
    }
    ensure!(
        args.skip_address_check
            || Record::read(etc)?.is_some()
            || !bundle.host.is_another_machine(),
        "the bundle is for {}, which is no address of this machine; if others reach it there, as \
         behind NAT, add --skip-address-check",
        bundle.host
    );
    Ok(())
}

/// Checks the bundle's files in a folder of their own, so that damaged ones replace no good ones.
fn rehearse(bundle: &Bundle, layout: &Layout) -> anyhow::Result<()> {
    let trial = Layout { etc: layout.etc.join(".trial"), data: layout.data.clone() };
    let check = || {
        make_folder(&trial.etc, 0o700, None)?;
        make_folder(&trial.etc.join("tls"), 0o700, None)?;
        for file in files(bundle, &trial) {
            let path = trial.etc.join(&file.name);
            system::write(&path, file.content.as_bytes(), 0o600, None)?;
            let Kind::Configuration(role) = file.kind else { continue };
            let mut request = LoadRequest::new(match role {
                Role::Coordinator => config::Role::Coordinator,
                Role::Worker => config::Role::Worker,
                Role::Gateway => config::Role::Gateway,
            });
            (request.file, request.hostname) = (Some(path), Some("localhost".to_owned()));
            let loaded = load_whole(&request).map_err(|errors| anyhow!("{errors}"))?;
            refuse_flaws(check_secrets(&loaded.config)?)?;
        }
        Ok(())
    };
    let checked = check();
    let _ = std::fs::remove_dir_all(&trial.etc);
    checked
}

/// Runs `config check` as the unit will run the node: its program, its user, and none of the
/// caller's variables.
fn check_as(user: Option<Owner>, program: &Path, role: Role, etc: &Path) -> anyhow::Result<()> {
    let mut command = Command::new(program);
    command.args(["config", "check", "--role", &role.to_string(), "--config"]);
    command.arg(etc.join(role.config_file())).env_clear().current_dir("/");
    if let Some(owner) = user {
        system::set_user(&mut command, owner);
    }
    let output = system::run(command)?;
    output.lines().filter_map(|line| line.strip_prefix("note: ")).for_each(print_note);
    output.lines().filter_map(|line| line.strip_prefix("warning: ")).for_each(print_warning);
    Ok(())
}

/// Says where the host differs from its bundle.
fn warn(bundle: &Bundle, files: &[(&HostFile, Outcome)], etc: &Path) {
    for (file, outcome) in files {
        let path = etc.join(&file.name);
        let proposal = proposal(&path);
        let path = path.display();
        match outcome {
            Outcome::Conflict | Outcome::Edited if proposal.exists() => print_warning(&format!(
                "{path} has your edits, and lacks the bundle's changes: take them from {}, and \
                 delete that file",
                proposal.display()
            )),
            Outcome::OtherSecret => print_warning(&format!(
                "{path} differs from the bundle, and stays; to get the bundle's, move it away and \
                 install again"
            )),
            _ => {}
        }
    }
    let is_left = |role: &Role| !bundle.has(*role) && etc.join(role.config_file()).exists();
    for role in Role::ALL.into_iter().filter(is_left) {
        print_warning(&format!(
            "the bundle has no {role}: stop it with `systemctl disable --now {}`, and delete its \
             files in {}",
            role.unit(),
            etc.display()
        ));
    }
}

fn start(bundle: &Bundle, changed: &[Role]) -> Result<ExitStatus, Failure> {
    let nodes: Vec<_> = bundle.own().map(|node| (node, is_active(&node.role.unit()))).collect();
    let units: Vec<String> = bundle.own().map(|node| node.role.unit()).collect();
    let mut enable = vec!["enable", "--now"];
    enable.extend(units.iter().map(String::as_str));
    enable.extend(bundle.has(Role::Coordinator).then_some(BACKUP_TIMER));
    tool("systemctl", &["daemon-reload"]).map_err(Failure::Usage)?;
    tool("systemctl", &enable).map_err(Failure::Usage)?;
    if nodes.iter().any(|(_, ran)| !ran) {
        std::thread::sleep(SETTLE_TIME);
    }
    let mut verdict = ExitStatus::Done;
    for (node, ran) in nodes {
        let name = node.name();
        let unit = node.role.unit();
        if !is_active(&unit) {
            let log = tool("journalctl", &["--no-pager", "-o", "cat", "-n", "5", "-u", &unit]);
            let log = log.unwrap_or_default();
            print_error(&format!("{name} has stopped; `journalctl -u {unit}` ends with:\n{log}"));
            verdict = ExitStatus::No;
        } else if ran && changed.contains(&node.role) {
            print_line(&format!(
                "{name} runs with its earlier configuration: `systemctl restart {unit}`, on one \
                 host at a time"
            ))?;
        } else {
            print_line(&format!("{name} runs; a firewall must open TCP {}", node.role.ports()))?;
        }
    }
    Ok(verdict)
}
