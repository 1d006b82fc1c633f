//! Defaults that depend on other values: names from the host's name, directories from the data
//! directory.
//!
//! They are applied last, and only to keys that are not set. If a default cannot be derived, this
//! is an error only for a role that reads the key.

use super::{Layers, Written};
use crate::sections::key;
use crate::values::{Address, DatabaseHost, Host, Id, Peer, Value};
use crate::{Origin, Role};
use std::net::Ipv4Addr;

/// Placeholder for a missing name: either an error was recorded for it, or the role never reads it.
pub(crate) const PLACEHOLDER: &str = "unset";

pub(crate) fn lay_derived(hostname: Option<&str>, layers: &mut Layers) {
    lay_name("coordinator.id", "coordinator-local", hostname, layers);
    lay_name("worker.id", "worker-1", hostname, layers);
    if let Some(id) = normal("coordinator.id", layers) {
        lay_derived_text("raft.node_id", id, "coordinator.id", "coordinator.id", layers);
    }
    lay_below("raft.data_dir", "raft", layers);
    lay_below("storage.keys_dir", "keys", layers);
    lay_advertise_address(hostname, layers);
    lay_beside("http.advertise_address", "http.port", layers);
    lay_beside("grpc.advertise_address", "grpc.port", layers);
    lay_hosts(layers);
    lay_ipv4_hosts(layers);
    lay_ssl_mode(layers);
    let host = normal("http.host", layers).and_then(|host| Host::from_text(&host).ok());
    let is_local = host.is_some_and(|host| host.is_loopback());
    lay_derived_text("auth.required", (!is_local).to_string(), "http.host", "http.host", layers);
    let allows_private = (is_local && layers.role.is_all_in_one()).to_string();
    lay_derived_text("webhooks.allow_private", allows_private, "http.host", "http.host", layers);
}

/// Restricts a coordinator's port to loopback if it advertises a loopback address, and would
/// otherwise be open to strangers or unencrypted.
fn lay_hosts(layers: &mut Layers) {
    let is_true = |path: &str| normal(path, layers).as_deref() == Some("true");
    if layers.role != Role::Coordinator || is_true("raft.tls_enabled") {
        return;
    }
    let ports = [
        ("raft.host", "raft.advertise_address"),
        ("grpc.host", "grpc.advertise_address"),
        ("http.host", "http.advertise_address"),
    ];
    let may_listen = normal("cluster.token_file", layers).is_some() || is_true("cluster.insecure");
    let (ports, from) = match may_listen {
        false => (&ports[..], "no token and no certificates"),
        true if is_true("cluster.allow_plaintext") => return,
        // On loopback, the HTTP port would stop asking for API keys.
        true => (&ports[..2], "no certificates"),
    };
    for (path, address) in ports {
        let address = normal(address, layers).and_then(|address| Address::from_text(&address).ok());
        if let Some(host) = address.as_ref().map(Address::host).filter(|host| host.is_loopback()) {
            // `localhost` may resolve to two addresses, and Raft and gRPC would use only the first
            // one.
            let host = if host.as_str() == "localhost" { "127.0.0.1" } else { host.as_str() };
            lay_derived_text(path, host.to_owned(), "cluster.token_file", from, layers);
        }
    }
}

/// Verifies a database on another host, unless plain links are allowed and no CA is named.
fn lay_ssl_mode(layers: &mut Layers) {
    let host = normal("database.host", layers).and_then(|text| DatabaseHost::from_text(&text).ok());
    let is_remote = host.is_some_and(|host| !Host::from(host).is_loopback());
    let may_be_plain = normal("cluster.allow_plaintext", layers).as_deref() == Some("true")
        && normal("database.ca_file", layers).is_none();
    let mode = if is_remote && !may_be_plain { "verify-full" } else { "prefer" };
    let source = "database.host";
    lay_derived_text("database.ssl_mode", mode.to_owned(), source, source, layers);
}

/// Replaces the default `::` where a listener on it would fail, or would take no clients of IPv4.
/// A host that the operator has set stays as it is.
fn lay_ipv4_hosts(layers: &mut Layers) {
    for path in ["raft.host", "grpc.host", "http.host"] {
        let is_read = key(path).is_some_and(|spec| spec.roles.contains(layers.role));
        let is_default = !layers.is_set(path) && normal(path, layers).as_deref() == Some("::");
        if is_read && is_default && !has_dual_stack() {
            let from = "a system without sockets for both IPv6 and IPv4";
            lay_derived_text(path, Ipv4Addr::UNSPECIFIED.to_string(), path, from, layers);
        }
    }
}

/// Whether a socket of IPv6 takes IPv4, too. Only such a socket can be bound to a mapped address.
/// It never listens.
fn has_dual_stack() -> bool {
    let mapped = (Ipv4Addr::UNSPECIFIED.to_ipv6_mapped(), 0).into();
    tokio::net::TcpSocket::new_v6().and_then(|socket| socket.bind(mapped)).is_ok()
}

/// Derives an address from the host of the Raft address and another port.
fn lay_beside(path: &str, port: &str, layers: &mut Layers) {
    let raft = "raft.advertise_address";
    let (Some(address), Some(port)) = (normal(raft, layers), normal(port, layers)) else { return };
    let Some(spec) = key(path).filter(|_| !layers.is_set(path)) else { return };
    if !spec.roles.contains(layers.role) {
        layers.set(spec, Written::text(format!("{PLACEHOLDER}:1")), Origin::Default);
        return;
    }
    if port == "0" {
        layers.break_key(spec);
        let reason = "other nodes cannot know a port that is chosen at random; write host and port \
                      here, or set a fixed port";
        layers.note_missing(path, reason);
        return;
    }
    let host = address.rsplit_once(':').map_or(address.as_str(), |(host, _)| host);
    lay_derived_text(path, format!("{host}:{port}"), raft, "raft.advertise_address", layers);
}

fn normal(path: &str, layers: &Layers) -> Option<String> {
    key(path).and_then(|spec| layers.normal(spec))
}

/// Sets a derived value unless the key is set. If `source` is broken, the derived key is broken
/// too.
fn lay_derived_text(
    path: &str,
    text: String,
    source: &str,
    from: &'static str,
    layers: &mut Layers,
) {
    let Some(spec) = key(path) else { return };
    if layers.is_broken(source) {
        layers.break_key(spec);
    }
    if !layers.is_set(path) {
        layers.set(spec, Written::text(text), Origin::Derived(from));
    }
}

/// Derives an id: a fixed one for an all-in-one node, otherwise the host's name.
fn lay_name(path: &str, all_in_one: &str, hostname: Option<&str>, layers: &mut Layers) {
    let Some(spec) = key(path) else { return };
    if layers.is_set(path) {
        return;
    }
    let (text, origin) = match hostname.filter(|name| Id::from_text(name).is_ok()) {
        _ if layers.role.is_all_in_one() => (all_in_one, Origin::Default),
        Some(name) => (name, Origin::Derived("the host's name")),
        None => {
            if spec.roles.contains(layers.role) && !layers.is_broken(path) {
                layers.break_key(spec);
                let reason = "the host's name is missing or not a valid id; write an id";
                layers.note_missing(path, reason);
            }
            (PLACEHOLDER, Origin::Default)
        }
    };
    layers.set(spec, Written::text(text), origin);
}

fn lay_below(path: &str, name: &str, layers: &mut Layers) {
    let Some(data_dir) = normal("storage.data_dir", layers) else { return };
    let dir = std::path::Path::new(&data_dir).join(name).display().to_string();
    lay_derived_text(path, dir, "storage.data_dir", "storage.data_dir", layers);
}

/// Derives the address of this node for its peers: its entry in `raft.peers`, otherwise the best
/// known host name.
fn lay_advertise_address(hostname: Option<&str>, layers: &mut Layers) {
    let path = "raft.advertise_address";
    let Some(spec) = key(path) else { return };
    if layers.is_set(path) {
        return;
    }
    let node_id = normal("raft.node_id", layers);
    let port = normal("raft.raft_port", layers);
    let (Some(node_id), Some(port)) = (node_id, port) else { return };
    let peers = normal("raft.peers", layers).and_then(|text| Vec::<Peer>::from_text(&text).ok());
    if let Some(peer) =
        peers.unwrap_or_default().into_iter().find(|peer| peer.id.as_str() == node_id)
    {
        lay_derived_text(path, peer.address.to_string(), "raft.peers", "raft.peers", layers);
        return;
    }
    let (host, from) = if layers.role.is_all_in_one() {
        (Some(node_id.as_str()), "raft.node_id and raft.raft_port")
    } else {
        (hostname, "the host's name and raft.raft_port")
    };
    let usable = |host: &&str| Host::from_text(host).is_ok_and(|host| !host.is_wildcard());
    let address = match host.filter(usable) {
        Some(host) => format!("{host}:{port}"),
        None if layers.role.is_all_in_one() => format!("localhost:{port}"),
        None => {
            if spec.roles.contains(layers.role) && !layers.is_broken(path) {
                layers.break_key(spec);
                let reason = "the host has no name that others could use; write host and port, \
                              such as coordinator-1:7000";
                layers.note_missing(path, reason);
            }
            format!("{PLACEHOLDER}:{port}")
        }
    };
    layers.set(spec, Written::text(address), Origin::Derived(from));
}
