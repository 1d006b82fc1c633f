//! `zkpnet cluster rotate`: replaces a secret or all certificates while the cluster runs.
//!
//! A rotation has steps, each of which changes the operator's folder and then the hosts. Hosts that
//! are one step apart work together, so the command may stop anywhere. It records its progress in
//! the folder, and repeats the step that was not finished.

use super::folder::{self, DATA_KEY, Folder, TOKEN, bundle_file, read_plan};
use super::host::{Host, Role};
use super::plan::Plan;
use super::system::{lock, run_with_input};
use crate::terminal::is_confirmed;
use crate::tls::{CA, CA_KEY};
use crate::{ExitStatus, Failure, print_line, print_note, printable};
use anyhow::Context as _;
use clap::ValueEnum as _;
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use zkpnet_base::tls::{DevelopmentCertificates, random_secret};
use zkpnet_offline::waiting::Waiting;

/// Arguments of `zkpnet cluster rotate`.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "It reaches each host with `ssh root@HOST`. After an error, run it again to \
                        go on.\n\nExample:\n  zkpnet cluster rotate token --out cluster"
)]
pub(crate) struct RotateArgs {
    /// What to replace
    secret: Secret,
    /// The folder of `cluster init`
    #[arg(long, value_name = "FOLDER")]
    out: PathBuf,
    /// Do not pause before the old token or CA stops working
    #[arg(long, short = 'y')]
    yes: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Secret {
    Certificates,
    Ca,
    Token,
    DataKey,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    /// The new secret follows the old one in their file.
    Accept,
    /// The new secret comes first.
    Use,
    Renew,
    RemoveOld,
}

impl Secret {
    pub(super) fn name(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    /// Its file in the operator's folder.
    const fn file(self) -> Option<&'static str> {
        match self {
            Self::Certificates => None,
            Self::Ca => Some(CA),
            Self::Token => Some(TOKEN),
            Self::DataKey => Some(DATA_KEY),
        }
    }

    const fn steps(self) -> &'static [Step] {
        match self {
            Self::Certificates => &[Step::Renew],
            Self::Ca => &[Step::Accept, Step::Use, Step::Renew, Step::RemoveOld],
            Self::Token | Self::DataKey => &[Step::Accept, Step::Use, Step::RemoveOld],
        }
    }

    /// What the operator must do before this step, which would otherwise lock out their programs.
    fn duty_before(self, step: Step, folder: &Path) -> Option<String> {
        let file = folder.join(self.file()?);
        let file = file.display();
        match (self, step) {
            (Self::Ca, Step::Renew) => Some(format!(
                "The nodes trust both CAs. Give {file} to all applications, load balancers and \
                 monitors, and repeat each `zkpnet tls issue`."
            )),
            (Self::Token, Step::RemoveOld) => Some(format!(
                "The nodes accept both tokens. Give the first line of {file} to all scripts that have the old one."
            )),
            _ => None,
        }
    }
}

impl Step {
    const fn purpose(self) -> &'static str {
        match self {
            Self::Accept => "the nodes accept the new one",
            Self::Use => "the new one comes first",
            Self::Renew => "the hosts have new certificates",
            Self::RemoveOld => "the old one is removed",
        }
    }
}

/// A rotation that has begun. It has secrets, and so no `Debug`.
#[derive(Default, Deserialize, Serialize)]
struct Progress {
    steps_done: usize,
    old: String,
    new: String,
    new_ca_key: Option<String>,
}

struct Rotation<'a> {
    secret: Secret,
    folder: &'a Path,
    plan: Plan,
    progress: Progress,
    _lock: File,
}

pub(crate) fn rotate(args: &RotateArgs) -> Result<ExitStatus, Failure> {
    let mut rotation = Rotation::open(args.secret, &args.out).map_err(Failure::Usage)?;
    let steps = args.secret.steps();
    while let Some(&step) = steps.get(rotation.progress.steps_done) {
        if let Some(duty) = args.secret.duty_before(step, &args.out).filter(|_| !args.yes)
            && !is_confirmed(&format!("{duty} Is that done?"))?
        {
            print_note(&format!("the rotation is not finished. {duty} Then add --yes to finish."));
            return Ok(ExitStatus::NoAnswer);
        }
        let remedy = "the rotation is not finished, and needs all hosts and their nodes running: \
                      correct this, and run the same command again";
        rotation.take(step).context(remedy).map_err(Failure::Refused)?;
        let done = rotation.progress.steps_done;
        // A closed output must not end the rotation.
        let _ = print_line(&format!("step {done} of {}: {}", steps.len(), step.purpose()));
    }
    let file = progress_file(args.secret, &args.out);
    let removed = fs::remove_file(&file);
    removed.with_context(|| format!("cannot remove {}", file.display())).map_err(Failure::Usage)?;
    if matches!(args.secret, Secret::Ca | Secret::Token) {
        print_note("open connections stay open: if the old one has leaked, restart each node");
    }
    Ok(ExitStatus::Done)
}

fn progress_file(secret: Secret, folder: &Path) -> PathBuf {
    folder.join(format!("rotation-{}.json", secret.name()))
}

impl<'a> Rotation<'a> {
    /// Continues a rotation, or makes the new secret.
    fn open(secret: Secret, folder: &'a Path) -> anyhow::Result<Self> {
        let _lock = lock(folder)?;
        let plan = read_plan(folder)?.with_context(|| {
            format!(
                "{} has no plan: name the folder of `cluster init` with --out",
                folder.display()
            )
        })?;
        let file = progress_file(secret, folder);
        let progress = match folder::read_if_there(&file)? {
            // serde's own message may quote a secret.
            Some(text) => {
                let read = serde_json::from_str(&text).ok();
                read.with_context(|| format!("{} is damaged", file.display()))?
            }
            None => begin(secret, folder, &plan)?,
        };
        let rotation = Self { secret, folder, plan, progress, _lock };
        rotation.save().map(|()| rotation)
    }

    fn save(&self) -> anyhow::Result<()> {
        let text = serde_json::to_string_pretty(&self.progress)? + "\n";
        folder::write(&progress_file(self.secret, self.folder), &text)
    }

    fn take(&mut self, step: Step) -> anyhow::Result<()> {
        self.change_files(step)?;
        let folder = Folder::open(self.folder, Some(&self.plan))?;
        // Hosts refuse the bundles of earlier steps from now on.
        self.plan.revision = self.plan.revision.saturating_add(1);
        folder.write_plan(&self.plan)?;
        let is_for_all = matches!(self.secret, Secret::Certificates | Secret::Ca);
        let mut hosts = self.plan.hosts();
        hosts
            .retain(|host| is_for_all || self.roles_of(host).any(|role| role == Role::Coordinator));
        for host in &hosts {
            folder.write_bundle(&self.plan, host, step == Step::Renew)?;
        }
        // A coordinator changes its data key only once all have the new one. So the waiting comes
        // after all installations.
        let changed = if step == Step::Renew { Secret::Certificates } else { self.secret };
        let install = format!("zkpnet install - --rotation {}", changed.name());
        for host in &hosts {
            ssh(host, &install, File::open(bundle_file(self.folder, host))?.into())?;
        }
        for host in &hosts {
            let files = self.roles_of(host).map(|role| format!(" /etc/zkp/{}", role.config_file()));
            ssh(host, &format!("zkpnet config wait{}", files.collect::<String>()), Stdio::null())?;
        }
        self.progress.steps_done += 1;
        self.save()
    }

    fn roles_of(&self, host: &Host) -> impl Iterator<Item = Role> {
        self.plan.nodes.iter().filter(move |node| node.host == *host).map(|node| node.role)
    }

    fn change_files(&self, step: Step) -> anyhow::Result<()> {
        let Some(name) = self.secret.file() else { return Ok(()) };
        let Progress { old, new, new_ca_key, .. } = &self.progress;
        let parts: &[&str] = match step {
            Step::Accept => &[old, new],
            Step::Use | Step::Renew => &[new, old],
            Step::RemoveOld => &[new],
        };
        folder::write(&self.folder.join(name), &parts.concat())?;
        // The first CA of the file issues the certificates.
        let key = new_ca_key.as_ref().filter(|_| step != Step::Accept);
        key.map_or(Ok(()), |key| folder::write(&self.folder.join(CA_KEY), key))
    }
}

fn begin(secret: Secret, folder: &Path, plan: &Plan) -> anyhow::Result<Progress> {
    // Nothing must be replaced in a folder that is incomplete.
    Folder::open(folder, Some(plan))?;
    let Some(name) = secret.file() else { return Ok(Progress::default()) };
    let as_lines = |text: &str| format!("{}\n", text.trim());
    let old = as_lines(&folder::read(&folder.join(name))?);
    if secret == Secret::Ca {
        let made = DevelopmentCertificates::new()?;
        let new = as_lines(&made.authority().certificate);
        let new_ca_key = Some(made.authority().key.to_string());
        return Ok(Progress { steps_done: 0, old, new, new_ca_key });
    }
    if secret == Secret::DataKey {
        let now = time::OffsetDateTime::now_utc().unix_timestamp();
        let copy = folder.join(format!("{DATA_KEY}.until-{now}"));
        folder::write(&copy, &old)?;
        print_note(&format!("keep {}: older backups need this key", copy.display()));
    }
    Ok(Progress { old, new: as_lines(&random_secret()?), ..Progress::default() })
}

fn ssh(host: &Host, line: &str, input: Stdio) -> anyhow::Result<()> {
    let mut command = Command::new("ssh");
    command.arg(format!("root@{host}")).arg(line);
    let waiting = Waiting::new(&format!("waiting for {host}"));
    let output = run_with_input(command, input);
    drop(waiting);
    // The host's notes are about options that this command does not have.
    let output = output.map_err(|error| {
        let text = format!("{error:#}");
        let lines: Vec<&str> = text.lines().filter(|line| !line.starts_with("note: ")).collect();
        anyhow::Error::msg(lines.join("\n"))
    })?;
    for warning in output.lines().filter_map(|line| line.strip_prefix("warning: ")) {
        crate::print_warning(&printable(&format!("{host}: {warning}")));
    }
    Ok(())
}
