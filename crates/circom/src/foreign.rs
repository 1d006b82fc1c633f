//! Names the files that people give in place of the right one.

use std::io::{self, Read};

use crate::text::ascii;

/// How many bytes are enough to recognise a file.
const HEAD: u64 = 256;

/// The first bytes of binary files. A witness graph begins like a witness, so it comes before.
const BINARY: [(&[u8], &str); 13] = [
    (b"wtns.graph", "a witness graph of circom-witnesscalc"),
    (b"wtns", "a witness (.wtns)"),
    (b"r1cs", "a file of constraints (.r1cs)"),
    (b"zkey", "a proving key (.zkey)"),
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
/// the files of circom are named too. `head` is the file, or its first 256 bytes.
#[must_use]
pub fn foreign_kind(head: &[u8]) -> Option<&'static str> {
    if head.is_empty() {
        return Some("an empty file");
    }
    if let Some((_, kind)) = BINARY.iter().find(|(magic, _)| head.starts_with(magic)) {
        return Some(kind);
    }
    let text = read_head(ascii(head, io::empty())).ok()?;
    let text = text.trim_ascii_start();
    TEXT.iter().find(|(begin, _)| text.starts_with(begin.as_bytes())).map(|(_, kind)| *kind)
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
