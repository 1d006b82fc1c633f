//! Finds where one request ends and the next begins.
//!
//! This module parses only what it needs for that. actix-http alone interprets a head. Here a head
//! simply ends at its empty line. What follows is read from the request that actix-http has made of
//! the head. Bytes are never changed, so a mistake here could delay a request but not alter it.

use actix_web::dev::RequestHead;
use actix_web::http::header::{CONTENT_LENGTH, TRANSFER_ENCODING, UPGRADE};
use actix_web::http::{ConnectionType, Method};

/// The part of a request that the next byte belongs to.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Framing {
    /// A request's head. Some of it may have been passed on.
    Head(Head),
    /// A whole head was passed on. What follows is known after actix-http has parsed it.
    Judged {
        /// Whether actix-http has had an opportunity to parse it.
        is_seen: bool,
    },
    Body(Body),
}

/// A head that is being passed on.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Head {
    has_begun: bool,
    line: Line,
}

/// The remaining part of a body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Body {
    /// This many bytes.
    Length(u64),
    Chunked(Chunk),
    /// Everything until the connection is closed.
    UntilClosed,
}

/// The position within a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Chunk {
    /// Within the digits of the chunk's length. Holds the value so far.
    Length(u64),
    /// After the digits, on the same line.
    Extension(u64),
    /// Within the chunk's data and the line end after it. Holds the number of remaining bytes.
    Bytes(u64),
    /// After the last chunk: lines up to an empty one.
    Trailer(Line),
}

/// A line that may have been read in part.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Line {
    /// Whether the line has no characters so far.
    is_empty: bool,
}

impl Line {
    /// Returns the number of bytes up to and including the next empty line.
    fn find_empty(&mut self, bytes: &[u8]) -> Option<usize> {
        for (i, byte) in bytes.iter().enumerate() {
            match byte {
                b'\n' if self.is_empty => return Some(i + 1),
                b'\n' => self.is_empty = true,
                b'\r' => {}
                _ => self.is_empty = false,
            }
        }
        None
    }
}

impl Default for Framing {
    fn default() -> Self {
        Self::Head(Head::default())
    }
}

impl Framing {
    /// Returns how many of the bytes belong to the current part, and counts them as passed on. The
    /// result is 0 only if `bytes` is empty.
    pub(super) fn take(&mut self, bytes: &[u8]) -> usize {
        match self {
            Self::Head(head) => {
                head.has_begun |= !bytes.is_empty();
                let Some(end) = head.line.find_empty(bytes) else { return bytes.len() };
                *self = Self::Judged { is_seen: false };
                end
            }
            Self::Judged { .. } => bytes.len(),
            Self::Body(body) => {
                let (taken, has_ended) = body.take(bytes);
                if has_ended {
                    *self = Self::default();
                }
                taken
            }
        }
    }

    /// Whether no byte of a next request was passed on.
    pub(super) const fn is_between_requests(&self) -> bool {
        matches!(self, Self::Head(Head { has_begun: false, .. }))
    }
}

impl Body {
    /// Returns the body that actix-http will read after this head, by the same rules as its
    /// decoder.
    pub(super) fn of(head: &RequestHead) -> Option<Self> {
        let headers = head.headers();
        let is_websocket = || {
            let mut upgrades = headers.get_all(UPGRADE).filter_map(|value| value.to_str().ok());
            head.connection_type() == ConnectionType::Upgrade
                && upgrades.any(|upgrade| upgrade.trim().eq_ignore_ascii_case("websocket"))
        };
        if headers.contains_key(TRANSFER_ENCODING) {
            return Some(Self::Chunked(Chunk::Length(0)));
        }
        let length = headers.get(CONTENT_LENGTH).and_then(|value| value.to_str().ok());
        match length.and_then(|length| length.trim().parse().ok()) {
            Some(length) if length > 0 => Some(Self::Length(length)),
            _ if head.method == Method::CONNECT || is_websocket() => Some(Self::UntilClosed),
            _ => None,
        }
    }

    /// Returns how many of the bytes belong to the body, and whether the body has ended.
    fn take(&mut self, bytes: &[u8]) -> (usize, bool) {
        match self {
            Self::Length(left) => {
                let taken = skip(left, bytes);
                (taken, *left == 0)
            }
            Self::Chunked(chunk) => chunk.take(bytes),
            Self::UntilClosed => (bytes.len(), false),
        }
    }
}

impl Chunk {
    fn take(&mut self, bytes: &[u8]) -> (usize, bool) {
        let mut taken = 0;
        while let Some(&byte) = bytes.get(taken) {
            match self {
                Self::Length(length) | Self::Extension(length) if byte == b'\n' => {
                    *self = match *length {
                        0 => Self::Trailer(Line { is_empty: true }),
                        length => Self::Bytes(length.saturating_add(2)),
                    };
                }
                Self::Length(length) => match char::from(byte).to_digit(16) {
                    Some(digit) => *length = length.saturating_mul(16).saturating_add(digit.into()),
                    None => *self = Self::Extension(*length),
                },
                Self::Extension(_) => {}
                Self::Bytes(left) => {
                    taken += skip(left, &bytes[taken..]);
                    if *left == 0 {
                        *self = Self::Length(0);
                    }
                    continue;
                }
                Self::Trailer(line) => {
                    return match line.find_empty(&bytes[taken..]) {
                        Some(end) => (taken + end, true),
                        None => (bytes.len(), false),
                    };
                }
            }
            taken += 1;
        }
        (taken, false)
    }
}

/// Subtracts the available bytes from `left` and returns how many there were.
fn skip(left: &mut u64, bytes: &[u8]) -> usize {
    let taken = usize::try_from(*left).unwrap_or(usize::MAX).min(bytes.len());
    *left -= taken as u64;
    taken
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::test::TestRequest;

    /// Returns where the framing ends the request. Feeds the bytes in pieces of every size and
    /// checks that the result is the same.
    fn ends(mut framing: impl FnMut() -> Framing, bytes: &[u8]) -> usize {
        let ends: Vec<usize> = (1..=bytes.len())
            .map(|size| {
                let mut framing = framing();
                let mut end = 0;
                while end < bytes.len() {
                    let chunk = &bytes[end..bytes.len().min(end + size)];
                    let taken = framing.take(chunk);
                    assert!(taken > 0, "nothing of {chunk:?} in {framing:?}");
                    end += taken;
                    if matches!(framing, Framing::Judged { .. }) || framing.is_between_requests() {
                        break;
                    }
                }
                end
            })
            .collect();
        assert!(ends.iter().all(|end| *end == ends[0]), "{ends:?}");
        ends[0]
    }

    #[test]
    fn a_head_ends_at_its_empty_line() {
        for (head, rest) in [
            ("GET / HTTP/1.1\r\nHost: a\r\n\r\n", "GET /second HTTP/1.1\r\n\r\n"),
            ("GET / HTTP/1.0\n\n", "\n"),
            ("\r\nGET / HTTP/1.1\r\nhost:\r\n\r\n", "rest"),
        ] {
            assert_eq!(
                ends(Framing::default, format!("{head}{rest}").as_bytes()),
                head.len(),
                "{head:?}"
            );
        }
    }

    #[test]
    fn only_an_upgrade_without_a_length_takes_the_rest_of_the_connection() {
        let body = |connection, upgrades: &[&'static str], length: u64| {
            let mut request = TestRequest::post().insert_header((CONTENT_LENGTH, length));
            for upgrade in upgrades {
                request = request.append_header((UPGRADE, *upgrade));
            }
            let mut request = request.to_request();
            request.head_mut().set_connection_type(connection);
            Body::of(request.head())
        };
        assert_eq!(
            body(ConnectionType::Upgrade, &["h2c", "WebSocket"], 0),
            Some(Body::UntilClosed)
        );
        assert_eq!(body(ConnectionType::Upgrade, &["websocket"], 5), Some(Body::Length(5)));
        assert_eq!(body(ConnectionType::Upgrade, &["h2c"], 0), None);
        assert_eq!(body(ConnectionType::KeepAlive, &["websocket"], 0), None);
    }

    #[test]
    fn a_body_ends_where_actix_http_ends_it() {
        let body = |headers: &[(&'static str, &'static str)]| {
            let request = headers
                .iter()
                .fold(TestRequest::post(), |request, header| request.insert_header(*header));
            Body::of(request.to_request().head())
        };
        assert_eq!(body(&[]), None);
        assert_eq!(body(&[("content-length", "0")]), None);
        let sized = || Framing::Body(body(&[("content-length", "5")]).unwrap());
        assert_eq!(ends(sized, b"\n\n\n\n\nGET"), 5);
        let chunked = || Framing::Body(body(&[("transfer-encoding", "chunked")]).unwrap());
        for (text, rest) in [
            ("0\r\n\r\n", "GET / HTTP/1.1\r\n"),
            ("5\r\n0\r\n\r\n\r\n0\r\n\r\n", "GET"),
            (
                "a;name=\"0\"\r\n0123456789\r\n1 \r\nx\r\n0\r\nTrailer: 1\r\nAnother: 2\r\n\r\n",
                "\r\n\r\n",
            ),
            ("0000\r\n\r\n", "1"),
        ] {
            assert_eq!(ends(chunked, format!("{text}{rest}").as_bytes()), text.len(), "{text:?}");
        }
    }
}
