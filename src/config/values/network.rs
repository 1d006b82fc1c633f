//! Hosts to listen on, addresses of other nodes, and Raft peers.
//!
//! A `Host` may be a wildcard (`::`, `0.0.0.0`), which means listening on all interfaces. An
//! `Address` is advertised to other nodes, so it must name one host. Wildcards and missing hosts
//! are refused, and the error shows what to write instead. `Network` and `WebOrigin` say which
//! proxies and web pages are trusted.

use ipnet::IpNet;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

use super::super::yaml::{Content, Node};
use super::{Id, NodeFault, Reason, Value, check_text, expected, quote};

/// RFC 1035: maximum length of a name, and of a label in it.
const HOST_CHARS_MAX: usize = 253;
const LABEL_CHARS_MAX: usize = 63;

/// An IP address or a host name. That of the database can also be the folder of a Unix socket.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Host(String);

impl Host {
    /// The host as text. An IPv6 address has no brackets.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Formats host and port as a socket address, with an IPv6 address in brackets. For a folder,
    /// this is the path of PostgreSQL's socket.
    #[must_use]
    pub fn with_port(&self, port: u16) -> String {
        if self.is_folder() {
            format!("{}/.s.PGSQL.{port}", self.0.trim_end_matches('/'))
        } else if self.0.contains(':') {
            format!("[{}]:{port}", self.0)
        } else {
            format!("{}:{port}", self.0)
        }
    }

    /// Whether the host means all interfaces.
    #[must_use]
    pub fn is_wildcard(&self) -> bool {
        self.0.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified())
    }

    /// Whether only processes on this machine can reach the host.
    #[must_use]
    pub fn is_loopback(&self) -> bool {
        self.0 == "localhost"
            || self.is_folder()
            || self.0.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
    }

    fn is_folder(&self) -> bool {
        self.0.starts_with('/')
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Whether the text is a host name. Underscores are allowed, since names of containers contain
/// them. A name whose last label is a number is refused as a mistyped IPv4 address.
fn is_host_name(text: &str) -> bool {
    let label = |label: &str| {
        (1..=LABEL_CHARS_MAX).contains(&label.len())
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'))
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    let name = text.trim_suffix('.');
    let numeric_end =
        name.rsplit('.').next().is_some_and(|last| last.bytes().all(|byte| byte.is_ascii_digit()));
    name.len() <= HOST_CHARS_MAX && name.split('.').all(label) && !numeric_end
}

impl Value for Host {
    const EXPECTED: &'static str = "a host name or an IP address";

    fn from_text(text: &str) -> Result<Self, Reason> {
        let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
        if bare.parse::<Ipv6Addr>().is_ok() {
            return Ok(Host(bare.to_owned()));
        }
        if text.parse::<Ipv4Addr>().is_ok() || is_host_name(text) {
            return Ok(Host(text.to_owned()));
        }
        if text.contains("://") || text.contains('/') {
            return Err(format!("{} (not a URL)", expected::<Self>(text)));
        }
        if let Some((host, port)) = text.rsplit_once(':')
            && is_host_name(host)
            && port.bytes().all(|byte| byte.is_ascii_digit())
        {
            return Err(format!("{} (the port has a key of its own)", expected::<Self>(text)));
        }
        Err(expected::<Self>(text))
    }

    fn render(&self) -> Option<String> {
        Some(self.0.clone())
    }
}

/// Reads the host of PostgreSQL. As in libpq, an absolute path is the folder of its Unix socket.
pub(crate) struct DatabaseHost(Host);

impl From<DatabaseHost> for Host {
    fn from(DatabaseHost(host): DatabaseHost) -> Self {
        host
    }
}

impl Value for DatabaseHost {
    const EXPECTED: &'static str = "a host name, an IP address, or the folder of a Unix socket";

    fn from_text(text: &str) -> Result<Self, Reason> {
        if text.starts_with('/') && !text.starts_with("//") {
            return check_text(text).map(|()| Self(Host(text.to_owned())));
        }
        if text.contains("//") || text.contains(['@', '=']) {
            return Err(format!(
                "expected {}, not a URL or a connection string: write its parts as `host`, `port`, \
                 `user`, `password` and `name`",
                Self::EXPECTED
            ));
        }
        Host::from_text(text).map(Self)
    }

    fn render(&self) -> Option<String> {
        self.0.render()
    }
}

/// An address that other nodes connect to: a host that is not a wildcard, and a port.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Address {
    host: Host,
    port: u16,
}

impl Address {
    #[must_use]
    pub fn host(&self) -> &Host {
        &self.host
    }

    /// Never zero.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.port
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.host.with_port(self.port))
    }
}

impl Value for Address {
    const EXPECTED: &'static str = "an address such as coordinator-1:7000";

    fn from_text(text: &str) -> Result<Self, Reason> {
        if text.contains("://") {
            return Err(format!("{} (host and port, not a URL)", expected::<Self>(text)));
        }
        let Some((host, port)) = text.rsplit_once(':') else {
            return Err(format!("{} (the port is missing)", expected::<Self>(text)));
        };
        let elsewhere =
            "write the name or IP address at which the others reach it, such as coordinator-1";
        if host.contains(':') && !(host.starts_with('[') && host.ends_with(']')) {
            return Err(format!(
                "{} (an IPv6 address stands in brackets: [::1]:7000)",
                expected::<Self>(text)
            ));
        }
        let port = u16::from_text(port).ok().filter(|port| *port > 0).ok_or_else(|| {
            format!("the port of {} is not a number from 1 to 65535", quote(text))
        })?;
        if host.is_empty() {
            return Err(format!("the address {} names no host: {elsewhere}:{port}", quote(text)));
        }
        let wildcard =
            || format!("{} is a wildcard and reaches nobody: {elsewhere}:{port}", quote(text));
        if host == "*" {
            return Err(wildcard());
        }
        let host = Host::from_text(host)?;
        if host.is_wildcard() {
            return Err(wildcard());
        }
        Ok(Address { host, port })
    }

    fn render(&self) -> Option<String> {
        Some(self.to_string())
    }
}

/// The URL of an HTTP service. It must not contain a user or a password, because it is printed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpUrl(pub(super) String);

impl HttpUrl {
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether requests to it leave this machine unencrypted.
    pub(crate) fn is_exposed(&self) -> bool {
        let Ok(uri) = self.0.parse::<hyper::Uri>() else { return false };
        let host = uri.host().and_then(|host| Host::from_text(host).ok());
        uri.scheme_str() == Some("http") && !host.is_some_and(|host| host.is_loopback())
    }
}

impl Value for HttpUrl {
    const EXPECTED: &'static str = "a URL such as http://127.0.0.1:4318";

    fn from_text(text: &str) -> Result<Self, Reason> {
        let rest = text.strip_prefix("http://").or_else(|| text.strip_prefix("https://"));
        let rest = rest.ok_or_else(|| expected::<Self>(text))?;
        if rest.contains('@') {
            // The URL is not quoted: the part before the `@` is a secret.
            return Err(format!(
                "expected {}, found one with a user or a password",
                Self::EXPECTED
            ));
        }
        let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
        let is_path =
            path.bytes().all(|byte| byte.is_ascii_graphic() && !matches!(byte, b'?' | b'#'));
        let host = match authority.rsplit_once(':') {
            Some((host, port)) if u16::from_text(port).is_ok_and(|port| port > 0) => host,
            Some((host, _)) if !host.starts_with('[') || !authority.ends_with(']') => {
                return Err(expected::<Self>(text));
            }
            _ => authority,
        };
        let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
        if !is_path || Host::from_text(host).is_err() {
            return Err(expected::<Self>(text));
        }
        Ok(Self(text.to_owned()))
    }

    fn render(&self) -> Option<String> {
        Some(self.0.clone())
    }
}

/// The origin of a web page, as browsers send it, or `*` for every page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebOrigin(String);

impl WebOrigin {
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Value for WebOrigin {
    const EXPECTED: &'static str = "a web page's origin such as https://app.example.com, or `*`";

    fn from_text(text: &str) -> Result<Self, Reason> {
        // Browsers send lower case, and omit the usual port.
        let lower = text.to_ascii_lowercase();
        let port = if lower.starts_with("https:") { ":443" } else { ":80" };
        let origin = lower.trim_suffix(port);
        let has_path = || origin.split_once("://").is_none_or(|(_, rest)| rest.contains('/'));
        if origin != "*" && (HttpUrl::from_text(origin).is_err() || has_path()) {
            return Err(format!("{} (without a path)", expected::<Self>(text)));
        }
        Ok(Self(origin.to_owned()))
    }

    fn render(&self) -> Option<String> {
        Some(self.0.clone())
    }
}

/// An IP address, or a range of them in CIDR notation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Network(IpNet);

impl Network {
    #[must_use]
    pub fn contains(self, address: IpAddr) -> bool {
        self.0.contains(&address)
    }
}

impl FromStr for Network {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Reason> {
        // ipnet's own parser accepts leading zeros, which other programs read as octal.
        let range = |(address, bits): (&str, &str)| {
            let bits = u8::try_from(u16::from_text(bits).ok()?).ok()?;
            IpNet::new(address.parse().ok()?, bits).ok()
        };
        let single = || text.parse::<IpAddr>().ok().map(IpNet::from);
        let network = text.split_once('/').map_or_else(single, range);
        network.map(unmapped).map(Self).ok_or_else(|| expected::<Self>(text))
    }
}

/// Turns `::ffff:a.b.c.d` into its IPv4 address. Clients' addresses are compared in that form.
fn unmapped(network: IpNet) -> IpNet {
    let bits = network.prefix_len().checked_sub(96);
    match (network.addr().to_canonical(), bits) {
        (address @ IpAddr::V4(_), Some(bits)) => IpNet::new(address, bits).unwrap_or(network),
        _ => network,
    }
}

impl Value for Network {
    const EXPECTED: &'static str = "an IP address, or a range such as 10.0.0.0/8";

    fn from_text(text: &str) -> Result<Self, Reason> {
        text.parse()
    }

    fn render(&self) -> Option<String> {
        let is_single = self.0.prefix_len() == self.0.max_prefix_len();
        Some(if is_single { self.0.addr().to_string() } else { self.0.to_string() })
    }
}

/// A member of the Raft group: its node id and the address of its Raft port. In a file it is a
/// mapping, in a variable `id=address`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    /// The member's `raft.node_id`.
    pub id: Id,
    pub address: Address,
}

impl Value for Peer {
    const EXPECTED: &'static str =
        "a peer with an id and an address, such as coordinator-1=coordinator-1:7000";

    fn from_text(text: &str) -> Result<Self, Reason> {
        let (id, address) = text.split_once('=').ok_or_else(|| expected::<Self>(text))?;
        Ok(Peer { id: Id::from_text(id.trim())?, address: Address::from_text(address.trim())? })
    }

    fn from_node(node: &Node) -> Result<Self, Vec<NodeFault>> {
        let entries = match &node.content {
            Content::Map(entries) => entries,
            Content::Scalar { text, .. } => {
                return Self::from_text(text).map_err(|reason| vec![NodeFault::new(node, reason)]);
            }
            Content::List(_) => {
                return Err(vec![NodeFault::new(
                    node,
                    format!("expected {}, found a list", Self::EXPECTED),
                )]);
            }
        };
        let mut faults = Vec::new();
        let mut id = None;
        let mut address = None;
        for (key, value) in entries {
            let below = format!(".{}", key.text);
            let under = |list: Vec<NodeFault>| {
                list.into_iter().map(|fault| fault.under(&below)).collect::<Vec<_>>()
            };
            match key.text.as_str() {
                "id" => id = Some(Id::from_node(value).map_err(under)),
                "address" => address = Some(Address::from_node(value).map_err(under)),
                other => faults.push(NodeFault {
                    below: String::new(),
                    at: key.at,
                    reason: String::new(),
                    unknown: Some(other.to_owned()),
                }),
            }
        }
        if id.is_none() {
            faults.push(NodeFault::new(node, "the peer has no id"));
        }
        if address.is_none() {
            faults.push(NodeFault::new(node, "the peer has no address"));
        }
        match (id, address) {
            (Some(Ok(id)), Some(Ok(address))) if faults.is_empty() => Ok(Peer { id, address }),
            (id, address) => {
                faults.extend(id.and_then(Result::err).into_iter().flatten());
                faults.extend(address.and_then(Result::err).into_iter().flatten());
                Err(faults)
            }
        }
    }

    fn render(&self) -> Option<String> {
        Some(format!("{}={}", self.id, self.address))
    }
}
