//! Windows that follow the calendar of a time zone, and so differ in size.

use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};
use std::time::Duration;

const HOUR_MS: i64 = 3_600_000;
/// Most hours that a change of the clocks adds to a window.
const SHIFT_HOURS_MAX: i64 = 3;

/// Days, weeks or months in a time zone. Each window begins at local midnight, so a day has 23 or 25 hours when the clocks change.
///
/// The rules of the zone come from the system (`/usr/share/zoneinfo` or `TZDIR`), or else from a built-in copy. All instances need the same rules.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CalendarWindows {
    unit: Unit,
    /// The zone stays in memory until the process ends, because windows are `Copy`.
    zone: &'static TimeZone,
    pub(crate) grace_ms: i64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Unit {
    Day,
    Week,
    Month,
}

/// No time zone has this name.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("time zone {0:?} is unknown: use a name such as Europe/Zurich")]
pub struct UnknownZone(String);

impl CalendarWindows {
    /// Returns a window for each day in a zone such as `Europe/Zurich`.
    ///
    /// # Errors
    /// There is no such zone.
    pub fn days(zone: &str) -> Result<CalendarWindows, UnknownZone> {
        CalendarWindows::new(Unit::Day, zone)
    }

    /// Returns a window for each week from Monday to Sunday.
    ///
    /// # Errors
    /// There is no such zone.
    pub fn weeks(zone: &str) -> Result<CalendarWindows, UnknownZone> {
        CalendarWindows::new(Unit::Week, zone)
    }

    /// Returns a window for each month.
    ///
    /// # Errors
    /// There is no such zone.
    pub fn months(zone: &str) -> Result<CalendarWindows, UnknownZone> {
        CalendarWindows::new(Unit::Month, zone)
    }

    fn new(unit: Unit, name: &str) -> Result<CalendarWindows, UnknownZone> {
        let zone = ottla_java::zone::named(name).ok_or_else(|| UnknownZone(name.to_owned()))?;
        Ok(CalendarWindows { unit, zone: Box::leak(Box::new(zone)), grace_ms: 0 })
    }

    /// Takes late records until so much stream time has passed since the end of their window. Zero by default.
    pub fn grace(self, grace: Duration) -> CalendarWindows {
        CalendarWindows { grace_ms: i64::try_from(grace.as_millis()).unwrap_or(i64::MAX), ..self }
    }

    /// Returns the size of the longest window.
    pub(crate) fn longest_ms(self) -> i64 {
        let days = match self.unit {
            Unit::Day => 1,
            Unit::Week => 7,
            Unit::Month => 31,
        };
        (days * 24 + SHIFT_HOURS_MAX) * HOUR_MS
    }

    /// Returns the start and the end of the window that holds a time, or None outside of the years 1970 to 9999.
    pub(crate) fn around(self, timestamp: i64) -> Option<(i64, i64)> {
        let time = Timestamp::from_millisecond(timestamp).ok().filter(|_| timestamp >= 0)?;
        let date = self.zone.to_datetime(time).date();
        let (first, length) = match self.unit {
            Unit::Day => (date, 1.day()),
            Unit::Week => (date.checked_sub(date.weekday().to_monday_zero_offset().days()).ok()?, 1.week()),
            Unit::Month => (date.first_of_month(), 1.month()),
        };
        let next = first.checked_add(length).ok()?;
        let end = self.midnight(next)?;
        // If the clocks go back across midnight, the old date returns after the next window has begun.
        if timestamp >= end {
            return Some((end, self.midnight(next.checked_add(length).ok()?)?));
        }
        // Stores order windows by the bytes of their start, which must not be negative.
        Some((self.midnight(first)?.max(0), end))
    }

    fn midnight(self, date: Date) -> Option<i64> {
        self.zone.to_timestamp(date.into()).ok().map(Timestamp::as_millisecond)
    }
}

/// The size of the windows in the keys of a store. The keys hold only the start.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum WindowSize {
    /// Milliseconds.
    Fixed(i64),
    Calendar(CalendarWindows),
}

impl WindowSize {
    /// Returns the milliseconds of the window that begins at `start`.
    pub(crate) fn ms(self, start: i64) -> i64 {
        match self {
            WindowSize::Fixed(size_ms) => size_ms,
            WindowSize::Calendar(windows) => windows.around(start).map_or(0, |(_, end)| end - start),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{CalendarWindows, HOUR_MS, Timestamp};

    #[test]
    fn windows_begin_at_local_midnight_also_if_the_clocks_change() {
        let ms = |text: &str| text.parse::<Timestamp>().unwrap().as_millisecond();
        for (windows, time, start, hours) in [
            (CalendarWindows::days("Europe/Zurich"), "2024-03-31T12:00Z", "2024-03-30T23:00Z", 23),
            (CalendarWindows::days("Europe/Zurich"), "2024-10-26T22:00Z", "2024-10-26T22:00Z", 25),
            (CalendarWindows::days("Europe/Zurich"), "1970-01-01T00:00Z", "1970-01-01T00:00Z", 23),
            // This day has no midnight.
            (CalendarWindows::days("America/Sao_Paulo"), "2018-11-04T12:00Z", "2018-11-04T03:00Z", 23),
            // The clocks go back from 00:01 to 23:01.
            (CalendarWindows::days("America/St_Johns"), "2010-11-07T03:00Z", "2010-11-07T02:30Z", 25),
            (CalendarWindows::weeks("Asia/Kolkata"), "2024-01-07T18:29Z", "2023-12-31T18:30Z", 7 * 24),
            (CalendarWindows::months("UTC"), "2024-02-29T23:59Z", "2024-02-01T00:00Z", 29 * 24),
        ] {
            assert_eq!(windows.unwrap().around(ms(time)), Some((ms(start), ms(start) + hours * HOUR_MS)), "{time}");
        }
        assert!(CalendarWindows::days("Europe/Atlantis").unwrap_err().to_string().contains("Europe/Atlantis"));
    }
}
