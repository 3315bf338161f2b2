//! Decodes the messages of the plugin `pgoutput`, in version 1 of its protocol. Values are borrowed from their message.

use crate::connection::postgres::{Fields, Malformed};

/// Microseconds from 1970 to 2000, where PostgreSQL's times begin.
pub(crate) const EPOCH_US: i64 = 946_684_800_000_000;

/// A message of the stream. Transactions arrive whole and in the order of their commits.
#[derive(PartialEq, Eq, Debug)]
pub(crate) enum Message<'a> {
    /// `committed_us` counts from 1970.
    Begin {
        xid: u32,
        committed_us: i64,
    },
    /// `end` is the position behind the commit record.
    Commit {
        end: u64,
    },
    /// The transaction was replicated from another server.
    Origin {
        name: &'a str,
        lsn: u64,
    },
    /// It precedes the first change of a table, and the first after each `ALTER TABLE`.
    Relation(Relation<'a>),
    /// It names a type that is not built in.
    Type,
    Insert {
        relation: u32,
        new: Tuple<'a>,
    },
    /// `old` is sent if the replica identity has changed, is stored out of line, or is FULL.
    Update {
        relation: u32,
        old: Option<Tuple<'a>>,
        new: Tuple<'a>,
    },
    Delete {
        relation: u32,
        old: Tuple<'a>,
    },
    Truncate {
        relations: Vec<u32>,
    },
    /// The result of `pg_logical_emit_message`.
    Logical {
        is_transactional: bool,
        prefix: &'a str,
        content: &'a [u8],
    },
}

/// A table as it was when the following changes were made.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct Relation<'a> {
    pub(crate) oid: u32,
    pub(crate) schema: &'a str,
    pub(crate) name: &'a str,
    /// `d` for the primary key, `i` for an index, `f` for all columns, `n` for none.
    pub(crate) identity: u8,
    pub(crate) columns: Vec<RelationColumn<'a>>,
}

#[derive(PartialEq, Eq, Debug)]
pub(crate) struct RelationColumn<'a> {
    pub(crate) is_in_identity: bool,
    pub(crate) name: &'a str,
    pub(crate) type_oid: u32,
    pub(crate) modifier: i32,
}

/// A cell for each column of a relation.
pub(crate) type Tuple<'a> = Vec<Cell<'a>>;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Cell<'a> {
    Null,
    /// An update has not touched this value, which is stored out of line (TOAST) and so is not in the log.
    Unchanged,
    Text(&'a str),
}

pub(crate) fn decode(message: &[u8]) -> Result<Message<'_>, Malformed> {
    let fields = &mut Fields(message);
    Ok(match fields.u8()? {
        b'B' => {
            let (_commit, time, xid) = (fields.u64()?, fields.u64()?, fields.u32()?);
            Message::Begin { xid, committed_us: time.cast_signed().saturating_add(EPOCH_US) }
        }
        b'C' => {
            let (_flags, _commit, end) = (fields.u8()?, fields.u64()?, fields.u64()?);
            Message::Commit { end }
        }
        b'O' => Message::Origin { lsn: fields.u64()?, name: fields.name()? },
        b'R' => Message::Relation(relation(fields)?),
        b'Y' => Message::Type,
        b'I' => Message::Insert { relation: fields.u32()?, new: tuple(fields, b"N")? },
        b'U' => {
            let relation = fields.u32()?;
            let old = (!fields.0.starts_with(b"N")).then(|| tuple(fields, b"KO")).transpose()?;
            Message::Update { relation, old, new: tuple(fields, b"N")? }
        }
        b'D' => Message::Delete { relation: fields.u32()?, old: tuple(fields, b"KO")? },
        b'T' => {
            let (count, _options) = (fields.u32()?, fields.u8()?);
            Message::Truncate { relations: (0..count).map(|_| fields.u32()).collect::<Result<_, _>>()? }
        }
        b'M' => {
            let (flags, _lsn, prefix, length) = (fields.u8()?, fields.u64()?, fields.name()?, fields.u32()?);
            Message::Logical { is_transactional: flags & 1 == 1, prefix, content: fields.bytes(length as usize)? }
        }
        _ => return Err(Malformed("version 1 of pgoutput has no such type of message")),
    })
}

fn relation<'a>(fields: &mut Fields<'a>) -> Result<Relation<'a>, Malformed> {
    let (oid, schema, name, identity) = (fields.u32()?, fields.name()?, fields.name()?, fields.u8()?);
    let mut columns = Vec::new();
    for _ in 0..fields.u16()? {
        columns.push(RelationColumn {
            is_in_identity: fields.u8()? & 1 == 1,
            name: fields.name()?,
            type_oid: fields.u32()?,
            modifier: fields.u32()?.cast_signed(),
        });
    }
    Ok(Relation { oid, schema, name, identity, columns })
}

fn tuple<'a>(fields: &mut Fields<'a>, tags: &[u8]) -> Result<Tuple<'a>, Malformed> {
    if !tags.contains(&fields.u8()?) {
        return Err(Malformed("a row has the wrong tag"));
    }
    let count = usize::from(fields.u16()?);
    let mut cells = Vec::with_capacity(count.min(fields.0.len()));
    for _ in 0..count {
        cells.push(match fields.u8()? {
            b'n' => Cell::Null,
            b'u' => Cell::Unchanged,
            b't' => fields.value()?.map_or(Cell::Null, Cell::Text),
            _ => return Err(Malformed("a value is not text")),
        });
    }
    Ok(cells)
}

#[cfg(test)]
mod tests {
    use super::*;

    const UPDATE: &[u8] = b"U\0\0\0\x07K\0\x02t\0\0\0\x011nN\0\x02t\0\0\0\x012u";
    const RELATION: &[u8] = b"R\0\0\0\x07public\0t\0d\0\x01\x01id\0\0\0\0\x17\xff\xff\xff\xff";
    const LOGICAL: &[u8] = b"M\x01\0\0\0\0\0\0\0\x09audit\0\0\0\0\x02\xff\0";
    const TRUNCATE: &[u8] = b"T\0\0\0\x02\0\0\0\0\x07\0\0\0\x08";
    const BEGIN: &[u8] = b"B\0\0\0\0\0\0\0\x09\0\0\0\0\0\0\0\x01\xff\xff\xff\xfe";
    const ALL: [&[u8]; 5] = [UPDATE, RELATION, LOGICAL, TRUNCATE, BEGIN];

    #[test]
    fn messages_have_the_documented_layouts() {
        let (old, new) = (Some(vec![Cell::Text("1"), Cell::Null]), vec![Cell::Text("2"), Cell::Unchanged]);
        let columns = vec![RelationColumn { is_in_identity: true, name: "id", type_oid: 23, modifier: -1 }];
        let expected = [
            Message::Update { relation: 7, old, new },
            Message::Relation(Relation { oid: 7, schema: "public", name: "t", identity: b'd', columns }),
            Message::Logical { is_transactional: true, prefix: "audit", content: b"\xff\0" },
            Message::Truncate { relations: vec![7, 8] },
            Message::Begin { xid: u32::MAX - 1, committed_us: EPOCH_US + 1 },
        ];
        assert_eq!(ALL.map(decode), expected.map(Ok));
    }

    #[test]
    fn every_shortened_message_is_an_error() {
        for message in ALL {
            assert!((0..message.len()).all(|length| decode(&message[..length]).is_err()), "{message:?}");
        }
    }

    #[test]
    fn no_changed_byte_makes_a_panic_or_more_items_than_bytes() {
        for (message, at) in ALL.into_iter().flat_map(|message| (0..message.len()).map(move |at| (message, at))) {
            for byte in 0..=u8::MAX {
                let mut changed = message.to_vec();
                changed[at] = byte;
                let capacity = match decode(&changed) {
                    Ok(Message::Update { new, .. }) => new.capacity(),
                    Ok(Message::Truncate { relations }) => relations.capacity(),
                    _ => 0,
                };
                assert!(capacity <= changed.len(), "{changed:?}");
            }
        }
    }
}
