//! A time in a request.

use ottla_schema::value::calendar;
use std::str::FromStr;

/// The ms since 1970 of a time of ISO 8601 with an offset.
pub(crate) struct IsoInstant(pub(crate) i64);

impl FromStr for IsoInstant {
    type Err = ();

    fn from_str(text: &str) -> Result<IsoInstant, ()> {
        calendar::parse_instant(text).and_then(calendar::whole_ms).map(IsoInstant).ok_or(())
    }
}
