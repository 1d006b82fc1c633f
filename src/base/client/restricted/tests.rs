//! The restricted client, against servers on loopback.

use super::*;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};

const LIMIT: Duration = Duration::from_secs(30);

/// Reads the head of a request. `None` if the client has closed the connection.
async fn head(stream: &mut BufReader<TcpStream>) -> Option<String> {
    let mut text = String::new();
    while !text.ends_with("\r\n\r\n") {
        stream.read_line(&mut text).await.ok().filter(|bytes| *bytes > 0)?;
    }
    Some(text)
}

struct Server {
    url: String,
    connections: Arc<AtomicUsize>,
}

impl Server {
    /// It closes each connection when it gets more than so many requests on it.
    async fn start(requests_max: usize, body_bytes: usize) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let connections = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&connections);
        let body = "x".repeat(body_bytes);
        let response = format!("HTTP/1.1 200 OK\r\ncontent-length: {body_bytes}\r\n\r\n{body}");
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                counted.fetch_add(1, Ordering::SeqCst);
                let mut stream = BufReader::new(stream);
                let response = response.clone();
                tokio::spawn(async move {
                    let mut requests = 0;
                    while head(&mut stream).await.is_some() && requests < requests_max {
                        requests += 1;
                        let _ = stream.write_all(response.as_bytes()).await;
                    }
                });
            }
        });
        Self { url, connections }
    }

    /// Returns how many connections it has had.
    async fn call(&self, client: &RestrictedClient, owner: u64) -> usize {
        assert_eq!(client.send(owner, get(&self.url), LIMIT).await.unwrap().status, 200);
        self.connections.load(Ordering::SeqCst)
    }
}

fn get(url: &str) -> Request<Bytes> {
    Request::get(url).body(Bytes::new()).unwrap()
}

fn client(connections_max: usize) -> RestrictedClient {
    RestrictedClient::new(None, |ip| ip.is_loopback(), connections_max).unwrap()
}

#[tokio::test]
async fn a_connection_serves_its_owner_again_with_a_new_budget_for_each_response() {
    let server = Server::start(usize::MAX, HEAD_BYTES_MAX).await;
    let client = client(8);
    for _ in 0..5 {
        assert_eq!(server.call(&client, 1).await, 1);
    }
    assert_eq!(server.call(&client, 2).await, 2);
}

#[tokio::test]
async fn a_connection_that_the_server_closes_under_a_request_is_no_failure() {
    let server = Server::start(1, 0).await;
    let client = client(8);
    for connections in 1..=3 {
        assert_eq!(server.call(&client, 1).await, connections);
    }
    let silent = Server::start(0, 0).await;
    assert!(client.send(1, get(&silent.url), LIMIT).await.is_err());
    assert_eq!(silent.connections.load(Ordering::SeqCst), 1, "a new connection gets one try");
}

#[tokio::test]
async fn a_long_body_ends_its_connection_and_the_status_counts() {
    let server = Server::start(usize::MAX, 4 * HEAD_BYTES_MAX).await;
    let client = client(8);
    assert_eq!([server.call(&client, 1).await, server.call(&client, 1).await], [1, 2]);
}

#[tokio::test]
async fn idle_connections_make_room_and_expire() {
    let server = Server::start(usize::MAX, 0).await;
    let client = client(2);
    for owner in 1..=3 {
        server.call(&client, owner).await;
    }
    let owners = || Vec::from_iter(client.idle.lock().iter().map(|idle| idle.route.owner));
    assert_eq!(owners(), [2, 3]);
    client.idle.lock()[0].used_at -= IDLE_TIMEOUT;
    client.close_expired();
    assert_eq!(owners(), [3]);
}

#[tokio::test]
async fn it_connects_to_no_address_that_is_not_allowed() {
    let server = Server::start(1, 0).await;
    let client = RestrictedClient::new(None, |ip| !ip.to_canonical().is_loopback(), 8).unwrap();
    for host in ["127.0.0.1", "localhost", "[::ffff:127.0.0.1]"] {
        let url = server.url.replace("127.0.0.1", host);
        let refused = client.send(1, get(&url), LIMIT).await.unwrap_err();
        assert!(refused.reason().contains("may connect"), "{host}: {refused}");
    }
    assert_eq!(server.connections.load(Ordering::SeqCst), 0);
}

#[tokio::test]
async fn it_waits_for_no_silent_server_and_reads_no_interim_answers_without_end() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let client = client(8);
    let server = tokio::spawn(async move {
        let mut stream = BufReader::new(listener.accept().await.unwrap().0);
        head(&mut stream).await;
        while stream.write_all(b"HTTP/1.1 100 Continue\r\n\r\n").await.is_ok() {}
        listener
    });
    let refused = client.send(1, get(&url), LIMIT).await.unwrap_err();
    assert!(refused.reason().contains("too long"), "{refused}");
    // The system accepts the connection, and no one answers.
    let _listener = server.await.unwrap();
    let late = client.send(1, get(&url), Duration::from_millis(50)).await;
    assert!(matches!(late, Err(ExchangeError::Late(_))), "{late:?}");
}

#[test]
fn a_request_names_its_host_in_a_header() {
    for (url, origin, host, target) in [
        ("https://shop.example:443?a=b", "https://shop.example/", "shop.example", "/?a=b"),
        ("http://[::1]:8000/hook", "http://[::1]:8000/", "[::1]:8000", "/hook"),
    ] {
        let mut request = get(url);
        assert_eq!(take_origin(&mut request).unwrap().to_string(), origin);
        assert_eq!(request.headers()[HOST], host);
        assert_eq!(request.uri().to_string(), target);
    }
}
