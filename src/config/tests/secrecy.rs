//! Secrets appear in no output, no `Debug` text and no error, wherever they came from.

use proptest::prelude::*;

use super::super::sections::keys;
use super::super::{
    FlagOverride, LoadRequest, REDACTED, Role, Secret, check_files, load, render_effective,
};
use super::*;

const SECRET: &str = "hunter2-tr0ub4dor";

fn flag(value: &str) -> FlagOverride {
    FlagOverride { key: "database.password", value: value.to_owned(), flag: "--database-password" }
}

#[track_caller]
fn assert_unseen(what: &str, text: &str) {
    assert!(!text.contains(SECRET) && !text.contains("hunter2"), "{what} shows the secret: {text}");
}

#[test]
fn a_secret_is_in_no_print_of_what_was_loaded() {
    let yaml = format!("database: {{host: h, password: {SECRET}}}");
    let sources = [
        (yaml.as_str(), vec![], vec![]),
        ("database: {host: h}", vec![("COORDINATOR_DATABASE_PASSWORD", SECRET)], vec![]),
        ("database: {host: h}", vec![("ZKPNET_DATABASE__PASSWORD", SECRET)], vec![]),
        ("database: {host: h}", vec![], vec![flag(SECRET)]),
    ];
    for (yaml, env, flags) in sources {
        let loaded = loaded(load_from(Role::Coordinator, yaml, &env, &flags));
        assert_eq!(loaded.config.database.password.as_ref().unwrap().expose(), SECRET);
        assert_unseen("Debug of Loaded", &format!("{loaded:?} {loaded:#?}"));
        assert_unseen("Debug of Config", &format!("{:?}", loaded.config));
        assert_unseen("a notice", &notices(&loaded).join("\n"));
        let shown = render_effective(&loaded);
        assert_unseen("the effective configuration", &shown);
        assert!(shown.contains(REDACTED));
    }
}

#[test]
fn a_secret_is_in_no_error() {
    let wrong_positions = [
        format!("database: {{password: [{SECRET}]}}"),
        format!("database: {{password: {{{SECRET}: 1}}}}"),
        format!("database: {{password: \"{SECRET}\\0\"}}"),
        format!("database: {{password: &x {SECRET}}}"),
        format!("database: {{password: !x {SECRET}}}"),
        format!("database: {{password: *{SECRET}}}"),
        format!("database: {{password: {}{SECRET}}}", "x".repeat(5000)),
        format!("database: {{password: {SECRET}, password: {SECRET}}}"),
        format!("database: {SECRET}"),
        format!("database: {{passwort: {SECRET}}}"),
        format!("database: {{password: '{SECRET}}}"),
        format!("database:\n  password: a: {SECRET}\n"),
        format!("database:\n  password: '{SECRET}' b\n"),
        format!("database:\n  password: |{SECRET}\n"),
        format!("database:\n  password: \"{SECRET}\\q\"\n"),
        format!("passwords: {SECRET}"),
    ];
    for yaml in wrong_positions {
        let result = load_yaml(Role::Coordinator, &yaml);
        let debug = format!("{result:?}");
        let text = result.as_ref().err().map(ToString::to_string);
        assert_unseen(&yaml, &debug);
        assert_unseen(&yaml, &text.unwrap_or_else(|| panic!("{yaml:?} was accepted")));
    }
    let with_nul = format!("{SECRET}\u{1}");
    for result in [
        load_env(Role::Coordinator, &[("COORDINATOR_DATABASE_PASSWORD", &with_nul)]),
        load_env(Role::Coordinator, &[("ZKPNET_DATABASE__PASWORD", SECRET)]),
        load_from(Role::Coordinator, "", &[], &[flag(&with_nul)]),
    ] {
        assert_unseen("Debug", &format!("{result:?}"));
        assert_unseen("the messages", &errors(result).join("\n"));
    }
}

/// What services hand out, and operators paste.
const CREDENTIALS: [&str; 10] = [
    "postgres://zkp:hunter2@db.example:5432/zkp?sslmode=require",
    "postgres://zkp:hunter2,x@db.example/zkp",
    "jdbc:postgresql://db.example/zkp?pass=hunter2",
    "https://collector.example/?auth=hunter2",
    "zkp:hunter2@db.example:5432",
    "zkp:hunter2,x@db.example",
    ":hunter2@db.example",
    "host=db.example password=hunter2",
    "password=hunter2",
    "Authorization: Bearer hunter2",
];

#[test]
fn no_error_of_any_key_shows_credentials_that_were_pasted_into_it() {
    for text in CREDENTIALS {
        for spec in keys() {
            let yaml = format!("{}: {{{}: '{text}'}}", spec.section, spec.name);
            let results =
                [load_env(Role::Dev, &[(&spec.variable(), text)]), load_yaml(Role::Dev, &yaml)];
            for errors in results.into_iter().filter_map(Result::err) {
                assert_unseen(spec.path, &format!("{errors} {errors:?}"));
            }
        }
        for yaml in [
            format!("'{text}': 1"),
            format!("database: {{'{text}'}}"),
            format!("database: {{'{text}': 1, '{text}': 2}}"),
            format!("raft: {{join: ['{text}']}}"),
        ] {
            assert_unseen(&yaml, &errors(load_yaml(Role::Coordinator, &yaml)).join("\n"));
        }
    }
}

#[test]
fn a_url_of_the_database_is_refused_with_the_keys_for_its_parts() {
    for key in ["host", "user", "name"] {
        for text in [CREDENTIALS[0], CREDENTIALS[7]] {
            let message =
                only_error(load_yaml(Role::Dev, &format!("database: {{{key}: '{text}'}}")));
            assert!(message.contains("write its parts as `host`, `port`"), "{message}");
            assert_unseen(key, &message);
        }
    }
}

#[test]
fn a_secret_in_place_of_its_file_is_not_shown() {
    for text in [SECRET, CREDENTIALS[0], &format!("a/{SECRET}=")] {
        let loaded = loaded(load_env(Role::Worker, &[("ZKPNET_CLUSTER__TOKEN_FILE", text)]));
        assert_unseen("the check of files", &check_files(&loaded).unwrap_err().to_string());
        let mut request = LoadRequest::new(Role::Dev);
        request.file = Some(text.into());
        assert_unseen("the name of the file", &only_error(load(&request)));
    }
}

#[test]
fn the_collectors_headers_are_decoded_and_never_shown() {
    let read = |url: &str, headers: &str| {
        let names = ["ZKPNET_TRACING__OTLP_ENDPOINT", "ZKPNET_TRACING__OTLP_HEADERS"];
        load_env(Role::Worker, &[(names[0], url), (names[1], headers)])
    };
    let text = "Authorization=Basic%20hunter2==, x-team = a%2Cb";
    for (url, plain_links) in
        [("https://collector", 0), ("http://[::1]:4318", 0), ("http://collector:4318", 1)]
    {
        let loaded = loaded(read(url, text));
        assert_eq!(loaded.unencrypted_links().len(), plain_links, "{url}");
        assert_unseen("a print", &format!("{loaded:?} {}", render_effective(&loaded)));
        let headers = loaded.config.tracing.otlp_headers.unwrap();
        assert_eq!(headers.expose()["authorization"], "Basic hunter2==");
        assert_eq!(headers.expose()["x-team"], "a,b");
    }
    for wrong in ["hunter2", "Basic hunter2==", "a=hunter2%0A", "Content-Length=hunter2"] {
        let message = only_error(read("https://collector", &format!("a=b,{wrong}")));
        assert!(message.contains("header 2 "), "{message}");
        assert_unseen("the error", &message);
    }
}

#[test]
fn a_secret_is_in_no_print_of_the_request() {
    let mut request = LoadRequest::new(Role::Coordinator);
    request.env = environment(&[("COORDINATOR_DATABASE_PASSWORD", SECRET)]);
    request.flags = vec![flag(SECRET)];
    assert_unseen("Debug of LoadRequest", &format!("{request:?} {request:#?}"));
    assert!(load(&request).is_err(), "there is no host name");
}

#[test]
fn a_secret_is_redacted_alike_whatever_it_is() {
    for text in ["", "a", SECRET] {
        let secret = Secret::new(text.to_owned());
        assert_eq!(format!("{secret:?} {secret}"), format!("{REDACTED} {REDACTED}"));
        assert_eq!(serde_json::to_string(&secret).unwrap(), format!("\"{REDACTED}\""));
    }
}

proptest! {
    #[test]
    fn no_mangled_file_shows_its_secret(
        cut in 0usize..60,
        junk in "[-:\\[\\]{}?,&*!|>'\"\\n a]{0,6}",
    ) {
        let yaml = format!("database:\n  host: h\n  password: {SECRET}\n  port: 5432\n");
        let cut = cut.min(yaml.len());
        // Junk inside the secret would hide a leak from the search.
        let start = yaml.find(SECRET).unwrap();
        prop_assume!(cut <= start || cut >= start + SECRET.len());
        let mangled = format!("{}{junk}{}", &yaml[..cut], &yaml[cut..]);
        let result = load_yaml(Role::Coordinator, &mangled);
        prop_assert!(!format!("{result:?}").contains(SECRET), "{mangled}");
        if let Err(errors) = &result {
            prop_assert!(!errors.to_string().contains(SECRET), "{mangled}: {errors}");
        }
    }
}
