//! Collects the events of one transaction or statement.
//!
//! A binlog can contain rows that were rolled back, and only the end of their group shows that. So no row is returned
//! before its group is complete. A group that is too large for the memory is read a second time.

use super::entry::{Body, Entry};
use crate::mysql::gtid::Gtid;
use crate::mysql::image::Damaged;
use crate::mysql::place::Place;
use std::collections::BTreeMap;
use std::ops::Range;
use unicode_normalization::UnicodeNormalization;

const HELD_BYTES_MAX: usize = 4 << 20;

#[derive(Debug, Default)]
pub(super) struct Group {
    /// The event that Debezium's offsets name and count from: BEGIN in MySQL, the GTID in MariaDB.
    pub(super) anchor: Place,
    pub(super) end: u64,
    pub(super) gtid: Option<Gtid>,
    /// The time of the commit, if the server logs it.
    pub(super) micros: Option<i64>,
    pub(super) seconds: u32,
    pub(super) server_id: u32,
    pub(super) thread: Option<u32>,
    pub(super) ending: Ending,
    pub(super) contents: Contents,
}

/// The events of a group. Their numbers count from the anchor.
#[derive(Debug, Default)]
pub(super) struct Contents {
    pub(super) count: u64,
    /// The events that have a meaning, unless they were dropped.
    pub(super) held: Vec<(u64, Entry)>,
    pub(super) held_bytes: usize,
    pub(super) is_dropped: bool,
    /// The events that a ROLLBACK TO has undone.
    pub(super) undone: Vec<Range<u64>>,
}

/// The texts are the ids of XA transactions.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) enum Ending {
    /// A single statement outside of a transaction.
    #[default]
    Statement,
    Commit,
    Rollback,
    Prepare(String),
    CommitPrepared(String),
    RollbackPrepared(String),
}

#[derive(Default)]
pub(super) struct Collector {
    open: Option<Open>,
}

#[derive(Default)]
struct Open {
    group: Group,
    is_transaction: bool,
    savepoints: BTreeMap<String, u64>,
    xid: Option<String>,
}

impl Collector {
    pub(super) fn is_inside(&self) -> bool {
        self.open.is_some()
    }

    /// Takes the next event, which ends at `place`. Returns the group that it completes.
    pub(super) fn add(&mut self, place: &Place, entry: Entry) -> Result<Option<Group>, Damaged> {
        if matches!(entry.body, Body::Header { .. } | Body::Opening { .. }) && self.open.is_some() {
            return Err(Damaged("the transaction before it has no end"));
        }
        let open = self.open.get_or_insert_default();
        if let Body::Header { gtid, micros } = entry.body {
            (open.group.gtid, open.group.micros) = (gtid, micros);
            return Ok(None);
        }
        let group = &mut open.group;
        if group.contents.count == 0 {
            (group.anchor, group.seconds, group.server_id) = (place.at(entry.start), entry.seconds, entry.server_id);
        }
        group.end = entry.end;
        let ending = open.add(entry)?;
        Ok(ending.and_then(|ending| self.open.take().map(|open| Group { ending, ..open.group })))
    }
}

impl Open {
    fn add(&mut self, entry: Entry) -> Result<Option<Ending>, Damaged> {
        let number = self.group.contents.count;
        self.group.contents.count += 1;
        match &entry.body {
            Body::Opening { gtid, is_standalone } => {
                (self.group.gtid, self.is_transaction) = (Some(gtid.clone()), !is_standalone)
            }
            Body::Commit => return Ok(Some(Ending::Commit)),
            Body::Prepare => {
                let xid = self.xid.take().ok_or(Damaged("it prepares an XA transaction that has no XA END"))?;
                return Ok(Some(Ending::Prepare(xid)));
            }
            Body::Query { sql, thread, .. } if is_control(sql) => return self.control(sql, *thread, number),
            Body::Query { .. } | Body::Unreadable(_) => {
                self.group.contents.hold(number, entry);
                return Ok((!self.is_transaction).then_some(Ending::Statement));
            }
            Body::TableMap(_) | Body::Rows(_) | Body::RowsQuery(_) => self.group.contents.hold(number, entry),
            Body::Header { .. } | Body::Other => {}
        }
        Ok(None)
    }

    fn control(&mut self, sql: &str, thread: u32, number: u64) -> Result<Option<Ending>, Damaged> {
        let behind = |start: &str| sql.strip_prefix(start).map(str::to_owned);
        if sql == "BEGIN" || sql.starts_with("XA START ") {
            (self.is_transaction, self.group.thread) = (true, Some(thread));
        } else if let Some(xid) = behind("XA END ") {
            self.xid = Some(xid);
        } else if let Some(name) = behind("SAVEPOINT ") {
            self.savepoints.insert(savepoint_name(&name), number);
        } else if let Some(name) = behind("ROLLBACK TO ") {
            // A savepoint from before the first change is not always logged.
            let savepoint = self.savepoints.get(&savepoint_name(&name)).copied().unwrap_or(0);
            self.group.contents.undone.push(savepoint..number);
        } else {
            return self.ending(sql).map(Some).ok_or(Damaged("it controls a transaction in an unknown way"));
        }
        Ok(None)
    }

    fn ending(&self, sql: &str) -> Option<Ending> {
        let behind = |start: &str| sql.strip_prefix(start).map(str::to_owned);
        match sql {
            "COMMIT" => Some(Ending::Commit),
            "ROLLBACK" => Some(Ending::Rollback),
            _ if sql.starts_with("XA COMMIT ") && self.is_transaction => Some(Ending::Commit),
            _ => behind("XA COMMIT ")
                .map(Ending::CommitPrepared)
                .or_else(|| behind("XA ROLLBACK ").map(Ending::RollbackPrepared)),
        }
    }
}

/// Returns a name as the server compares it, and without its quotes, which depend on the session's settings.
fn savepoint_name(text: &str) -> String {
    let inside = |quote: &str| Some(text.strip_prefix(quote)?.strip_suffix(quote)?.replace(&quote.repeat(2), quote));
    inside("`").or_else(|| inside("\"")).as_deref().unwrap_or(text).chars().map(weight).collect()
}

/// Returns the same character for all that are equal in `utf8mb3_general_ci`, which ignores case and most accents.
fn weight(letter: char) -> char {
    let base = match letter {
        'ß' => 's',
        'ϲ' => 'σ',
        'й' | 'Й' => letter,
        // Latin, Greek and Cyrillic.
        ..'\u{500}' | '\u{1e00}'..'\u{2000}' => letter.nfd().next().unwrap_or(letter),
        _ => letter,
    };
    let mut capitals = base.to_uppercase();
    capitals.next().filter(|_| capitals.next().is_none()).unwrap_or(base)
}

/// Returns whether a statement controls a transaction. The server writes these itself, always in this spelling.
fn is_control(sql: &str) -> bool {
    matches!(sql, "BEGIN" | "COMMIT" | "ROLLBACK")
        || ["XA ", "SAVEPOINT ", "ROLLBACK TO "].iter().any(|start| sql.starts_with(start))
}

impl Contents {
    fn hold(&mut self, number: u64, entry: Entry) {
        if self.held_bytes > HELD_BYTES_MAX {
            self.drop_held();
        } else if !self.is_dropped {
            self.held_bytes += entry.body.size();
            self.held.push((number, entry));
        }
    }

    pub(super) fn drop_held(&mut self) {
        (self.held, self.held_bytes, self.is_dropped) = (Vec::new(), 0, true);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Collects events that are given as words. An event is 10 bytes long, and `big` takes 3 MiB in memory.
    fn groups(script: &str) -> Result<Vec<Group>, Damaged> {
        let mut collector = Collector::default();
        let add = |(word, start): (&str, u64)| {
            let body = match word {
                "gtid" => Body::Header { gtid: None, micros: None },
                "row" | "big" => Body::RowsQuery(" ".repeat(if word == "big" { 3 << 20 } else { 0 })),
                "xid" => Body::Commit,
                "prepare" => Body::Prepare,
                sql => Body::Query { thread: 1, database: String::new(), sql: sql.into() },
            };
            collector
                .add(&Place::default(), Entry { start, end: start + 10, seconds: 0, server_id: 0, body })
                .transpose()
        };
        script.split(", ").zip((0..).step_by(10)).filter_map(add).collect()
    }

    #[test]
    fn events_are_counted_from_begin() {
        let group = groups("gtid, BEGIN, row, xid").unwrap().remove(0);
        assert_eq!((group.anchor.offset, group.end, group.contents.count, group.contents.held[0].0), (10, 40, 3, 1));
    }

    #[test]
    fn each_ending_completes_its_group() {
        let script = "gtid, DROP TABLE a, gtid, BEGIN, row, ROLLBACK, gtid, XA START 1, row, XA END 1, prepare, gtid, XA COMMIT 1";
        let endings: Vec<_> = groups(script).unwrap().into_iter().map(|group| group.ending).collect();
        assert_eq!(
            endings,
            [Ending::Statement, Ending::Rollback, Ending::Prepare("1".into()), Ending::CommitPrepared("1".into())]
        );
    }

    #[test]
    fn rollback_to_undoes_the_events_since_its_savepoint() {
        let group =
            groups("BEGIN, SAVEPOINT a, row, SAVEPOINT A, row, ROLLBACK TO a, ROLLBACK TO b, xid").unwrap().remove(0);
        assert_eq!(group.contents.undone, [3..5, 0..6]);
    }

    #[test]
    fn savepoint_is_found_in_other_quotes() {
        let script = r#"BEGIN, row, SAVEPOINT `a"b`, row, ROLLBACK TO "A""b", SAVEPOINT `c`, ROLLBACK TO c, xid"#;
        assert_eq!(groups(script).unwrap().remove(0).contents.undone, [2..4, 5..6]);
    }

    #[test]
    fn savepoint_is_found_by_the_collation_of_the_server() {
        let start = |[set, named]: [&str; 2]| {
            groups(&format!("BEGIN, row, SAVEPOINT {set}, ROLLBACK TO {named}, xid")).unwrap()[0].contents.undone[0]
                .start
        };
        assert_eq!([["`étape`", "ETAPE"], ["maß", "mas"], ["ёж", "ЕЖ"], ["ώς", "ΩΣ"]].map(start), [2; 4]);
        assert_eq!([["й", "и"], ["ø", "o"], ["が", "か"], ["maß", "mass"]].map(start), [0; 4]);
    }

    #[test]
    fn control_that_cannot_be_matched_is_damage() {
        for script in ["XA START 1, row, prepare", "XA FORGET 1"] {
            assert!(groups(script).is_err(), "{script}");
        }
    }

    #[test]
    fn large_group_is_counted_but_not_held() {
        let contents = groups("BEGIN, big, big, big, row, xid").unwrap().remove(0).contents;
        assert_eq!((contents.count, contents.is_dropped, contents.held.len()), (6, true, 0));
    }

    #[test]
    fn transaction_without_an_end_is_damage() {
        assert!(groups("gtid, BEGIN, row, gtid").is_err());
    }
}
