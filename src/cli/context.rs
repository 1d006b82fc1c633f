//! Where a command finds the service, and what it shows there. `zkpnet context` stores this for
//! several clusters, by name.
//!
//! Options come first, then the context that is named, then the variables, then the context in use.
//! The credentials of a context go only to its own server. A node's configuration (`--config`)
//! names the server as an option does, and supplies the token and the authorities if nothing else
//! does.

use super::client::{Client, listening_on, with_scheme};
use super::own_node::OwnNode;
use super::{API_KEY_VARIABLE, CA_VARIABLE, Failure, SERVER_VARIABLE, Verdict};
use super::{print_line, printable, table};
use anyhow::{Context as _, anyhow};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fmt, io};
use zkpnet_base::client::Trust;
use zkpnet_base::tls::{read_authorities, write_private};
use zkpnet_config::Role;
use zkpnet_offline::typed_file::{decode, read_token};

/// The port of gateways and of `zkpnet dev`.
pub(super) const GATEWAY: &str = "http://127.0.0.1:8080";
/// The port of coordinators.
pub(super) const COORDINATOR: &str = "http://127.0.0.1:8090";

/// The URL at which a process of this machine accepts connections on the port of `usual`.
fn answering(usual: &str) -> Option<String> {
    let port = usual.rsplit(':').next()?.parse().ok()?;
    listening_on(port).map(|address| format!("http://{address}"))
}

/// The node to ask if nothing names a service, and otherwise the URL. `usual` is [`GATEWAY`] or
/// [`COORDINATOR`].
fn of_this_machine(usual: &str) -> (Option<OwnNode>, String) {
    let (found, roles) = match usual {
        // `zkpnet dev` is a coordinator at the port of gateways.
        COORDINATOR => {
            (answering(usual).or_else(|| answering(GATEWAY)), [Role::Coordinator, Role::Gateway])
        }
        _ => (answering(usual), [Role::Gateway, Role::Coordinator]),
    };
    let url = found.unwrap_or_else(|| usual.to_owned());
    (OwnNode::installed(roles, &url), url)
}

/// The id of the arguments that name a context.
pub(super) const ARGUMENT: &str = "context";

/// Environment variable with the context of the client commands.
pub(super) const CONTEXT_VARIABLE: &str = "ZKPNET_CONTEXT";
/// The variable of the setting `cluster.token_file`.
const TOKEN_VARIABLE: &str = "ZKPNET_CLUSTER__TOKEN_FILE";

/// The options that name a service and the caller's credentials.
#[derive(Clone, Default, clap::Args)]
pub(super) struct Access {
    /// The service: HOST:PORT, or a URL [env: ZKPNET_SERVER] [default: this machine]
    #[arg(long, value_name = "ADDRESS", help_heading = "Connection")]
    server: Option<String>,
    /// A cluster that `zkpnet context add` has stored [env: ZKPNET_CONTEXT]
    #[arg(long, value_name = "NAME", conflicts_with = "server", help_heading = "Connection")]
    context: Option<String>,
    /// The configuration of a node on this machine: gives the address, the authorities and the
    /// token
    #[arg(long, value_name = "FILE", help_heading = "Connection")]
    pub(super) config: Option<PathBuf>,
    /// The API key. Better set the variable: other users may see options [env: ZKPNET_API_KEY]
    #[arg(long, value_name = "KEY", help_heading = "Connection")]
    api_key: Option<String>,
    /// For operators: the file of `cluster.token_file`, or a coordinator's `admin.token` [env:
    /// ZKPNET_CLUSTER__TOKEN_FILE]
    #[arg(long, value_name = "FILE", help_heading = "Connection")]
    token_file: Option<PathBuf>,
    /// For https: the authorities to trust, PEM; by default those of browsers [env: ZKPNET_CA_FILE]
    #[arg(long, value_name = "FILE", help_heading = "Connection")]
    ca_file: Option<PathBuf>,
}

impl fmt::Debug for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Access").field("server", &self.server).finish_non_exhaustive()
    }
}

impl Access {
    /// Finds the service. `usual` is the address if nothing names one.
    pub(super) fn place(&self, usual: &str) -> Result<Place, Failure> {
        let mut choice = self.choice()?;
        let node = match (&self.config, &choice.server) {
            (Some(file), _) => Some(OwnNode::read(file).map_err(Failure::Usage)?),
            (None, Some(_)) => None,
            (None, None) => {
                let (node, url) = of_this_machine(usual);
                choice.server = node.is_none().then_some(url);
                node
            }
        };
        choice.open(node.as_ref()).map_err(Failure::Usage)
    }

    /// The service that an option other than `--config`, a variable or a context names.
    pub(super) fn named_place(&self) -> Result<Option<Place>, Failure> {
        let choice = Self { config: None, ..self.clone() }.choice()?;
        choice.server.is_some().then(|| choice.open(None).map_err(Failure::Usage)).transpose()
    }

    /// The node as a service, if [`Self::named_place`] has found none.
    pub(super) fn place_of(&self, node: &OwnNode) -> Result<Place, Failure> {
        self.choice()?.open(Some(node)).map_err(Failure::Usage)
    }

    fn choice(&self) -> Result<Choice, Failure> {
        let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
        let stored = || Contexts::read(contexts_file(&variable).as_deref());
        self.choose(&variable, stored).map_err(Failure::Usage)
    }

    pub(super) fn client(&self, usual: &str) -> Result<Client, Failure> {
        let place = self.place(usual)?;
        place.client(&place.server)
    }

    /// The options that were given, for a command that asks the same service. The API key is
    /// secret, so it is left out.
    pub(super) fn named(&self) -> impl Iterator<Item = (&'static str, String)> {
        let path = |path: &Option<PathBuf>| path.as_ref().map(|it| it.display().to_string());
        let options = [
            ("server", self.server.clone()),
            ("context", self.context.clone()),
            ("config", path(&self.config)),
            ("token-file", path(&self.token_file)),
            ("ca-file", path(&self.ca_file)),
        ];
        options.into_iter().filter_map(|(name, value)| Some((name, value?)))
    }

    fn choose(
        &self,
        variable: &dyn Fn(&str) -> Option<String>,
        stored: impl FnOnce() -> anyhow::Result<Contexts>,
    ) -> anyhow::Result<Choice> {
        // A configuration names the service, so the user's usual one does not count.
        let usual = |name: &str| variable(name).filter(|_| self.config.is_none());
        let named = self.context.clone().or_else(|| usual(CONTEXT_VARIABLE));
        let context = match named {
            _ if self.server.is_some() => None,
            Some(name) => Some(stored()?.of_name(&name)?),
            None if self.config.is_some() || variable(SERVER_VARIABLE).is_some() => None,
            None => stored()?.in_use(),
        };
        let context = context.as_ref();
        let server = self.server.clone().or_else(|| context.map(|context| context.server.clone()));
        let credentials = [
            (self.api_key.clone(), self.token_file.clone()),
            (None, context.and_then(|context| context.token_file.clone())),
            (variable(API_KEY_VARIABLE), variable(TOKEN_VARIABLE).map(PathBuf::from)),
        ];
        let given = credentials.into_iter().find(|(key, file)| key.is_some() || file.is_some());
        let (api_key, token_file) = given.unwrap_or_default();
        let ca_file =
            self.ca_file.clone().or_else(|| context.and_then(|context| context.ca_file.clone()));
        Ok(Choice {
            server: server.or_else(|| usual(SERVER_VARIABLE)),
            api_key,
            token_file,
            ca_file: ca_file.or_else(|| variable(CA_VARIABLE).map(PathBuf::from)),
        })
    }
}

/// The settings that apply, before any of their files is read.
struct Choice {
    /// `None` if nothing names one.
    server: Option<String>,
    api_key: Option<String>,
    /// Read only if there is no API key.
    token_file: Option<PathBuf>,
    ca_file: Option<PathBuf>,
}

impl Choice {
    /// Reads the files. `node` supplies what was not chosen.
    fn open(self, node: Option<&OwnNode>) -> anyhow::Result<Place> {
        // The node's token goes only to the node itself.
        let own_token = node.filter(|_| self.server.is_none()).and_then(OwnNode::token_file);
        let server = match self.server {
            Some(server) => with_scheme(&server),
            None => node.context("nothing names a service: add --server")?.url()?,
        };
        let bearer = match (self.api_key, self.token_file.or(own_token)) {
            (Some(key), _) => Some(key.trim().to_owned()),
            (None, Some(path)) => Some(read_token(&path)?),
            (None, None) => None,
        };
        let trust = match (self.ca_file, node) {
            (Some(file), _) => Trust::Authorities(read_authorities(&file)?),
            (None, Some(node)) => node.trust()?,
            (None, None) => Trust::Browsers,
        };
        Ok(Place { server, bearer, trust })
    }
}

/// A service that can be called.
pub(super) struct Place {
    pub(super) server: String,
    bearer: Option<String>,
    trust: Trust,
}

impl Place {
    /// A client with the same credentials for another server of the same cluster.
    pub(super) fn client(&self, server: &str) -> Result<Client, Failure> {
        let client = Client::trusting(self.trust.clone(), server).map_err(Failure::Usage)?;
        client.with_bearer(self.bearer.as_deref()).map_err(Failure::Usage)
    }

    /// A client that shows no credentials.
    pub(super) fn client_without_credentials(&self, server: &str) -> Result<Client, Failure> {
        Client::trusting(self.trust.clone(), server).map_err(Failure::Usage)
    }
}

// `zkpnet context`.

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
struct Stored {
    server: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    token_file: Option<PathBuf>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    ca_file: Option<PathBuf>,
}

/// The file of all contexts.
#[derive(Debug, Default, Deserialize, Serialize)]
struct Contexts {
    /// The name of the context in use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    current: Option<String>,
    contexts: BTreeMap<String, Stored>,
}

/// The file in the user's configuration folder. `None` if the user has no such folder.
fn contexts_file(variable: &dyn Fn(&str) -> Option<String>) -> Option<PathBuf> {
    let folder = variable("XDG_CONFIG_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
    let folder = folder.or_else(|| Some(Path::new(&variable("HOME")?).join(".config")))?;
    Some(folder.join("zkpnet/contexts.json"))
}

impl Contexts {
    /// Reads the file. If there is none, or it belongs to another user, there are no contexts.
    fn read(file: Option<&Path>) -> anyhow::Result<Self> {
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
        write_private(file, text.as_bytes())
            .with_context(|| format!("cannot write {}", file.display()))
    }

    fn of_name(&self, name: &str) -> anyhow::Result<Stored> {
        self.contexts.get(name).cloned().ok_or_else(|| {
            anyhow!("there is no context {name:?}; `zkpnet context list` shows those that exist")
        })
    }

    fn in_use(&self) -> Option<Stored> {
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
        stored.is_none_or(|it| it.token_file.as_deref().map(real) == Some(real(token_file))),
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
    let (token_file, ca_file) = (Some(token_file.to_owned()), Some(ca_file.to_owned()));
    let prefix = format!("{name}/");
    all.contexts.retain(|other, it| !other.starts_with(&prefix) || it.token_file != token_file);
    for (name, server) in servers.iter().cloned() {
        let (token_file, ca_file) = (token_file.clone(), ca_file.clone());
        all.contexts.insert(name, Stored { server, token_file, ca_file });
    }
    all.write(&file)
}

pub(super) fn run(args: ContextArgs) -> Result<Verdict, Failure> {
    let file = contexts_file(&|name: &str| std::env::var(name).ok()).ok_or_else(|| {
        Failure::Usage(anyhow!("set HOME or XDG_CONFIG_HOME: contexts are stored there"))
    })?;
    let told = change(args.command, &file).map_err(Failure::Usage)?;
    print_line(&told)?;
    Ok(Verdict::Done)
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
            let server = contexts.of_name(&name)?.server;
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
            contexts.of_name(&name)?;
            contexts.contexts.remove(&name);
            contexts.current = contexts.current.filter(|current| *current != name);
            format!("{name} removed")
        }
    };
    contexts.write(file)?;
    Ok(told)
}

#[cfg(all(test, unix))]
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
        change(add("prod", "https://zkpnet.example.com", Some("/etc/prod.key")), &file).unwrap();
        change(add("test", "http://10.0.0.1:8080", None), &file).unwrap();
        let mode = std::os::unix::fs::PermissionsExt::mode(&file.metadata().unwrap().permissions());
        assert_eq!(mode & 0o777, 0o600);
        change(used(Some("prod")), &file).unwrap();
        assert_eq!(
            change(ContextCommand::List, &file).unwrap(),
            "   NAME  SERVER                      TOKEN FILE\n\
             *  prod  https://zkpnet.example.com  /etc/prod.key\n   \
                test  http://10.0.0.1:8080"
        );
        for wrong in [used(Some("nosuch")), add("bad", "nowhere", None)] {
            assert!(change(wrong, &file).is_err());
        }
        let removed = NameArgs { context: "prod".to_owned() };
        change(ContextCommand::Remove(removed), &file).unwrap();
        assert!(Contexts::read(Some(&file)).unwrap().in_use().is_none());
    }

    /// What the options, variables and stored contexts choose: the server and the token file.
    fn chosen(access: &Access, variables: &[(&str, &str)], current: Option<&str>) -> [String; 2] {
        let variable = |name: &str| {
            let found = variables.iter().find(|(other, _)| *other == name);
            found.map(|(_, value)| (*value).to_owned())
        };
        let stored = |server: &str| Stored {
            server: server.to_owned(),
            token_file: Some(PathBuf::from(format!("token of {server}"))),
            ca_file: None,
        };
        let contexts = [("prod", stored("prod.com")), ("test", stored("test.com"))];
        let contexts = contexts.map(|(name, stored)| (name.to_owned(), stored)).into();
        let contexts = Contexts { current: current.map(str::to_owned), contexts };
        let choice = access.choose(&variable, || Ok(contexts)).unwrap();
        let token = choice.token_file.map(|path| path.display().to_string()).unwrap_or_default();
        [choice.server.unwrap_or_else(|| "usual".to_owned()), choice.api_key.unwrap_or(token)]
    }

    #[test]
    fn options_win_over_a_named_context_over_variables_over_the_context_in_use() {
        let (none, unset): (_, &[(&str, &str)]) = (Access::default(), &[]);
        let server = Access { server: Some("option".to_owned()), ..Access::default() };
        let context = Access { context: Some("test".to_owned()), ..Access::default() };
        let config = Access { config: Some("node.yaml".into()), ..Access::default() };
        let variables = [("ZKPNET_SERVER", "variable"), ("ZKPNET_API_KEY", "key")];
        let named = [("ZKPNET_CONTEXT", "test"), ("ZKPNET_SERVER", "variable")];
        for (access, variables, current, expected) in [
            (&none, unset, None, ["usual", ""]),
            (&none, unset, Some("prod"), ["prod.com", "token of prod.com"]),
            (&none, &variables[..], Some("prod"), ["variable", "key"]),
            (&none, &named[..], Some("prod"), ["test.com", "token of test.com"]),
            (&context, &variables[..], Some("prod"), ["test.com", "token of test.com"]),
            (&server, &variables[..], Some("prod"), ["option", "key"]),
            // A context's credentials do not go to another server.
            (&server, &named[..], Some("prod"), ["option", ""]),
            // The configuration supplies what is left open.
            (&config, &named[..], Some("prod"), ["usual", ""]),
            (&config, &variables[..], Some("prod"), ["usual", "key"]),
        ] {
            assert_eq!(chosen(access, variables, current), expected, "{variables:?} {current:?}");
        }
    }
}
