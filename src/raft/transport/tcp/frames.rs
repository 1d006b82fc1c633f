//! Frames on a connection between members: a length of four bytes (little-endian), then a frame of
//! the codec.
//!
//! A length is accepted only up to a limit, which is small until the other side is authenticated.
//! Beyond some kilobytes, memory is allocated as bytes arrive, not as they are announced.

use crate::transport::{PeerReply, PeerRequest, TransportError};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use zkpnet_base::codec::{self, CodecError};

/// Size of a read. Most messages arrive in one piece. Memory beyond this is allocated as bytes
/// arrive.
pub(super) const READ_BYTES: usize = 64 << 10;

/// A connection, with or without TLS.
pub(super) trait Wire: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Wire for T {}

pub(super) type Stream = Box<dyn Wire>;

/// Messages from the side that dialled, after the handshake.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum ToAcceptor {
    /// Expects a reply with the same `id`.
    Request { id: u64, request: Box<PeerRequest> },
    /// Checks whether the peer is alive. Expects a pong at once, whatever else is in progress.
    Ping,
}

/// Messages from the side that accepted, after the handshake.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum ToDialler {
    Reply { id: u64, reply: Box<Result<PeerReply, Failure>> },
    Pong,
}

/// Why there is no reply. Like a [`TransportError`], but without the peer's id.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Failure {
    /// The request had no effect.
    Unreachable(String),
    /// The request may have had an effect.
    Failed(String),
}

impl From<TransportError> for Failure {
    fn from(error: TransportError) -> Self {
        match error {
            TransportError::Unreachable { reason, .. } => Self::Unreachable(reason),
            TransportError::NotPrivate { .. } => Self::Unreachable(error.to_string()),
            TransportError::TimedOut { time_limit, .. } => {
                Self::Failed(format!("no answer within {time_limit:?}"))
            }
            TransportError::Failed { reason, .. } => Self::Failed(reason),
        }
    }
}

/// The connection broke, or the other side violated the protocol. Both end the connection.
#[derive(Debug, thiserror::Error)]
pub(super) enum WireError {
    #[error("the connection broke: {0}")]
    Io(#[from] std::io::Error),
    #[error("the other side closed the connection")]
    Closed,
    #[error("a message of {bytes} bytes is longer than {bytes_max}")]
    TooLong { bytes: u64, bytes_max: u32 },
    #[error("a message cannot be read: {0}")]
    Codec(#[from] CodecError),
    #[error("a message of the handshake cannot be read: {0}")]
    Json(#[from] serde_json::Error),
}

/// Encodes a message. It is an error if the other side would not accept its length.
pub(super) fn encode<T: Serialize>(message: &T, bytes_max: u32) -> Result<Vec<u8>, WireError> {
    let frame = codec::encode(message)?;
    let bytes = frame.len() as u64;
    if bytes > u64::from(bytes_max) {
        Err(WireError::TooLong { bytes, bytes_max })
    } else {
        Ok(frame)
    }
}

/// Writes a frame that [`encode`] has returned.
pub(super) async fn write(
    writer: &mut (impl AsyncWrite + Unpin),
    frame: &[u8],
) -> Result<(), WireError> {
    // `encode` has limited the length to 32 bits.
    let length = u32::try_from(frame.len()).unwrap_or(u32::MAX);
    // Both are written in one piece, because a length that travels alone wakes the other side for
    // four bytes. Copying costs less, even for a megabyte.
    writer.write_all(&[&length.to_le_bytes(), frame].concat()).await?;
    writer.flush().await?;
    Ok(())
}

/// Reads one message.
pub(super) async fn read<T: DeserializeOwned>(
    reader: &mut (impl AsyncRead + Unpin),
    bytes_max: u32,
) -> Result<T, WireError> {
    read_in_parts(reader, bytes_max, &|_| {}).await
}

/// Like [`read`]. After each part but the last, `on_part` gets the number of bytes so far.
pub(super) async fn read_in_parts<T: DeserializeOwned>(
    reader: &mut (impl AsyncRead + Unpin),
    bytes_max: u32,
    on_part: &(dyn Fn(usize) + Sync),
) -> Result<T, WireError> {
    let mut length = [0; 4];
    reader.read_exact(&mut length).await.map_err(|error| match error.kind() {
        std::io::ErrorKind::UnexpectedEof => WireError::Closed,
        _ => WireError::Io(error),
    })?;
    let length = u32::from_le_bytes(length);
    if length > bytes_max {
        return Err(WireError::TooLong { bytes: u64::from(length), bytes_max });
    }
    let mut frame =
        Vec::with_capacity(usize::try_from(length).unwrap_or(READ_BYTES).min(READ_BYTES));
    loop {
        let part = (u64::from(length) - frame.len() as u64).min(READ_BYTES as u64);
        if reader.take(part).read_to_end(&mut frame).await? as u64 != part {
            return Err(WireError::Closed);
        }
        if frame.len() as u64 == u64::from(length) {
            return Ok(codec::decode(&frame)?);
        }
        on_part(frame.len());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_message_comes_out_as_it_went_in() {
        for text in ["short".to_owned(), "long".repeat(5_000)] {
            let mut bytes = Vec::new();
            write(&mut bytes, &encode(&text, 1 << 20).unwrap()).await.unwrap();
            assert_eq!(read::<String>(&mut bytes.as_slice(), 1 << 20).await.unwrap(), text);
            let cut = bytes.len() - 1;
            assert!(matches!(
                read::<String>(&mut &bytes[..cut], 1 << 20).await,
                Err(WireError::Closed)
            ));
        }
    }

    #[tokio::test]
    async fn a_length_beyond_the_limit_is_refused_on_both_sides() {
        assert!(matches!(
            encode(&vec![0_u8; 2000], 1000),
            Err(WireError::TooLong { bytes_max: 1000, .. })
        ));
        let announced = 1001_u32.to_le_bytes();
        let read = read::<String>(&mut announced.as_slice(), 1000).await;
        assert!(matches!(read, Err(WireError::TooLong { bytes: 1001, bytes_max: 1000 })));
    }

    #[tokio::test]
    async fn damage_is_an_error_and_no_message() {
        let mut bytes = Vec::new();
        write(&mut bytes, &encode(&"a heartbeat".to_owned(), 1000).unwrap()).await.unwrap();
        *bytes.last_mut().unwrap() ^= 1;
        assert!(matches!(
            read::<String>(&mut bytes.as_slice(), 1000).await,
            Err(WireError::Codec(_))
        ));
    }
}
