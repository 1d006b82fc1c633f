//! Tests what misbehaving clients can cost, over real sockets and on a server with few connection
//! slots.

use super::*;
use actix_web::HttpResponse;
use metrics_exporter_prometheus::PrometheusBuilder;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// The longest wait of a test.
const LIMIT: Duration = Duration::from_secs(60);
/// A body that is longer than what both operating systems buffer, so that sending it must wait for
/// the client.
const LONG_ANSWER_BYTES: usize = 64 << 20;

/// A server with one thread.
struct Served {
    server: RunningServer,
    /// Number of requests for `/wait` and `/long` that have reached a handler.
    seen: Arc<AtomicUsize>,
    /// Lets `/wait` answer.
    release: Arc<Semaphore>,
}

impl Served {
    fn start(connections_max: usize) -> Self {
        Self::with_timeout(connections_max, LIMIT)
    }

    fn with_timeout(connections_max: usize, request_timeout: Duration) -> Self {
        let options = HttpOptions {
            host: "127.0.0.1".to_owned(),
            port: 0,
            tls: None,
            threads: 1,
            connections_per_thread_max: connections_max,
            host_names: None,
            cors_origins: Vec::new(),
            trusted_proxies: Vec::new(),
            body_limit_bytes: 1 << 20,
            witness_bytes_max: 1 << 30,
            wait_max: Duration::ZERO,
            request_timeout,
            shutdown_grace: Duration::from_secs(1),
        };
        let seen = Arc::new(AtomicUsize::new(0));
        let release = Arc::new(Semaphore::new(0));
        let of_routes = Arc::clone(&seen);
        let gate = Arc::clone(&release);
        let routes = move |config: &mut web::ServiceConfig| {
            let waits = Arc::clone(&of_routes);
            let reads = Arc::clone(&of_routes);
            let gate = Arc::clone(&gate);
            let wait = move || {
                waits.fetch_add(1, Ordering::SeqCst);
                let gate = Arc::clone(&gate);
                async move {
                    let _ = gate.acquire().await;
                    HttpResponse::Ok().body("waited")
                }
            };
            let long = move || {
                reads.fetch_add(1, Ordering::SeqCst);
                async { HttpResponse::Ok().body(vec![b'x'; LONG_ANSWER_BYTES]) }
            };
            config
                .route("/livez", web::get().to(async || HttpResponse::Ok().body("alive")))
                .route("/wait", web::get().to(wait))
                .route("/long", web::get().to(long))
                .route(
                    "/echo",
                    web::post().to(async |body: bytes::Bytes| HttpResponse::Ok().body(body)),
                );
        };
        let metrics = PrometheusBuilder::new().build_recorder().handle();
        let server = serve(&options, limits(&options), &metrics, Arc::new(routes)).unwrap();
        Self { server, seen, release }
    }

    async fn connect(&self) -> TcpStream {
        timeout(LIMIT, TcpStream::connect(self.server.addr())).await.unwrap().unwrap()
    }

    /// Sends a request on a new connection and returns the answer.
    async fn get(&self, path: &str) -> String {
        let mut stream = self.connect().await;
        stream.write_all(request(path).as_bytes()).await.unwrap();
        answers(&mut stream, 1).await
    }

    async fn until_seen(&self, count: usize) {
        let seen = async {
            while self.seen.load(Ordering::SeqCst) < count {
                tokio::task::yield_now().await;
            }
        };
        timeout(LIMIT, seen).await.unwrap();
    }
}

fn request(path: &str) -> String {
    format!("GET {path} HTTP/1.1\r\nHost: a\r\n\r\n")
}

/// Reads until this many answers are complete or the connection ends.
async fn answers(stream: &mut TcpStream, count: usize) -> String {
    let mut text = String::new();
    let mut chunk = vec![0; 65536];
    let read = async {
        while !is_whole(&text, count) {
            match stream.read(&mut chunk).await {
                Ok(0) | Err(_) => break,
                Ok(read) => text.push_str(std::str::from_utf8(&chunk[..read]).unwrap()),
            }
        }
    };
    timeout(LIMIT, read).await.unwrap_or_else(|_| panic!("no {count} answers"));
    text
}

fn is_whole(text: &str, count: usize) -> bool {
    let mut rest = text;
    for _ in 0..count {
        let Some((head, body)) = rest.split_once("\r\n\r\n") else { return false };
        let length =
            head.lines().find_map(|line| line.strip_prefix("content-length: ")).unwrap_or("0");
        let Some(behind) = body.get(length.parse().unwrap()..) else { return false };
        rest = behind;
    }
    true
}

#[actix_rt::test]
async fn requests_that_are_sent_at_once_are_answered_in_order() {
    let served = Served::start(16);
    let mut text = String::new();
    for i in 0..100 {
        let sized = format!("\r\n\r\nsized {i}");
        let chunked = format!("0\r\n\r\nchunked {i}");
        text.push_str("\r\n");
        text.push_str(&request("/livez"));
        text.push_str(&format!(
            "POST /echo HTTP/1.1\r\nHost: a\r\nContent-Length: {}\r\n\r\n{sized}",
            sized.len()
        ));
        text.push_str(&format!(
            "POST /echo HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n\
             {:x}\r\n{chunked}\r\n0\r\n\r\n",
            chunked.len()
        ));
        // No handler reads this body.
        text.push_str(
            "POST /nothing HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n\
             2\r\n\n\n\r\n0\r\n\r\n",
        );
    }
    let (mut reader, mut writer) = served.connect().await.into_split();
    let writing = tokio::spawn(async move {
        // The requests are sent in pieces that end at any position.
        for chunk in text.as_bytes().chunks(97) {
            writer.write_all(chunk).await.unwrap();
            tokio::task::yield_now().await;
        }
        writer
    });
    let mut told = Vec::new();
    let mut chunk = vec![0; 65536];
    while !is_whole(std::str::from_utf8(&told).unwrap(), 400) {
        let read = timeout(LIMIT, reader.read(&mut chunk)).await.unwrap().unwrap();
        assert!(read > 0, "closed after {}", String::from_utf8_lossy(&told));
        told.extend_from_slice(&chunk[..read]);
    }
    drop(writing.await.unwrap());
    let told = String::from_utf8(told).unwrap();
    let mut from = 0;
    for i in 0..100 {
        for expected in [
            "alive".to_owned(),
            format!("sized {i}"),
            format!("chunked {i}"),
            "404 Not Found".to_owned(),
        ] {
            let found = told[from..]
                .find(&expected)
                .unwrap_or_else(|| panic!("no {expected:?} in its place"));
            from += found + expected.len();
        }
    }
    served.server.stop().await.unwrap();
}

#[actix_rt::test]
async fn a_client_that_reads_no_answer_has_one_request_served() {
    let served = Served::start(16);
    let mut silent = served.connect().await;
    let flood = request("/long").repeat(2000);
    let mut flood = flood.as_bytes();
    // Until neither operating system accepts more.
    while let Ok(Ok(written)) = timeout(Duration::from_millis(200), silent.write(flood)).await {
        flood = &flood[written..];
        if flood.is_empty() {
            break;
        }
    }
    served.until_seen(1).await;
    for _ in 0..100 {
        assert!(served.get("/livez").await.ends_with("alive"));
    }
    assert_eq!(served.seen.load(Ordering::SeqCst), 1);
    // After the client reads, it gets the next answer.
    let reading = async {
        let mut chunk = vec![0; 1 << 20];
        while served.seen.load(Ordering::SeqCst) == 1 {
            assert!(silent.read(&mut chunk).await.unwrap() > 0);
        }
    };
    timeout(LIMIT, reading).await.unwrap();
}

#[actix_rt::test]
async fn an_idle_connection_makes_room_for_a_new_one() {
    let served = Served::start(16);
    let mut idle = Vec::new();
    for i in 0..100 {
        let mut stream = served.connect().await;
        if i % 2 == 0 {
            stream.write_all(request("/livez").as_bytes()).await.unwrap();
            assert!(answers(&mut stream, 1).await.ends_with("alive"));
        }
        idle.push(stream);
    }
    let mut stream = served.connect().await;
    stream
        .write_all(b"POST /echo HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\nhi")
        .await
        .unwrap();
    assert!(answers(&mut stream, 1).await.ends_with("hi"));
    // The first connections were closed, and the last ones are open.
    assert_eq!(answers(&mut idle[0], 1).await, "");
    let last = idle.last_mut().unwrap();
    last.write_all(request("/livez").as_bytes()).await.unwrap();
    assert!(answers(last, 1).await.ends_with("alive"));
}

#[actix_rt::test]
async fn health_checks_are_answered_while_all_other_places_are_taken() {
    let served = Served::start(16);
    let mut waiting = Vec::new();
    for count in 1..=15 {
        let mut stream = served.connect().await;
        stream.write_all(request("/wait").as_bytes()).await.unwrap();
        served.until_seen(count).await;
        waiting.push(stream);
    }
    for _ in 0..20 {
        assert!(served.get("/livez").await.ends_with("alive"));
        let refused = served.get("/wait").await;
        assert!(
            refused.starts_with("HTTP/1.1 503 ") && refused.contains("overloaded"),
            "{refused}"
        );
    }
    served.release.add_permits(15);
    for mut stream in waiting {
        assert!(answers(&mut stream, 1).await.ends_with("waited"));
    }
    assert!(served.get("/wait").await.ends_with("waited"), "there is room again");
}

#[actix_rt::test]
async fn requests_whose_bodies_do_not_come_make_room_for_others() {
    let served = Served::start(16);
    let mut unfinished = Vec::new();
    for _ in 0..15 {
        let mut stream = served.connect().await;
        let head =
            b"POST /echo HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n";
        stream.write_all(head).await.unwrap();
        // By now the request is in progress.
        assert!(answers(&mut stream, 1).await.starts_with("HTTP/1.1 100 "));
        unfinished.push(stream);
    }
    let mut stream = served.connect().await;
    stream
        .write_all(b"POST /echo HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\nhi")
        .await
        .unwrap();
    assert!(answers(&mut stream, 1).await.ends_with("hi"));
    // The first connection was closed, and the last one may continue.
    assert_eq!(answers(&mut unfinished[0], 1).await, "");
    let last = unfinished.last_mut().unwrap();
    last.write_all(b"ho").await.unwrap();
    assert!(answers(last, 1).await.ends_with("ho"));
}

#[actix_rt::test]
async fn a_server_that_stops_lets_requests_finish_and_does_not_wait_for_idle_connections() {
    let served = Served::start(16);
    let mut idle = served.connect().await;
    idle.write_all(request("/livez").as_bytes()).await.unwrap();
    assert!(answers(&mut idle, 1).await.ends_with("alive"));
    let mut busy = served.connect().await;
    busy.write_all(request("/wait").as_bytes()).await.unwrap();
    served.until_seen(1).await;
    let release = Arc::clone(&served.release);
    let server = served.server;
    let stopping = tokio::spawn(server.stop());
    assert_eq!(answers(&mut idle, 1).await, "");
    release.add_permits(1);
    assert!(answers(&mut busy, 1).await.ends_with("waited"));
    timeout(LIMIT, stopping).await.unwrap().unwrap().unwrap();
}

#[actix_rt::test]
async fn a_connection_that_was_opened_in_advance_gets_no_408() {
    let served = Served::with_timeout(16, Duration::from_millis(100));
    let mut unused = served.connect().await;
    assert!(timeout(Duration::from_secs(1), unused.read(&mut [0])).await.is_err());
    unused.write_all(request("/livez").as_bytes()).await.unwrap();
    assert!(answers(&mut unused, 1).await.ends_with("alive"));
}
