//! The place of a cluster's files in object storage.

use super::{Reason, Value, check_text, expected};
use std::fmt;

/// S3 allows 1,024 bytes in a name, and zkpnet adds about a hundred.
const BYTES_MAX: usize = 256;

/// `s3://BUCKET` or `s3://BUCKET/PREFIX`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BucketUrl {
    bucket: String,
    /// Without a slash at either end.
    prefix: String,
}

impl BucketUrl {
    #[doc(hidden)]
    pub fn bucket(&self) -> &str {
        &self.bucket
    }

    #[doc(hidden)]
    pub fn prefix(&self) -> &str {
        &self.prefix
    }
}

impl fmt::Display for BucketUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let slash = if self.prefix.is_empty() { "" } else { "/" };
        write!(f, "s3://{}{slash}{}", self.bucket, self.prefix)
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
        let path = text.strip_prefix("s3://").map(|path| path.strip_suffix('/').unwrap_or(path));
        let path = path.filter(|path| path.len() <= BYTES_MAX && path.split('/').all(is_plain));
        let path = path.ok_or_else(|| expected::<Self>(text))?;
        let (bucket, prefix) = path.split_once('/').unwrap_or((path, ""));
        Ok(Self { bucket: bucket.to_owned(), prefix: prefix.to_owned() })
    }

    fn render(&self) -> Option<String> {
        Some(self.to_string())
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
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
