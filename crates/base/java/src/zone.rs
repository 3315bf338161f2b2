//! Time zones by their names. As in Java, they need no files of the system.

use jiff::tz::{TimeZone, TimeZoneDatabase};

/// Returns the zone with a name such as `Europe/Berlin`. The system's rules come first, because they may be newer than the built-in ones.
#[must_use]
pub fn named(name: &str) -> Option<TimeZone> {
    named_in(jiff::tz::db(), name)
}

fn named_in(system: &TimeZoneDatabase, name: &str) -> Option<TimeZone> {
    system.get(name).or_else(|_| TimeZoneDatabase::bundled().get(name)).ok()
}

#[cfg(test)]
mod tests {
    use super::named_in;
    use jiff::Timestamp;
    use jiff::tz::TimeZoneDatabase;

    #[test]
    fn zone_that_the_system_lacks_has_the_built_in_rules() {
        let offset = |name| Some(named_in(&TimeZoneDatabase::none(), name)?.to_offset(Timestamp::UNIX_EPOCH).seconds());
        assert_eq!(["Europe/Berlin", "US/Eastern", "Mars/Olympus"].map(offset), [Some(3600), Some(-18_000), None]);
    }
}
