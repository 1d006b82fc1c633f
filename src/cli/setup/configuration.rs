//! Turns a bundle into the ordinary files of a host: configurations, certificates and secrets.

use super::bundle::{Bundle, Purpose};
use super::host::{GRPC_PORT, Node, RAFT_PORT, Role};
use std::fmt::Display;
use std::path::PathBuf;

pub(super) const CA: &str = "tls/ca.pem";
pub(super) const TOKEN: &str = "token";
pub(super) const DATA_KEY: &str = "data.key";

/// The folders that the configurations name.
pub(super) struct Layout {
    pub(super) etc: PathBuf,
    pub(super) data: PathBuf,
}

#[derive(Clone, PartialEq, Eq)]
pub(super) enum Kind {
    Configuration(Role),
    Authority,
    /// With the name of its key's file.
    Certificate(String),
    Secret,
}

pub(super) struct HostFile {
    /// Its path below [`Layout::etc`].
    pub(super) name: String,
    pub(super) content: String,
    pub(super) kind: Kind,
}

/// Each file comes after those that it needs.
pub(super) fn files(bundle: &Bundle, layout: &Layout) -> Vec<HostFile> {
    let file = |name: &str, content: &str, kind| HostFile {
        name: name.to_owned(),
        content: content.to_owned(),
        kind,
    };
    let mut files = vec![file(CA, &bundle.ca, Kind::Authority)];
    if let Some(secrets) = &bundle.secrets {
        files.push(file(TOKEN, &secrets.token, Kind::Secret));
        files.push(file(DATA_KEY, &secrets.data_key, Kind::Secret));
    }
    for (purpose, certificate) in &bundle.certificates {
        let [pem, key] = names(*purpose);
        files.push(file(&key, &certificate.key, Kind::Secret));
        files.push(file(&pem, &certificate.pem, Kind::Certificate(key)));
    }
    for node in bundle.own() {
        let settings = match node.role {
            Role::Coordinator => coordinator(bundle, node, layout),
            Role::Worker => worker(bundle, node, layout),
            Role::Gateway => gateway(bundle, layout),
        };
        let text = format!(
            "# Written by `zkpnet install`, which keeps this file once you have edited it.\n\n\
             {settings}\nlog:\n  format: json\n"
        );
        files.push(file(&node.role.config_file(), &text, Kind::Configuration(node.role)));
    }
    files
}

fn names(purpose: Purpose) -> [String; 2] {
    purpose.files().map(|name| format!("tls/{name}"))
}

/// A JSON string is also one of YAML.
fn quoted(text: impl Display) -> String {
    serde_json::Value::from(text.to_string()).to_string()
}

fn list(items: impl Iterator<Item = impl Display>) -> String {
    format!("[{}]", items.map(quoted).collect::<Vec<_>>().join(", "))
}

impl Layout {
    fn path(&self, name: &str) -> String {
        quoted(self.etc.join(name).display())
    }

    fn https(&self, role: Role, purpose: Purpose) -> String {
        let [pem, key] = names(purpose).map(|name| self.path(&name));
        let port = role.http_port();
        format!("http:\n  port: {port}\n  tls_cert_file: {pem}\n  tls_key_file: {key}\n")
    }

    fn mutual_tls(&self, purpose: Purpose) -> String {
        let [pem, key] = names(purpose).map(|name| self.path(&name));
        let ca = self.path(CA);
        format!("  tls_enabled: true\n  cert_file: {pem}\n  key_file: {key}\n  ca_file: {ca}\n")
    }
}

fn coordinator(bundle: &Bundle, node: &Node, layout: &Layout) -> String {
    let gateways: Vec<_> =
        bundle.with_role(Role::Gateway).filter_map(|node| node.host.address()).collect();
    let proxies = if gateways.is_empty() {
        String::new()
    } else {
        format!("  trusted_proxies: {}\n", list(gateways.iter()))
    };
    format!(
        "coordinator:\n  id: {id}\n\n\
         cluster:\n  token_file: {token}\n  backup_age_max: 3h\n\n\
         auth:\n  required: true\n\n\
         {https}{proxies}\n\
         raft:\n  advertise_address: {address}\n{membership}{tls}\n\
         storage:\n  data_dir: {data}\n  key_file: {data_key}\n",
        id = quoted(node.name()),
        token = layout.path(TOKEN),
        https = layout.https(node.role, Purpose::Coordinator),
        address = quoted(node.host.with_port(RAFT_PORT)),
        membership = membership(bundle, node),
        tls = layout.mutual_tls(Purpose::Coordinator),
        data = quoted(layout.data.display()),
        data_key = layout.path(DATA_KEY),
    )
}

/// How a coordinator with an empty disk finds its cluster.
///
/// Only the last one by name may create it. Raft lets it do so only after each earlier peer has
/// answered that it has no cluster. So no lost disk leads to a second cluster, even while the other
/// members cannot be reached, and `raft.bootstrap` can stay.
fn membership(bundle: &Bundle, own: &Node) -> String {
    let address = |node: &Node| node.host.with_port(RAFT_PORT);
    let all = || bundle.with_role(Role::Coordinator);
    if bundle.joins {
        let others: Vec<String> = all().filter(|node| *node != own).map(address).collect();
        if others.is_empty() {
            return String::new();
        }
        return format!("  join: {}\n", list(others.iter()));
    }
    let peer = |node: &Node| {
        format!("    - id: {}\n      address: {}\n", quoted(node.name()), quoted(address(node)))
    };
    let peers: String = all().map(peer).collect();
    let bootstrap = if all().all(|node| node.name() <= own.name()) {
        "  # This can stay: the last peer creates a cluster only if all others answer that they have \
         none.\n  bootstrap: true\n"
    } else {
        ""
    };
    format!("{bootstrap}  peers:\n{peers}")
}

/// A worker has a folder of its own, because a coordinator may run on its host.
fn worker(bundle: &Bundle, node: &Node, layout: &Layout) -> String {
    let coordinators =
        bundle.with_role(Role::Coordinator).map(|node| node.host.with_port(GRPC_PORT));
    format!(
        "worker:\n  id: {id}\n  coordinator_address: {coordinators}\n{tls}\n\
         {https}\n\
         storage:\n  data_dir: {data}\n",
        id = quoted(node.name()),
        coordinators = list(coordinators),
        tls = layout.mutual_tls(Purpose::Worker),
        https = layout.https(node.role, Purpose::WorkerHttps),
        data = quoted(layout.data.join("worker").display()),
    )
}

fn gateway(bundle: &Bundle, layout: &Layout) -> String {
    format!(
        "auth:\n  required: true\n\n\
         {https}\n\
         gateway:\n  coordinators: {coordinators}\n  ca_file: {ca}\n",
        https = layout.https(Role::Gateway, Purpose::Gateway),
        coordinators = list(bundle.with_role(Role::Coordinator).map(Node::http_address)),
        ca = layout.path(CA),
    )
}
