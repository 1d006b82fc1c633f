//! `zkpnet context`, and the file in which it stores clusters by name.

use super::client::Client;
use super::{ExitStatus, Failure, SERVER_VARIABLE, print_line, printable, table};
use anyhow::{Context as _, anyhow};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use zkpnet_base::client::Trust;
use zkpnet_offline::typed_file::decode;
use zkpnet_system::git::write_secret;

/// Arguments of `zkpnet context`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:
  zkpnet context add prod --server https://zkpnet.example.com --token-file prod.key
  zkpnet context use prod
  zkpnet task list")]
pub struct ContextArgs {
    #[command(subcommand)]
    command: ContextCommand,
}

#[derive(Debug, clap::Subcommand)]
enum ContextCommand {
    /// Store the address of a cluster, or replace it
    Add(AddArgs),
    /// Ask this cluster from now on, unless a command or a variable names another
    Use(UseArgs),
    /// List the stored clusters; the one in use has a `*`
    List,
    /// Remove a stored cluster from the list
    Remove(NameArgs),
}

#[derive(Debug, clap::Args)]
struct AddArgs {
    /// A name for the cluster
    name: String,
    /// Its address, such as https://zkpnet.example.com
    #[arg(long, value_name = "URL")]
    server: String,
    /// A file with an API key or with the cluster's token; it is read by each command
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// For https: the file with the authorities that issued the service's certificate, PEM
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,
}

#[derive(Debug, clap::Args)]
struct UseArgs {
    /// The cluster's name; without it, commands ask this machine again
    context: Option<String>,
}

#[derive(Debug, clap::Args)]
struct NameArgs {
    /// The cluster's name
    context: String,
}

/// A stored cluster.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(super) struct Stored {
    pub(super) server: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) token_file: Option<PathBuf>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) ca_file: Option<PathBuf>,
}

/// The file of all contexts.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(super) struct Contexts {
    /// The name of the context in use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) current: Option<String>,
    pub(super) contexts: BTreeMap<String, Stored>,
}

/// The file in the user's configuration folder. `None` if the user has no such folder.
pub(super) fn contexts_file(variable: &dyn Fn(&str) -> Option<String>) -> Option<PathBuf> {
    let folder = zkpnet_system::CONFIG_FOLDERS.iter().find_map(|(name, below)| {
        let path = PathBuf::from(variable(name)?);
        // Only the home folder may be relative.
        (path.has_root() || !below.is_empty()).then(|| path.join(below))
    })?;
    Some(folder.join("zkpnet").join("contexts.json"))
}

impl Contexts {
    /// Reads the file. If there is none, or it belongs to another user, there are no contexts.
    pub(super) fn read(file: Option<&Path>) -> anyhow::Result<Self> {
        let Some(file) = file else { return Ok(Self::default()) };
        match std::fs::read(file) {
            Ok(bytes) => serde_json::from_str(&decode(file, &bytes)?)
                .with_context(|| format!("{} is not a file of contexts", file.display())),
            Err(error)
                if [io::ErrorKind::NotFound, io::ErrorKind::PermissionDenied]
                    .contains(&error.kind()) =>
            {
                Ok(Self::default())
            }
            Err(error) => Err(error).with_context(|| format!("cannot read {}", file.display())),
        }
    }

    fn write(&self, file: &Path) -> anyhow::Result<()> {
        let text = serde_json::to_string_pretty(self)? + "\n";
        write_secret(file, text.as_bytes())
            .with_context(|| format!("cannot write {}", file.display()))
    }

    pub(super) fn named(&self, name: &str) -> anyhow::Result<Stored> {
        self.contexts.get(name).cloned().ok_or_else(|| {
            anyhow!("there is no context {name:?}; `zkpnet context list` shows those that exist")
        })
    }

    pub(super) fn in_use(&self) -> Option<Stored> {
        self.contexts.get(self.current.as_ref()?).cloned()
    }

    fn describe(&self) -> String {
        let path = |path: &Option<PathBuf>| {
            path.as_ref().map(|path| path.display().to_string()).unwrap_or_default()
        };
        let row = |(name, stored): (&String, &Stored)| -> Vec<String> {
            let mark = if self.current.as_ref() == Some(name) { "*" } else { "" };
            let cells = [name.clone(), stored.server.clone(), path(&stored.token_file)];
            std::iter::once(mark.to_owned()).chain(cells.map(|cell| printable(&cell))).collect()
        };
        table(
            &["", "NAME", "SERVER", "TOKEN FILE"],
            &self.contexts.iter().map(row).collect::<Vec<_>>(),
        )
    }
}

/// The names of all contexts, for completion.
pub(super) fn names() -> Vec<String> {
    let file = contexts_file(&|name: &str| std::env::var(name).ok());
    let contexts = Contexts::read(file.as_deref()).unwrap_or_default();
    contexts.contexts.into_keys().collect()
}

/// Fails if the context exists with another token file, and so is that of another cluster.
pub(super) fn check_free(name: &str, token_file: &Path) -> anyhow::Result<()> {
    let file = contexts_file(&|name: &str| std::env::var(name).ok());
    let stored = Contexts::read(file.as_deref())?.contexts.remove(name);
    let real = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
    anyhow::ensure!(
        stored.is_none_or(|context| context.token_file.as_deref().map(real) == Some(real(token_file))),
        "the context {name} is that of another cluster: choose a name with --name, or run `zkpnet \
         context remove {name}`"
    );
    Ok(())
}

/// Replaces the contexts of a planned cluster, `NAME` and `NAME/…`, by these names and servers.
pub(super) fn store_cluster(
    name: &str,
    servers: &[(String, String)],
    token_file: &Path,
    ca_file: &Path,
) -> anyhow::Result<()> {
    let file = contexts_file(&|name: &str| std::env::var(name).ok());
    let file = file.context("neither HOME nor XDG_CONFIG_HOME is set")?;
    let mut all = Contexts::read(Some(&file))?;
    let token_file = Some(token_file.to_owned());
    let ca_file = Some(ca_file.to_owned());
    let prefix = format!("{name}/");
    all.contexts
        .retain(|other, context| !other.starts_with(&prefix) || context.token_file != token_file);
    for (name, server) in servers.iter().cloned() {
        let token_file = token_file.clone();
        let ca_file = ca_file.clone();
        all.contexts.insert(name, Stored { server, token_file, ca_file });
    }
    all.write(&file)
}

pub(super) fn run(args: ContextArgs) -> Result<ExitStatus, Failure> {
    let file = contexts_file(&|name: &str| std::env::var(name).ok()).ok_or_else(|| {
        Failure::Usage(anyhow!("set HOME or XDG_CONFIG_HOME: contexts are stored there"))
    })?;
    let told = change(args.command, &file).map_err(Failure::Usage)?;
    print_line(&told)?;
    Ok(ExitStatus::Done)
}

/// Does what the command says, and returns what to print.
fn change(command: ContextCommand, file: &Path) -> anyhow::Result<String> {
    let mut contexts = Contexts::read(Some(file))?;
    let told = match command {
        ContextCommand::List => return Ok(contexts.describe()),
        ContextCommand::Add(args) => {
            // A wrong address is reported here, and not by every later command.
            Client::trusting(Trust::Browsers, &args.server)?;
            // Later commands run in other folders.
            let absolute = |path: Option<PathBuf>| path.map(std::path::absolute).transpose();
            let stored = Stored {
                server: args.server,
                token_file: absolute(args.token_file)?,
                ca_file: absolute(args.ca_file)?,
            };
            contexts.contexts.insert(args.name.clone(), stored);
            format!(
                "{0} is stored: name it with --context {0}, or for all commands with `zkpnet context \
                 use {0}`",
                args.name
            )
        }
        ContextCommand::Use(UseArgs { context: Some(name) }) => {
            let server = contexts.named(&name)?.server;
            contexts.current = Some(name);
            let wins = std::env::var_os(SERVER_VARIABLE).is_some_and(|value| !value.is_empty());
            let unless = if wins { ", once ZKPNET_SERVER is no longer set" } else { "" };
            format!("commands now ask {}{unless}", printable(&server))
        }
        ContextCommand::Use(UseArgs { context: None }) => {
            contexts.current = None;
            "commands now ask this machine".to_owned()
        }
        ContextCommand::Remove(NameArgs { context: name }) => {
            contexts.named(&name)?;
            contexts.contexts.remove(&name);
            contexts.current = contexts.current.filter(|current| *current != name);
            format!("{name} removed")
        }
    };
    contexts.write(file)?;
    Ok(told)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn add(name: &str, server: &str, token_file: Option<&str>) -> ContextCommand {
        ContextCommand::Add(AddArgs {
            name: name.to_owned(),
            server: server.to_owned(),
            token_file: token_file.map(PathBuf::from),
            ca_file: None,
        })
    }

    fn used(name: Option<&str>) -> ContextCommand {
        ContextCommand::Use(UseArgs { context: name.map(str::to_owned) })
    }

    #[test]
    fn contexts_are_stored_for_their_owner_alone() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("zkpnet/contexts.json");
        let key = if cfg!(windows) { r"C:\keys\prod.key" } else { "/etc/prod.key" };
        change(add("prod", "https://zkpnet.example.com", Some(key)), &file).unwrap();
        change(add("test", "http://10.0.0.1:8080", None), &file).unwrap();
        assert!(zkpnet_system::access(&std::fs::File::open(&file).unwrap()).unwrap().is_private);
        change(used(Some("prod")), &file).unwrap();
        assert_eq!(
            change(ContextCommand::List, &file).unwrap(),
            format!(
                "   NAME  SERVER                      TOKEN FILE\n\
             *  prod  https://zkpnet.example.com  {key}\n   \
                test  http://10.0.0.1:8080"
            )
        );
        for wrong in [used(Some("nosuch")), add("bad", "nowhere", None)] {
            assert!(change(wrong, &file).is_err());
        }
        let removed = NameArgs { context: "prod".to_owned() };
        change(ContextCommand::Remove(removed), &file).unwrap();
        assert!(Contexts::read(Some(&file)).unwrap().in_use().is_none());
    }
}
