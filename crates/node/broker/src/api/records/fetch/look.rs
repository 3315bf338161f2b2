//! Reads one partition for a fetch, and tracks a follower's position.

use crate::api::context::{FetchError, Partition, ReadError, ReadLimit, ReadOptions, Rest, Slice};
use crate::api::records::outcome;
use crate::api::serving::sessions::{Item, Seen, Spec, Told};
use crate::partitions::TopicReplicas;
use crate::partitions::reads::LocalRecords;
use bytes::Bytes;
use ottla_host::Monotonic;
use ottla_log::epochs::EpochEnd;
use ottla_messages::fetch::{AbortedTransaction, EpochEndOffset};
use ottla_replica::NotFollower;
use ottla_replica::fetch::{Found, Position};
use ottla_wire::ErrorCode;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use std::sync::Arc;

/// A broker that fetches as a follower.
#[derive(Clone, Copy)]
pub(super) struct Follower {
    pub(super) id: BrokerId,
    /// Broker epoch; -1 if the request has none.
    pub(super) epoch: i64,
}

/// Which replicas may serve a reader.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Replicas {
    /// Only the leader. Followers must fetch from it, and old consumers support nothing else.
    Leader,
    /// Any replica, up to its own high watermark (KIP-392).
    All,
}

/// Why a reader gets no records.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Withheld {
    /// The consumer is to read from this replica (KIP-392).
    Nearer(BrokerId),
    /// The follower is out of sync, and the replication quota for such followers is exceeded (KIP-73).
    Throttled,
}

/// A partition that is here, and its topic.
pub(super) struct Place {
    pub(super) hosted: Arc<TopicReplicas>,
    pub(super) partition: Arc<Partition>,
}

/// A partition of the request with its latest read result.
pub(super) struct Looked {
    pub(super) item: Item,
    /// The local partition, or the reason why it is not read.
    pub(super) place: Result<Place, ErrorCode>,
    pub(super) withheld: Option<Withheld>,
    pub(super) look: Look,
}

impl Looked {
    pub(super) fn unread(item: Item) -> Looked {
        let place = Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
        Looked { item, place, withheld: None, look: Look::failed(ErrorCode::NONE) }
    }

    /// Returns the part of the result that the fetch session needs.
    pub(super) fn seen(&self) -> Seen<'_> {
        let look = &self.look;
        Seen {
            item: &self.item,
            told: (!look.is_urgent()).then_some(look.told),
            has_data: look.size() > 0,
            is_at_end: look.slice.as_ref().is_some_and(|slice| slice.length == 0 && slice.rest == Rest::None),
            partition: self.place.as_ref().ok().map(|place| &place.partition),
        }
    }

    /// Returns whether the result says that the reader has records which this log lacks.
    pub(super) fn is_ahead(&self) -> bool {
        let spec = &self.item.wanted.spec;
        let is_retained = |place: &Place| Offset(spec.offset) >= place.partition.view().start();
        let is_refused = self.look.code == ErrorCode::OFFSET_OUT_OF_RANGE || self.look.diverging.is_some();
        is_refused && !spec.is_probe() && self.place.as_ref().is_ok_and(is_retained)
    }

    /// Returns the bytes that count towards `fetch.min.bytes`. They are capped at the partition's limit, because no
    /// response has more. As in Kafka, data that spans several segments is always enough.
    pub(super) fn available(&self) -> usize {
        if let Tiered::Read(_) = self.look.tiered {
            return usize::MAX;
        }
        let max_bytes = usize::try_from(self.item.wanted.spec.max_bytes).unwrap_or(0);
        match self.look.slice.as_ref().map_or(Rest::None, |slice| slice.rest) {
            Rest::None => self.look.size(),
            Rest::Segment => self.look.size().max(max_bytes),
            Rest::Later => usize::MAX,
        }
    }
}

/// What a look has of remote storage.
pub(super) enum Tiered {
    /// The records are local, or there are none.
    No,
    /// The records are in remote storage, and have not been read from there.
    Awaited,
    /// The batches from remote storage.
    Read(Bytes),
}

/// Result of reading a partition.
pub(super) struct Look {
    pub(super) code: ErrorCode,
    pub(super) told: Told,
    pub(super) stable: i64,
    pub(super) slice: Option<Slice>,
    pub(super) tiered: Tiered,
    pub(super) aborted: Option<Vec<AbortedTransaction>>,
    pub(super) diverging: Option<EpochEndOffset>,
    /// The reader is sent to this replica, and gets no records here.
    pub(super) preferred: Option<BrokerId>,
}

impl Look {
    pub(super) fn failed(code: ErrorCode) -> Look {
        let told = Told { watermark: -1, log_start: -1 };
        Look {
            code,
            told,
            stable: -1,
            slice: None,
            tiered: Tiered::No,
            aborted: None,
            diverging: None,
            preferred: None,
        }
    }

    /// Returns a result with only the offsets of the log.
    pub(super) fn without_records(partition: &Partition) -> Look {
        let told = Told { watermark: partition.watermark().0, log_start: partition.view().start().0 };
        Look { told, stable: partition.stable().0, ..Look::failed(ErrorCode::NONE) }
    }

    pub(super) fn size(&self) -> usize {
        match &self.tiered {
            Tiered::Read(bytes) => bytes.len(),
            Tiered::No | Tiered::Awaited => self.slice.as_ref().map_or(0, |slice| slice.length as usize),
        }
    }

    /// Returns whether the result must be sent without waiting for more data.
    pub(super) fn is_urgent(&self) -> bool {
        self.code != ErrorCode::NONE || self.diverging.is_some() || self.preferred.is_some()
    }

    /// Checks the reader's position, and takes the offsets of the log. Returns whether the reader may get records.
    pub(super) fn renew(
        &mut self,
        partition: &Partition,
        spec: &Spec,
        replicas: Replicas,
        withheld: Option<Withheld>,
    ) -> Result<bool, ErrorCode> {
        let serves = match replicas {
            Replicas::Leader => partition.leads(),
            Replicas::All => partition.is_readable(),
        };
        serves.map_err(outcome::unavailable)?;
        check_epoch(partition, spec.current_leader_epoch)?;
        *self = Look::without_records(partition);
        if let Some(Withheld::Nearer(replica)) = withheld {
            self.preferred = Some(replica);
            return Ok(false);
        }
        if spec.is_probe() {
            // The controller surveys the logs for an election. It must learn whether this one has lost committed records, and
            // where it starts, also if it is empty and the response is an error.
            let watermark = partition.lost_watermark().map_or(self.told.watermark, |lost| lost.0);
            let found = match partition.leads() {
                Ok(()) => divergence(partition, spec),
                Err(_) => surveyed_end(partition, LeaderEpoch(spec.last_fetched_epoch)).map(Some),
            };
            let look = found.map_or_else(Look::failed, |diverging| Look { diverging, ..Look::failed(ErrorCode::NONE) });
            *self = Look { told: Told { watermark, ..self.told }, ..look };
            return Ok(false);
        }
        // A throttled follower adopts the high watermark too, so it has to learn first that its log diverges.
        self.diverging = divergence(partition, spec)?;
        Ok(self.diverging.is_none() && withheld.is_none())
    }

    pub(super) fn take_records(&mut self, records: LocalRecords) {
        self.aborted = records.aborted.as_deref().map(listed);
        self.slice = Some(records.slice);
        self.tiered = Tiered::No;
    }

    /// Notes that the records are remote, or returns the code of another error.
    pub(super) fn take_error(&mut self, error: &FetchError, reading: ReadOptions) -> Result<(), ErrorCode> {
        match error {
            // A follower does not copy remote records: it starts behind them.
            FetchError::Read(ReadError::Tiered { .. }) if reading.upto == ReadLimit::End => {
                self.code = ErrorCode::OFFSET_MOVED_TO_TIERED_STORAGE;
            }
            FetchError::Read(ReadError::Tiered { .. }) => self.tiered = Tiered::Awaited,
            error => return Err(outcome::fetch(error)),
        }
        Ok(())
    }
}

/// Compares the leader epoch that the client knows with ours (KIP-320).
pub(crate) fn check_epoch(partition: &Partition, current: i32) -> Result<(), ErrorCode> {
    let known = partition.leader_epoch().0;
    match current {
        -1 => Ok(()),
        current if current < known => Err(ErrorCode::FENCED_LEADER_EPOCH),
        current if current > known => Err(ErrorCode::UNKNOWN_LEADER_EPOCH),
        _ => Ok(()),
    }
}

/// Returns where the client's log diverges from the local one, if it does (KIP-595).
fn divergence(partition: &Partition, spec: &Spec) -> Result<Option<EpochEndOffset>, ErrorCode> {
    if spec.last_fetched_epoch < 0 {
        return Ok(None);
    }
    match compare(partition, spec) {
        Found::Records => Ok(None),
        Found::Diverging(end) => Ok(Some(end_offset(end))),
        Found::Error(code) => Err(code),
    }
}

/// Returns where `epoch` ends in a replica that does not lead.
fn surveyed_end(partition: &Partition, epoch: LeaderEpoch) -> Result<EpochEndOffset, ErrorCode> {
    partition.surveyed_epoch_end(epoch).map(end_offset).ok_or(ErrorCode::OFFSET_OUT_OF_RANGE)
}

fn end_offset(end: EpochEnd) -> EpochEndOffset {
    EpochEndOffset { epoch: end.epoch.0, end_offset: end.end.0 }
}

/// Compares the end of the reader's log with ours.
fn compare(partition: &Partition, spec: &Spec) -> Found {
    partition.finds(position(spec))
}

/// Returns the position of the reader's log.
fn position(spec: &Spec) -> Position {
    let last_epoch = Some(LeaderEpoch(spec.last_fetched_epoch)).filter(|epoch| epoch.0 >= 0);
    Position { start: Offset(spec.log_start), end: Offset(spec.offset), last_epoch }
}

/// Records a follower's progress: it has all records below its fetch offset. An offset that exists only in the
/// follower's log does not count, and this returns false for it.
pub(super) fn note_progress(
    partition: &Partition,
    spec: &Spec,
    follower: Follower,
    now: Monotonic,
) -> Result<bool, ErrorCode> {
    partition.leads().map_err(outcome::unavailable)?;
    let epoch = partition.leader_epoch();
    check_epoch(partition, spec.current_leader_epoch)?;
    if compare(partition, spec) != Found::Records {
        return Ok(false);
    }
    let noted = partition.fetched(epoch, (follower.id, follower.epoch), position(spec), now);
    noted.map(|()| true).map_err(|why| match why {
        // The replica may be so new that this leader does not know of it yet.
        NotFollower::Unassigned if spec.current_leader_epoch >= 0 => ErrorCode::UNKNOWN_LEADER_EPOCH,
        NotFollower::Unassigned | NotFollower::Outdated => ErrorCode::NOT_LEADER_OR_FOLLOWER,
    })
}

/// Returns aborted transactions as a response lists them.
pub(super) fn listed(found: &[ottla_log::AbortedTransaction]) -> Vec<AbortedTransaction> {
    let told = |aborted: &ottla_log::AbortedTransaction| AbortedTransaction {
        producer_id: aborted.producer_id.0,
        first_offset: aborted.first_offset.0,
    };
    found.iter().map(told).collect()
}

/// Returns the read parameters for `spec`, limited to `left` bytes.
pub(super) fn reading(spec: &Spec, upto: ReadLimit, left: usize, at_least_one: bool) -> ReadOptions {
    let limit = usize::try_from(spec.max_bytes).unwrap_or(0).min(left);
    let max_bytes = u32::try_from(limit).unwrap_or(u32::MAX);
    ReadOptions { from: Offset(spec.offset), max_bytes, at_least_one, upto }
}
