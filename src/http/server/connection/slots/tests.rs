//! Tests the slots and the streams of connections, over real sockets.

use super::*;
use crate::event_source::EVENT_STREAM;
use crate::server::connection::{LimitedStream, Serving};
use actix_web::HttpResponse;
use actix_web::body::{BodyStream, BoxBody, MessageBody};
use actix_web::test::TestRequest;
use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::stream::pending;
use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::task::Poll;
use tokio::io::{AsyncRead as _, AsyncReadExt, AsyncWriteExt, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use zkpnet_base::tls::{CertRole, DevelopmentCertificates, TlsFiles, TlsMaterial};

/// Returns a client and the server's end of its connection.
async fn pair(slots: &Rc<ConnectionSlots>) -> (TcpStream, LimitedStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    (client, LimitedStream::new(listener.accept().await.unwrap().0, slots))
}

/// Writes until the client would have to read.
async fn write_until_stuck(server: &mut LimitedStream) {
    let bytes = vec![0; 1 << 20];
    while tokio::time::timeout(Duration::from_millis(100), server.write_all(&bytes)).await.is_ok() {
    }
}

#[actix_rt::test]
async fn a_client_that_takes_no_answer_is_given_up_and_one_that_takes_some_is_not() {
    let slots = Rc::new(ConnectionSlots::new(8));
    let (mut client, mut server) = pair(&slots).await;
    write_until_stuck(&mut server).await;
    let began = Instant::now();
    slots.close_overdue(began + UNREAD_LIMIT - Duration::from_secs(1));
    // The client reads everything that the operating system has buffered, so that the server
    // can write again.
    let mut bytes = vec![0; 1 << 20];
    let mut taken = 0;
    while taken < 8 << 20 {
        tokio::select! {
            read = client.read(&mut bytes) => taken += read.unwrap(),
            written = server.write(&[0; 65536]) => assert!(written.unwrap() > 0),
        }
    }
    write_until_stuck(&mut server).await;
    slots.close_overdue(began + UNREAD_LIMIT);
    assert!(!server.connection().is_closed.get(), "its time begins anew with each byte");
    slots.close_overdue(Instant::now() + UNREAD_LIMIT);
    let written = server.write_all(&bytes).await;
    assert_eq!(written.unwrap_err().kind(), ErrorKind::TimedOut);
}

#[actix_rt::test]
async fn a_stream_of_events_ends_when_its_client_leaves_and_a_download_does_not() {
    let slots = Rc::new(ConnectionSlots::new(8));
    for (kind, expected) in [(EVENT_STREAM, Some(None)), ("application/octet-stream", None)] {
        let (client, mut server) = pair(&slots).await;
        let connection = server.connection();
        connection.begin(TestRequest::get().to_request().head());
        let response = HttpResponse::Ok().content_type(kind).finish();
        let silent = BodyStream::new(pending::<io::Result<Bytes>>());
        let mut body = Serving(connection).until_sent(response.head(), BoxBody::new(silent));
        let mut next = || poll_fn(|cx| Pin::new(&mut body).poll_next(cx)).now_or_never();
        assert!(next().is_none());
        drop(client);
        // During a request, the stream notes the end and does not pass it on.
        poll_fn(|cx| {
            let read = Pin::new(&mut server).poll_read(cx, &mut ReadBuf::new(&mut [0; 8]));
            assert!(read.is_pending());
            if server.connection().is_client_done.get() { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
        assert_eq!(next().map(|chunk| chunk.map(drop)), expected, "{kind}");
    }
}

#[actix_rt::test]
async fn half_a_request_is_closed_soon_and_an_unused_connection_after_the_keep_alive_time() {
    let slots = Rc::new(ConnectionSlots::new(8));
    let (mut slow, mut slow_server) = pair(&slots).await;
    let opened = Instant::now();
    let (_idle, idle_server) = pair(&slots).await;
    slow.write_all(b"GET / HTTP/1.1\r\nHost:").await.unwrap();
    let mut bytes = [0; 64];
    assert_eq!(slow_server.read(&mut bytes).await.unwrap(), 21);
    slots.close_overdue(opened + crate::server::KEEP_ALIVE);
    assert!(slow_server.connection().is_closed.get() && !idle_server.connection().is_closed.get());
    assert_eq!(slow_server.read(&mut bytes).await.unwrap(), 0);
    assert_eq!(slots.ordinary.open.get(), 1);
    slots.close_overdue(Instant::now() + UNUSED_LIMIT);
    assert!(idle_server.connection().is_closed.get());
    drop((slow_server, idle_server));
    assert_eq!((slots.ordinary.open.get(), slots.ordinary.waiting.borrow().len()), (0, 0));
}

#[actix_rt::test]
async fn a_tls_handshake_that_does_not_end_is_given_up() {
    let folder = tempfile::tempdir().unwrap();
    let authority = DevelopmentCertificates::new().unwrap();
    let pair = authority.issue(CertRole::Gateway, &["localhost".to_owned()]).unwrap();
    let cert = folder.path().join("cert.pem");
    let key = folder.path().join("key.pem");
    std::fs::write(&cert, pair.certificate).unwrap();
    std::fs::write(&key, pair.key.as_bytes()).unwrap();
    let tls = TlsMaterial::open(TlsFiles { cert, key, ca: None }).unwrap();

    let slots = Rc::new(ConnectionSlots::new(8));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let _silent = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let io = listener.accept().await.unwrap().0;
    let closing = async {
        assert_eq!(slots.ordinary.open.get(), 1, "it has a slot from the beginning");
        slots.close_overdue(Instant::now() + REST_LIMIT);
    };
    let (secured, ()) = tokio::join!(LimitedStream::secured(io, &slots, tls), closing);
    assert_eq!(secured.err().unwrap().kind(), ErrorKind::TimedOut);
    assert_eq!((slots.ordinary.open.get(), slots.ordinary.waiting.borrow().len()), (0, 0));
}

#[actix_rt::test]
async fn a_place_for_health_checks_never_becomes_an_ordinary_one() {
    let slots = Rc::new(ConnectionSlots::new(32));
    let mut there = Vec::new();
    for i in 0..100 {
        let (client, server) = pair(&slots).await;
        let connection = server.connection();
        assert_eq!(connection.is_for_probes, i >= 30, "connection {i}");
        if !connection.is_for_probes {
            // A request is in progress.
            slots.wait_no_more(&connection);
        }
        there.push((client, server));
    }
    assert_eq!((slots.ordinary.open.get(), slots.for_probes.open.get()), (30, 2));
}
