//! The old versions that a bucket with versioning keeps of deleted blobs.
//!
//! `object_store` can read a version, but neither list nor delete one. It signs those requests, and
//! this module sends them.

use super::error::without_body;
use super::requests::QUICK_LIMIT;
use super::{BucketError, Prefix};
use bytes::Bytes;
use hyper::{Method, Request, StatusCode};
use object_store::client::{HttpRequestBody, HttpService as _};
use object_store::path::Path;
use object_store::signer::{SignedUrlOptions, Signer as _};
use object_store::{GetOptions, ObjectStore as _, ObjectStoreExt as _};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::time::Duration;
use zkpnet_ledger::Digest;

/// A page has up to 1,000 versions. The rest is listed when these are gone.
const PAGES_MAX: usize = 100;
/// Enough to tell an input from other blobs.
const HEAD_BYTES: u64 = 64;
/// It covers the difference of the clocks that a server allows.
const SIGNATURE_LIFETIME: Duration = Duration::from_secs(15 * 60);

/// What a bucket has under the name of a deleted blob, by version id.
#[derive(Clone, Debug, Default)]
pub struct Remains {
    versions: Vec<String>,
    markers: Vec<String>,
}

/// The deleted blobs that have left something.
#[derive(Debug, Default)]
pub struct DeletedBlobs {
    pub remains: BTreeMap<Digest, Remains>,
    pub has_more: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Page {
    version: Vec<Listed>,
    delete_marker: Vec<Listed>,
    is_truncated: bool,
    next_key_marker: String,
    next_version_id_marker: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Listed {
    key: String,
    version_id: String,
    is_latest: bool,
}

impl Prefix {
    /// Whether versioning was on when the marker was last written.
    pub async fn has_versioning(&self) -> Result<bool, BucketError> {
        let path = self.marker_path();
        let marker = self.bucket.request(QUICK_LIMIT, |s3| async move { s3.head(&path).await });
        // While versioning is suspended, objects get the version `null` and leave nothing.
        Ok(!matches!(marker.await?.version.as_deref(), None | Some("" | "null")))
    }

    pub async fn deleted_blobs(&self) -> Result<DeletedBlobs, BucketError> {
        let mut found = DeletedBlobs::default();
        let mut current = Vec::new();
        let mut page = Page::default();
        for _ in 0..PAGES_MAX {
            page = self.page_after(page).await?;
            for (listed, is_marker) in [(&page.version, false), (&page.delete_marker, true)] {
                for Listed { key, version_id, is_latest } in listed {
                    let Some(digest) = self.digest_at(key) else { continue };
                    let Remains { versions, markers } = found.remains.entry(digest).or_default();
                    if is_marker { markers } else { versions }.push(version_id.clone());
                    current.extend((*is_latest && !is_marker).then_some(digest));
                }
            }
            if !page.is_truncated {
                break;
            }
        }
        found.has_more = page.is_truncated;
        // Deleting the marker of a blob that is listed in part would bring back an older version.
        let cut = self.digest_at(&page.next_key_marker).filter(|_| page.is_truncated);
        for digest in current.into_iter().chain(cut) {
            found.remains.remove(&digest);
        }
        Ok(found)
    }

    async fn page_after(&self, earlier: Page) -> Result<Page, BucketError> {
        let mut query = vec![("versions", String::new()), ("prefix", format!("{}/", self.files()))];
        if earlier.is_truncated {
            query.push(("key-marker", earlier.next_key_marker));
            query.push(("version-id-marker", earlier.next_version_id_marker));
        }
        let page = self.send(Method::GET, Path::default(), query).await?;
        let unreadable = |_| BucketError::Failed("its list of versions cannot be read".to_owned());
        quick_xml::de::from_reader(&*page).map_err(unreadable)
    }

    fn digest_at(&self, key: &str) -> Option<Digest> {
        let digest = key.rsplit('/').next()?.parse::<Digest>().ok()?;
        (self.path_of(digest).as_ref() == key).then_some(digest)
    }

    /// Deletes the remains of a blob for good, if `accepts` accepts its first bytes. Returns
    /// whether it has. Markers without a version are always deleted.
    pub async fn erase(
        &self,
        digest: Digest,
        Remains { versions, markers }: Remains,
        accepts: fn(&[u8]) -> bool,
    ) -> Result<bool, BucketError> {
        if let Some(version) = versions.first() {
            let options = GetOptions::new().with_version(Some(version.clone()));
            let path = self.path_of(digest);
            let options = options.with_range(Some(0..HEAD_BYTES));
            let head = self.bucket.request(QUICK_LIMIT, |s3| async move {
                s3.get_opts(&path, options).await?.bytes().await
            });
            match head.await {
                Ok(head) if accepts(&head) => {}
                // An empty blob has no first bytes.
                Err(error) if !error.is_beyond_the_end() => return Err(error),
                _ => return Ok(false),
            }
        }
        // The markers go last, because they hide the versions.
        for id in versions.into_iter().chain(markers) {
            match self.send(Method::DELETE, self.path_of(digest), vec![("versionId", id)]).await {
                Ok(_) | Err(BucketError::NotFound) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(true)
    }

    /// Sends a request once. Its URL is a credential, so no error has it.
    async fn send(
        &self,
        method: Method,
        path: Path,
        query: Vec<(&'static str, String)>,
    ) -> Result<Bytes, BucketError> {
        let options = SignedUrlOptions::new().with_query(query);
        let signed = method.clone();
        let url = self.bucket.request(QUICK_LIMIT, |s3| async move {
            s3.signed_url_opts(signed, &path, SIGNATURE_LIFETIME, &options).await
        });
        let request = Request::builder().method(method).uri(url.await?.as_str());
        let request = request.body(HttpRequestBody::empty());
        let request = request.map_err(|_| BucketError::Failed("its URL is invalid".to_owned()))?;
        let connector = self.bucket.connector.clone();
        self.bucket
            .detach(async move {
                let lost = |_| BucketError::Failed("the server does not respond".to_owned());
                let (head, body) = connector.call(request).await.map_err(lost)?.into_parts();
                let body = body.bytes().await.map_err(lost)?;
                match head.status {
                    status if status.is_success() => Ok(body),
                    StatusCode::NOT_FOUND => Err(BucketError::NotFound),
                    status => {
                        // Only the code is kept of a body that begins as XML does.
                        let text = format!("{status}: <{}", String::from_utf8_lossy(&body));
                        Err(BucketError::Failed(without_body(&text)))
                    }
                }
            })
            .await
    }
}
