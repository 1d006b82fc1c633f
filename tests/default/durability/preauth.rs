//! What anyone can write into a node's log with requests that are no HTTP, or almost none.

use crate::durability::support::{DevNode, poll_until};
use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

/// Sends bytes, and reads until the server closes the connection.
fn send(address: &str, bytes: &[u8]) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
    // The server may close the connection before it has read everything.
    let _ = stream.write_all(bytes);
    let _ = stream.shutdown(Shutdown::Write);
    let mut response = Vec::new();
    let _ = stream.read_to_end(&mut response);
    String::from_utf8_lossy_owned(response)
}

#[test]
fn malformed_requests_are_no_errors_in_the_log_and_long_methods_are_cut() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let method = "FROB".repeat(500);
    let long_name =
        format!("GET / HTTP/1.1\r\nHost: localhost\r\n{}: 1\r\n\r\n", "a".repeat(70_000));
    for malformed in [
        long_name.as_str(),
        "\x16\x03\x01\x02\0\x01\0\x01\u{fc}\x03\x03",
        "GET / HTTP/9.9\r\nHost: localhost\r\n\r\n",
        "GET /\0 HTTP/1.1\r\nHost: localhost\r\n\r\n",
        "GET / HTTP/1.1\r\nno colon\r\n\r\n",
        "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: -1\r\n\r\n",
        "POST / HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\nxyz\r\n",
    ] {
        let reply = send(node.client.address(), malformed.as_bytes());
        assert!(!reply.starts_with("HTTP/1.1 2"), "{malformed:?}: {reply}");
    }
    let strange = format!("{method} /strange HTTP/1.1\r\nHost: localhost\r\n\r\n");
    let reply = send(node.client.address(), strange.as_bytes());
    assert!(reply.starts_with("HTTP/1.1 40"), "{reply}");

    let mut log = String::new();
    let told = poll_until("the last request in the log", || {
        log = node.said();
        log.lines().find(|line| line.contains("/strange")).map(str::to_owned)
    });
    assert!(told.contains(&method[..16]) && !told.contains(&method[..17]), "{told}");
    assert!(!log.contains("ERROR") && !log.contains("WARN") && !log.contains("panic"), "{log}");

    // A proxy could see other requests in these bytes than the node does.
    let head = "POST /api/v1/tasks/merkle HTTP/1.1\r\nHost: localhost\r\n\
                Content-Type: application/json";
    let next = "GET /livez HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
    let tree = r#"{"leaves":["0x1"],"leaf_index":0}"#;
    for end in ["0\r\nX\n", "0;x=\"\r\n\r\n"] {
        let body = format!("{:x}\r\n{tree}\r\n{end}", tree.len());
        let request = format!("{head}\r\nTransfer-Encoding: chunked\r\n\r\n{body}{next}");
        let response = send(node.client.address(), request.as_bytes());
        assert!(!response.contains("HTTP/1.1 2"), "{end:?}: {response}");
    }
    for connection in ["keep-alive", "upgrade"] {
        let headers =
            format!("Connection: {connection}\r\nUpgrade: websocket\r\nContent-Length: 2");
        let request = format!("{head}\r\n{headers}\r\n\r\n{{}}{next}");
        let response = send(node.client.address(), request.as_bytes());
        assert!(response.starts_with("HTTP/1.1 4") && response.contains("leaves"), "{response}");
    }
}
