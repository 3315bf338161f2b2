//! Debezium's fields of the offset: the place behind the last event.
//!
//! The server sends whole transactions in the order of their commits, beginning with the first whose commit record starts
//! at or behind `commit`. So after a restart the first transaction is the interrupted one, and its events up to the place
//! are dropped. Positions of events rise only inside a transaction, so they are compared only if its id is the stored one.

use crate::changes::Offset;
use serde_json::Value as Json;

const COMMIT: &str = "lsn_commit";

/// The field `messageType`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Step {
    Insert,
    Update,
    Delete,
    Truncate,
    Message,
    Commit,
}

const STEPS: [(Step, &str); 6] = [
    (Step::Insert, "INSERT"),
    (Step::Update, "UPDATE"),
    (Step::Delete, "DELETE"),
    (Step::Truncate, "TRUNCATE"),
    (Step::Message, "MESSAGE"),
    (Step::Commit, "COMMIT"),
];

/// Orders the events of a transaction: a position, and the number of the change there.
///
/// `COPY` logs many rows at one position. A message has the position behind its record, which the next change may share,
/// so its number is zero.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(super) struct Mark {
    pub(super) lsn: u64,
    pub(super) number: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Place {
    /// All transactions that end at or before it are complete. The stream starts here, and the slot may advance to it.
    pub(crate) commit: u64,
    /// Whether `commit` is Debezium's own, and not only a position before the first commit.
    pub(crate) is_exact: bool,
    step: Step,
    event: Mark,
    /// The last change or commit. It stays behind at a message, whose position the next change may share, so that no
    /// release of Debezium drops that change.
    processed: Mark,
    xid: Option<u32>,
    micros: Option<i64>,
}

impl Mark {
    /// Returns the mark of the next `changes` changes, or of a message if there are none.
    pub(super) fn next(self, lsn: u64, changes: u64) -> Mark {
        Mark { lsn, number: if lsn == self.lsn && changes > 0 { self.number + changes } else { changes } }
    }
}

impl Place {
    /// Returns the place between two transactions.
    pub(crate) fn at(lsn: u64) -> Place {
        let mark = Mark { lsn, number: 0 };
        Place { commit: lsn, is_exact: true, step: Step::Commit, event: mark, processed: mark, xid: None, micros: None }
    }

    /// Returns None if the offset has no position.
    pub(crate) fn read(offset: &Offset) -> Option<Place> {
        let number = |name: &str| offset.get(name).and_then(Json::as_i64).map(i64::cast_unsigned);
        let (lsn, processed, commit) = (number("lsn"), number("lsn_proc"), number(COMMIT));
        let mut place = Place::at(commit.or(processed).or(lsn)?);
        place.is_exact = commit.is_some() || processed.is_none();
        place.micros = offset.get("ts_usec").and_then(Json::as_i64);
        place.xid = number("txId").map(|xid| xid as u32);
        let step = STEPS.iter().find(|(_, name)| offset.get("messageType").is_some_and(|given| given == name));
        if let (Some(&(step, _)), Some(lsn), Some(_)) = (step, lsn, place.xid)
            && step != Step::Commit
        {
            let changes = number("lsn_events_processed").unwrap_or(0);
            place.step = step;
            place.event = Mark { lsn, number: if step == Step::Message { 0 } else { changes } };
            place.processed = Mark { lsn: processed.unwrap_or(place.commit), number: changes };
        }
        Some(place)
    }

    pub(super) fn save(&self, offset: &mut Offset) {
        let name = STEPS.iter().find(|(step, _)| *step == self.step).map(|(_, name)| Json::from(*name));
        let position = |lsn: u64| Some(lsn.cast_signed().into());
        let fields = [
            ("lsn", position(self.event.lsn)),
            ("lsn_proc", position(self.processed.lsn)),
            (COMMIT, position(self.commit)),
            ("lsn_events_processed", (self.processed.number > 0).then(|| self.processed.number.into())),
            ("messageType", name),
            ("txId", self.xid.map(Json::from)),
            ("ts_usec", self.micros.map(Json::from)),
        ];
        for (name, value) in fields {
            match value {
                Some(value) => offset.insert(name.to_owned(), value),
                None => offset.shift_remove(name),
            };
        }
    }

    /// Returns the position to which the slot may advance when Kafka has this offset.
    pub(super) fn acknowledged(offset: &Offset) -> Option<u64> {
        offset.get(COMMIT).and_then(Json::as_i64).map(i64::cast_unsigned)
    }

    /// Moves behind an event of a transaction. Returns false if an earlier reader has returned the event.
    pub(super) fn pass(&mut self, step: Step, event: Mark, xid: u32, micros: i64) -> bool {
        if self.step != Step::Commit && self.xid == Some(xid) && event <= self.event {
            return false;
        }
        (self.step, self.event, self.xid, self.micros) = (step, event, Some(xid), Some(micros));
        if step != Step::Message {
            self.processed = event;
        }
        true
    }

    /// Moves behind a commit, or behind a message outside of a transaction.
    pub(super) fn complete(&mut self, end: u64, xid: Option<u32>, micros: i64) {
        *self = Place { xid, micros: Some(micros), ..Place::at(end.max(self.commit)) };
    }

    /// Moves over log without events. The interrupted transaction may still follow.
    pub(crate) fn skip_to(&mut self, lsn: u64) {
        self.commit = self.commit.max(lsn);
        if self.step == Step::Commit {
            *self = Place { xid: self.xid, micros: self.micros, ..Place::at(self.commit) };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// A message, three rows of a COPY at the message's position, a message, and an update.
    const EVENTS: [(Step, u64); 6] = [
        (Step::Message, 50),
        (Step::Insert, 50),
        (Step::Insert, 50),
        (Step::Insert, 50),
        (Step::Message, 90),
        (Step::Update, 90),
    ];

    /// Passes events of a transaction until `most` are returned, and returns their indexes.
    fn stream(place: &mut Place, xid: u32, most: usize) -> Vec<usize> {
        let mut mark = Mark::default();
        let returned = (0..EVENTS.len()).filter(|at| {
            let (step, lsn) = EVENTS[*at];
            mark = mark.next(lsn, (step != Step::Message).into());
            place.pass(step, mark, xid, 1)
        });
        returned.take(most).collect()
    }

    fn restarted(place: &Place) -> Place {
        let mut offset = Offset::new();
        place.save(&mut offset);
        Place::read(&offset).unwrap()
    }

    fn of_debezium(offset: Json) -> Place {
        Place::read(&serde_json::from_value(offset).unwrap()).unwrap()
    }

    #[test]
    fn each_event_is_returned_once_wherever_two_restarts_fall() {
        for (first, second) in (0..=6).flat_map(|first| (0..=6).map(move |second| (first, second))) {
            let (mut place, mut returned) = (Place::at(70), Vec::new());
            for most in [first, second, usize::MAX] {
                place.skip_to(80);
                returned.extend(stream(&mut place, 7, most));
                place = restarted(&place);
            }
            assert_eq!((returned, place.commit), (vec![0, 1, 2, 3, 4, 5], 80));
        }
    }

    #[test]
    fn earlier_positions_of_the_next_transaction_are_not_dropped() {
        let mut place = Place::at(10);
        stream(&mut place, 7, usize::MAX);
        place.complete(100, Some(7), 1);
        assert_eq!(stream(&mut restarted(&place), 8, usize::MAX).len(), 6);
    }

    #[test]
    fn offsets_of_debezium_are_continued() {
        let first = json!({"lsn": 50, "lsn_proc": 50, "lsn_commit": 50, "txId": 7, "messageType": "INSERT", "lsn_events_processed": 1});
        assert_eq!(stream(&mut of_debezium(first), 7, 9), [2, 3, 4, 5]);
        let message = json!({"lsn": 90, "lsn_proc": 50, "lsn_commit": 40, "txId": 7, "messageType": "MESSAGE", "lsn_events_processed": 3});
        assert_eq!(stream(&mut of_debezium(message), 7, 9), [5]);
        let begin = json!({"lsn": 50, "lsn_proc": 40, "lsn_commit": 40, "txId": 7, "messageType": "BEGIN"});
        assert_eq!(stream(&mut of_debezium(begin), 7, 9).len(), 6);
        assert_eq!(
            of_debezium(json!({"lsn": 30, "txId": 7, "snapshot": "INITIAL", "snapshot_completed": true})).commit,
            30
        );
    }
}
