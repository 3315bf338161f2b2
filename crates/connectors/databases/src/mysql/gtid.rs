//! Global transaction ids of MySQL and MariaDB, and their sets.

use crate::changes::{Seen, Transaction};
use std::collections::BTreeMap;
use std::fmt;

/// The server that has committed a transaction first, and the tag that the session has chosen.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Source {
    pub(super) uuid: u128,
    /// It is empty for most transactions.
    pub(super) tag: String,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Gtid {
    MySql { source: Source, number: u64 },
    MariaDb { domain: u32, server: u32, number: u64 },
}

/// A set of MySQL's GTIDs, or a position in MariaDB, which is the newest GTID of each domain.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct GtidSet {
    /// The first and the last number of each interval. Intervals are sorted, and gaps separate them.
    intervals: BTreeMap<Source, Vec<(u64, u64)>>,
    /// The server and the number for each domain.
    domains: BTreeMap<u32, (u32, u64)>,
}

impl Source {
    /// Returns a number that stands for UUID and tag together.
    pub(super) fn origin(&self) -> u128 {
        self.uuid ^ self.tag.bytes().fold(0_u128, |mixed, byte| mixed.wrapping_mul(131).wrapping_add(byte.into()))
    }
}

impl Gtid {
    /// Returns the text that `gtid.source.includes` matches.
    pub(super) fn source_name(&self) -> String {
        match self {
            Gtid::MySql { source, .. } => uuid_text(source.uuid),
            Gtid::MariaDb { domain, server, .. } => format!("{domain}-{server}"),
        }
    }
}

impl GtidSet {
    /// Reads `uuid:1-5:7:tag:1,…` or `0-1-5,…`.
    pub(super) fn parse(text: &str) -> Option<GtidSet> {
        let mut set = GtidSet::default();
        for part in text.split(',').map(str::trim).filter(|part| !part.is_empty()) {
            match part.split_once(':') {
                Some((uuid, items)) => set.parse_intervals(uuid, items)?,
                None => set.parse_domain(part)?,
            }
        }
        Some(set)
    }

    fn parse_intervals(&mut self, uuid: &str, items: &str) -> Option<()> {
        let mut source = Source { uuid: u128::from_str_radix(&uuid.replace('-', ""), 16).ok()?, tag: String::new() };
        for item in items.split(':') {
            if item.starts_with(|first: char| first.is_ascii_digit()) {
                let (first, last) = item.split_once('-').unwrap_or((item, item));
                let (first, last) = (first.parse().ok()?, last.parse().ok()?);
                (0 < first && first <= last && last < 1 << 63).then(|| self.insert(&source, first, last))?;
            } else {
                source.tag = item.to_ascii_lowercase();
            }
        }
        Some(())
    }

    /// Debezium may list several servers of one domain. The highest number is the newest.
    fn parse_domain(&mut self, gtid: &str) -> Option<()> {
        let mut parts = gtid.splitn(3, '-');
        let (domain, server, number) =
            (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
        if self.domains.get(&domain).is_none_or(|(_, newest)| *newest < number) {
            self.domains.insert(domain, (server, number));
        }
        Some(())
    }

    pub(super) fn add(&mut self, gtid: &Gtid) {
        match gtid {
            Gtid::MySql { source, number } => self.insert(source, *number, *number),
            Gtid::MariaDb { domain, server, number } => drop(self.domains.insert(*domain, (*server, *number))),
        }
    }

    pub(super) fn insert(&mut self, source: &Source, mut first: u64, mut last: u64) {
        let intervals = self.intervals.entry(source.clone()).or_default();
        let from = intervals.partition_point(|(_, end)| end.saturating_add(1) < first);
        let to = intervals.partition_point(|(start, _)| *start <= last.saturating_add(1));
        if from < to {
            (first, last) = (first.min(intervals[from].0), last.max(intervals[to - 1].1));
        }
        intervals.splice(from..to.max(from), [(first, last)]);
    }

    /// Lists the intervals of MySQL's GTIDs with their first and last numbers.
    pub(super) fn intervals(&self) -> impl Iterator<Item = (&Source, u64, u64)> {
        self.intervals.iter().flat_map(|(source, all)| all.iter().map(move |(first, last)| (source, *first, *last)))
    }

    pub(super) fn covers(&self, source: &Source, first: u64, last: u64) -> bool {
        self.intervals.get(source).is_some_and(|all| all.iter().any(|(start, end)| *start <= first && last <= *end))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.intervals.is_empty() && self.domains.is_empty()
    }

    /// Returns the set as S. A server with `gtid_mode=ON` has committed all of its transactions without a GTID.
    pub(super) fn seen(&self) -> Seen {
        let Transaction { origin, number } = Transaction::default();
        let intervals = self.intervals().map(|(source, first, last)| (source.origin(), first, last));
        Seen::Gtids(intervals.chain([(origin, number, number)]).collect())
    }
}

pub(super) fn uuid_text(uuid: u128) -> String {
    let hex = format!("{uuid:032x}");
    [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}{}", uuid_text(self.uuid), if self.tag.is_empty() { "" } else { ":" }, self.tag)
    }
}

impl fmt::Display for Gtid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Gtid::MySql { source, number } => write!(f, "{source}:{number}"),
            Gtid::MariaDb { domain, server, number } => write!(f, "{domain}-{server}-{number}"),
        }
    }
}

impl fmt::Display for GtidSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut comma = "";
        for (source, intervals) in &self.intervals {
            write!(f, "{}{source}", std::mem::replace(&mut comma, ","))?;
            intervals.iter().try_for_each(|(first, last)| write!(f, ":{first}-{last}"))?;
        }
        for (domain, (server, number)) in &self.domains {
            write!(f, "{}{domain}-{server}-{number}", std::mem::replace(&mut comma, ","))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const UUID: &str = "3e11fa47-71ca-11e1-9e33-c80aa9429562";

    fn normal(text: &str) -> Option<String> {
        GtidSet::parse(&text.replace('U', UUID)).map(|set| set.to_string().replace(UUID, "U"))
    }

    #[test]
    fn intervals_that_touch_are_merged() {
        assert_eq!(normal("U:7-9:1-3:12,\nU:4:6:5").unwrap(), "U:1-9:12-12");
    }

    #[test]
    fn tag_applies_to_the_intervals_behind_it() {
        assert_eq!(normal("U:1-3:blue:1-2:5").unwrap(), "U:1-3,U:blue:1-2:5-5");
    }

    #[test]
    fn domain_keeps_its_newest_gtid() {
        assert_eq!(normal("0-2-9,0-1-5,1-1-3").unwrap(), "0-2-9,1-1-3");
    }

    #[test]
    fn malformed_sets_are_refused() {
        assert_eq!(["x:1", "U:3-1", "U:0", "0-1", "U:1-x"].map(normal), [const { None }; 5]);
    }

    #[test]
    fn set_holds_exactly_the_numbers_that_were_added() {
        let source = Source { uuid: 7, tag: String::new() };
        let (mut set, mut added) = (GtidSet::default(), Vec::new());
        for number in (1..40).map(|step| step * 17 % 41) {
            set.add(&Gtid::MySql { source: source.clone(), number });
            added.push(number);
            assert!(
                (1..42).all(|number| set.seen().holds(Transaction { origin: 7, number }) == added.contains(&number))
            );
        }
    }
}
