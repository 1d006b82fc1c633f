//! How a command reaches a node of this machine: the address, the authorities and the token that
//! follow from the node's configuration.

use super::client::{CallError, Client, on_this_machine};
use anyhow::{Context as _, bail, ensure};
use rustls::RootCertStore;
use rustls::client::verify_server_name;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::ParsedCertificate;
use std::fs::File;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::time::Duration;
use x509_cert::Certificate;
use x509_cert::der::Decode as _;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;
use zkpnet_base::client::Trust;
use zkpnet_base::net::listen_addresses;
use zkpnet_base::tls::read_authorities;
use zkpnet_config::{Config, LoadRequest, Origin, Role, load};
use zkpnet_offline::typed_file::read_text;

/// The folder in which the systemd units find their configurations.
const INSTALLED: &str = "/etc/zkp";
/// Maximum size of a certificate chain.
const CHAIN_BYTES_MAX: u64 = 1 << 20;
/// How many names of a certificate are looked up, to find the one of this machine.
const LOOKUPS_MAX: usize = 16;
/// How long a process of this machine may take to show that it serves plain HTTP.
const PROBE_LIMIT: Duration = Duration::from_secs(3);

pub(super) struct OwnNode {
    pub(super) role: Role,
    pub(super) config: Config,
}

impl OwnNode {
    /// Loads the file as its node does, with the variables that override it.
    pub(super) fn read(file: &Path) -> anyhow::Result<Self> {
        let as_role = |role| {
            let mut request = LoadRequest::from_process_env(role, Some(file.to_owned()), vec![]);
            // The variable of a setting has two underscores. The others are for commands.
            request.env.retain(|name, _| {
                name.to_str()
                    .is_some_and(|name| !name.starts_with("ZKPNET_") || name.contains("__"))
            });
            load(&request).map(|loaded| Self { role, config: loaded.config })
        };
        Ok(match role_of(file) {
            Some(role) => as_role(role)?,
            None => as_role(Role::Coordinator).or_else(|_| as_role(Role::Dev))?,
        })
    }

    /// The node to ask if nothing names a service: the first of `roles` that is installed here, if
    /// it serves HTTPS. `None` if a process serves plain HTTP at `usual`, which commands ask first.
    pub(super) fn installed(roles: [Role; 2], usual: &str) -> Option<Self> {
        let named = std::env::var_os("ZKPNET_CONFIG").map(PathBuf::from);
        let files = roles.map(|role| Path::new(INSTALLED).join(format!("{role}.yaml")));
        let files = named.into_iter().chain(files).filter(|file| file.is_file());
        let mut node = files
            .filter_map(|file| Self::read(&file).ok())
            .find(|node| node.role != Role::Worker)
            .filter(|node| node.config.http.tls_cert_file.is_some())?;
        let response = Client::local(usual).ok()?.probe("/livez", PROBE_LIMIT);
        // A user who may not read the token can still ask what needs none.
        node.config.cluster.token_file.take_if(|file| File::open(file).is_err());
        matches!(response, Err(CallError::NoResponse { .. })).then_some(node)
    }

    /// The URL of the node's API. For HTTPS, its host is one that the certificate names.
    pub(super) fn url(&self) -> anyhow::Result<String> {
        let http = &self.config.http;
        ensure!(
            self.role != Role::Worker,
            "a worker serves no API: give --config the file of a coordinator or a gateway, or add \
             --server"
        );
        ensure!(http.port != 0, "http.port is 0, so the node's port is unknown: add --server");
        let Some(file) = &http.tls_cert_file else { return Ok(local_url(&self.config)) };
        let addresses = self.certified_addresses(file)?;
        // Several nodes may share a certificate.
        let own = match addresses.as_slice() {
            [] => bail!(
                "the certificate {} names no single host of this node: add --server https://HOST:{}",
                file.display(),
                http.port
            ),
            [only] => only,
            [first, ..] => addresses
                .iter()
                .take(LOOKUPS_MAX)
                .find(|address| self.listens_at(address))
                .unwrap_or(first),
        };
        Ok(format!("https://{own}"))
    }

    /// The `host:port` for which the certificate is valid. Those of the configuration come first.
    fn certified_addresses(&self, file: &Path) -> anyhow::Result<Vec<String>> {
        let http = &self.config.http;
        let wrong = || format!("{} holds no certificate that can be read", file.display());
        let text = read_text(file, CHAIN_BYTES_MAX)?;
        let certificate = CertificateDer::from_pem_slice(text.as_bytes()).ok();
        let certificate = certificate.with_context(wrong)?;
        let parsed = ParsedCertificate::try_from(&certificate).with_context(wrong)?;
        let advertised = &http.advertise_address;
        let mut hosts = Vec::new();
        if self.role == Role::Coordinator {
            hosts.push((advertised.host().to_string(), advertised.port()));
        }
        hosts.push((http.host.to_string(), http.port));
        hosts.extend(hosts_in(&certificate).into_iter().map(|host| (host, http.port)));
        let mut addresses = Vec::new();
        for (host, port) in hosts {
            let name = ServerName::try_from(host.as_str());
            let is_valid = name.is_ok_and(|name| verify_server_name(&parsed, &name).is_ok());
            let with_port = |ip| SocketAddr::new(ip, port).to_string();
            let address = host.parse().map_or_else(|_| format!("{host}:{port}"), with_port);
            if is_valid && !addresses.contains(&address) {
                addresses.push(address);
            }
        }
        Ok(addresses)
    }

    /// Whether the node's listener gets the connections to this address without a detour.
    fn listens_at(&self, address: &str) -> bool {
        let http = &self.config.http;
        let resolved = |address: &str| listen_addresses(address).unwrap_or_default();
        let own = resolved(&http.host.with_port(http.port));
        resolved(address).into_iter().any(|address| {
            // Only an address of this machine can be bound.
            let is_local = || UdpSocket::bind((address.ip(), 0)).is_ok();
            own.contains(&address) || http.host.is_wildcard() && is_local()
        })
    }

    /// The cluster's authorities, and the node's own chain: another authority may have issued it.
    pub(super) fn trust(&self) -> anyhow::Result<Trust> {
        let Config { http, raft, worker, gateway, .. } = &self.config;
        let of_cluster = match self.role {
            Role::Coordinator => raft.ca_file.as_ref().filter(|_| raft.tls_enabled),
            Role::Worker => worker.ca_file.as_ref().filter(|_| worker.tls_enabled),
            Role::Gateway => gateway.ca_file.as_ref(),
            Role::Demo | Role::Dev => None,
        };
        let mut all = RootCertStore::empty();
        for file in of_cluster.into_iter().chain(&http.tls_cert_file) {
            all.roots.extend(read_authorities(file)?.roots);
        }
        Ok(if all.is_empty() { Trust::Browsers } else { Trust::Authorities(all) })
    }

    /// The cluster's token, or else the one that the node has made for itself.
    pub(super) fn token_file(&self) -> Option<PathBuf> {
        let own = self.config.storage.data_dir.join("admin.token");
        // The service's user could make this a link to a file that only root may read.
        let is_file = own.symlink_metadata().is_ok_and(|found| found.is_file());
        let has_own = !matches!(self.role, Role::Worker | Role::Gateway)
            && is_file
            && File::open(&own).is_ok();
        self.config.cluster.token_file.clone().or(has_own.then_some(own))
    }
}

/// The URL of the node's HTTP port on this machine. A certificate need not be valid for it.
pub(super) fn local_url(config: &Config) -> String {
    let http = &config.http;
    let scheme = if http.tls_cert_file.is_some() { "https" } else { "http" };
    if http.host.is_wildcard() {
        return format!("{scheme}://{}", on_this_machine(http.port));
    }
    format!("{scheme}://{}", http.host.with_port(http.port))
}

/// The role that a file is for: the one whose settings it has, or else the one in its name.
pub(super) fn role_of(file: &Path) -> Option<Role> {
    const OWN_SETTINGS: [(Role, &[&str]); 3] = [
        (Role::Coordinator, &["raft.peers", "raft.join", "raft.tls_enabled", "grpc."]),
        (Role::Gateway, &["gateway."]),
        (Role::Worker, &["worker.coordinator_address", "worker.tls_enabled"]),
    ];
    // A gateway has the fewest rules, so a valid file of any role loads for it.
    let mut request = LoadRequest::new(Role::Gateway);
    request.file = Some(file.to_owned());
    let mut origins = load(&request).map(|loaded| loaded.origins).unwrap_or_default();
    origins.retain(|_, origin| matches!(origin, Origin::File { .. }));
    let is_set = |start: &&str| origins.keys().any(|key| key.starts_with(start));
    let found = OWN_SETTINGS.iter().find(|(_, settings)| settings.iter().any(is_set));
    let named = || file.file_stem()?.to_str()?.split('-').next()?.parse().ok();
    found.map(|(role, _)| *role).or_else(named)
}

/// The host names and IP addresses among a certificate's alternative names.
fn hosts_in(certificate: &CertificateDer<'_>) -> Vec<String> {
    let names = Certificate::from_der(certificate)
        .and_then(|parsed| parsed.tbs_certificate().get_extension::<SubjectAltName>());
    let Ok(Some((_, SubjectAltName(names)))) = names else { return Vec::new() };
    let host = |name: &GeneralName| match name {
        GeneralName::DnsName(name) => Some(name.as_str().to_owned()),
        GeneralName::IpAddress(bytes) => {
            let bytes = bytes.as_bytes();
            let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            let ip = v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
            ip.ok().map(|ip| ip.to_string())
        }
        _ => None,
    };
    names.iter().filter_map(host).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_base::tls::{CertRole, DevelopmentCertificates};

    /// The URL of a node with these settings, and with a certificate for these hosts.
    fn url(role: Role, settings: &[(&str, &str)], hosts: &[&str]) -> Result<String, String> {
        let folder = tempfile::tempdir().unwrap();
        let mut request = LoadRequest::new(role);
        request.hostname = Some("box".to_owned());
        let variable =
            |(name, value): &(&str, &str)| (format!("ZKPNET_{name}").into(), value.into());
        request.env =
            settings.iter().chain(&[("CLUSTER__INSECURE", "true")]).map(variable).collect();
        let mut config = load(&request).unwrap().config;
        if !hosts.is_empty() {
            let hosts: Vec<String> = hosts.iter().map(|host| (*host).to_owned()).collect();
            let pair = DevelopmentCertificates::new().unwrap().issue(CertRole::Gateway, &hosts);
            let file = folder.path().join("cert.pem");
            std::fs::write(&file, pair.unwrap().certificate).unwrap();
            config.http.tls_cert_file = Some(file);
        }
        OwnNode { role, config }.url().map_err(|error| error.to_string())
    }

    #[test]
    fn the_address_is_one_that_the_certificate_names() {
        let at = |address| [("HTTP__ADVERTISE_ADDRESS", address)];
        // 192.0.2.0/24 and 2001:db8::/32 are for documents, so no machine has these addresses.
        let shared = ["192.0.2.1", "192.0.2.2"];
        let here = ["192.0.2.1", "127.0.0.1"];
        for (role, settings, hosts, expected) in [
            (Role::Coordinator, &at("192.0.2.2:443")[..], &shared[..], "https://192.0.2.2:443"),
            (Role::Coordinator, &at("c.zkp.test:8090"), &["*.zkp.test"], "https://c.zkp.test:8090"),
            (Role::Coordinator, &at("192.0.2.1:8090"), &here, "https://127.0.0.1:8090"),
            (Role::Gateway, &[], &here, "https://127.0.0.1:8080"),
            (Role::Gateway, &[("HTTP__HOST", "192.0.2.2")], &shared, "https://192.0.2.2:8080"),
            (Role::Gateway, &[], &["2001:db8::1"], "https://[2001:db8::1]:8080"),
            (Role::Gateway, &[], &["*.zkp.test", "zkp.test"], "https://zkp.test:8080"),
            (Role::Coordinator, &[("HTTP__HOST", "127.0.0.2")], &[], "http://127.0.0.2:8090"),
        ] {
            assert_eq!(url(role, settings, hosts).as_deref(), Ok(expected), "{role} {hosts:?}");
        }
    }

    #[test]
    fn without_an_address_the_error_says_what_to_add() {
        for (role, settings, hosts, expected) in [
            (Role::Gateway, &[][..], &["*.zkp.test"][..], "names no single host"),
            (Role::Gateway, &[("HTTP__PORT", "0")], &[], "http.port is 0"),
            (Role::Worker, &[], &[], "a worker serves no API"),
        ] {
            let error = url(role, settings, hosts).unwrap_err();
            assert!(error.contains(expected) && error.contains("--server"), "{error}");
        }
    }

    #[test]
    fn the_settings_of_a_file_say_its_role_and_otherwise_its_name() {
        let folder = tempfile::tempdir().unwrap();
        for (name, text, expected) in [
            ("dev.yaml", "raft: {join: ['a:7000']}", Some(Role::Coordinator)),
            ("node.yaml", "gateway: {coordinators: ['a:8090']}", Some(Role::Gateway)),
            ("node.yaml", "worker: {coordinator_address: ['a:9090']}", Some(Role::Worker)),
            ("gateway-2.yaml", "http: {port: 443}", Some(Role::Gateway)),
            ("node.yaml", "http: {port: 443}", None),
        ] {
            let file = folder.path().join(name);
            std::fs::write(&file, text).unwrap();
            assert_eq!(role_of(&file), expected, "{name}: {text}");
        }
    }
}
