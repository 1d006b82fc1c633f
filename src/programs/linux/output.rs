//! Reads what a program prints. It may contain inputs, so it is only searched for known messages.

use crate::Diagnostic;
use std::io::Read;
use zeroize::Zeroizing;

/// A circuit's `log()` calls print far less.
pub(super) const OUTPUT_BYTES_MAX: u64 = 64 << 20;
const CHUNK_BYTES: u64 = 16 << 10;
/// At least the length of the longest message.
const OVERLAP_BYTES: usize = 64;

const MESSAGES: [(&str, Diagnostic); 24] = [
    // circom's C++ generators. The early ones have only the message of C's `assert`.
    ("Failed assert in template", Diagnostic::Assertion),
    ("Assertion `Fr_isTrue(", Diagnostic::Assertion),
    ("Out of bounds exception in template", Diagnostic::Index),
    ("Division by zero in template", Diagnostic::Divisor),
    ("Not all inputs have been set", Diagnostic::Names),
    ("Signal not found", Diagnostic::Names),
    ("Signals not found", Diagnostic::Names),
    ("Error loading signal ", Diagnostic::Names),
    ("No more signals to be assigned", Diagnostic::Names),
    // snarkjs, circom's script for Node.js, and `zkpnet wtns calculate`.
    ("Assert Failed", Diagnostic::Assertion),
    ("an assertion failed", Diagnostic::Assertion),
    ("Out of bounds array access", Diagnostic::Index),
    ("to int32 in an array access", Diagnostic::Index),
    ("an index is out of bounds", Diagnostic::Index),
    ("an index is far out of bounds", Diagnostic::Index),
    ("Division by zero error", Diagnostic::Divisor),
    ("a divisor is zero", Diagnostic::Divisor),
    ("values for input signal", Diagnostic::Names),
    ("` is missing; expected are", Diagnostic::Names),
    ("the circuit has no input `", Diagnostic::Names),
    ("` is an output, which the circuit computes", Diagnostic::Names),
    (" in all, and the circuit needs", Diagnostic::Names),
    (" is expected", Diagnostic::Names),
    (" are expected", Diagnostic::Names),
];

/// Reads to the end, and returns the first complaint. Calls `on_flood` if there is too much.
pub(super) fn scan(mut output: impl Read, on_flood: impl FnOnce()) -> Option<Diagnostic> {
    let mut text = Zeroizing::new(Vec::new());
    let mut total = 0;
    let mut found = None;
    while let Ok(read @ 1..) = (&mut output).take(CHUNK_BYTES).read_to_end(&mut text) {
        total += read as u64;
        if total > OUTPUT_BYTES_MAX {
            on_flood();
            // With a closed pipe, the program would die before the supervisor knows why.
            let _ = std::io::copy(&mut output, &mut std::io::sink());
            return None;
        }
        let chunk = String::from_utf8_lossy(&text);
        found =
            found.or_else(|| Some(MESSAGES.iter().find(|(message, _)| chunk.contains(message))?.1));
        let searched = text.len().saturating_sub(OVERLAP_BYTES);
        text.drain(..searched);
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_found_across_the_end_of_a_chunk() {
        for (message, diagnostic) in MESSAGES {
            assert!(message.len() <= OVERLAP_BYTES);
            let output = [&[0xff; CHUNK_BYTES as usize - 5][..], message.as_bytes()].concat();
            assert_eq!(scan(output.as_slice(), || {}), Some(diagnostic));
        }
        assert_eq!(scan(&b"assertion failed: index < len"[..], || {}), None);
    }
}
