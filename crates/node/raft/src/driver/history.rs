//! Checks that a new leader continues this node's metadata log, before any of its responses changes that log.
//!
//! Controllers that were formatted again have the same cluster id, and use the same epochs and offsets for other records. Raft
//! alone would truncate the last copy of the metadata, or append to it. Every rightful leader meets three conditions:
//! - It has all records of this node's snapshots, which are committed.
//! - It has each epoch in which data was written, because a leader writes data only after its first record is committed.
//! - Its batch with the same offset and epoch as one of this node is the same batch.

use super::peers::{Call, Destination, Outcome, Reply};
use super::task::{Failure, Task};
use crate::log::{LogError, from_batch_of};
use crate::state::event::{Answer, Body, Breach, CallId, Found, Request};
use crate::state::ids::{OffsetAndEpoch, ReplicaKey};
use ottla_wire::batch::BatchHeader;
use ottla_wire::ids::{BrokerId, Offset};
use std::time::Duration;
use tokio::sync::mpsc;

/// Bytes that are read to get the header of one batch.
const SAMPLE_BYTES: u32 = 1 << 10;

/// What identifies a batch.
#[derive(Clone, Copy)]
struct Fingerprint {
    at: OffsetAndEpoch,
    crc: u32,
}

impl Fingerprint {
    fn of(header: BatchHeader<'_>) -> Fingerprint {
        Fingerprint {
            at: OffsetAndEpoch { epoch: header.leader_epoch(), offset: header.base_offset() },
            crc: header.crc(),
        }
    }

    /// Returns whether the reply to a fetch of this batch of data comes from a log with another history.
    fn is_contradicted_by(self, reply: &Reply) -> bool {
        match found(&reply.answer) {
            Some(Found::Diverging(end)) => end.epoch != self.at.epoch || end.offset == Offset(0),
            Some(Found::Records { .. }) => {
                let other = BatchHeader::read(from_batch_of(&reply.bytes, self.at.offset)).map(Fingerprint::of);
                other.is_ok_and(|other| other.at.epoch == self.at.epoch && other.crc != self.crc)
            }
            Some(Found::Snapshot(_)) | None => false,
        }
    }
}

impl Task {
    /// Returns whether `answer` may be handled; false if its leader could not be checked. This takes one request in each epoch.
    pub(super) async fn check_history(&mut self, answer: &Answer) -> Result<bool, Failure> {
        let epoch = self.state.epoch();
        let is_first = answer.epoch == epoch && self.checked_epoch != Some(epoch);
        let Some(found) = found(answer).filter(|_| is_first) else { return Ok(true) };
        let Some(leader) = answer.leader.or(self.state.leader()) else { return Ok(true) };
        if let Found::Diverging(end) | Found::Snapshot(end) = found
            && self.state.log().snapshots.last().is_some_and(|own| end.offset < own.offset)
        {
            return Err(Breach::OtherHistory(leader).to_string().into());
        }
        let own = match self.first_data() {
            Ok(own) => own,
            Err(LogError::DiskFull) => return Ok(false),
            Err(LogError::Failed(error)) => return Err(format!("read the metadata log: {error}").into()),
        };
        if let Some(own) = own {
            let known = if answer.endpoints.is_empty() { self.state.endpoints(leader) } else { &answer.endpoints };
            let to = Destination { id: leader, endpoints: known.to_vec() };
            let Some(reply) = self.fetch_sample(to, own.at).await else { return Ok(false) };
            if own.is_contradicted_by(&reply) {
                return Err(Breach::OtherHistory(leader).to_string().into());
            }
        }
        self.checked_epoch = Some(epoch);
        Ok(true)
    }

    fn first_data(&self) -> Result<Option<Fingerprint>, LogError> {
        let mut next = self.log.start();
        while next < self.log.end() {
            let bytes = self.log.read(next, SAMPLE_BYTES)?;
            let header = BatchHeader::read(from_batch_of(&bytes, next));
            let header = header.map_err(|error| LogError::Failed(error.to_string()))?;
            if !header.is_control() {
                return Ok(Some(Fingerprint::of(header)));
            }
            next = header.next_offset().max(next.plus(1));
        }
        Ok(None)
    }

    /// Fetches without a replica id, so that the leader does not take `from` for the end of this log.
    async fn fetch_sample(&mut self, to: Destination, from: OffsetAndEpoch) -> Option<Reply> {
        let request = Request::Fetch {
            replica: ReplicaKey { id: BrokerId(-1), directory: None },
            epoch: self.state.epoch(),
            from,
            high_watermark: None,
            max_wait: Duration::ZERO,
            bytes_max: SAMPLE_BYTES,
        };
        let (outcomes, mut ended) = mpsc::channel(1);
        self.peers.send(to, request, Call::new(CallId(0), outcomes));
        match self.host.within(self.config.timing.request, ended.recv()).await?? {
            (_, Outcome::Answered(reply)) => found(&reply.answer).is_some().then_some(reply),
            (_, Outcome::Nothing { .. }) => None,
        }
    }
}

/// Returns the result of a fetch that a leader has served.
fn found(answer: &Answer) -> Option<Found> {
    let Body::Fetch { found, .. } = answer.body else { return None };
    answer.refusal.is_none().then_some(found)
}
