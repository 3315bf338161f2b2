//! What a sink task does with refused records: dead letters for a few, and a wait for the target if it refuses all.

use super::{Put, SinkTask};
use crate::{Done, TopicPartition};
use ottla_client::Start;

impl SinkTask<'_> {
    /// Takes what a writer has noted in its batch.
    pub(super) fn note_refusals(&mut self, put: &mut Put) {
        put.barrier = put.barrier.or(put.batch.refusals.barrier());
        let Some(lane) = self.lanes.get_mut(&put.place) else { return };
        let news = lane.take_notes(&mut put.batch);
        if news.has_accepted {
            self.refused.remove(&*put.place.topic);
        }
        if news.refused > 0 {
            *self.refused.entry(put.place.topic.to_string()).or_default() += news.refused;
        }
    }

    /// Writes the dead letters of a batch. The records from the barrier on are not bad, and come again.
    pub(super) async fn reject(&mut self, put: &mut Put) -> Done {
        let mut rejected = std::mem::take(put.batch.rejected.get_mut());
        rejected.retain(|offset, _| put.barrier.is_none_or(|barrier| *offset < barrier));
        let mut batches = Vec::new();
        match self.lanes.get_mut(&put.place) {
            Some(lane) => {
                lane.guard.leave_out_lettered(&mut rejected);
                batches.extend(&lane.earlier);
            }
            // The partition is lost, so its next owner reads the held records again.
            None => rejected.retain(|offset, _| put.batch.held.binary_search(offset).is_err()),
        }
        batches.extend(&put.consumed);
        self.inbox.reject(&batches, rejected).await
    }

    /// Drops a writer whose target refuses every record. The next records wait in the lane, until a retry discards them.
    pub(super) async fn hold(&mut self, mut put: Put, safe: i64, barrier: i64) -> Done {
        self.reject(&mut put).await?;
        if let Some(lane) = self.lanes.get_mut(&put.place) {
            lane.advance(safe);
            lane.become_held(&put.place, barrier, self.attempt.now());
        }
        Ok(())
    }

    /// Holds an idle partition with a short run if the refusals of its whole topic are too many. Returns whether it does.
    /// Its retries go through the run to any newer record, so a good one ends the hold.
    pub(super) fn hold_refused_topic(&mut self, place: &TopicPartition) -> bool {
        let is_exceeded =
            self.refused.get(&*place.topic).zip(self.refusals_max).is_some_and(|(count, limit)| *count > limit);
        let lane = self.lanes.get_mut(place).filter(|_| is_exceeded && self.consumer.lag(place) == Some(0));
        let Some(lane) = lane else { return false };
        lane.guard.refusals.run().inspect(|run| lane.become_held(place, run.first, self.attempt.now())).is_some()
    }

    /// Opens a writer for each held partition whose pause is over.
    pub(super) async fn retry_held(&mut self) -> Done {
        let now = self.attempt.now();
        let due = self.lanes.iter_mut().filter_map(|(place, lane)| Some((lane.guard.begin_retry(now)?, place.clone())));
        for (from, place) in due.collect::<Vec<_>>() {
            let guard = std::mem::take(&mut self.lanes.get_mut(&place).expect("a due retry has a lane").guard);
            Box::pin(self.open([place.clone()].into(), Some(Start::Offset(from)))).await?;
            self.lanes.get_mut(&place).expect("opening a partition makes its lane").guard = guard;
        }
        Ok(())
    }
}
