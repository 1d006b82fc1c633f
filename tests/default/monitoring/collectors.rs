//! What collectors of traces ask of an exporter: TLS with a private CA, credentials, and OTLP's
//! rules for repeating a request.

use crate::https::HttpsServer;
use crate::monitoring::support::{DevNode, metric, poll_until};
use std::sync::mpsc;
use std::time::{Duration, Instant};

const TOKEN: &str = "hunter2";

fn node(folder: &tempfile::TempDir, collector: &HttpsServer, ca_file: &str) -> DevNode {
    let headers = format!("Authorization=Bearer%20{TOKEN}");
    let settings = [
        ("ZKPNET_TRACING__OTLP_ENDPOINT", collector.url.as_str()),
        ("ZKPNET_TRACING__OTLP_HEADERS", headers.as_str()),
        ("ZKPNET_TRACING__CA_FILE", ca_file),
        ("ZKPNET_LOG__LEVEL", "debug"),
        ("OTEL_EXPORTER_OTLP_HEADERS", "authorization=other,x-other=1"),
    ];
    DevNode::start(folder.path(), &settings)
}

/// Makes one span, and waits until this many spans were exported and have failed.
fn trace(node: &DevNode, expected: [u64; 2]) {
    node.client.get("/api/v1/circuits").unwrap();
    poll_until("the span to be counted", || {
        let page = node.client.get("/metrics").unwrap().text;
        let count =
            |outcome| metric(&page, &format!("zkpnet_trace_spans_total{{outcome=\"{outcome}\"}}"));
        (["exported", "failed"].map(count) == expected).then_some(())
    });
}

#[test]
#[ignore = "is slow"]
fn a_batch_is_repeated_only_where_otlp_allows_it_and_its_credentials_reach_no_log() {
    let mut responses = [
        ("400 Bad Request", "Bearer hunter2 is wrong"),
        ("500 Broken", ""),
        // A partial success with one rejected span.
        ("200 OK", "\x0a\x02\x08\x01"),
        ("429 Later\r\nretry-after: 1", ""),
        ("503 Busy", ""),
    ]
    .into_iter();
    let (arrivals, times) = mpsc::channel();
    let collector = HttpsServer::start(move |_| {
        let _ = arrivals.send(Instant::now());
        responses.next().unwrap_or(("200 OK", ""))
    });
    let folder = tempfile::tempdir().unwrap();
    let node = node(&folder, &collector, collector.ca_file());
    for (counted, requests) in [([0, 1], 1), ([0, 2], 2), ([0, 3], 3), ([1, 3], 6)] {
        trace(&node, counted);
        assert_eq!(collector.connections().len(), requests);
    }
    let requests: Vec<_> = collector.connections().into_iter().map(Option::unwrap).collect();
    let bearer = format!("Bearer {TOKEN}");
    assert!(requests.iter().all(|request| request.header("authorization") == Some(&*bearer)));
    assert!(requests.iter().all(|request| request.header("x-other").is_none()));
    assert!(requests[3].body == requests[4].body && requests[4].body == requests[5].body);
    let times: Vec<Instant> = times.try_iter().collect();
    assert!(times[4] - times[3] >= Duration::from_secs(1), "Retry-After was ignored");
    assert!(times[5] - times[4] >= Duration::from_millis(500), "there was no pause");
    let log =
        poll_until("the log", || Some(node.said()).filter(|log| log.contains("exported again")));
    assert!(log.contains("status 400") && !log.contains(TOKEN), "{log}");
}

#[test]
#[ignore = "is slow"]
fn a_collector_of_another_ca_gets_no_credentials() {
    let [collector, other] = [(); 2].map(|()| HttpsServer::start(|_| ("200 OK", "")));
    let folder = tempfile::tempdir().unwrap();
    let node = node(&folder, &collector, other.ca_file());
    trace(&node, [0, 1]);
    assert!(collector.connections().iter().all(Option::is_none));
    poll_until("the reason", || node.said().contains("invalid peer certificate").then_some(()));
}
