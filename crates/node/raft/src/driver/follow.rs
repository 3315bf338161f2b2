//! Following a leader: its records are appended and flushed, the log is truncated where it parts, snapshots are adopted.

use super::feed::Committed;
use super::peers::{Call, Destination, Outcome, Reply};
use super::task::{Failure, LANE, Task, on_lane};
use crate::disk_log::unchanged;
use crate::log::LogError;
use crate::records::{Batch, Content, ControlRecord, ReadError};
use crate::snapshot::{self, Snapshot};
use crate::state::event::{Body, CallId, Event, Request};
use crate::state::ids::{Endpoint, KraftVersion, OffsetAndEpoch};
use bytes::Bytes;
use ottla_host::Disk;
use ottla_host::disk::Open;
use ottla_host::planted::{self, Bug};
use ottla_wire::batch::Batches;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Node ids of bootstrap servers, which are not known: this one and those below it.
const FIRST_BOOTSTRAP: i32 = -2;

/// The ids by which the state names `servers`.
pub(super) fn bootstrap_ids(servers: &[Endpoint]) -> Vec<BrokerId> {
    (0..servers.len()).map(|at| BrokerId(FIRST_BOOTSTRAP - at as i32)).collect()
}

/// Batches that a leader sent, as far as they are sound.
struct Fetched {
    batches: Vec<Batch>,
    /// Bytes of these batches.
    size: usize,
}

impl Task {
    pub(super) fn send(&self, to: BrokerId, id: CallId, request: Request) {
        let endpoints = match usize::try_from(FIRST_BOOTSTRAP - to.0) {
            Ok(at) => self.config.bootstrap_servers.get(at).cloned().into_iter().collect(),
            Err(_) => self.state.endpoints(to).to_vec(),
        };
        let call = Call::new(id, self.outcomes.clone());
        self.peers.send(Destination { id: to, endpoints }, request, call);
    }

    pub(super) async fn on_outcome(&mut self, call: CallId, outcome: Outcome) -> Result<(), Failure> {
        let Reply { mut answer, bytes } = match outcome {
            Outcome::Answered(reply) => reply,
            Outcome::Nothing { refused } => return self.handle(Event::NoResponse { call, refused }).await,
        };
        if !self.check_history(&answer).await? {
            return self.handle(Event::NoResponse { call, refused: false }).await;
        }
        if let Body::FetchSnapshot { length, .. } = &mut answer.body {
            *length = bytes.len() as u64;
        }
        self.brought = bytes;
        let handled = self.handle(Event::Response { call, answer }).await;
        self.brought = Bytes::new();
        handled
    }

    /// Appends what the leader sent. The state hears of it only when it is on the device, because the next fetch
    /// promises that to the leader.
    pub(super) async fn append_fetched(&mut self, events: &mut VecDeque<Event>) -> Result<(), Failure> {
        let bytes = std::mem::take(&mut self.brought);
        let base = self.log.end();
        let Fetched { batches, size } = sound(&bytes, (base, self.state.epoch()))?;
        if batches.is_empty() {
            events.push_back(if bytes.is_empty() { appended(base, &batches) } else { Event::AppendFailed });
            return Ok(());
        }
        self.settle_flush().await?;
        let (epoch, now) = (self.state.epoch(), self.host.clock.wall());
        let end = match self.log.append_fetched(epoch, now, &bytes[..size]) {
            Ok(end) => end,
            Err(error @ LogError::DiskFull) => {
                tracing::warn!(%error, "metadata records of the leader not appended; free some space");
                events.push_back(Event::AppendFailed);
                return Ok(());
            }
            Err(error) => return Err(format!("append to the metadata log: {error}").into()),
        };
        if !planted::active(Bug::EarlyFetch) {
            self.flush_now().await?;
        }
        events.push_back(appended(end, &batches));
        for batch in batches {
            self.take_control(&batch, events)?;
            self.publisher.keep(batch);
        }
        Ok(())
    }

    /// Notes `kraft.version` and voters that a batch of the log sets; they count at once (KIP-853).
    fn take_control(&mut self, batch: &Batch, events: &mut VecDeque<Event>) -> Result<(), Failure> {
        let Content::Control(records) = &batch.content else { return Ok(()) };
        for (delta, record) in (0..).zip(records) {
            let offset = batch.base.plus(delta);
            match record {
                ControlRecord::KraftVersion(version) => self.raise_kraft(offset, *version)?,
                ControlRecord::Voters(voters) => {
                    events.push_back(Event::VotersWritten { offset, voters: voters.clone() });
                }
                ControlRecord::LeaderChange { .. }
                | ControlRecord::SnapshotHeader { .. }
                | ControlRecord::SnapshotFooter
                | ControlRecord::Other(_) => {}
            }
        }
        Ok(())
    }

    fn raise_kraft(&mut self, offset: Offset, version: KraftVersion) -> Result<(), Failure> {
        if !version.is_known() {
            let text = format!(
                "the quorum now has kraft.version {}, this release knows 0 and 1; start a newer one",
                version.0
            );
            return Err(text.into());
        }
        self.kraft.add(offset, version);
        Ok(())
    }

    /// Truncates the log to `to`. Nothing from there on was committed.
    pub(super) async fn truncate(&mut self, to: Offset) -> Result<(), Failure> {
        tracing::info!(%to, end = %self.log.end(), "metadata log truncated to where it parts from the leader's");
        self.settle_flush().await?;
        while let Err(error) = self.log.truncate(to) {
            self.pause_after("truncate the metadata log", error).await?;
        }
        self.kraft.truncate(to);
        self.publisher.truncate(to);
        Ok(())
    }

    /// Ends a flush that is under way without telling the state: it began before what comes now.
    async fn settle_flush(&mut self) -> Result<(), Failure> {
        if let Some(flush) = self.flush.take() {
            match flush.await {
                Ok(end) => self.log.flushed(end),
                Err(error) => self.pause_after("flush of the metadata log", error).await?,
            }
            // The state may still wait for it.
            self.unflushed = true;
        }
        Ok(())
    }

    async fn flush_now(&mut self) -> Result<(), Failure> {
        let end = loop {
            match self.log.flush().await {
                Ok(end) => break end,
                Err(error) => self.pause_after("flush of the metadata log", error).await?,
            }
        };
        self.log.flushed(end);
        Ok(())
    }

    /// Puts a piece of a snapshot into its partial file.
    pub(super) async fn store_piece(&mut self, id: OffsetAndEpoch, position: u64) -> Result<(), Failure> {
        let path = self.partial(id);
        let bytes = std::mem::take(&mut self.brought);
        loop {
            let stored = self.host.disk.open(&path, Open::Create).and_then(|file| {
                if position == 0 {
                    file.clear()?;
                }
                self.log.write_beside(&*file, &bytes, position)
            });
            let Err(error) = stored else { return Ok(()) };
            self.pause_after("store a fetched snapshot", unchanged("write", &error)).await?;
        }
    }

    fn partial(&self, id: OffsetAndEpoch) -> PathBuf {
        self.dir.join(snapshot::fetched_name(id))
    }

    /// Gives a fetched snapshot its name and lets the log go on behind it. A crash between the two is seen at the start.
    pub(super) async fn adopt(&mut self, id: OffsetAndEpoch, events: &mut VecDeque<Event>) -> Result<(), Failure> {
        let (disk, dir, partial) = (Arc::clone(&self.host.disk), self.dir.clone(), self.partial(id));
        let adopted = on_lane(&self.host, LANE, move || name_snapshot(&*disk, &dir, &partial, id)).await;
        let Snapshot { last_timestamp_ms, kraft, records } = match adopted {
            Ok(snapshot) => snapshot,
            Err(error) => {
                tracing::warn!(%id, %error, "metadata snapshot of the leader cannot be used and is fetched again");
                events.push_back(Event::AppendFailed);
                return Ok(());
            }
        };
        self.settle_flush().await?;
        while let Err(error) = self.log.restart_at(id) {
            self.pause_after("empty the metadata log", error).await?;
        }
        self.flush_now().await?;
        self.kraft.clear();
        let last = id.offset.plus(-1);
        let voters = kraft.and_then(|kraft| {
            self.kraft.add(last, kraft.version);
            kraft.voters
        });
        self.publisher.restart_at(Committed::Snapshot { id, last_timestamp_ms, records }, self.host.clock.monotonic());
        let old = self.state.log().snapshots.iter().copied().filter(|old| *old < id).collect::<Vec<_>>();
        self.remove_snapshots(old);
        events.push_back(Event::Adopted { snapshot: id, voters });
        Ok(())
    }

    pub(super) fn remove_snapshots(&self, ids: impl IntoIterator<Item = OffsetAndEpoch>) {
        for id in ids {
            let path = self.dir.join(snapshot::file_name(id));
            if let Err(error) = self.host.disk.remove_file(&path) {
                tracing::warn!(path = %path.display(), %error, "old metadata snapshot not removed");
            }
        }
    }
}

/// Checks a fetched snapshot from header to footer before it counts as one.
fn name_snapshot(disk: &dyn Disk, dir: &Path, partial: &Path, id: OffsetAndEpoch) -> Result<Snapshot, String> {
    let whole = snapshot::read(disk, partial).map_err(|error| error.to_string())?;
    let named = || {
        disk.open(partial, Open::Read)?.sync()?;
        disk.rename(partial, &dir.join(snapshot::file_name(id)))?;
        disk.sync_dir(dir)
    };
    named().map_err(|error: std::io::Error| error.to_string())?;
    Ok(whole)
}

/// The batches at the front of `bytes` that follow on each other from `base` on and are whole. One that only a newer
/// release understands ends the quorum: this node would lose track of the cluster.
fn sound(bytes: &[u8], (base, epoch): (Offset, LeaderEpoch)) -> Result<Fetched, Failure> {
    let mut fetched = Fetched { batches: Vec::new(), size: 0 };
    let mut next = base;
    for batch in Batches::new(bytes) {
        let read =
            batch.map_err(|error| ReadError::Batch { base: next, error }).and_then(|(_, bytes)| Batch::read(bytes));
        match read {
            Ok(batch) if batch.base == next && batch.epoch <= epoch => {
                next = batch.last.plus(1);
                fetched.size += batch.size;
                fetched.batches.push(batch);
            }
            Ok(batch) => {
                tracing::warn!(found = %batch.base, expected = %next, epoch = %batch.epoch, "the leader sent a batch out of place");
                break;
            }
            Err(error @ ReadError::Batch { .. }) => {
                tracing::warn!(%error, "the leader sent a damaged batch of metadata, which is fetched again");
                break;
            }
            Err(error @ (ReadError::Record { .. } | ReadError::Control { .. })) => {
                let text =
                    format!("metadata log: {error}; if a newer release leads the quorum, start that release here too");
                return Err(text.into());
            }
        }
    }
    Ok(fetched)
}

fn appended(end: Offset, batches: &[Batch]) -> Event {
    let mut epochs: Vec<(LeaderEpoch, Offset)> = Vec::new();
    for batch in batches {
        if epochs.last().is_none_or(|(last, _)| *last < batch.epoch) {
            epochs.push((batch.epoch, batch.base));
        }
    }
    Event::Appended { end, epochs }
}
