//! XA transactions between their PREPARE, which has their rows, and their COMMIT.
//!
//! Their rows are returned at the commit. The offset does not list them: after a restart, the files are searched.

use super::group::{Collector, Ending, Group};
use super::wire::{Received, Request, Wire};
use crate::mysql::catalogue::Catalogue;
use crate::mysql::place::{FIRST_EVENT, Place};
use crate::mysql::server::Server;
use ottla_connector::Done;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// The bounds of what is held in memory. The events of other transactions are read again.
const HELD_BYTES_MAX: usize = 32 << 10;
const HELD_GROUPS_MAX: usize = 128;

#[derive(Default)]
pub(super) struct Prepared(HashMap<String, Group>);

/// Reads the files backwards from a commit until one has its PREPARE.
pub(super) struct Search {
    pub(super) commit: Group,
    xid: String,
    /// The files that are not searched yet, the newest last.
    files: Vec<Arc<str>>,
    scan: Option<Scan>,
}

struct Scan {
    wire: Wire,
    file: Arc<str>,
    collector: Collector,
    prepared: Prepared,
}

pub(super) enum Searched {
    Found(Box<Group>),
    /// No file has the PREPARE.
    Purged,
    Unfinished,
    Waiting,
}

impl Prepared {
    /// Notes a group that is not returned now. It may prepare or end an XA transaction.
    pub(super) fn note(&mut self, mut group: Group) {
        match &group.ending {
            Ending::Prepare(xid) => {
                if group.contents.held_bytes > HELD_BYTES_MAX || self.0.len() > HELD_GROUPS_MAX {
                    group.contents.drop_held();
                }
                self.0.insert(xid.clone(), group);
            }
            Ending::CommitPrepared(xid) | Ending::RollbackPrepared(xid) => drop(self.0.remove(xid)),
            Ending::Statement | Ending::Commit | Ending::Rollback => {}
        }
    }

    pub(super) fn take(&mut self, xid: &str) -> Option<Group> {
        self.0.remove(xid)
    }
}

impl Search {
    pub(super) async fn new(commit: Group, xid: String, catalogue: &mut Catalogue) -> Done<Search> {
        let rows = catalogue.link().await?.rows("SHOW BINARY LOGS").await?;
        let places = rows.into_iter().map(|[file]| Place { file: file.into(), offset: FIRST_EVENT });
        let files =
            places.filter(|place| place.position() < commit.anchor.position()).map(|place| place.file).collect();
        Ok(Search { commit, xid, files, scan: None })
    }

    /// Reads one event. Other transactions that are prepared at the place of the commit are added to `known`.
    pub(super) async fn step(&mut self, server: &Arc<Server>, known: &mut Prepared, wait: Duration) -> Done<Searched> {
        let Some(scan) = &mut self.scan else { return self.open_next(server).await };
        let received = scan.wire.next(wait).await?;
        let place = &scan.wire.place;
        let is_inside = place.file == scan.file && place.position() <= self.commit.anchor.position();
        match received {
            Received::Nothing => return Ok(Searched::Waiting),
            Received::End => return Err(scan.wire.closed()),
            Received::Entry(entry) if is_inside => {
                let group = scan.collector.add(place, entry).map_err(|why| scan.wire.damaged(why))?;
                group.into_iter().for_each(|group| scan.prepared.note(group));
            }
            _ if is_inside => {}
            _ => {
                let found = scan.prepared.take(&self.xid);
                if scan.file == self.commit.anchor.file {
                    scan.prepared.0.drain().for_each(|(_, group)| known.note(group));
                }
                self.scan = None;
                return Ok(found.map_or(Searched::Unfinished, |group| Searched::Found(group.into())));
            }
        }
        Ok(Searched::Unfinished)
    }

    async fn open_next(&mut self, server: &Arc<Server>) -> Done<Searched> {
        let Some(file) = self.files.pop() else { return Ok(Searched::Purged) };
        let start = Place { file: file.clone(), offset: FIRST_EVENT };
        let Ok(wire) = Box::pin(Wire::open(server, Request::Again(&start))).await? else { return Ok(Searched::Purged) };
        self.scan = Some(Scan { wire, file, collector: Collector::default(), prepared: Prepared::default() });
        Ok(Searched::Unfinished)
    }
}
