//! Time zones, the patterns of Joda-Time, and the schedule of rotations.

use jiff::civil::{Date, DateTime};
use jiff::tz::{Offset, TimeZone};
use jiff::{Timestamp, ZonedDateTime};
use ottla_connector::{Done, Fault};
use ottla_schema::value::calendar;

const LETTERS: &str = "GCYxweEyDMdaKhHkmsSZ";

/// Turns times into directories.
pub(super) struct Calendar {
    pieces: Vec<Piece>,
    duration_ms: i64,
    zone: TimeZone,
}

#[derive(Clone, Copy)]
enum Piece {
    Literal(char),
    /// A pattern letter, and how often it is repeated.
    Letter(char, usize),
}

/// Returns the zone of the setting `timezone`.
pub(super) fn zone(name: &str) -> Done<TimeZone> {
    let fixed = || Some(TimeZone::fixed(jiff::fmt::strtime::parse("%:z", name).ok()?.offset()?));
    let zone = if matches!(name, "" | "UTC") {
        Some(TimeZone::UTC)
    } else {
        fixed().or_else(|| ottla_java::zone::named(name))
    };
    zone.ok_or_else(|| {
        Fault::Stuck(format!("timezone is {name}, which is no time zone; use a name such as Europe/Berlin, or +01:00"))
    })
}

/// Returns the next multiple of a period since midnight, or else the next midnight.
pub(super) fn next_scheduled(now_ms: i64, period_ms: i64, zone: &TimeZone) -> Option<i64> {
    let today = zone.to_datetime(Timestamp::from_millisecond(now_ms).ok()?).date();
    let midnight = |date: Date| zone.to_timestamp(date.into()).ok().map(Timestamp::as_millisecond);
    let start = midnight(today)?;
    let next = start.saturating_add(((now_ms - start) / period_ms + 1).saturating_mul(period_ms));
    Some(next.min(midnight(today.tomorrow().ok()?)?))
}

/// Reads ms since 1970 or a time of ISO 8601. A time without an offset is in UTC.
pub(super) fn parse(text: &str) -> Option<i64> {
    text.parse().ok().or_else(|| calendar::parse_ms(text)).or_else(|| calendar::parse_ms(&format!("{text}-01")))
}

impl Calendar {
    pub(super) fn new(pattern: &str, duration_ms: i64, zone: TimeZone, locale: &str) -> Done<Calendar> {
        let pieces = pieces(pattern)?;
        let has_words =
            pieces.iter().any(|piece| matches!(piece, Piece::Letter('G' | 'E' | 'a', _) | Piece::Letter('M', 3..)));
        let language = locale.split(['-', '_']).next().unwrap_or_default().to_lowercase();
        if has_words && !matches!(language.as_str(), "" | "en" | "us") {
            return Err(Fault::Stuck(format!(
                "path.format has names of months or days, and only English ones are built in; use numbers, or locale=en in place of {locale}"
            )));
        }
        Ok(Calendar { pieces, duration_ms, zone })
    }

    /// Returns the local time at which the directory of a time begins, in ms. Returns None beyond the year 9999.
    pub(super) fn period(&self, ms: i64) -> Option<i64> {
        let nanos = calendar::nanos_at(calendar::utc_of_ms(ms)?, Offset::UTC);
        let local = ms + i64::from(self.zone.to_offset(calendar::nearest_timestamp(nanos)).seconds()) * 1000;
        Some(local - local % self.duration_ms)
    }

    /// Returns the directory of a result of [`Calendar::period`].
    pub(super) fn directory(&self, period: i64) -> Option<String> {
        let clocks = calendar::utc_of_ms(period)?;
        let nanos = calendar::nanos_at(clocks, calendar::offsets_around(clocks, &self.zone)[0]);
        let zoned = calendar::nearest_timestamp(nanos).to_zoned_datetime(self.zone.clone());
        // If the clocks skip the start of a period, its directory has the time that they show instead.
        let time = calendar::clocks_at(nanos, zoned.offset())?;
        let text = |piece: &Piece| match *piece {
            Piece::Literal(letter) => letter.to_string(),
            Piece::Letter(letter, count) => field(time, &zoned, letter, count),
        };
        Some(self.pieces.iter().map(text).collect())
    }
}

fn pieces(pattern: &str) -> Done<Vec<Piece>> {
    let mut pieces = Vec::new();
    let mut is_quoted = false;
    let mut letters = pattern.chars().peekable();
    while let Some(letter) = letters.next() {
        if letter == '\'' && letters.next_if_eq(&'\'').is_none() {
            is_quoted = !is_quoted;
        } else if is_quoted || !letter.is_ascii_alphabetic() {
            pieces.push(Piece::Literal(letter));
        } else if LETTERS.contains(letter) {
            let more = std::iter::from_fn(|| letters.next_if_eq(&letter)).take(u8::MAX.into()).count();
            pieces.push(Piece::Letter(letter, 1 + more));
        } else {
            return Err(Fault::Stuck(format!(
                "path.format has the letter {letter}, which is none of {LETTERS}; put text in single quotes, as in 'year'=YYYY"
            )));
        }
    }
    Ok(pieces)
}

/// `zoned` has the offset and the zone of the time.
fn field(time: DateTime, zoned: &ZonedDateTime, letter: char, count: usize) -> String {
    let text = |format: &str| time.strftime(format).to_string();
    let hour = i16::from(time.hour());
    let number = match (letter, count) {
        ('G', _) => return if time.year() > 0 { "AD" } else { "BC" }.to_owned(),
        ('M', 3) => return text("%b"),
        ('M', 4..) => return text("%B"),
        ('E', ..4) => return text("%a"),
        ('E', _) => return text("%A"),
        ('a', _) => return text("%p"),
        ('Z', 1) => return zoned.strftime("%z").to_string(),
        ('Z', 2) => return zoned.strftime("%:z").to_string(),
        ('Z', _) => return zoned.strftime("%:Q").to_string(),
        ('S', _) => return format!("{:0<count$.count$}", text("%3f")),
        ('y' | 'Y', 2) => time.year().abs() % 100,
        ('x', 2) => time.date().iso_week_date().year().abs() % 100,
        ('y' | 'Y', _) => time.year(),
        ('x', _) => time.date().iso_week_date().year(),
        ('C', _) => time.year() / 100,
        ('w', _) => time.date().iso_week_date().week().into(),
        ('e', _) => time.weekday().to_monday_one_offset().into(),
        ('D', _) => time.day_of_year(),
        ('M', _) => time.month().into(),
        ('d', _) => time.day().into(),
        ('H', _) => hour,
        ('k', _) => (hour + 23) % 24 + 1,
        ('K', _) => hour % 12,
        ('h', _) => (hour + 11) % 12 + 1,
        ('m', _) => time.minute().into(),
        _ => time.second().into(),
    };
    format!("{number:0count$}")
}
