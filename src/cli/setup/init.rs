//! `zkpnet cluster init`: plans a cluster or changes its plan, and writes the hosts' bundles. It
//! contacts no host.

use super::folder::{Folder, bundle_file, credentials, keys_folder, read_plan};
use super::host::{Host, Node, Role};
use super::plan::Plan;
use super::system::{BACKUP_TIMER, lock};
use crate::{ExitStatus, Failure, print_line, print_warning, stored_contexts, table};
use anyhow::{Context as _, ensure};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// Arguments of `zkpnet cluster init`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  zkpnet cluster init --coordinator c1 --coordinator c2 --coordinator c3 --worker w1 --gateway w1 --out cluster
  zkpnet cluster init --worker w2 --out cluster                  one more worker
  zkpnet cluster init --remove c2 --coordinator c4 --out cluster replace a coordinator")]
pub(crate) struct InitArgs {
    /// Host name or IP address of a coordinator; may be repeated
    #[arg(long = "coordinator", value_name = "HOST", value_parser = Host::parse)]
    coordinators: Vec<Host>,
    /// Host name or IP address of a worker; may be repeated
    #[arg(long = "worker", value_name = "HOST", value_parser = Host::parse)]
    workers: Vec<Host>,
    /// Host name or IP address of a gateway; may be repeated
    #[arg(long = "gateway", value_name = "HOST", value_parser = Host::parse)]
    gateways: Vec<Host>,
    /// Folder for the plan, the secrets and the bundles; the hosts of a plan in it stay
    #[arg(long, value_name = "FOLDER")]
    out: PathBuf,
    /// Take a host out of the plan, except for the roles that this command gives it; may be
    /// repeated
    #[arg(long = "remove", value_name = "HOST", value_parser = Host::parse)]
    removed: Vec<Host>,
    /// Make coordinators with an empty disk join the running cluster: after a lost disk, or a
    /// restore
    #[arg(long)]
    join: bool,
    /// Issue all hosts' certificates again; `cluster rotate certificates` also installs them
    #[arg(long)]
    renew: bool,
    /// Name of the context that is stored for the cluster [default: the folder's name]
    #[arg(long, value_name = "NAME", value_parser = context_name)]
    name: Option<String>,
}

/// Names appear in printed commands, so they need no quotes.
fn context_name(text: &str) -> Result<String, String> {
    let is_plain = text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(is_plain)
        && text.len() <= 64;
    let expected = || "expected up to 64 letters, digits, `.`, `_` or `-`".to_owned();
    is_plain.then(|| text.to_owned()).ok_or_else(expected)
}

const fn is_plain(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-')
}

pub(crate) fn init(args: &InitArgs) -> Result<ExitStatus, Failure> {
    print_line(&write_all(args).map_err(Failure::Usage)?)?;
    Ok(ExitStatus::Done)
}

/// Returns what to print.
fn write_all(args: &InitArgs) -> anyhow::Result<String> {
    let old = read_plan(&args.out)?;
    let plan = changed(old.as_ref(), args)?;
    let [token, ca] = credentials(&args.out)?;
    stored_contexts::check_free(&plan.name, &token)?;
    zkpnet_system::git::create_ignored(&args.out, zkpnet_system::create_private_folders)
        .with_context(|| format!("cannot make the folder {}", args.out.display()))?;
    let _lock = lock(&args.out)?;
    let folder = Folder::open(&args.out, old.as_ref())?;
    folder.write_plan(&plan)?;
    let mut written = Vec::new();
    for host in plan.hosts() {
        if folder.write_bundle(&plan, host, args.renew)? {
            written.push(host);
        }
    }
    for host in args.removed.iter().filter(|host| !plan.hosts().contains(host)) {
        // A later host at this address gets keys of its own.
        let file = bundle_file(&args.out, host);
        let keys = keys_folder(&args.out, host);
        for (path, removed) in
            [(&file, std::fs::remove_file(&file)), (&keys, std::fs::remove_dir_all(&keys))]
        {
            match removed {
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                other => other.with_context(|| format!("cannot remove {}", path.display()))?,
            }
        }
    }
    if let Err(error) = stored_contexts::store_cluster(&plan.name, &servers(&plan), &token, &ca) {
        print_warning(&format!("no context is stored: {error:#}"));
    }
    let coordinators = plan.with_role(Role::Coordinator).count();
    if coordinators < 3 {
        print_warning("with fewer than three coordinators, the cluster stops if one fails");
    }
    let steps = next_steps(old.as_ref(), &plan, &written, &args.out);
    Ok(format!("{}\n\n{steps}", overview(&plan, &written, &args.out)))
}

/// The plan after this command.
fn changed(old: Option<&Plan>, args: &InitArgs) -> anyhow::Result<Plan> {
    ensure!(
        old.is_some() || !(args.join || args.renew) && args.removed.is_empty(),
        "{} has no plan: name the folder of the first `cluster init` with --out",
        args.out.display()
    );
    let of_folder = args.out.file_name().and_then(|name| context_name(name.to_str()?).ok());
    let new = || Plan::new(of_folder.unwrap_or_else(|| "cluster".to_owned()));
    let mut plan = old.cloned().unwrap_or_else(new);
    if let Some(name) = &args.name {
        plan.name.clone_from(name);
    }
    let named = |role| match role {
        Role::Coordinator => &args.coordinators,
        Role::Worker => &args.workers,
        Role::Gateway => &args.gateways,
    };
    for host in args.removed.iter().filter(|host| !plan.hosts().contains(host)) {
        print_warning(&format!("{host} is not in the plan"));
    }
    plan.nodes
        .retain(|node| !args.removed.contains(&node.host) || named(node.role).contains(&node.host));
    for role in Role::ALL {
        named(role).iter().for_each(|host| plan.add(role, host));
    }
    plan.check()?;
    let stays = |old: &Plan| old.with_role(Role::Coordinator).any(|node| plan.nodes.contains(node));
    ensure!(
        old.is_none_or(stays),
        "no coordinator would stay: add the new ones first, and remove the old ones when the \
         cluster is healthy"
    );
    // Other coordinators than the first ones must not create a cluster of their own.
    let differ =
        |old: &Plan| !old.with_role(Role::Coordinator).eq(plan.with_role(Role::Coordinator));
    let joins = args.join || old.is_some_and(differ);
    plan.joins |= joins;
    if args.renew || old != Some(&plan) {
        plan.revision = plan.revision.saturating_add(1);
    }
    Ok(plan)
}

/// The contexts: one for a gateway, and one for each coordinator, because gateways forward no
/// changes of the members.
fn servers(plan: &Plan) -> Vec<(String, String)> {
    let gateway = plan.with_role(Role::Gateway).take(1).map(|node| (plan.name.clone(), node));
    let members = plan.with_role(Role::Coordinator).map(|node| (context_of(plan, node), node));
    let url = |node: &Node| format!("https://{}", node.http_address());
    gateway.chain(members).map(|(name, node)| (name, url(node))).collect()
}

fn context_of(plan: &Plan, coordinator: &Node) -> String {
    format!("{}/{}", plan.name, coordinator.name())
}

fn overview(plan: &Plan, written: &[&Host], out: &Path) -> String {
    let row = |host: &Host| {
        let nodes = plan.nodes.iter().filter(|node| node.host == *host);
        vec![
            host.to_string(),
            nodes.map(Node::name).collect::<Vec<_>>().join(", "),
            bundle_file(out, host).display().to_string(),
            if written.contains(&host) { "written" } else { "unchanged" }.to_owned(),
        ]
    };
    let rows: Vec<_> = plan.hosts().into_iter().map(row).collect();
    table(&["HOST", "NODES", "BUNDLE", "STATE"], &rows)
}

fn next_steps(old: Option<&Plan>, plan: &Plan, written: &[&Host], out: &Path) -> String {
    let name = &plan.name;
    let mut lines = Vec::new();
    let earlier = || old.into_iter().flat_map(|old| &old.nodes);
    let stays = |node: &&Node| node.role == Role::Coordinator && plan.nodes.contains(node);
    let asked = earlier().find(stays).or_else(|| plan.nodes.iter().find(stays));
    for node in earlier().filter(|node| !plan.nodes.contains(node)) {
        if let (Role::Coordinator, Some(asked)) = (node.role, asked) {
            let context = context_of(plan, asked);
            lines.push(format!("  zkpnet cluster remove {} --context {context}", node.name()));
        }
        let host = &node.host;
        let unit = node.role.unit();
        let timer = (node.role == Role::Coordinator).then(|| format!(" {BACKUP_TIMER}"));
        let timer = timer.unwrap_or_default();
        lines.push(format!("  ssh root@{host} systemctl disable --now {unit}{timer}"));
    }
    for host in written {
        let file = for_shell(&bundle_file(out, host));
        lines.push(format!("  ssh root@{host} zkpnet install - < {file}"));
    }
    if lines.is_empty() {
        return "No bundle has changed.".to_owned();
    }
    lines.insert(0, "Next, with zkpnet on each host:".to_owned());
    if old.is_some() {
        lines.push(format!("  zkpnet cluster wait --healthy --context {name}"));
    } else {
        lines.push(format!("  zkpnet context use {name}\n  zkpnet cluster wait --healthy"));
        lines.push(format!(
            "\nKeep {} safe, and off the hosts. It has the CA's key, the token and the data key.",
            out.display()
        ));
    }
    if plan.joins && old.is_some_and(|old| !old.joins) {
        lines.push(
            "\nCoordinators with an empty disk now join the running cluster. If you have installed \
             no host yet, delete the folder and plan again."
                .to_owned(),
        );
    }
    lines.join("\n")
}

fn for_shell(path: &Path) -> String {
    let text = path.display().to_string();
    if text.chars().all(|c| is_plain(c) || matches!(c, '/' | ':')) {
        return text;
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}
