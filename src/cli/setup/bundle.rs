//! A bundle: all that one host needs, as one JSON file.
//!
//! Root reads it, so it contains no path, command or setting. It has checked hosts, numbers, and
//! the contents of certificates and secrets. This program decides what the files are called.

use super::host::{Host, Node, Role};
use anyhow::{anyhow, ensure};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;
use uuid::Uuid;
use zkpnet_offline::typed_file::read_bytes;

pub(super) const FORMAT: u32 = 1;
const BYTES_MAX: u64 = 1 << 20;

/// What a certificate is for.
#[derive(Clone, Copy, Deserialize, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Purpose {
    Coordinator,
    Worker,
    /// A worker's health and metrics. Its other certificate cannot be a server's.
    WorkerHttps,
    Gateway,
}

impl Purpose {
    pub(super) const fn all_of(role: Role) -> &'static [Self] {
        match role {
            Role::Coordinator => &[Self::Coordinator],
            Role::Worker => &[Self::Worker, Self::WorkerHttps],
            Role::Gateway => &[Self::Gateway],
        }
    }

    /// The names of the certificate's file and of the key's.
    pub(super) fn files(self) -> [String; 2] {
        let stem = match self {
            Self::Coordinator => "coordinator",
            Self::Worker => "worker",
            Self::WorkerHttps => "worker-https",
            Self::Gateway => "gateway",
        };
        [format!("{stem}.pem"), format!("{stem}-key.pem")]
    }
}

// The types with secrets have no `Debug`.

#[derive(Clone, Deserialize, PartialEq, Eq, Serialize)]
pub(super) struct Certificate {
    pub(super) pem: String,
    pub(super) key: String,
}

/// What only coordinators get. Workers show their certificate, and gateways their clients' keys.
#[derive(Clone, Deserialize, PartialEq, Eq, Serialize)]
pub(super) struct Secrets {
    pub(super) token: String,
    pub(super) data_key: String,
}

#[derive(Clone, Deserialize, PartialEq, Eq, Serialize)]
pub(super) struct Bundle {
    pub(super) zkpnet_bundle: u32,
    pub(super) plan: Uuid,
    pub(super) revision: u64,
    pub(super) host: Host,
    /// As in the plan, if the host is a coordinator.
    pub(super) joins: bool,
    /// The host's own nodes, and those that their configurations name.
    pub(super) nodes: Vec<Node>,
    pub(super) ca: String,
    pub(super) certificates: BTreeMap<Purpose, Certificate>,
    pub(super) secrets: Option<Secrets>,
}

impl Bundle {
    pub(super) fn read(file: &Path) -> anyhow::Result<Self> {
        #[derive(Deserialize)]
        struct Head {
            zkpnet_bundle: u32,
        }
        let bytes = read_bytes(file, BYTES_MAX)?;
        let name = file.display();
        // serde's own message may quote a secret.
        let damaged = |error: serde_json::Error| {
            anyhow!("{name} is damaged at line {}, or is no bundle of `cluster init`", error.line())
        };
        let head: Head = serde_json::from_slice(&bytes).map_err(damaged)?;
        ensure!(head.zkpnet_bundle == FORMAT, "{name} is from a newer zkpnet: upgrade this one");
        let bundle: Self = serde_json::from_slice(&bytes).map_err(damaged)?;
        ensure!(bundle.is_whole(), "{name} is damaged: its files do not fit its roles");
        Ok(bundle)
    }

    fn is_whole(&self) -> bool {
        let mut purposes: Vec<Purpose> =
            self.own().flat_map(|node| Purpose::all_of(node.role)).copied().collect();
        purposes.sort();
        !purposes.is_empty()
            && purposes.iter().eq(self.certificates.keys())
            && self.secrets.is_some() == self.has(Role::Coordinator)
    }

    /// The nodes that run on the bundle's host.
    pub(super) fn own(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(|node| node.host == self.host)
    }

    pub(super) fn has(&self, role: Role) -> bool {
        self.own().any(|node| node.role == role)
    }

    pub(super) fn with_role(&self, role: Role) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(move |node| node.role == role)
    }
}
