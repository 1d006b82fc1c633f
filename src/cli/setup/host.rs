//! The hosts of a cluster, their roles and their ports.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::{IpAddr, UdpSocket};
use zkpnet_base::net::{listen_addresses, without_brackets};

pub(super) const RAFT_PORT: u16 = 7000;
pub(super) const GRPC_PORT: u16 = 9090;

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Role {
    Coordinator,
    Worker,
    Gateway,
}

impl Role {
    pub(super) const ALL: [Self; 3] = [Self::Coordinator, Self::Worker, Self::Gateway];

    pub(super) const fn http_port(self) -> u16 {
        match self {
            Self::Coordinator => 8090,
            Self::Worker => 8070,
            Self::Gateway => 8080,
        }
    }

    pub(super) fn unit(self) -> String {
        format!("zkpnet-{self}.service")
    }

    pub(super) fn config_file(self) -> String {
        format!("{self}.yaml")
    }

    /// The ports that a firewall must open, and for whom.
    pub(super) fn ports(self) -> String {
        let http = self.http_port();
        match self {
            Self::Coordinator => format!(
                "{RAFT_PORT} for coordinators, {GRPC_PORT} for workers, {http} for gateways and \
                 operators"
            ),
            Self::Worker => format!("{http} for monitoring"),
            Self::Gateway => format!("{http} for clients"),
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Coordinator => "coordinator",
            Self::Worker => "worker",
            Self::Gateway => "gateway",
        })
    }
}

/// A DNS name or an IP address in its one spelling. It is safe as a file's name and in a command.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(try_from = "String")]
pub(super) struct Host(String);

impl Host {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        if let Ok(address) = without_brackets(text).parse::<IpAddr>() {
            let address = address.to_canonical();
            if address.is_unspecified() || address.is_multicast() {
                return Err("expected the address of one machine".to_owned());
            }
            return Ok(Self(address.to_string()));
        }
        let name = text.trim_suffix('.');
        if name.ends_with('.') || rustls::pki_types::DnsName::try_from(name).is_err() {
            return Err("expected a host name or an IP address, without a user or port".to_owned());
        }
        Ok(Self(name.to_ascii_lowercase()))
    }

    pub(super) fn address(&self) -> Option<IpAddr> {
        self.0.parse().ok()
    }

    pub(super) fn with_port(&self, port: u16) -> String {
        if self.0.contains(':') { format!("[{self}]:{port}") } else { format!("{self}:{port}") }
    }

    pub(super) fn is_loopback(&self) -> bool {
        self.0 == "localhost" || self.address().is_some_and(|address| address.is_loopback())
    }

    /// Whether this machine has none of the host's addresses. A name without any proves nothing.
    pub(super) fn is_another_machine(&self) -> bool {
        let addresses = listen_addresses(&self.with_port(0)).unwrap_or_default();
        !addresses.is_empty() && addresses.iter().all(|address| UdpSocket::bind(address).is_err())
    }
}

impl TryFrom<String> for Host {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        Self::parse(&text)
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// One process of the cluster.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq, Serialize)]
pub(super) struct Node {
    pub(super) role: Role,
    /// Counts the nodes of its role. A removed node's number is not used again.
    pub(super) number: u32,
    pub(super) host: Host,
}

impl Node {
    pub(super) fn name(&self) -> String {
        format!("{}-{}", self.role, self.number)
    }

    pub(super) fn http_address(&self) -> String {
        self.host.with_port(self.role.http_port())
    }
}
