//! Every TLS mode with each kind of server certificate.

use crate::postgres::{Archive as _, PASSWORD, Postgres, PostgresOptions, USER};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, SanType};
use std::path::PathBuf;
use std::process::Command;
use time::{Duration, OffsetDateTime};
use zkpnet_archive::{ArchiveError, ArchiveSslMode, ArchiveStore};
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::lab::{proved, submit_until_taken};
use zkpnet_test_support::{DevNode, poll_until};

const ADDRESS: &str = "127.0.0.1";

fn params(name: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    // OpenSSL takes a certificate with its issuer's name for a self-signed one.
    params.distinguished_name.push(DnType::CommonName, name);
    params.subject_alt_names = vec![match name.parse() {
        Ok(address) => SanType::IpAddress(address),
        Err(_) => SanType::DnsName(name.to_owned().try_into().unwrap()),
    }];
    params.not_before = OffsetDateTime::now_utc() - Duration::days(2);
    params.not_after = OffsetDateTime::now_utc() + Duration::days(2);
    params
}

struct Authority {
    issuer: Issuer<'static, KeyPair>,
    pem: String,
}

impl Authority {
    fn new() -> Self {
        let mut params = params("authority.example");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();
        let pem = params.self_signed(&key).unwrap().pem();
        Self { issuer: Issuer::new(params, key), pem }
    }

    /// A certificate for this name and its key, in PEM.
    fn issue(&self, name: &str) -> (String, String) {
        let key = KeyPair::generate().unwrap();
        (params(name).signed_by(&key, &self.issuer).unwrap().pem(), key.serialize_pem())
    }
}

/// A self-signed certificate that is also marked as an authority, as `openssl req -x509` makes
/// them.
fn self_signed(name: &str, not_after: OffsetDateTime) -> (String, String) {
    let mut params = params(name);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.not_after = not_after;
    let key = KeyPair::generate().unwrap();
    (params.self_signed(&key).unwrap().pem(), key.serialize_pem())
}

struct Bench {
    server: Postgres,
    folder: tempfile::TempDir,
    databases: std::cell::Cell<u32>,
}

impl Bench {
    fn new(tls: Option<(String, String)>) -> Self {
        Self::with_settings(tls, Vec::new())
    }

    fn with_settings(tls: Option<(String, String)>, settings: Vec<(String, String)>) -> Self {
        let options = PostgresOptions { fsync: false, tls, settings, ..Default::default() };
        let server = Postgres::start_with(options);
        Self { server, folder: tempfile::tempdir().unwrap(), databases: std::cell::Cell::new(0) }
    }

    fn file(&self, pem: &str) -> PathBuf {
        let path = self.folder.path().join("ca.pem");
        std::fs::write(&path, pem).unwrap();
        path
    }

    /// Whether a connection with this mode uses TLS, or the error if there is no connection.
    async fn is_tls(
        &self,
        mode: ArchiveSslMode,
        authority: Option<&str>,
    ) -> Result<bool, ArchiveError> {
        let number = self.databases.get() + 1;
        self.databases.set(number);
        let name = format!("archive_{number}");
        self.server.create_database(&name);
        let mut settings = self.server.settings(&name);
        settings.ssl_mode = mode;
        settings.ca_file = authority.map(|pem| self.file(pem));
        let store = ArchiveStore::open(settings)?;
        store.migrate().await?;
        store.counts().await?;
        let seen = "SELECT bool_and(ssl) FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) \
                    WHERE application_name = 'zkpnet' AND datname = current_database()";
        Ok(self.server.sql(&name, seen) == "t")
    }

    /// Whether PostgreSQL's own client connects with `sslmode=require`.
    fn psql_connects(&self, authority: Option<&str>) -> bool {
        let file = authority.map_or_else(|| self.folder.path().join("none"), |pem| self.file(pem));
        let mut psql = Command::new("psql");
        psql.env("PGSSLMODE", "require").env("PGSSLROOTCERT", file).env("PGPASSWORD", PASSWORD);
        psql.args(["-Xw", "-h", ADDRESS, "-p", &self.server.port().to_string(), "-U", USER]);
        psql.args(["-c", "SELECT 1", "postgres"]).bounded_output().unwrap().status.success()
    }

    async fn is_refused(&self, mode: ArchiveSslMode, authority: Option<&str>) -> bool {
        let result = self.is_tls(mode, authority).await;
        match result {
            Err(ArchiveError::Rejected { .. }) => true,
            Ok(_) => false,
            Err(other) => panic!("{mode:?}: {other}"),
        }
    }
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn a_certificate_is_checked_as_far_as_the_mode_says() {
    let authority = Authority::new();
    let own = authority.pem.as_str();
    let other = Authority::new().pem;
    let bench = Bench::new(Some(authority.issue(ADDRESS)));
    assert!(!bench.is_tls(ArchiveSslMode::Disable, None).await.unwrap());
    for authority in [None, Some(other.as_str())] {
        assert!(bench.is_tls(ArchiveSslMode::Prefer, authority).await.unwrap());
    }
    for mode in [ArchiveSslMode::VerifyCa, ArchiveSslMode::VerifyFull] {
        assert!(bench.is_tls(mode, Some(own)).await.unwrap());
        assert!(bench.is_tls(mode, Some(&format!("{other}{own}"))).await.unwrap());
        assert!(bench.is_refused(mode, Some(&other)).await, "{mode:?} accepts another authority");
        assert!(bench.is_refused(mode, None).await, "{mode:?} without an authority");
        assert!(bench.is_refused(mode, Some("no certificate")).await);
    }
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn only_the_full_check_asks_for_the_name() {
    let authority = Authority::new();
    let bench = Bench::new(Some(authority.issue("database.example")));
    assert!(bench.is_tls(ArchiveSslMode::VerifyCa, Some(&authority.pem)).await.unwrap());
    assert!(bench.is_refused(ArchiveSslMode::VerifyFull, Some(&authority.pem)).await);
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn a_self_signed_certificate_is_trusted_by_name_of_itself_while_it_is_valid() {
    let valid = self_signed(ADDRESS, OffsetDateTime::now_utc() + Duration::days(1));
    let bench = Bench::new(Some(valid.clone()));
    assert!(bench.is_tls(ArchiveSslMode::VerifyFull, Some(&valid.0)).await.unwrap());
    let twin = self_signed(ADDRESS, OffsetDateTime::now_utc() + Duration::days(1));
    assert!(bench.is_refused(ArchiveSslMode::VerifyCa, Some(&twin.0)).await);
    let expired = self_signed(ADDRESS, OffsetDateTime::now_utc() - Duration::days(1));
    let bench = Bench::new(Some(expired.clone()));
    assert!(bench.is_refused(ArchiveSslMode::VerifyCa, Some(&expired.0)).await);
    assert!(bench.is_tls(ArchiveSslMode::Require, None).await.unwrap());
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn a_server_without_tls_is_good_enough_for_prefer_alone() {
    let bench = Bench::new(None);
    let authority = Authority::new().pem;
    assert!(!bench.is_tls(ArchiveSslMode::Prefer, None).await.unwrap());
    assert!(bench.is_refused(ArchiveSslMode::Require, None).await);
    assert!(bench.is_refused(ArchiveSslMode::VerifyFull, Some(&authority)).await);
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn require_checks_the_authority_if_it_has_one_as_psql_does() {
    let own = Authority::new();
    let other = Authority::new().pem;
    let bench = Bench::new(Some(own.issue("database.example")));
    for (authority, connects) in [(None, true), (Some(&*own.pem), true), (Some(&*other), false)] {
        assert_eq!(bench.psql_connects(authority), connects);
        assert_eq!(bench.is_refused(ArchiveSslMode::Require, authority).await, !connects);
    }
}

/// A certificate of X.509 version 1 and its key, in PEM. rcgen makes only version 3. The signature
/// is no longer right, which matters to none of the checks here.
fn of_version_1() -> (String, String) {
    use x509_cert::der::{Any, Decode as _, Encode as _, Tagged as _};
    let key = KeyPair::generate().unwrap();
    let issued = params(ADDRESS).signed_by(&key, &Authority::new().issuer).unwrap();
    let mut certificate = Vec::<Any>::from_der(issued.der()).unwrap();
    let mut fields: Vec<Any> = certificate[0].decode_as().unwrap();
    // Only the version and the extensions have such tags.
    fields.retain(|field| !field.tag().is_context_specific());
    certificate[0] = Any::encode_from(&fields).unwrap();
    let text = STANDARD.encode(certificate.to_der().unwrap());
    let lines: Vec<_> = text.as_bytes().chunks(64).map(String::from_utf8_lossy).collect();
    let lines = lines.join("\n");
    (
        format!("-----BEGIN CERTIFICATE-----\n{lines}\n-----END CERTIFICATE-----\n"),
        key.serialize_pem(),
    )
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn a_certificate_of_version_1_is_accepted_where_any_is_and_elsewhere_has_a_remedy() {
    for version in ["TLSv1.2", "TLSv1.3"] {
        let settings = vec![("ssl_max_protocol_version".to_owned(), version.to_owned())];
        let bench = Bench::with_settings(Some(of_version_1()), settings);
        assert!(bench.psql_connects(None), "{version}");
        for mode in [ArchiveSslMode::Prefer, ArchiveSslMode::Require] {
            assert!(bench.is_tls(mode, None).await.unwrap(), "{version}");
        }
        let checked = bench.is_tls(ArchiveSslMode::VerifyCa, Some(&Authority::new().pem)).await;
        let error = checked.unwrap_err().to_string();
        assert!(error.contains("X.509 version 1: issue it again"), "{error}");
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_node_archives_through_a_unix_socket_whatever_the_mode() {
    let bench = Bench::new(None);
    bench.server.create_database("archive");
    let port = bench.server.port().to_string();
    let settings = [
        ("ZKPNET_DATABASE__HOST", bench.server.folder().to_str().unwrap()),
        ("ZKPNET_DATABASE__PORT", port.as_str()),
        ("ZKPNET_DATABASE__USER", USER),
        ("ZKPNET_DATABASE__NAME", "archive"),
        ("ZKPNET_DATABASE__SSL_MODE", "require"),
    ];
    let node = DevNode::start(bench.folder.path(), &settings);
    let task = submit_until_taken(&node.client, 1);
    proved(&node.client, &task);
    let has_schema = "SELECT to_regclass('tasks') IS NOT NULL";
    poll_until("the schema", || (bench.server.sql("archive", has_schema) == "t").then_some(()));
    let count = || bench.server.sql("archive", "SELECT count(*) FROM tasks");
    poll_until("the task in the archive", || (count() == "1").then_some(()));
}
