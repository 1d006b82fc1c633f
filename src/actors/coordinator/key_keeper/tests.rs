//! Tests of `actors::key_keeper`.

use super::*;
use std::sync::atomic::{AtomicU32, Ordering};

struct Counting {
    asked: AtomicU32,
    is_working: bool,
}

impl KeygenExecutor for Counting {
    fn run(&self, work: &mut (dyn FnMut() + Send)) {
        self.asked.fetch_add(1, Ordering::Relaxed);
        if self.is_working {
            work();
        }
    }
}

#[test]
fn a_key_is_made_in_the_workshop_once_and_elsewhere_if_that_does_nothing() {
    let spec = catalog::find("merkle-poseidon-4").unwrap();
    for is_working in [true, false] {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::in_keys_dir(folder.path()).unwrap();
        let executor = Counting { asked: AtomicU32::new(0), is_working };
        let provide = || find_or_make(&store, &executor, spec, &KeygenProgress::default());
        let made = provide().unwrap();
        let mut bytes = Vec::new();
        made.write(&mut bytes).unwrap();
        let verifying_key = made.verifying_key().as_bytes();
        zkpnet_test_support::write_key_pair(
            folder.path(),
            spec.name,
            spec.shape().digest,
            &bytes,
            verifying_key,
        );
        assert_eq!(provide().unwrap().digest(), made.digest(), "it is there");
        assert_eq!(executor.asked.load(Ordering::Relaxed), 1);
    }
}
