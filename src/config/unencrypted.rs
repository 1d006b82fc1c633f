//! The links on which a node's configuration lets inputs or credentials cross the network
//! unencrypted. A node with such a link starts only with `cluster.allow_plaintext`.
//!
//! `load` does not refuse them, because commands read a node's file without its variables. The
//! bucket is no such link: inputs are encrypted there, and its requests are only signed.

use super::values::{Address, HttpUrl, SslMode};
use super::{Config, ConfigError, ConfigErrors, Loaded, Origin, Role};

#[derive(Debug, derive_more::Display)]
#[display("{found}; {advice}")]
pub struct UnencryptedLink {
    pub found: String,
    pub advice: &'static str,
}

impl UnencryptedLink {
    fn new(what: &str, advice: &'static str) -> Self {
        Self { found: format!("{what} unencrypted"), advice }
    }
}

impl Loaded {
    /// The node's links beyond loopback that carry inputs or credentials without TLS.
    #[must_use]
    pub fn unencrypted_links(&self) -> Vec<UnencryptedLink> {
        [self.api(), self.inside(), self.database(), self.collector()]
            .into_iter()
            .flatten()
            .collect()
    }

    fn api(&self) -> Option<UnencryptedLink> {
        let http = &self.config.http;
        let is_plain =
            self.role != Role::Worker && !http.host.is_loopback() && http.tls_cert_file.is_none();
        is_plain.then(|| {
            UnencryptedLink::new(
                "private inputs and API keys reach the HTTP port",
                "set http.tls_cert_file and http.tls_key_file, or set http.host to 127.0.0.1",
            )
        })
    }

    /// The link to the other processes of the cluster.
    fn inside(&self) -> Option<UnencryptedLink> {
        let Config { grpc, raft, worker, gateway, .. } = &self.config;
        let is_remote = |address: &Address| !address.host().is_loopback();
        let mut members = raft.peers.iter().map(|peer| &peer.address).chain(&raft.join);
        let (what, advice) = match self.role {
            Role::Coordinator if raft.tls_enabled => return None,
            Role::Coordinator if !grpc.host.is_loopback() => (
                "private inputs go to workers",
                "set raft.tls_enabled here, and worker.tls_enabled there",
            ),
            // Whoever takes over this connection can add an API key.
            Role::Coordinator if !raft.host.is_loopback() || members.any(is_remote) => {
                ("the log goes to other coordinators", "set raft.tls_enabled on all of them")
            }
            Role::Worker
                if !worker.tls_enabled && worker.coordinator_address.iter().any(is_remote) =>
            {
                (
                    "private inputs come from coordinators",
                    "set worker.tls_enabled here, and raft.tls_enabled there",
                )
            }
            Role::Gateway
                if gateway.ca_file.is_none() && gateway.coordinators.iter().any(is_remote) =>
            {
                (
                    "private inputs and API keys go to coordinators",
                    "set gateway.ca_file here, and http.tls_cert_file and http.tls_key_file there",
                )
            }
            _ => return None,
        };
        Some(UnencryptedLink::new(what, advice))
    }

    fn database(&self) -> Option<UnencryptedLink> {
        // With `prefer`, anyone on the path can decline TLS in the server's name.
        let is_plain = matches!(self.config.database.ssl_mode, SslMode::Disable | SslMode::Prefer);
        (self.has_remote_database() && is_plain).then(|| {
            UnencryptedLink::new(
                "the database's password can go to its server",
                "set database.ssl_mode to verify-full",
            )
        })
    }

    fn has_remote_database(&self) -> bool {
        !matches!(self.role, Role::Worker | Role::Gateway)
            && self.config.database.host.as_ref().is_some_and(|host| !host.is_loopback())
    }

    fn collector(&self) -> Option<UnencryptedLink> {
        let tracing = &self.config.tracing;
        let is_exposed = tracing.otlp_endpoint.as_ref().is_some_and(HttpUrl::is_exposed);
        (is_exposed && tracing.otlp_headers.is_some()).then(|| {
            UnencryptedLink::new(
                "tracing.otlp_headers go to the collector",
                "set tracing.otlp_endpoint to an https URL",
            )
        })
    }
}

/// Checks that a node may open its links.
///
/// # Errors
/// Each unencrypted link, unless `cluster.allow_plaintext` is set, and a database whose certificate
/// cannot be checked.
pub fn check_links(loaded: &Loaded) -> Result<(), ConfigErrors> {
    const SETTING: &str = "cluster.allow_plaintext";
    let Config { cluster, database, .. } = &loaded.config;
    let refusal = |link: UnencryptedLink| ConfigError::Invalid {
        key: SETTING.to_owned(),
        origin: loaded.origins.get(SETTING).cloned().unwrap_or(Origin::Default),
        reason: format!("{link}. On a network that you trust, set `{SETTING}: true` instead"),
    };
    let refused = loaded.unencrypted_links().into_iter().filter(|_| !cluster.allow_plaintext);
    let mut errors: Vec<ConfigError> = refused.map(refusal).collect();
    let verifies = database.ssl_mode == SslMode::VerifyFull;
    if loaded.has_remote_database() && verifies && database.ca_file.is_none() {
        errors.push(ConfigError::Missing {
            key: "database.ca_file".to_owned(),
            reason: "the certificate of a database on another host is checked; name its CA here, \
                     or choose another `database.ssl_mode`"
                .to_owned(),
        });
    }
    if errors.is_empty() { Ok(()) } else { Err(ConfigErrors(errors)) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{LoadRequest, load};

    const ALLOWED: (&str, &str) = ("CLUSTER__ALLOW_PLAINTEXT", "true");

    fn loaded(role: Role, file: Option<&str>, settings: &[(&str, &str)]) -> Loaded {
        let mut request = LoadRequest::new(role);
        request.hostname = Some("box".to_owned());
        request.file = file.map(|file| zkpnet_test_support::repository().join(file));
        let variable =
            |(name, value): &(&str, &str)| (format!("ZKPNET_{name}").into(), value.into());
        request.env = settings.iter().map(variable).collect();
        load(&request).unwrap()
    }

    #[test]
    fn each_plain_link_beyond_loopback_is_refused_unless_the_setting_allows_it() {
        let token = ("CLUSTER__TOKEN_FILE", "token");
        let local = ("HTTP__HOST", "127.0.0.1");
        let alone = ("RAFT__ADVERTISE_ADDRESS", "localhost:7000");
        let database = ("DATABASE__HOST", "db");
        let collector = ("TRACING__OTLP_ENDPOINT", "http://collector:4318");
        let https = "http.tls_cert_file";
        let tls = "raft.tls_enabled";
        for (role, settings, expected) in [
            (Role::Dev, &[][..], &[][..]),
            (Role::Dev, &[("HTTP__HOST", "0.0.0.0")], &[https]),
            (Role::Coordinator, &[token], &[https, tls]),
            (Role::Coordinator, &[("CLUSTER__INSECURE", "true")], &[https, tls]),
            (Role::Coordinator, &[token, local], &[tls]),
            (Role::Coordinator, &[token, local, ("GRPC__HOST", "127.0.0.1")], &[tls]),
            (Role::Coordinator, &[token, alone], &[https]),
            (Role::Coordinator, &[token, alone, local], &[]),
            (Role::Worker, &[], &[]),
            (Role::Worker, &[("WORKER__COORDINATOR_ADDRESS", "a:9090")], &["worker.tls_enabled"]),
            (Role::Gateway, &[], &[https]),
            (Role::Gateway, &[local], &[]),
            (
                Role::Gateway,
                &[local, ("GATEWAY__COORDINATORS", "[::1]:1,a:1")],
                &["gateway.ca_file"],
            ),
            (Role::Dev, &[database, ("DATABASE__SSL_MODE", "prefer")], &["database.ssl_mode"]),
            (Role::Dev, &[database, ("DATABASE__SSL_MODE", "require")], &[]),
            (Role::Dev, &[("DATABASE__HOST", "localhost")], &[]),
            (Role::Dev, &[collector], &[]),
            (Role::Dev, &[collector, ("TRACING__OTLP_HEADERS", "a=b")], &["tracing.otlp_endpoint"]),
        ] {
            let errors = check_links(&loaded(role, None, settings)).err();
            let errors: Vec<String> =
                errors.iter().flat_map(ConfigErrors::errors).map(ToString::to_string).collect();
            assert_eq!(errors.len(), expected.len(), "{role} {settings:?}: {errors:?}");
            for (error, setting) in errors.iter().zip(expected) {
                assert!(error.contains(&format!("; set {setting}")), "{error}");
            }
            check_links(&loaded(role, None, &[settings, &[ALLOWED]].concat())).unwrap();
        }
    }

    #[test]
    fn a_database_on_another_host_is_verified_by_default() {
        let remote = ("DATABASE__HOST", "db");
        let ca = ("DATABASE__CA_FILE", "ca.pem");
        for (settings, mode, starts) in [
            (&[remote][..], SslMode::VerifyFull, false),
            (&[remote, ca], SslMode::VerifyFull, true),
            (&[remote, ca, ALLOWED], SslMode::VerifyFull, true),
            (&[remote, ALLOWED], SslMode::Prefer, true),
            (&[("DATABASE__HOST", "127.0.0.1")], SslMode::Prefer, true),
        ] {
            let loaded = loaded(Role::Dev, None, settings);
            assert_eq!(loaded.config.database.ssl_mode, mode, "{settings:?}");
            assert_eq!(check_links(&loaded).is_ok(), starts, "{settings:?}");
        }
    }

    #[test]
    fn the_examples_for_production_and_development_need_no_plain_link() {
        for file in [
            "prod/coordinator-1",
            "prod/coordinator-2",
            "prod/coordinator-3",
            "prod/gateway",
            "prod/worker",
            "dev/coordinator-local",
            "dev/gateway",
            "dev/worker",
            "kubernetes/zkpnet/coordinator",
            "kubernetes/zkpnet/gateway",
            "kubernetes/zkpnet/worker",
        ] {
            let role = file.rsplit('/').next().unwrap().split('-').next().unwrap().parse().unwrap();
            let links = loaded(role, Some(&format!("config/{file}.yaml")), &[]).unencrypted_links();
            assert!(links.is_empty(), "{file}: {links:?}");
        }
    }
}
