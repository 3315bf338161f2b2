//! For how long records have waited for a group, from the history that its coordinator reports.

use super::{Facts, GroupFacts, GroupKind, Position};
use ottla_metadata::reading::{Backlog, TopicHistory};
use std::sync::Arc;

/// The oldest unread record of a partition, and what its group has done meanwhile. Without a history, as with Apache Kafka, the
/// times rest on the record's timestamp, and no habit is known.
#[derive(Debug)]
pub(crate) struct RecordWait<'a> {
    pub(crate) topic: &'a Arc<str>,
    pub(crate) partition: i32,
    /// The time since its arrival.
    pub(crate) ms: i64,
    /// The time since the topic last had a reader, and the part of `ms` that lies in it.
    pub(crate) idle_ms: i64,
    pub(crate) away_ms: i64,
    /// For how long readers have been there without moving the offset.
    pub(crate) stand_ms: i64,
    /// For how long the offset has stood, if three runs have ended meanwhile.
    pub(crate) loop_ms: i64,
    pub(crate) has_commit: bool,
    /// The habits of the group in this topic.
    pub(crate) is_steady: bool,
    pub(crate) usual_stand_ms: i64,
    pub(crate) longest_absence_ms: i64,
}

impl GroupFacts {
    /// Returns a wait for each partition in which records have waited, or for the worst ones of a large topic.
    pub(crate) fn waits<'a>(&'a self, facts: &Facts) -> Vec<RecordWait<'a>> {
        let Some(history) = &self.history else {
            return self.by_topic().flat_map(|positions| self.waits_by_timestamp(facts, positions)).collect();
        };
        let mut waits = Vec::new();
        // An offset that no sample has seen in use is the leftover of an earlier subscription.
        let is_leftover = |topic: &TopicHistory| !topic.was_read() && self.members != Some(0);
        for (name, topic) in
            history.topics.iter().filter(|(_, it)| !is_leftover(it) || facts.stated_delay_ms(self).is_some())
        {
            for (index, backlog) in &topic.backlogs {
                if facts.partition(name, *index).is_some_and(|partition| partition.log.is_some()) {
                    waits.extend(self.wait_by_arrival(history.sampled_at, (name, *index), topic, backlog));
                }
            }
        }
        waits
    }

    fn wait_by_arrival<'a>(
        &self,
        now: i64,
        (topic, partition): (&'a Arc<str>, i32),
        history: &TopicHistory,
        backlog: &Backlog,
    ) -> Option<RecordWait<'a>> {
        let position = self.position(topic, partition);
        if position.map_or(backlog.has_commit(), |position| position.lag.is_none_or(|lag| lag == 0)) {
            return None;
        }
        let committed = position.filter(|_| self.kind != GroupKind::Share).map(|position| position.next);
        let next = committed.unwrap_or(0).max(backlog.next);
        // The coordinator also counts markers and aborted records. The offset of the first real record leaves their time out.
        // Until that offset is fetched, the estimated age of the record does.
        let record_offset = position.and_then(|position| position.record_offset);
        let since_arrival = now.saturating_sub(backlog.waiting_since(record_offset.unwrap_or(0).max(next))?);
        let ms = position.map_or(since_arrival, |position| {
            let age_ms = position.behind_ms.filter(|_| record_offset.is_none());
            since_arrival.min(age_ms.unwrap_or(i64::MAX)).saturating_sub(position.back_off_ms)
        });
        let stand_start =
            backlog.stand_start().filter(|_| next == backlog.next).unwrap_or(now).max(now.saturating_sub(ms));
        let idle_ms = now.saturating_sub(history.read_at);
        Some(RecordWait {
            topic,
            partition,
            ms,
            idle_ms,
            away_ms: idle_ms.min(ms),
            stand_ms: history.read_at.saturating_sub(stand_start.max(history.present_since)),
            loop_ms: if history.run_ends[2] > stand_start { now.saturating_sub(stand_start) } else { 0 },
            has_commit: backlog.has_commit(),
            is_steady: history.is_steady(),
            usual_stand_ms: history.usual_stand_ms(),
            longest_absence_ms: history.longest_absence_ms(),
        })
    }

    /// A reader that never joins has no protocol. Unless a round has seen it commit, nothing shows whether it is there.
    fn waits_by_timestamp<'a>(&self, facts: &Facts, positions: &'a [Position]) -> Vec<RecordWait<'a>> {
        let is_away = self.members == Some(0) && positions.iter().all(|it| it.committed_at.is_none());
        if is_away && self.protocol.is_empty() && facts.stated_delay_ms(self).is_none() {
            return Vec::new();
        }
        let wait = |position: &'a Position| {
            let ms = position.behind_ms?.saturating_sub(position.back_off_ms);
            let away_ms = if is_away { ms } else { 0 };
            Some(RecordWait {
                topic: &position.topic,
                partition: position.partition,
                ms,
                idle_ms: away_ms,
                away_ms,
                stand_ms: if self.members > Some(0) && position.rate == Some(0.0) { ms } else { 0 },
                loop_ms: 0,
                has_commit: true,
                is_steady: false,
                usual_stand_ms: 0,
                longest_absence_ms: 0,
            })
        };
        positions.iter().filter(|position| !position.is_left).filter_map(wait).collect()
    }
}

impl Facts {
    /// Returns the delay that the operator allows a group. Patterns leave out jobs, which may commit seldom.
    pub(crate) fn stated_delay_ms(&self, group: &GroupFacts) -> Option<i64> {
        group.delay_max_ms.or(group.pattern_delay_ms.filter(|_| !self.is_group_of_job(group)))
    }
}
