use super::{DateFormat, PatternError};

fn format(pattern: &str, ms: i64) -> Option<String> {
    DateFormat::new(pattern).unwrap().format(ms)
}

#[test]
fn every_letter_is_written_as_in_java_17() {
    let all = "G y yy Y M MMM MMMM w W D d F E EEEE u a H k K h m s S z Z X 'o''clock'";
    for (ms, java) in [
        (0, "AD 1970 70 1970 1 Jan January 1 1 1 1 1 Thu Thursday 4 AM 0 24 0 12 0 0 0 UTC +0000 Z o'clock"),
        (
            -1,
            "AD 1969 69 1970 12 Dec December 1 5 365 31 5 Wed Wednesday 3 PM 23 23 11 11 59 59 999 UTC +0000 Z o'clock",
        ),
        (
            1_709_208_000_005,
            "AD 2024 24 2024 2 Feb February 9 5 60 29 5 Thu Thursday 4 PM 12 12 0 12 0 0 5 UTC +0000 Z o'clock",
        ),
        (
            1_798_333_323_004,
            "AD 2026 26 2027 12 Dec December 1 5 361 27 4 Sun Sunday 7 AM 1 1 1 1 2 3 4 UTC +0000 Z o'clock",
        ),
    ] {
        assert_eq!(format(all, ms).unwrap(), java);
    }
}

#[test]
fn written_time_is_read_again_up_to_the_year_9999() {
    let iso = DateFormat::new("EEE, yyyy-MMM-dd'T'HH:mm:ss.SSSX").unwrap();
    for ms in [0, -82_676_996, 1_709_251_199_999, 4_107_542_400_001, 253_402_300_799_999] {
        assert_eq!(iso.parse(&iso.format(ms).unwrap()), Some(ms));
    }
    assert_eq!([253_402_300_800_000, i64::MAX, i64::MIN].map(|ms| iso.format(ms)), [None, None, None]);
}

#[test]
fn unknown_letter_and_open_quote_are_refused() {
    let errors = ["yyyy-MM-ddTHH", "yy'T"].map(|pattern| DateFormat::new(pattern).err());
    assert_eq!(errors, [Some(PatternError::Letter('T')), Some(PatternError::Quote)]);
}
