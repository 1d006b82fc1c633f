//! Filters a worker's text about a failure. It is stored unencrypted and shown to clients, and a
//! faulty worker could write its input into it.
//!
//! Words, names of signals and templates, and the numbers of lines and constraints are kept. Long
//! values and lists of numbers are not, because that is how a printed witness looks.

const HIDDEN: &str = "[not shown]";
/// The most digits outside of names and places. Sizes and counts have fewer.
const LOOSE_DIGITS_MAX: usize = 12;
/// The most letters and digits in a row. A 32-byte value has more in any usual encoding.
const RUN_MAX: usize = 40;
/// So many hexadecimal digits in a row are a value.
const HEX_RUN_MAX: usize = 15;
/// The most decimal digits in a row in a name.
const NAME_DIGITS_MAX: usize = 7;

pub(super) fn shown(text: &str) -> String {
    if text.chars().any(char::is_control) {
        return HIDDEN.to_owned();
    }
    let before = std::iter::once("").chain(text.split(' '));
    let words = text.split(' ').zip(before);
    let words: Vec<(&str, usize)> =
        words.map(|(word, before)| (word, loose_digits(word, before))).collect();
    let digits: usize = words.iter().filter(|(word, _)| !is_long(word)).map(|(_, n)| n).sum();
    let mut shown: Vec<&str> = Vec::new();
    for (word, loose) in words {
        if !is_long(word) && (loose == 0 || digits <= LOOSE_DIGITS_MAX) {
            shown.push(word);
        } else if shown.last() != Some(&HIDDEN) {
            shown.push(HIDDEN);
        }
    }
    shown.join(" ")
}

fn longest_run(word: &str, is_of_run: impl Fn(char) -> bool) -> usize {
    word.split(|c| !is_of_run(c)).map(str::len).max().unwrap_or(0)
}

fn is_long(word: &str) -> bool {
    longest_run(word, |c| c.is_alphanumeric() || "+/=".contains(c)) > RUN_MAX
        || longest_run(word, |c| c.is_ascii_hexdigit()) > HEX_RUN_MAX
}

/// The digits of a word that is neither a name nor the number of a line or a constraint.
fn loose_digits(word: &str, before: &str) -> usize {
    let bare = word.trim_matches(|c| "`(),.:;".contains(c));
    let is_slot = matches!(before, "line" | "constraint") && bare.parse::<u32>().is_ok();
    let is_name = bare.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && bare.chars().all(|c| c.is_ascii_alphanumeric() || "_$.[]".contains(c))
        && !bare.chars().all(|c| c.is_ascii_hexdigit())
        && longest_run(bare, |c| c.is_ascii_digit()) <= NAME_DIGITS_MAX;
    if is_slot || is_name { 0 } else { word.bytes().filter(u8::is_ascii_digit).count() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places_and_names_are_shown() {
        for text in [
            "the witness does not satisfy constraint level 31/round 63 element 2",
            "an assertion failed in template Num2Bits_112 line 38, called in template \
             RSAVerifier65537_139 line 144, called in template EmailVerifier_2041 line 1207",
            "the witness does not satisfy constraint 1048575 about \
             main.verifier.bigPow.doublers[15].tCheck.carryRangeChecks[12].out[130], `main.x2`",
            "the circuit needs 12000 MiB of memory, and this worker has 4096 MiB for it",
        ] {
            assert_eq!(shown(text), text);
        }
    }

    #[test]
    fn values_are_left_out_and_the_rest_stays() {
        let leaf: Vec<u8> = (0..32).map(|i| i * 7 + 3).collect();
        for value in [
            hex::encode(&leaf),
            format!("{leaf:?}"),
            format!("{leaf:x?}").replace(' ', ""),
            "f".repeat(64),
            "salt=31415926535897932384626".to_owned(),
            "x3141592653589".to_owned(),
            "AwoRGB8mLTQ7QklQV15l/HN6gYiPlp2kq7K5wMfO1dw=".to_owned(),
        ] {
            let text = format!("wrong leaf {value} in line 7");
            assert_eq!(shown(&text), "wrong leaf [not shown] in line 7", "{value}");
        }
        assert_eq!(shown("\x1b[2J"), HIDDEN);
    }
}
