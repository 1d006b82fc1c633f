//! Addresses, and a token service with a certificate of its own.

use crate::bucket::mock::{Mock, config};
use crate::https::HttpsServer;
use zkpnet_ledger::Digest;
use zkpnet_store::bucket::Bucket;
use zkpnet_test_support::poll_until;
use zkpnet_test_support::s3::doctor;

/// The mock is the proxy, so the endpoint's host is never looked up.
fn doctor_at(mock: &Mock, endpoint: &str) -> String {
    let settings = [
        ("ZKPNET_BUCKET__URL", "s3://keys/zk"),
        ("ZKPNET_BUCKET__ENDPOINT", endpoint),
        ("ZKPNET_BUCKET__ACCESS_KEY_ID", "id"),
        ("ZKPNET_BUCKET__SECRET_ACCESS_KEY", "secret"),
        ("HTTP_PROXY", &mock.url),
        ("NO_PROXY", "localhost"),
    ];
    let said = doctor(&settings.map(|(name, value)| (name, value.to_owned())));
    assert!(said.contains("this machine can use s3://keys/zk"), "{said}");
    said
}

#[test]
fn a_token_service_is_checked_with_the_buckets_ca_and_then_with_the_public_ones() {
    let mock = Mock::start(&[]);
    let token = tempfile::NamedTempFile::new().unwrap();
    let issued = "<R><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>id</AccessKeyId>\
        <SecretAccessKey>secret</SecretAccessKey><SessionToken>token</SessionToken>\
        <Expiration>2999-01-01T00:00:00Z</Expiration></Credentials>\
        </AssumeRoleWithWebIdentityResult></R>";
    let [own, other] = [(); 2].map(|()| HttpsServer::start(move |_| ("200 OK", issued)));
    for (service, is_trusted) in [(&own, true), (&other, false)] {
        let settings = [
            ("ZKPNET_BUCKET__URL", "s3://keys/zk"),
            ("ZKPNET_BUCKET__ENDPOINT", &mock.url),
            ("ZKPNET_BUCKET__CA_FILE", own.ca_file()),
            ("AWS_ROLE_ARN", "role"),
            ("AWS_WEB_IDENTITY_TOKEN_FILE", token.path().to_str().unwrap()),
            ("AWS_ENDPOINT_URL_STS", &service.url),
        ];
        let said = doctor(&settings.map(|(name, value)| (name, value.to_owned())));
        assert_eq!(said.contains("this machine can use s3://keys/zk"), is_trusted, "{said}");
    }
    // No test has a public certificate. But each of four attempts makes two handshakes.
    poll_until("the second handshakes", || (other.connections().len() > 4).then_some(()));
    assert!(other.connections().iter().all(Option::is_none));
}

#[test]
fn only_the_placeholder_moves_the_buckets_name_into_the_host() {
    for (endpoint, base) in [
        ("http://{bucket}.s3.test:9000/", "keys.s3.test:9000/"),
        ("http://keys.s3.test:9000", "keys.s3.test:9000/keys/"),
    ] {
        let mock = Mock::start(&[]);
        doctor_at(&mock, endpoint);
        for (_, address) in &mock.state.lock().unwrap().seen {
            let rest = address.strip_prefix(base.trim_end_matches('/')).unwrap();
            let is_list = rest.trim_start_matches('/').starts_with('?');
            assert!(is_list || rest.starts_with("/zk/doctor-"), "{address}");
        }
        let bucket = Bucket::open(&config(endpoint).unwrap()).unwrap().unwrap();
        let url = bucket.block_on(bucket.prefix_of(&"id").signed_url(Digest::ZERO)).unwrap();
        assert!(url.starts_with(&format!("http://{base}zk/id/files/00")), "{url}");
    }
    for wrong in ["{bucket}", "s3.{bucket}.test", "s3.test/{bucket}", "{bucket}.127.0.0.1"] {
        let error = config(&format!("http://{wrong}")).unwrap_err();
        assert!(error.contains("https://{bucket}.s3.example.com"), "{error}");
    }
    assert!(!config("http://id:hunter2@{bucket}.s3.test").unwrap_err().contains("hunter2"));
}
