//! One partition of a restore, as numbers and bytes: which batches its leader gets next.

use crate::archive::entries::Entry;
use crate::format::marker::withdraw;
use crate::format::state::Span;
use bytes::Bytes;
use ottla_client::TopicPartition;
use ottla_client::admin::ProducerState;
use ottla_wire::Uuid;
use ottla_wire::batch::{BatchBuilder, ControlKind, EndTxn, NewRecord, Producer, StoredBatches};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset, ProducerEpoch};
use std::collections::BTreeSet;

/// A partition of the target, and what is on its way there.
pub(super) struct Lane {
    pub(super) place: TopicPartition,
    pub(super) topic_id: Uuid,
    pub(super) leader: BrokerId,
    pub(super) span: Span,
    /// The offsets of the commit markers that the point has withdrawn.
    pub(super) withdrawn: BTreeSet<i64>,
    /// The end of the log, as its leader has confirmed it. It is negative until then.
    pub(super) confirmed: i64,
    /// The end of the log once it has `queued`.
    pub(super) end: i64,
    pub(super) queued: Vec<Bytes>,
}

impl Lane {
    /// Queues those batches of a chunk that the point has and the log lacks. Returns the first offset of the first one.
    pub(super) fn queue(&mut self, batches: &Bytes) -> Option<i64> {
        let mut first = None;
        let mut kept = 0..0;
        for (header, bytes) in StoredBatches::new(batches).map_while(Result::ok) {
            let next = header.next_offset().0;
            if next > self.span.copied {
                break;
            }
            kept.end += bytes.len();
            // The log start may lie inside the first batch.
            if header.offset().0 >= self.end || (self.end == self.span.start && next > self.end) {
                first.get_or_insert(header.offset().0);
                self.end = next;
            } else {
                kept.start = kept.end;
            }
        }
        self.queued.extend(first.map(|_| withdraw(batches.slice(kept), &self.withdrawn)));
        first
    }

    /// Aborts the transactions that are open before a hole. It may have had their abort markers, and a later commit of the same
    /// producer would then make their records visible.
    pub(super) fn abort(&mut self, producers: &[ProducerState], epoch: LeaderEpoch) {
        for open in producers.iter().filter(|producer| producer.transaction_start.is_some()) {
            let producer =
                Producer { id: open.producer, epoch: ProducerEpoch(open.producer_epoch as i16), base_sequence: -1 };
            let mut batch =
                BatchBuilder::new(Offset(self.end)).leader_epoch(epoch).producer(producer).transactional().control();
            let end = EndTxn { coordinator_epoch: open.coordinator_epoch.unwrap_or(0) };
            batch
                .append_control(open.last_timestamp_ms, ControlKind::Abort, &end.value())
                .expect("one small record fits");
            self.queued.push(batch.finish().into());
            self.end += 1;
        }
    }

    /// Brings the log to the end of its span with an empty batch, so that no offset is used twice. Then adds records, once.
    pub(super) fn finish(&mut self, additions: &[Entry], now_ms: i64) {
        let batch_at = |offset| BatchBuilder::new(Offset(offset)).leader_epoch(LeaderEpoch(self.span.epoch));
        if self.end < self.span.end {
            let mut batch = batch_at(self.span.end - 1);
            batch.cover(Offset(self.span.end - 1));
            self.queued.push(batch.finish().into());
            self.end = self.span.end;
        }
        if self.end == self.span.end && !additions.is_empty() {
            let mut batch = batch_at(self.end);
            for Entry { key, value } in additions {
                let record = NewRecord { timestamp: now_ms, key: Some(key), value: value.as_deref(), headers: &[] };
                batch.append(&record).expect("a record that was stored fits a batch");
            }
            self.end += i64::from(batch.count());
            self.queued.push(batch.finish().into());
        }
    }
}
