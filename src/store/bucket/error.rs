//! Why a request to the bucket fails, in words that may be logged.

use std::error::Error;

/// The most characters of a server's or a library's text.
const TEXT_CHARS_MAX: usize = 300;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BucketError {
    /// The server says that there is no such object, or no such bucket.
    #[error("the server responds with 404: check the bucket's name and bucket.endpoint")]
    NotFound,
    #[error("{0}")]
    Failed(String),
    /// This node's copy of the blob cannot be read, or does not have its digest.
    #[error("this node's copy cannot be sent: {0}")]
    Local(String),
}

impl BucketError {
    /// Whether a read began at the object's end or beyond it. `object_store` has no type for this.
    pub(super) fn is_beyond_the_end(&self) -> bool {
        matches!(self, Self::Failed(text) if text.contains("416 Range Not Satisfiable"))
    }
}

impl From<object_store::Error> for BucketError {
    fn from(error: object_store::Error) -> Self {
        if let object_store::Error::NotFound { .. } = error {
            return Self::NotFound;
        }
        let mut cause: &dyn Error = &error;
        while let Some(deeper) = cause.source() {
            cause = deeper;
        }
        let text = without_body(&cause.to_string());
        // For lists, `object_store` has the status only in a private type.
        let is_refused =
            ["401 Unauthorized", "403 Forbidden"].iter().any(|status| text.contains(status));
        Self::Failed(match is_refused {
            true => format!(
                "{text}; check the credentials, their permissions, bucket.region and the clock"
            ),
            false => text,
        })
    }
}

impl From<tokio::task::JoinError> for BucketError {
    fn from(_: tokio::task::JoinError) -> Self {
        Self::Failed("the request was not finished".to_owned())
    }
}

/// Keeps only the code of a response's body. The rest can repeat the request with its credentials.
pub(super) fn without_body(text: &str) -> String {
    let (head, body) = text.split_at(text.find(['<', '{']).unwrap_or(text.len()));
    let code = body.split_once("<Code>").and_then(|(_, rest)| rest.split_once('<'));
    let text = format!("{head}{}", code.map_or("", |(code, _)| code));
    let shown =
        text.trim_end_matches([':', ' ']).chars().filter(|character| !character.is_control());
    shown.take(TEXT_CHARS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_a_response_only_the_status_and_the_code_are_kept() {
        let refusal = "status code: 403 Forbidden: <?xml version=\"1.0\"?>\n<Error><Code>\
                       SignatureDoesNotMatch</Code><CanonicalRequest>x-amz-security-token:SECRET";
        assert_eq!(without_body(refusal), "status code: 403 Forbidden: SignatureDoesNotMatch");
        assert_eq!(without_body("502 Bad Gateway: <html>SECRET"), "502 Bad Gateway");
        assert_eq!(without_body("400 Bad Request: {\"token\": \"SECRET\"}"), "400 Bad Request");
        assert_eq!(without_body(&"long\n".repeat(1_000)).len(), TEXT_CHARS_MAX);
    }
}
