//! One share fetch over several share partitions: acquires what is available, or waits in their queues.

use super::download::Wanted;
use super::error::ShareError;
use super::led::LedShare;
use super::member::Member;
use super::reader::{LoadedRecords, Reader, Stop, reading};
use super::services::{Services, Warning};
use super::waiting::Waiting;
use crate::partitions::reads;
use crate::partitions::region::Piece;
use ottla_log::Rest;
use ottla_metadata::settings::config::shares::ShareSettings;
use ottla_replica::{ReadLimit, ReadOptions};
use ottla_share::{Acquired, FetchLimits};
use ottla_wire::ErrorCode;
use ottla_wire::ids::Offset;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

/// Pause of a fetch that has skipped many records and found none, so that it does not hold its thread.
const SKIPPING_PAUSE: Duration = Duration::from_millis(1);

/// How long a fetch waits, unless the broker stops.
#[derive(Clone, Copy)]
pub(crate) struct Wait {
    /// `MaxWaitMs`.
    pub(crate) time_max: Duration,
    /// `MinBytes`.
    pub(crate) bytes_min: usize,
}

/// What a member has acquired of one partition.
#[derive(Default)]
pub(crate) struct Fetched {
    pub(crate) acquired: Acquired,
    /// The batches of the acquired records, in order.
    pub(crate) pieces: Vec<Piece>,
}

type Results = Vec<Result<Fetched, ShareError>>;

/// A fetch in progress.
pub(super) struct Fetch<'a> {
    pub(super) services: &'a Services,
    pub(super) member: &'a Member,
    pub(super) settings: &'a ShareSettings,
    pub(super) shares: Vec<Result<Arc<LedShare>, ShareError>>,
    pub(super) limits: FetchLimits,
}

/// Which share partitions an attempt looks at.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Look {
    All,
    /// Those that have changed since any fetch has looked.
    Changed,
}

impl Fetch<'_> {
    /// Returns as soon as records are acquired, all partitions have failed, or the time is over.
    pub(super) async fn run(self, wait: Wait) -> Results {
        let takes_any = wait.bytes_min <= 1;
        let is_ready = || takes_any || self.has_bytes(wait.bytes_min);
        if wait.time_max.is_zero() || is_ready() {
            let results = self.attempt(Look::All).await;
            if wait.time_max.is_zero() || is_complete(&results) {
                return results;
            }
        }
        let host = &self.services.host;
        let deadline = host.clock.monotonic() + wait.time_max;
        let mut timer = host.tasks.sleep_until(deadline);
        let bell = Arc::new(Notify::new());
        let enter = if takes_any { Waiting::join } else { Waiting::watch };
        let _places: Vec<_> = self.shares.iter().flatten().map(|share| enter(&share.waiting, &bell)).collect();
        while !self.services.storage.registry().is_stopping() && !self.member.is_closed() && !self.has_ended() {
            tokio::select! {
                biased;
                () = &mut timer => break,
                () = bell.notified() => {}
            }
            if is_ready() && !self.member.is_closed() {
                let results = self.attempt(if takes_any { Look::Changed } else { Look::All }).await;
                if is_complete(&results) {
                    return results;
                } else if results.iter().flatten().any(|fetched| fetched.acquired.has_more) {
                    host.sleep(SKIPPING_PAUSE).await;
                }
            }
        }
        self.attempt(Look::All).await
    }

    /// Returns whether no share partition is left to wait for.
    fn has_ended(&self) -> bool {
        self.shares.iter().flatten().all(|share| share.has_ended())
    }

    /// Returns whether the logs have `bytes_min` from where this fetch would read. As in Kafka, data that spans
    /// several segments is always enough.
    fn has_bytes(&self, bytes_min: usize) -> bool {
        let max_bytes = u32::try_from(bytes_min).unwrap_or(u32::MAX);
        let available = |share: &Arc<LedShare>| {
            let Some(from) = share.next_offset(self.settings) else { return 0 };
            match reads::try_locate(
                share.partition(),
                ReadOptions { from, max_bytes, at_least_one: true, upto: self.upto() },
            ) {
                Some(Ok(records)) if records.slice.rest == Rest::None => records.slice.length as usize,
                // The attempt deals with an error, and with a cold log.
                Some(Ok(_) | Err(_)) | None => bytes_min,
            }
        };
        self.shares.iter().flatten().map(available).fold(0, usize::saturating_add) >= bytes_min
    }

    fn upto(&self) -> ReadLimit {
        if self.settings.reads_committed { ReadLimit::Stable } else { ReadLimit::Watermark }
    }

    async fn attempt(&self, look: Look) -> Results {
        let mut left = self.limits;
        let mut results = Vec::with_capacity(self.shares.len());
        for share in &self.shares {
            let result = match share {
                Err(error) => Err(error.clone()),
                Ok(share) if left.records > 0 && (share.waiting.take_news() || look == Look::All) => {
                    self.acquire(share, left).await
                }
                Ok(_) => Ok(Fetched::default()),
            };
            if let Ok(Fetched { acquired, .. }) = &result {
                left.records = left.records.saturating_sub(acquired.records);
                left.bytes = left.bytes.saturating_sub(acquired.bytes);
                left.at_least_one &= acquired.records == 0;
            }
            results.push(result);
        }
        results
    }

    /// The log is read under the share partition's lock, so cold data is read ahead without the lock first.
    async fn acquire(&self, share: &Arc<LedShare>, limits: FetchLimits) -> Result<Fetched, ShareError> {
        let mut loaded = None;
        loop {
            let has_loaded = loaded.is_some();
            let mut reader = Reader::new(share.partition(), self.services.remote.as_deref(), self.upto(), loaded);
            reader.downloaded = self.services.remote.as_ref().and_then(|_| share.download.take());
            let mut acquired = share.acquire((self.member, self.settings), limits, &mut reader)?;
            let Reader { kept, stop, .. } = reader;
            self.note_remote(share, &kept, stop.as_ref());
            acquired.has_more |= matches!(stop, Some(Stop::Cold(_)));
            if acquired.has_more {
                share.waiting.announce();
            }
            // A busy key has a record for every fetch. The keys behind it would never be reached in a cold log.
            if let Some(Stop::Cold(from)) = &stop
                && acquired.records > 0
                && self.settings.orders_by_key
            {
                self.load(share, *from).await;
            }
            match stop.filter(|_| acquired.records == 0) {
                Some(Stop::Cold(from)) if !has_loaded => loaded = Some(self.load(share, from).await),
                Some(Stop::Unreadable(reason)) => return Err(self.unreadable(share, &reason)),
                Some(Stop::Cold(_) | Stop::Remote(_)) | None => return Ok(Fetched { acquired, pieces: kept }),
            }
        }
    }

    async fn load(&self, share: &LedShare, from: Offset) -> LoadedRecords {
        LoadedRecords { from, outcome: reads::load(share.partition(), reading(from, self.upto())).await }
    }

    /// Counts the remote bytes among `kept`, and begins to download what the reader has stopped at.
    fn note_remote(&self, share: &LedShare, kept: &[Piece], stop: Option<&Stop>) {
        let Some(reader) = self.services.remote.as_ref() else { return };
        let bytes: usize = kept.iter().filter(|piece| matches!(piece, Piece::Chunk(..))).map(Piece::size).sum();
        if bytes > 0 {
            reader.note_sent(share.partition(), bytes);
        }
        if let Some(Stop::Remote(from)) = stop {
            share.download.begin(&self.services.host, reader, self.wanted(share, *from));
        }
    }

    fn wanted(&self, share: &LedShare, from: Offset) -> Wanted {
        Wanted { partition: share.partition().clone(), from, upto: self.upto(), waiting: share.waiting.clone() }
    }

    fn unreadable(&self, share: &LedShare, reason: &str) -> ShareError {
        if self.services.may_warn(Warning::UnreadableLog, &share.key.group) {
            tracing::warn!(
                group = &*share.key.group,
                partition = %share.partition().view().name(),
                reason,
                "a share group cannot read on: move the leader to another replica, or reset the group's offsets"
            );
        }
        ErrorCode::KAFKA_STORAGE_ERROR.into()
    }
}

/// An error alone ends the wait only if no partition is left. Otherwise a client would repeat its fetch without a pause.
fn is_complete(results: &Results) -> bool {
    results.iter().flatten().any(|fetched| fetched.acquired.records > 0) || results.iter().all(Result::is_err)
}
