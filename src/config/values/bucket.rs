//! The place of a cluster's files in object storage.

use super::{HttpUrl, Reason, Value, check_text, expected};

/// S3 allows 1,024 bytes in a name, and zkpnet adds about a hundred.
const BYTES_MAX: usize = 256;
/// It stands for the bucket's name in an endpoint. The name itself would be ambiguous, because the
/// server `minio.example.com` may have a bucket `minio`.
const PLACEHOLDER: &str = "{bucket}";

/// `s3://BUCKET` or `s3://BUCKET/PREFIX`.
#[derive(Debug, Clone, PartialEq, Eq, derive_more::Display)]
#[display("s3://{bucket}{}{prefix}", if prefix.is_empty() { "" } else { "/" })]
pub struct BucketUrl {
    bucket: String,
    /// Without a slash at either end.
    prefix: String,
}

impl BucketUrl {
    pub fn bucket(&self) -> &str {
        &self.bucket
    }

    pub fn prefix(&self) -> &str {
        &self.prefix
    }

    /// The bucket's own address, if the endpoint is virtual-hosted.
    pub fn virtual_host(&self, endpoint: &HttpUrl) -> Option<String> {
        let (scheme, rest) = endpoint.as_str().split_once(PLACEHOLDER)?;
        Some(format!("{scheme}{}{}", self.bucket, rest.trim_end_matches('/')))
    }
}

impl Value for BucketUrl {
    const EXPECTED: &'static str =
        "`s3://BUCKET` or `s3://BUCKET/PREFIX`, of letters, digits and `.-_=`";

    fn from_text(text: &str) -> Result<Self, Reason> {
        check_text(text)?;
        let is_plain = |part: &str| {
            !matches!(part, "" | "." | "..")
                && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_=".contains(&byte))
        };
        let path = text.strip_prefix("s3://").map(|path| path.trim_suffix('/'));
        let path = path.filter(|path| path.len() <= BYTES_MAX && path.split('/').all(is_plain));
        let path = path.ok_or_else(|| expected::<Self>(text))?;
        let (bucket, prefix) = path.split_once('/').unwrap_or((path, ""));
        Ok(Self { bucket: bucket.to_owned(), prefix: prefix.to_owned() })
    }

    fn render(&self) -> Option<String> {
        Some(self.to_string())
    }
}

/// A server's URL, whose host may begin with [`PLACEHOLDER`].
#[derive(Debug, Clone)]
pub(crate) struct BucketEndpoint(HttpUrl);

impl From<BucketEndpoint> for HttpUrl {
    fn from(endpoint: BucketEndpoint) -> Self {
        endpoint.0
    }
}

impl Value for BucketEndpoint {
    const EXPECTED: &'static str =
        "a URL such as `https://s3.example.com` or `https://{bucket}.s3.example.com`";

    fn from_text(text: &str) -> Result<Self, Reason> {
        let plain = text.replacen(&format!("://{PLACEHOLDER}."), "://bucket.", 1);
        match HttpUrl::from_text(&plain) {
            Ok(_) if !plain.contains(PLACEHOLDER) => Ok(Self(HttpUrl(text.to_owned()))),
            // This reason does not quote the password.
            Err(reason) if text.contains('@') => Err(reason),
            _ => Err(expected::<Self>(text)),
        }
    }

    fn render(&self) -> Option<String> {
        self.0.render()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_has_one_form_and_no_credentials() {
        let read = |text| BucketUrl::from_text(text).map(|url| url.to_string());
        assert_eq!(read("s3://keys/").unwrap(), "s3://keys");
        assert_eq!(read("s3://keys/zk/env=prod/").unwrap(), "s3://keys/zk/env=prod");
        for wrong in
            ["keys", "s3://", "s3:///a", "s3://a//b", "s3://a/../b", "https://a/b", "s3://a b"]
        {
            assert!(read(wrong).is_err(), "{wrong}");
        }
        assert!(!read("s3://id:hunter2@keys").unwrap_err().contains("hunter2"));
    }
}
