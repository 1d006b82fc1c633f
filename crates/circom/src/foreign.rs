//! Names the files that people give in place of the right one.

use std::io::{self, Read};

use crate::arkworks_head::is_arkworks_key;

/// How many bytes are enough to recognise a file.
const HEAD: u64 = 1024;

const ARKWORKS_KEY: &str = "a proving key of arkworks (convert it with `zkpnet zkey convert`, which \
                            needs its points and its matrices in one file)";
const OTHER_GRAPH: &str = "a witness graph of circom-witness-rs (use the circuit's .wasm, or build \
                           a graph with circom-witnesscalc's `build-circuit --O1`)";
const BYTECODE: &str = "bytecode of circom-witnesscalc (use the circuit's .wasm, or build a graph \
                        with `build-circuit --O1`)";
const PACKED: &str =
    "compressed or encrypted data (if it is a Brotli file, .br, unpack it with `brotli -d`)";

/// The first bytes of binary files. A witness graph begins like a witness, so it comes before.
const BINARY: [(&[u8], &str); 17] = [
    (b"wtns.graph", "a witness graph of circom-witnesscalc"),
    (b"wtns.cvm", BYTECODE),
    (b"wtns.vm.", BYTECODE),
    (b"wtns", "a witness (.wtns)"),
    (b"r1cs", "a file of constraints (.r1cs)"),
    (b"zkey", "a proving key (.zkey)"),
    (b"zky", "a chunk of a proving key, as zk-email makes them (join them: see docs/migrate.md)"),
    (b"CWGR", OTHER_GRAPH),
    (b"ptau", "a file of powers of tau (.ptau)"),
    (b"\0asm", "a WebAssembly module (.wasm)"),
    (b"\x1f\x8b", "a gzip file (unpack it first)"),
    (b"PK\x03\x04", "a zip file (unpack it first)"),
    (b"\x28\xb5\x2f\xfd", "a zstd file (unpack it first)"),
    (b"\xfd7zXZ", "an xz file (unpack it first)"),
    (b"BZh", "a bzip2 file (unpack it first)"),
    (b"\x7fELF", "a native program"),
    (b"\xcf\xfa\xed\xfe", "a native program"),
];

/// The first characters of text files.
const TEXT: [(&str, &str); 10] = [
    ("version https://git-lfs", "a Git LFS pointer (run `git lfs pull`)"),
    ("/annex/objects/", "a git-annex pointer (run `git annex get`)"),
    ("<", "a web page (download the raw file)"),
    ("{", "JSON"),
    ("[", "JSON"),
    ("pragma circom", "the source of a circuit (compile it with circom)"),
    ("include \"", "the source of a circuit (compile it with circom)"),
    ("template ", "the source of a circuit (compile it with circom)"),
    ("(module", "WebAssembly as text (.wat)"),
    ("1,1,", "a file of symbols (.sym)"),
];

/// Says what a file is, in words that can follow "it is". Ask after a reader has refused the file:
/// the files of circom are named too. `head` is the file, or its first 1,024 bytes. With
/// only 256, the formats without a magic number may be missed.
#[must_use]
pub fn foreign_kind(head: &[u8]) -> Option<&'static str> {
    if head.is_empty() {
        return Some("an empty file");
    }
    if let Some((_, kind)) = BINARY.iter().find(|(magic, _)| head.starts_with(magic)) {
        return Some(kind);
    }
    // These can begin with any byte, and so also like a text.
    if let Some(kind) = kind_without_magic(&head[..head.len().min(HEAD as usize)]) {
        return Some(kind);
    }
    let text = zkpnet_text::reader(head).and_then(read_head).ok()?;
    let text = text.trim_ascii_start();
    TEXT.iter().find(|(begin, _)| text.starts_with(begin.as_bytes())).map(|(_, kind)| *kind)
}

fn kind_without_magic(head: &[u8]) -> Option<&'static str> {
    if is_arkworks_key(head) {
        Some(ARKWORKS_KEY)
    } else if is_unversioned_graph(head) {
        Some(OTHER_GRAPH)
    } else {
        looks_random(head).then_some(PACKED)
    }
}

/// Older graphs of circom-witness-rs begin with the number of their nodes, seven bits in each byte.
/// The first node is the constant 1: its kind 2, its length 32, and its value.
fn is_unversioned_graph(head: &[u8]) -> bool {
    let last_of_count = head.iter().take(5).position(|byte| *byte < 0x80);
    let node = last_of_count.and_then(|last| head[last + 1..].strip_prefix(&[2, 32, 1]));
    node.is_some_and(|rest| rest.starts_with(&[0; 31]))
}

/// Brotli has no magic number, and uploads and buffers have no name. But 1,024 compressed bytes
/// have nearly all values, unlike texts and programs, and no run of zeros, unlike lists of numbers.
fn looks_random(head: &[u8]) -> bool {
    let values = (0..=u8::MAX).filter(|value| head.contains(value)).count();
    values > 200 && !head.windows(7).any(|run| run == [0; 7])
}

/// The first bytes of a file, which may be secret.
pub(crate) fn read_head(file: impl Read) -> io::Result<zeroize::Zeroizing<Vec<u8>>> {
    // With room to spare, the vector does not move.
    let mut head = zeroize::Zeroizing::new(Vec::with_capacity(2 * HEAD as usize));
    file.take(HEAD).read_to_end(&mut head)?;
    Ok(head)
}

/// Says that a file has another type than `extension`, and which.
pub(crate) fn is_not(extension: &str, head: &[u8]) -> String {
    let kind = foreign_kind(head).map(|kind| format!(", but {kind}"));
    format!("is not a .{extension} file{}", kind.unwrap_or_default())
}
