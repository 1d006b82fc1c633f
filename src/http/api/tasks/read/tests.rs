//! Tests of `http::tasks::read`.

use super::*;
use actix_web::test::TestRequest;
use zkpnet_ledger::{KeyRole, TenantId, UnixMillis};

fn asked(request: &HttpRequest) -> Result<ListTasks, Problem> {
    let tenant = TenantId::DEFAULT;
    let role = KeyRole::Read;
    let caller =
        Caller { tenant, role, key: None, login: None, is_identified: false, is_operator: false };
    Ok(list_request(request, &caller)?.0)
}

fn listed(uri: &str) -> Result<ListTasks, String> {
    asked(&TestRequest::with_uri(uri).to_http_request()).map_err(|problem| problem.detail)
}

#[test]
fn a_list_without_parameters_is_the_newest_tasks_and_linearizable() {
    let list = listed("/").unwrap();
    assert_eq!((list.limit, list.before, list.consistency), (50, None, Consistency::Linearizable));
    assert_eq!(list.filter, TaskFilter::default());
}

#[test]
fn each_wrong_parameter_is_named() {
    for (uri, field) in [
        ("/?status=done", "status"),
        ("/?circuit=", "circuit"),
        ("/?circuit=a%20b", "circuit"),
        ("/?since=now", "since"),
        ("/?until=now", "until"),
        ("/?meta.=4711", "meta"),
        ("/?meta.a%20b=4711", "meta"),
        ("/?meta=4711", "meta"),
        ("/?short_id=abc", "short_id"),
        ("/?cursor=abc", "cursor"),
        ("/?limit=0", "limit"),
        ("/?limit=501", "limit"),
        ("/?limit=-1", "limit"),
        ("/?consistency=eventual", "consistency"),
        ("/?page=2", "page"),
    ] {
        let detail = listed(uri).unwrap_err();
        assert!(detail.starts_with(&format!("{field}: ")), "{uri} gave {detail}");
    }
}

#[test]
fn labels_are_parameters_of_a_list() {
    let filter = listed("/?meta.order=a%3Db&until=1970-01-01T00:00:01Z&meta.b.c=").unwrap().filter;
    assert_eq!(filter.labels.iter().collect::<Vec<_>>(), [("b.c", ""), ("order", "a=b")]);
    assert_eq!((filter.since, filter.until), (None, Some(UnixMillis(1_000))));
}

#[test]
fn a_list_takes_back_the_index_of_a_write() {
    for uri in ["/", "/?consistency=stale"] {
        let request =
            TestRequest::with_uri(uri).insert_header(("X-Commit-Index", "12")).to_http_request();
        assert_eq!(asked(&request).unwrap().consistency, Consistency::AtLeast(LogIndex(12)));
    }
    let request =
        TestRequest::with_uri("/").insert_header(("X-Commit-Index", "-1")).to_http_request();
    assert!(asked(&request).is_err());
}

#[test]
fn the_time_limit_follows_what_wait_asks_for() {
    assert_eq!(requested_wait("consistency=stale&wait=30s"), Some(Duration::from_secs(30)));
    assert_eq!(requested_wait("await=30s"), None);
    assert_eq!(requested_wait("wait=long"), None);
}
