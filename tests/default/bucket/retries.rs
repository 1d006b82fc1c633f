//! A request of a transfer that fails is sent again, alone and a limited number of times.

use crate::bucket::mock::Fault::{self, LostResponse, Refusal, Stall};
use crate::bucket::mock::Step::{self, Abort, Begin, Complete, Get, Part, Put};
use crate::bucket::mock::{Mock, config};
use std::sync::Arc;
use zkpnet_ledger::{BlobId, Digest};
use zkpnet_store::bucket::{Bucket, BucketError, Downloader, Prefix};
use zkpnet_store::{Holding, Store};

const SLOW_DOWN: Fault = Refusal(503, "SlowDown");
const TIMEOUT: Fault = Refusal(400, "RequestTimeout");
const TWO_PARTS: usize = (8 << 20) + 1;

fn bucket_with(faults: &[(Step, Fault)]) -> (Mock, Prefix) {
    let mock = Mock::start(faults);
    let bucket = Bucket::open(&config(&mock.url).unwrap()).unwrap().unwrap();
    (mock, bucket.prefix_of(&"cluster"))
}

/// Uploads so many bytes, and checks that a success has stored them.
fn upload(mock: &Mock, prefix: &Prefix, bytes: usize) -> Result<Digest, BucketError> {
    let folder = tempfile::tempdir().unwrap();
    let content = vec![7; bytes];
    let mut draft = Store::at(folder.path()).begin(0).unwrap();
    draft.append(&content).unwrap();
    let blob = Arc::new(draft.finish().unwrap());
    prefix.bucket().block_on(prefix.upload(Arc::clone(&blob)))?;
    assert!(mock.state.lock().unwrap().objects.values().eq([&content]));
    Ok(blob.digest())
}

#[test]
#[ignore = "is slow; scripts/test.sh runs it"]
fn only_the_parts_that_failed_are_sent_again() {
    // A stall takes longer than a quick request may take with all its retries.
    let (mock, prefix) = bucket_with(&[
        (Part(2), TIMEOUT),
        (Part(3), Stall),
        (Part(3), Refusal(500, "InternalError")),
    ]);
    upload(&mock, &prefix, TWO_PARTS + (8 << 20)).unwrap();
    let counts = [Begin, Part(1), Part(2), Part(3), Abort].map(|step| mock.count(step));
    assert_eq!(counts, [1, 1, 2, 3, 0]);
}

#[test]
#[ignore = "is slow"]
fn a_completion_without_a_response_counts_only_if_the_object_is_sound() {
    let (mock, prefix) =
        bucket_with(&[(Complete, Refusal(200, "InternalError")), (Complete, LostResponse)]);
    upload(&mock, &prefix, TWO_PARTS).unwrap();
    assert_eq!([Part(1), Complete, Abort].map(|step| mock.count(step)), [1, 3, 0]);

    let mut state = mock.state.lock().unwrap();
    state.objects.values_mut().for_each(|object| object[0] ^= 1);
    state.faults.push((Complete, Refusal(404, "NoSuchUpload")));
    drop(state);
    assert_eq!(upload(&mock, &prefix, TWO_PARTS), Err(BucketError::NotFound));
}

#[test]
#[ignore = "is slow; scripts/test.sh runs it"]
fn a_small_object_is_written_and_read_again() {
    let (mock, prefix) = bucket_with(&[(Put, TIMEOUT), (Get, Stall)]);
    let digest = upload(&mock, &prefix, 10).unwrap();
    assert_eq!(prefix.bucket().block_on(prefix.has_sound(digest)), Ok(true));
    assert_eq!([Put, Get].map(|step| mock.count(step)), [2, 2]);
}

#[test]
#[ignore = "is slow; scripts/test.sh runs it"]
fn retries_end_and_are_fewer_during_an_outage() {
    let (mock, prefix) = bucket_with(&[(Put, SLOW_DOWN); 20]);
    for sent in [6, 6 + 4] {
        let error = upload(&mock, &prefix, 10).unwrap_err().to_string();
        assert!(error.ends_with("SlowDown"), "{error}");
        assert_eq!(mock.count(Put), sent);
    }
}

#[test]
fn a_lasting_refusal_aborts_the_upload_at_once() {
    for (status, code) in [(403, "AccessDenied"), (400, "InvalidArgument")] {
        let (mock, prefix) = bucket_with(&[(Part(2), Refusal(status, code))]);
        let error = upload(&mock, &prefix, TWO_PARTS).unwrap_err().to_string();
        assert!(error.contains(code), "{error}");
        assert_eq!([Part(2), Abort].map(|step| mock.count(step)), [1, 1]);
    }
}

#[test]
#[ignore = "is slow"]
fn a_worker_asks_a_busy_server_three_times() {
    let (mock, prefix) = bucket_with(&[(Get, SLOW_DOWN); 4]);
    let id = BlobId::file(upload(&mock, &prefix, 10).unwrap());
    let folder = tempfile::tempdir().unwrap();
    let store = Store::at(folder.path());
    let downloader = Downloader::new(&config(&mock.url).unwrap()).unwrap();
    prefix.bucket().block_on(async {
        let url = prefix.signed_url(id.digest).await.unwrap();
        let error = downloader.download(&url, id, &store).await.unwrap_err().to_string();
        assert!(error.contains("503") && mock.count(Get) == 3, "{error}");
        downloader.download(&url, id, &store).await.unwrap();
    });
    assert_eq!(store.holding(id), Holding::Here(10));
}
