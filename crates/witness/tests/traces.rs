//! Searches the memory of the process for a secret input after its witness was made. This is a
//! separate test program, so that no other test writes to the same memory.

#![allow(clippy::unwrap_used)]

use std::fs::{self, File};
use std::hint::black_box;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::Path;

use zeroize::Zeroize;
use zkpnet_circom::{Curve, Inputs, Schema, Signal};
use zkpnet_witness::{Generator, Limits};

/// The secret is never in memory by itself, except where the code under test puts it.
const MASK: u64 = 0x5bd1_e995_9e37_79b9;
const HIDDEN: u64 = 0x2545_f491_4f6c_dd1d;

/// How often the secret is in the writable memory of this process.
fn traces() -> usize {
    let mut memory = File::open("/proc/self/mem").unwrap();
    let mut found = 0;
    let mut page = vec![0; 4096 + 7];
    for line in fs::read_to_string("/proc/self/maps").unwrap().lines() {
        let mut parts = line.split([' ', '-']);
        let mut address = || u64::from_str_radix(parts.next().unwrap(), 16).unwrap();
        let begin = address();
        let end = address();
        if !parts.next().unwrap().starts_with("rw") {
            continue;
        }
        for offset in (begin..end).step_by(4096) {
            // Some special regions cannot be read.
            memory.seek(SeekFrom::Start(offset)).unwrap();
            let length = memory.read(&mut page).unwrap_or(0);
            let windows = page[..length].windows(8);
            let is_secret = |bytes: &[u8]| {
                u64::from_le_bytes(bytes.try_into().unwrap()) ^ black_box(MASK) == HIDDEN
            };
            found += windows.filter(|bytes| is_secret(bytes)).count();
            page.fill(0);
        }
    }
    found
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
fn no_input_stays_in_memory() {
    let wasm = "../../tests/fixtures/circom/bn128/age_check/own.wasm";
    let wasm = fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join(wasm)).unwrap();
    let generator = Generator::compile(&wasm, Limits::default()).unwrap();
    let signal = |name: &str, dimensions: &[u32]| Signal {
        name: name.into(),
        dimensions: dimensions.into(),
        public: false,
    };
    let inputs = ["salt", "today", "years"].map(|name| signal(name, &[]));
    let inputs = [&inputs[..], &[signal("birth", &[3])]].concat();
    let schema = Schema { outputs: vec![], inputs };
    let mut json = format!(
        r#"{{"birth": [2000, 1, 2], "today": 20261217, "years": 18, "salt": {}}}"#,
        black_box(MASK) ^ black_box(HIDDEN)
    );
    let inputs = Inputs::parse(&json, &schema, Curve::Bn254).unwrap();
    json.zeroize();
    let witness = generator.witness(&inputs).unwrap();
    let found = traces();
    assert!(found >= 2, "the search found the inputs and the witness {found} times");
    drop((inputs, witness));
    assert_eq!(traces(), 0);
}
