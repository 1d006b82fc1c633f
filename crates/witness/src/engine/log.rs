//! Joins the parts of circom's `log()` into lines, as snarkjs does.

use zeroize::Zeroizing;

/// The bytes of a line, and of all lines of a run.
const LINE_MAX: usize = 8 << 10;
const TOTAL_MAX: usize = 4 << 20;
/// The last line of a run that reaches the limit.
const CUT: &str = "(the rest of the log is left out)";

/// The output of one run.
pub(super) struct Log {
    lines: Box<dyn FnMut(Zeroizing<String>) + Send>,
    line: Zeroizing<String>,
    left: usize,
}

impl Log {
    pub(super) fn new(lines: Box<dyn FnMut(Zeroizing<String>) + Send>) -> Self {
        Self { lines, line: Zeroizing::new(String::with_capacity(LINE_MAX)), left: TOTAL_MAX }
    }

    pub(super) const fn has_capacity(&self) -> bool {
        self.left > 0
    }

    /// Adds a string. A line break alone ends the line.
    pub(super) fn text(&mut self, text: &[u8]) {
        if text == b"\n" {
            return self.end_line();
        }
        let letters = text.utf8_chunks().flat_map(|chunk| chunk.valid().chars());
        // A stranger's module must not control the terminal.
        self.add(letters.filter(|letter| !letter.is_control() || matches!(letter, '\t' | '\n')));
    }

    /// Adds a little-endian number in decimal, and leaves 0 in its place.
    pub(super) fn number(&mut self, number: &mut [u8; 32], ends_line: bool) {
        let mut digits = Zeroizing::new(Vec::with_capacity(78));
        while digits.is_empty() || number.iter().any(|byte| *byte != 0) {
            let mut rest = 0;
            for byte in number.iter_mut().rev() {
                let both = rest << 8 | u16::from(*byte);
                (*byte, rest) = ((both / 10) as u8, both % 10);
            }
            digits.push(b'0' + rest as u8);
        }
        self.add(digits.iter().rev().copied().map(char::from));
        if ends_line {
            self.end_line();
        }
    }

    fn add(&mut self, part: impl Iterator<Item = char>) {
        for letter in (!self.line.is_empty()).then_some(' ').into_iter().chain(part) {
            if self.line.len() + letter.len_utf8() <= LINE_MAX {
                self.line.push(letter);
            }
        }
    }

    fn end_line(&mut self) {
        self.left = self.left.saturating_sub(self.line.len() + 1);
        let line = if self.has_capacity() { self.line.as_str() } else { CUT };
        (self.lines)(Zeroizing::new(line.to_owned()));
        self.line.clear();
    }
}
