//! What the records of both phases of a setup have in common: a contribution ends with its kind,
//! its name and its beacon.

/// Checking a contribution takes milliseconds.
pub(crate) const CONTRIBUTIONS_MAX: u32 = 1 << 14;
/// snarkjs cuts a name off after this many units of UTF-16.
const NAME_UNITS_MAX: usize = 64;

/// A public random value from which a secret was derived, so that no contributor could choose it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs)]
pub struct Beacon {
    /// The value.
    pub value: Vec<u8>,
    /// The value is hashed `2^iterations_log` times.
    pub iterations_log: u8,
}

/// A name, the logarithm of a number of iterations and the value of a beacon.
pub(crate) const PARAMETERS_MAX: usize = (2 + 255) + 2 + (2 + 255);

/// The parameters of a contribution: each has a number, and they are in ascending order. Returns
/// `None` if that is not so.
pub(crate) fn read_parameters(mut bytes: &[u8]) -> Option<(Option<String>, Option<Beacon>)> {
    /// Takes a length and that many bytes.
    fn text<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
        let length = usize::from(*bytes.split_off_first()?);
        bytes.split_off(..length)
    }
    let mut last = 0;
    let mut name = None;
    let mut iterations_log = None;
    let mut value = None;
    while let Some(number) = bytes.split_off_first() {
        if *number <= last {
            return None;
        }
        last = *number;
        match number {
            1 => name = Some(String::from_utf8_lossy(text(&mut bytes)?).into_owned()),
            2 => iterations_log = Some(*bytes.split_off_first()?),
            3 => value = Some(text(&mut bytes)?.to_vec()),
            _ => return None,
        }
    }
    if let Some(name) = &mut name {
        name.retain(|character| !character.is_control());
    }
    let beacon = match (value, iterations_log) {
        (None, None) => None,
        (value, iterations_log) => Some(Beacon { value: value?, iterations_log: iterations_log? }),
    };
    Some((name, beacon))
}

/// Appends the kind of a contribution and its parameters. Returns `None` if the beacon's value has
/// more than 255 bytes.
pub(crate) fn write_parameters(
    name: Option<&str>,
    beacon: Option<&Beacon>,
    out: &mut Vec<u8>,
) -> Option<()> {
    let mut units = 0;
    let fits = |character: &char| {
        units += character.len_utf16();
        units <= NAME_UNITS_MAX
    };
    let name: String = name.unwrap_or_default().chars().take_while(fits).collect();
    let mut parameters = Vec::new();
    if !name.is_empty() {
        parameters.extend([1, u8::try_from(name.len()).ok()?]);
        parameters.extend(name.as_bytes());
    }
    if let Some(Beacon { value, iterations_log }) = beacon {
        parameters.extend([2, *iterations_log, 3, u8::try_from(value.len()).ok()?]);
        parameters.extend(value);
    }
    out.extend(u32::from(beacon.is_some()).to_le_bytes());
    out.extend((parameters.len() as u32).to_le_bytes());
    out.extend(parameters);
    Some(())
}

/// Adds one to the number of contributions at the start of `record`. Returns `None` if no reader
/// would accept so many.
pub(crate) fn count_one_more(record: &mut [u8]) -> Option<()> {
    let count = record.first_chunk_mut()?;
    let more =
        u32::from_le_bytes(*count).checked_add(1).filter(|count| *count <= CONTRIBUTIONS_MAX)?;
    *count = more.to_le_bytes();
    Some(())
}

pub(crate) fn no_space() -> crate::FormatError {
    crate::FormatError::malformed("has no room for this contribution")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_back(name: &str, beacon: Option<&Beacon>) -> (Option<String>, Option<Beacon>) {
        let mut bytes = Vec::new();
        write_parameters(Some(name), beacon, &mut bytes).unwrap();
        assert!(bytes.len() - 8 <= PARAMETERS_MAX);
        read_parameters(&bytes[8..]).unwrap()
    }

    #[test]
    fn names_are_cut_off_between_characters() {
        assert_eq!(read_back("", None), (None, None));
        assert_eq!(read_back(&"€".repeat(99), None).0, Some("€".repeat(64)));
        let long = format!("a{}", "𝔾".repeat(40));
        assert_eq!(read_back(&long, None).0, Some(format!("a{}", "𝔾".repeat(31))));
    }

    #[test]
    fn a_beacon_has_at_most_255_bytes() {
        let mut beacon = Beacon { value: vec![7; 255], iterations_log: 10 };
        assert_eq!(read_back("last", Some(&beacon)).1.as_ref(), Some(&beacon));
        beacon.value.push(7);
        assert_eq!(write_parameters(None, Some(&beacon), &mut Vec::new()), None);
    }
}
