//! Goes through the events of a complete group, from memory or from a second connection.

use super::entry::{Body, Entry};
use super::group::Contents;
use super::wire::{Received, Request, Wire};
use crate::mysql::place::Place;
use crate::mysql::server::Server;
use ottla_connector::{Done, Fault};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

pub(super) struct Replay {
    events: Events,
    /// The ranges that were rolled back. They are disjoint, and the first is the last in the binlog.
    undone: Vec<Range<u64>>,
}

enum Events {
    Held(std::vec::IntoIter<(u64, Entry)>),
    Again { wire: Box<Wire>, numbers: Range<u64> },
}

pub(super) enum Replayed {
    /// An event with its number.
    Entry(u64, Entry),
    Skipped,
    Waiting,
    End,
}

impl Replay {
    pub(super) async fn new(server: &Arc<Server>, anchor: &Place, contents: Contents) -> Done<Replay> {
        let events = if contents.is_dropped {
            let wire = Box::pin(Wire::open(server, Request::Again(anchor))).await?;
            let wire =
                wire.map_err(|why| Fault::Retry(format!("the transaction at {anchor} cannot be read again: {why}")))?;
            Events::Again { wire: wire.into(), numbers: 0..contents.count }
        } else {
            Events::Held(contents.held.into_iter())
        };
        // Savepoints nest, so a later rollback either contains an earlier one or follows it.
        let mut undone: Vec<_> = contents.undone.into_iter().rev().collect();
        undone.dedup_by(|earlier, later| later.start <= earlier.start);
        Ok(Replay { events, undone })
    }

    pub(super) async fn next(&mut self, wait: Duration) -> Done<Replayed> {
        let next = match &mut self.events {
            Events::Held(entries) => entries.next(),
            Events::Again { numbers, .. } if numbers.is_empty() => None,
            Events::Again { wire, numbers } => match wire.next(wait).await? {
                Received::Entry(entry) => numbers.next().map(|number| (number, entry)),
                Received::Moved | Received::EarlierGtids(_) | Received::Wrapper => return Ok(Replayed::Skipped),
                Received::Nothing => return Ok(Replayed::Waiting),
                Received::End => return Err(wire.closed()),
            },
        };
        let Some((number, entry)) = next else { return Ok(Replayed::End) };
        while self.undone.pop_if(|range| range.end <= number).is_some() {}
        let is_undone =
            matches!(entry.body, Body::Rows(_)) && self.undone.last().is_some_and(|range| range.contains(&number));
        Ok(if is_undone { Replayed::Skipped } else { Replayed::Entry(number, entry) })
    }
}
