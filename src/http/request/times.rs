//! Times in the API: RFC 3339 in UTC with milliseconds.

use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use zkpnet_ledger::UnixMillis;

pub(crate) fn rfc3339(at: UnixMillis) -> String {
    zkpnet_base::common::rfc3339(at.0)
}

/// Parses an RFC 3339 time with any offset.
pub(crate) fn parse_rfc3339(text: &str) -> Result<UnixMillis, &'static str> {
    let time = OffsetDateTime::parse(text, &Rfc3339)
        .map_err(|_| "must be a time such as 2026-01-02T03:04:05Z (RFC 3339)")?;
    u64::try_from(time.unix_timestamp_nanos() / 1_000_000)
        .map(UnixMillis)
        .map_err(|_| "must not be before 1970")
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn known_times_are_written_as_they_are() {
        assert_eq!(rfc3339(UnixMillis(0)), "1970-01-01T00:00:00.000Z");
        assert_eq!(rfc3339(UnixMillis(951_827_696_789)), "2000-02-29T12:34:56.789Z");
        assert_eq!(rfc3339(UnixMillis(u64::MAX)), "9999-12-31T23:59:59.999Z");
    }

    #[test]
    fn a_time_of_another_offset_is_read_and_one_without_is_refused() {
        assert_eq!(parse_rfc3339("1970-01-01T01:00:01+01:00"), Ok(UnixMillis(1_000)));
        assert!(parse_rfc3339("2026-01-02T03:04:05").is_err());
        assert!(parse_rfc3339("1969-12-31T23:59:59Z").is_err());
        assert!(parse_rfc3339("yesterday").is_err());
    }

    proptest! {
        #[test]
        fn a_written_time_reads_back(ms in 0_u64..253_402_300_800_000) {
            prop_assert_eq!(parse_rfc3339(&rfc3339(UnixMillis(ms))), Ok(UnixMillis(ms)));
        }
    }
}
