//! What answers mean for positions: the group's offset, an offset of the log, the end of an epoch, another topic of the same name.

use super::{Fault, Phase, Positions};
use crate::consume::{Position, Start};
use crate::group::Partitions;
use crate::partition::TopicPartition;
use ottla_host::CollectTree;
use ottla_host::planted::{Bug, active};
use ottla_wire::ids::Uuid;
use std::collections::BTreeSet;

impl Positions {
    /// Takes in which topics the names stand for, by the metadata of version `image`. A position means nothing in a topic that was
    /// created again: its partitions begin at the first record. Returns these partitions.
    pub(in crate::consume) fn identify(&mut self, image: u64, id: impl Fn(&str) -> Option<Uuid>) -> Partitions {
        // Tasks may look at older metadata for a moment. What was learned since then stays.
        if image < self.image || image == self.image && !self.has_news {
            return Partitions::new();
        }
        (self.image, self.has_news) = (image, false);
        let read: BTreeSet<&str> = self.partitions.keys().map(|place| place.topic.as_str()).collect_tree();
        let replaced = self.topics.learn(&read, id);
        let of_replaced =
            |place: &&TopicPartition| replaced.contains(place.topic.as_str()) && !active(Bug::KeptPosition);
        let renewed: Partitions = self.partitions.keys().filter(of_replaced).cloned().collect_tree();
        for place in &renewed {
            // While the group is asked, its offset decides: another member may have read the new topic.
            let is_asked = self.partitions.get(place).is_some_and(|reading| reading.phase == Phase::Committed);
            self.seek(place, if is_asked { Start::Committed } else { Start::Earliest });
        }
        renewed
    }

    /// The group has committed this offset, or none.
    pub(in crate::consume) fn committed(
        &mut self,
        place: &TopicPartition,
        version: u64,
        offset: Option<Position>,
    ) -> Result<(), Fault> {
        // All records of a topic that was created again are news.
        let reset = if self.topics.is_new(&place.topic) { Some(Start::Earliest) } else { self.reset_of(place) };
        let Some(reading) = self.current(place, version) else { return Ok(()) };
        match offset {
            Some(position) => reading.begin(position),
            None => match reset.ok_or(Fault::NoOffset)? {
                Start::Offset(offset) => reading.begin(Position::at(offset)),
                start => reading.phase = Phase::Find(start),
            },
        }
        Ok(())
    }

    /// There is no such offset: another one is looked for.
    pub(in crate::consume) fn find(&mut self, place: &TopicPartition, version: u64, start: Start) {
        if let Some(reading) = self.current(place, version) {
            reading.phase = Phase::Find(start);
        }
    }

    /// An offset of the log was found.
    pub(in crate::consume) fn found(&mut self, place: &TopicPartition, version: u64, position: Position) {
        if let Some(reading) = self.current(place, version) {
            reading.begin(position);
        }
    }

    /// The leader of `epoch` has said where its log ends for the epoch of the position: None if it does not know that epoch.
    /// Returns the position at which the logs part if the application has records that the leader lacks.
    pub(in crate::consume) fn checked(
        &mut self,
        place: &TopicPartition,
        version: u64,
        epoch: i32,
        end: Option<Position>,
    ) -> Result<Option<Position>, Fault> {
        let (reset, fresh) = (self.reset_of(place), self.next_version());
        let Some(reading) = self.current(place, version) else { return Ok(None) };
        reading.checked = epoch;
        let next = reading.next;
        if end.is_some_and(|end| end.offset >= next.offset) {
            return Ok(None);
        }
        let reset = reset.ok_or(Fault::OutOfRange(next.offset))?;
        reading.version = fresh;
        let Some(end) = end else {
            reading.phase = Phase::Find(reset);
            return Ok(None);
        };
        let handed = reading.finished.handed();
        if handed.offset <= end.offset {
            // The application has only records that both logs have. What it has not finished stays unfinished.
            reading.next = handed;
            return Ok(None);
        }
        reading.begin(end);
        reading.checked = epoch;
        Ok(Some(end))
    }

    /// The broker does not have the offset. A follower may only lag behind, so the leader is asked next; the leader is right.
    pub(in crate::consume) fn out_of_range(
        &mut self,
        place: &TopicPartition,
        version: u64,
        from: i64,
    ) -> Result<(), Fault> {
        let (reset, fresh) = (self.reset_of(place), self.next_version());
        let Some(reading) = self.current(place, version).filter(|reading| reading.next.offset == from) else {
            return Ok(());
        };
        if reading.replica.take().is_none() {
            reading.phase = Phase::Find(reset.ok_or(Fault::OutOfRange(from))?);
            reading.version = fresh;
        }
        Ok(())
    }
}
