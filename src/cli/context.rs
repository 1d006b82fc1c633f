//! Where a command finds the service, and what it shows there. `zkpnet context` stores this for
//! several clusters, by name.
//!
//! Options come first, then the context that is named, then the variables, then the context in use.
//! The credentials of a context go only to its own server. A node's configuration (`--config`)
//! names the server as an option does, and supplies the token and the authorities if nothing else
//! does.

use super::client::{Client, listening_on, with_scheme};
use super::own_node::OwnNode;
use super::stored_contexts::{Contexts, contexts_file};
use super::{API_KEY_VARIABLE, CA_VARIABLE, Failure, SERVER_VARIABLE};
use anyhow::Context as _;
use std::fmt;
use std::path::PathBuf;
use std::sync::OnceLock;
use zkpnet_base::client::Trust;
use zkpnet_base::tls::read_authorities;
use zkpnet_config::Role;
use zkpnet_offline::typed_file::read_token;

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
fn local_service(usual: &str) -> (Option<OwnNode>, String) {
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
const CONTEXT_VARIABLE: &str = "ZKPNET_CONTEXT";
/// The variable of the setting `cluster.token_file`.
const TOKEN_VARIABLE: &str = "ZKPNET_CLUSTER__TOKEN_FILE";

/// The options that name a service and the caller's credentials.
#[derive(Clone, Default, clap::Args)]
pub(super) struct Access {
    /// The service: a URL, or HOST:PORT, which means https beyond loopback or with a CA file [env:
    /// ZKPNET_SERVER] [default: this machine]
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
    /// A command keeps its service. Its token may also be in a pipe, which can be read only once.
    #[arg(skip)]
    found: OnceLock<Box<Endpoint>>,
}

impl fmt::Debug for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Access").field("server", &self.server).finish_non_exhaustive()
    }
}

impl Access {
    /// Finds the service. `usual` is the address if nothing names one.
    pub(super) fn endpoint(&self, usual: &str) -> Result<Endpoint, Failure> {
        if let Some(endpoint) = self.found.get() {
            return Ok(Endpoint::clone(endpoint));
        }
        let mut choice = self.choice()?;
        let node = match (&self.config, &choice.server) {
            (Some(file), _) => Some(OwnNode::read(file).map_err(Failure::Usage)?),
            (None, Some(_)) => None,
            (None, None) => {
                let (node, url) = local_service(usual);
                choice.server = node.is_none().then_some(url);
                node
            }
        };
        let endpoint = choice.open(node.as_ref()).map_err(Failure::Usage)?;
        Ok(Endpoint::clone(self.found.get_or_init(|| Box::new(endpoint))))
    }

    /// The service that an option other than `--config`, a variable or a context names.
    pub(super) fn named_endpoint(&self) -> Result<Option<Endpoint>, Failure> {
        let choice = Self { config: None, ..self.clone() }.choice()?;
        choice.server.is_some().then(|| choice.open(None).map_err(Failure::Usage)).transpose()
    }

    /// The node as a service, if [`Self::named_endpoint`] has found none.
    pub(super) fn endpoint_of(&self, node: &OwnNode) -> Result<Endpoint, Failure> {
        self.choice()?.open(Some(node)).map_err(Failure::Usage)
    }

    fn choice(&self) -> Result<Choice, Failure> {
        let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
        let stored = || Contexts::read(contexts_file(&variable).as_deref());
        self.choose(&variable, stored).map_err(Failure::Usage)
    }

    pub(super) fn client(&self, usual: &str) -> Result<Client, Failure> {
        let endpoint = self.endpoint(usual)?;
        endpoint.client(&endpoint.server)
    }

    /// The options that were given, for a command that asks the same service. The API key is
    /// secret, so it is left out.
    pub(super) fn named(&self) -> impl Iterator<Item = (&'static str, String)> {
        let path = |path: &Option<PathBuf>| path.as_ref().map(|path| path.display().to_string());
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
            Some(name) => Some(stored()?.named(&name)?),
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
        let server = server.or_else(|| usual(SERVER_VARIABLE));
        Ok(Choice {
            allows_plaintext: server.as_ref().is_some_and(|url| url.starts_with("http://")),
            server,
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
    /// Whether the user has written `http://`.
    allows_plaintext: bool,
    api_key: Option<String>,
    /// Read only if there is no API key.
    token_file: Option<PathBuf>,
    ca_file: Option<PathBuf>,
}

impl Choice {
    /// Reads the files. `node` supplies what was not chosen.
    fn open(self, node: Option<&OwnNode>) -> anyhow::Result<Endpoint> {
        // The node's token goes only to the node itself.
        let asked = node.filter(|_| self.server.is_none());
        let own_token = asked.and_then(OwnNode::token_file);
        let allows_plaintext =
            self.allows_plaintext || asked.is_some_and(|node| node.config.cluster.allow_plaintext);
        let server = match self.server {
            Some(server) => with_scheme(&server, self.ca_file.is_some()),
            None => node.context("nothing names a service: add --server")?.url()?,
        };
        let token_file = self.token_file.or(own_token).filter(|_| self.api_key.is_none());
        let bearer = match (self.api_key, &token_file) {
            (Some(key), _) => Some(key.trim().to_owned()),
            (None, Some(path)) => Some(read_token(path)?),
            (None, None) => None,
        };
        let trust = match (&self.ca_file, node) {
            (Some(file), _) => Trust::Authorities(read_authorities(file)?),
            (None, Some(node)) => node.trust()?,
            (None, None) => Trust::Browsers,
        };
        Ok(Endpoint { server, allows_plaintext, bearer, trust, token_file, ca_file: self.ca_file })
    }
}

/// A service that can be called.
#[derive(Clone)]
pub(super) struct Endpoint {
    pub(super) server: String,
    allows_plaintext: bool,
    bearer: Option<String>,
    trust: Trust,
    token_file: Option<PathBuf>,
    ca_file: Option<PathBuf>,
}

impl Endpoint {
    /// The URL of a member that the service has named by `host:port`. Plain HTTP leaves this
    /// machine only with the user's consent.
    pub(super) fn url_of_member(&self, address: &str) -> String {
        match self.server.starts_with("http://") {
            true if self.allows_plaintext => format!("http://{address}"),
            true => with_scheme(address, false),
            false => format!("https://{address}"),
        }
    }

    /// A client with the same credentials for another server of the same cluster.
    pub(super) fn client(&self, server: &str) -> Result<Client, Failure> {
        // The token and the CA may be replaced while a command waits.
        let again = |file: &Option<PathBuf>| file.clone().filter(|file| file.is_file());
        let token = again(&self.token_file).and_then(|file| read_token(&file).ok());
        let roots = again(&self.ca_file).and_then(|file| read_authorities(&file).ok());
        let trust = roots.map_or_else(|| self.trust.clone(), Trust::Authorities);
        let client = Client::trusting(trust, server).map_err(Failure::Usage)?;
        client.with_bearer(token.as_deref().or(self.bearer.as_deref())).map_err(Failure::Usage)
    }

    /// A client that shows no credentials.
    pub(super) fn client_without_credentials(&self, server: &str) -> Result<Client, Failure> {
        Client::trusting(self.trust.clone(), server).map_err(Failure::Usage)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::stored_contexts::Stored;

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
    fn plain_http_leaves_this_machine_only_if_the_user_has_written_it() {
        for (server, url, leader) in [
            ("192.0.2.1:8090", "https://192.0.2.1:8090", "https://leader:8090"),
            ("zk.example:443/zk", "https://zk.example:443/zk", "https://leader:8090"),
            ("localhost.example:1", "https://localhost.example:1", "https://leader:8090"),
            ("localhost:8090", "http://localhost:8090", "https://leader:8090"),
            ("[::1]:8090", "http://[::1]:8090", "https://leader:8090"),
            ("http://192.0.2.1:8090", "http://192.0.2.1:8090", "http://leader:8090"),
            ("http://127.0.0.1:8090", "http://127.0.0.1:8090", "http://leader:8090"),
        ] {
            let access = Access { server: Some(server.to_owned()), ..Access::default() };
            let choice = access.choose(&|_| None, || Ok(Contexts::default())).unwrap();
            let endpoint = choice.open(None).unwrap();
            assert_eq!([&endpoint.server, &endpoint.url_of_member("leader:8090")], [url, leader]);
        }
        assert_eq!(with_scheme("127.0.0.1:8090", true), "https://127.0.0.1:8090");
        assert_eq!(with_scheme("http://127.0.0.1:8090", true), "http://127.0.0.1:8090");
    }

    #[test]
    fn options_win_over_a_named_context_over_variables_over_the_context_in_use() {
        let none = Access::default();
        let unset: &[(&str, &str)] = &[];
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
