//! Debezium's offset for MySQL and MariaDB.

use super::group::{Ending, Group};
use crate::changes::Offset;
use crate::mysql::gtid::GtidSet;
use crate::mysql::place::{FIRST_EVENT, Place};
use ottla_connector::{Done, Fault};
use serde_json::Value as Json;

#[derive(Debug, Default)]
pub(super) struct Cursor {
    /// The end of the last group, or the anchor of the group that is partly returned.
    pub(super) place: Place,
    /// The transactions before that place, if they are known.
    pub(super) gtids: Option<GtidSet>,
    pub(super) done: Progress,
    server_id: u32,
    seconds: u32,
}

/// The part of a group that is returned: whole events, and then the first rows of the next event.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(super) struct Progress {
    pub(super) events: u64,
    pub(super) rows: usize,
}

impl Cursor {
    pub(super) fn new(place: Place, gtids: Option<GtidSet>) -> Cursor {
        Cursor { place, gtids, ..Cursor::default() }
    }

    pub(super) fn read(offset: &Offset) -> Done<Cursor> {
        let invalid = |field: &str| {
            Fault::Stuck(format!(
                "the connector's offset has no valid field {field}. Stop the connector, and correct or delete its offsets"
            ))
        };
        let number = |field| match offset.get(field) {
            None | Some(Json::Null) => Ok(0),
            Some(value) => value.as_u64().or_else(|| value.as_str()?.parse().ok()).ok_or_else(|| invalid(field)),
        };
        let file = offset.get("file").and_then(Json::as_str).ok_or_else(|| invalid("file"))?;
        let given = |field| offset.get(field).filter(|value| !value.is_null());
        let gtids = given("gtids").map(|set| set.as_str().and_then(GtidSet::parse).ok_or_else(|| invalid("gtids")));
        if given("pos").is_none() && gtids.is_none() {
            return Err(invalid("pos"));
        }
        let done = Progress { events: number("event")?, rows: number("row")? as usize };
        Ok(Cursor {
            place: Place { file: file.into(), offset: number("pos")?.max(FIRST_EVENT) },
            gtids: gtids.transpose()?,
            // Debezium also counts one event between transactions. No row is the first event of its group.
            done: if done.events > 1 { done } else { Progress::default() },
            server_id: number("server_id")? as u32,
            seconds: number("ts_sec")? as u32,
        })
    }

    pub(super) fn write(&self, offset: &mut Offset) {
        let unless_zero = |number: u64| (number > 0).then(|| Json::from(number));
        let fields = [
            ("ts_sec", unless_zero(self.seconds.into())),
            ("file", Some(self.place.file.as_ref().into())),
            ("pos", Some(self.place.offset.into())),
            ("gtids", self.gtids.as_ref().map(|gtids| gtids.to_string().into())),
            ("row", unless_zero(self.done.rows as u64)),
            ("server_id", unless_zero(self.server_id.into())),
            ("event", unless_zero(self.done.events)),
        ];
        for (name, value) in fields {
            match value {
                Some(value) => offset.insert(name.to_owned(), value),
                None => offset.remove(name),
            };
        }
    }

    /// Follows the connection between groups. With GTIDs, the server begins at the start of a file.
    pub(super) fn follow(&mut self, place: &Place) {
        if self.done == Progress::default() && place.position() > self.place.position() {
            self.place = place.clone();
        }
    }

    /// Moves to a group, and returns the part of it that an earlier reader has returned.
    ///
    /// Another server may split the same transaction into other events, so after a failover all of it is returned.
    pub(super) fn enter(&mut self, group: &Group) -> Progress {
        if group.anchor != self.place || group.ending == Ending::Statement {
            self.done = Progress::default();
        }
        self.place = group.anchor.clone();
        self.done
    }

    pub(super) fn leave(&mut self, group: &Group) {
        (self.place, self.done) = (group.anchor.at(group.end), Progress::default());
        (self.server_id, self.seconds) = (group.server_id, group.seconds);
        if let (Some(gtids), Some(gtid)) = (&mut self.gtids, &group.gtid) {
            gtids.add(gtid);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mysql::gtid::Gtid;

    const INSIDE: &str =
        r#"{"file":"b.000002","pos":90,"gtids":"0-1-5","event":4,"row":2,"server_id":1,"ts_sec":7,"other":1}"#;

    fn offset(text: &str) -> Offset {
        serde_json::from_str(text).unwrap()
    }

    fn group(anchor: u64) -> Group {
        let (anchor, gtid) =
            (Place { file: "b.000002".into(), offset: anchor }, Gtid::MariaDb { domain: 0, server: 1, number: 6 });
        Group { anchor, end: 200, gtid: Some(gtid), ending: Ending::Commit, ..Group::default() }
    }

    #[test]
    fn offset_inside_of_a_transaction_stays_until_that_is_read() {
        let (mut cursor, mut written) = (Cursor::read(&offset(INSIDE)).unwrap(), offset(INSIDE));
        cursor.follow(&group(95).anchor);
        cursor.write(&mut written);
        assert_eq!(written, offset(INSIDE));
        assert_eq!(cursor.enter(&group(90)), Progress { events: 4, rows: 2 });
        cursor.leave(&group(90));
        cursor.write(&mut written);
        assert_eq!(written, offset(r#"{"file":"b.000002","pos":200,"gtids":"0-1-6","other":1}"#));
    }

    #[test]
    fn nothing_is_skipped_in_a_transaction_at_another_place() {
        assert_eq!(Cursor::read(&offset(INSIDE)).unwrap().enter(&group(91)), Progress::default());
    }

    #[test]
    fn invalid_field_is_named() {
        assert!(Cursor::read(&offset(r#"{"file":"b.1","pos":-1}"#)).unwrap_err().to_string().contains("field pos"));
        assert!(Cursor::read(&offset(r#"{"file":"b.1"}"#)).unwrap_err().to_string().contains("field pos"));
        assert!(Cursor::read(&offset(r#"{"file":"b.1","gtids":1}"#)).unwrap_err().to_string().contains("field gtids"));
    }
}
