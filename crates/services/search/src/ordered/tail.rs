//! The records that arrive behind the end. A consumer reads them, and goes back by itself after a truncation.

use ottla_client::{
    Batch, Client, ConsumeError, Consumer, Event, Position, Record, Start, StartError, TopicPartition, Wait,
};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Records are gathered for this time, or up to this size, so that those of several partitions can be put in order.
const ROUND_TIME: Duration = Duration::from_millis(200);
const ROUND_BYTES: usize = 4 << 20;

/// The consumer of the partitions that are followed.
pub struct TailReader(pub Consumer);

impl TailReader {
    /// Starts a reader without partitions.
    pub fn start(client: &Client, is_committed: bool) -> Result<TailReader, StartError> {
        let level = if is_committed { "read_committed" } else { "read_uncommitted" };
        let reader = client.reader().start_at(Start::Earliest).set("isolation.level", level);
        Ok(TailReader(reader.fetch_ahead(Some(ROUND_BYTES)).start().wait()?))
    }

    /// Follows a partition from a position on.
    pub fn add(&mut self, place: &TopicPartition, position: Position) {
        self.0.assign(&[place.clone()].into(), Start::Offset(position.offset));
        self.0.seek_to(place, position);
    }

    /// Returns the next records, which may be none. `gap` gets a sentence for those that cannot be read.
    /// The time of a round is shared by the readers of that many `topics`.
    pub fn round(&mut self, topics: usize, gap: &dyn Fn(String)) -> Result<Vec<Batch>, ConsumeError> {
        let size = |record: Record<'_>| {
            size_of_val(&record) + record.key.into_iter().chain(record.value).map(<[u8]>::len).sum::<usize>()
        };
        let time = ROUND_TIME / u32::try_from(topics).unwrap_or(u32::MAX);
        let begun = Instant::now();
        let mut batches = Vec::new();
        let mut bytes = 0;
        while let Some(left) = time.checked_sub(begun.elapsed()).filter(|_| bytes < ROUND_BYTES) {
            match self.0.next_event_within(left).wait() {
                Ok(Some(Event::Records(held))) => {
                    bytes += held.records().map(size).sum::<usize>();
                    batches.push(Batch::clone(&held));
                    held.done();
                }
                Ok(_) => {}
                Err(ConsumeError::Corrupt { place, offset, error }) => {
                    gap(format!("The rest of {place} is left out from offset {offset} on: {error}"));
                    self.0.seek(&place, Start::Latest);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(batches)
    }
}

/// Returns the records by their times, as far as each partition keeps its order.
pub fn in_order(batches: &[Batch]) -> impl Iterator<Item = Record<'_>> {
    let mut newest = BTreeMap::new();
    let mut timed = Vec::new();
    for record in batches.iter().flat_map(Batch::records) {
        let time = newest.entry((record.topic, record.partition)).or_insert(record.timestamp);
        *time = record.timestamp.max(*time);
        timed.push((*time, record));
    }
    timed.sort_by_key(|(time, _)| *time);
    timed.into_iter().map(|(_, record)| record)
}
