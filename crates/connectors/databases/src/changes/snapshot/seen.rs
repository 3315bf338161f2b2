//! The set S: the transactions that a snapshot is known to see.

use serde::{Deserialize, Serialize};

/// Names a transaction in the terms of the [`Seen`] of its database.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Transaction {
    /// Zero in PostgreSQL, the server's UUID (mixed with the tag) of a GTID, or the number of a binlog file.
    pub(crate) origin: u128,
    /// The xid, the number of a GTID, the sequence number, or a position inside of the transaction behind its start.
    pub(crate) number: u64,
}

/// The transactions that a snapshot is known to see.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum Seen {
    /// `pg_current_snapshot()` without epochs: all ids before `xmax` that are not running. Ids compare modulo 2³².
    Xids { xmax: u32, running: Vec<u32> },
    /// `@@gtid_executed`: for an origin, the first and the last number of an interval.
    Gtids(Vec<(u128, u64, u64)>),
    /// This transaction and all before it, by sequence number in MySQL and by position in MariaDB.
    UpTo(Transaction),
}

impl Seen {
    /// Returns whether the snapshot is known to see a committed transaction.
    pub(crate) fn holds(&self, transaction: Transaction) -> bool {
        let Transaction { origin, number } = transaction;
        match self {
            Seen::Xids { xmax, running } => {
                let xid = number as u32;
                xid.wrapping_sub(*xmax).cast_signed() < 0 && !running.contains(&xid)
            }
            Seen::Gtids(intervals) => {
                intervals.iter().any(|(of, first, last)| *of == origin && (*first..=*last).contains(&number))
            }
            Seen::UpTo(last) => transaction <= *last,
        }
    }
}
