//! The consumer: one fetch at a time to each leader, in a fetch session. It fails unless it reads every offset exactly once.

use std::time::Instant;

use ottla_messages::api::ApiKey;
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic, PartitionData};
use ottla_wire::Cursor;
use ottla_wire::batch::{BatchHeader, HEADER_SIZE};

use super::producer::Run;
use super::{Tally, Target};
use crate::failure::{Result, accept, said};
use crate::protocol::client::body_of;
use crate::protocol::frame::{self, FETCH};
use crate::protocol::link::{ANSWER_WITHIN, Link};

/// Kafka's `fetch.max.wait.ms` and `fetch.max.bytes`.
const WAIT_MS: i32 = 500;
const RESPONSE_MAX: i32 = 50 << 20;
/// The session epoch that closes a session.
const FINAL_EPOCH: i32 = -1;

/// What is read.
#[derive(Clone, Copy)]
pub(crate) struct Reading<'a> {
    /// The consumer begins with the records that are already written there.
    pub(crate) target: &'a Target,
    /// Kafka's `max.partition.fetch.bytes`.
    pub(crate) partition_bytes_max: i32,
    /// A producer that writes meanwhile. The consumer follows it to its end, and measures the latency of its records.
    pub(crate) live: Option<&'a Run<'a>>,
}

impl Reading<'_> {
    /// Reads all records. The tally's `elapsed` ends with the last record that was written before, if there are any.
    pub(crate) fn consume(&self) -> Result<Tally> {
        let called = Instant::now();
        let tally = self.target.at_each_leader(|address, partitions| {
            let link = Link::connect(address, self.target.tls.as_ref())?;
            let start = self.live.map_or(called, Run::wait_for_start);
            let places = partitions.into_iter().map(|partition| Place { partition, read: 0, has_moved: true });
            let progress = Progress { reading: *self, start, places: places.collect(), tally: Tally::default() };
            Fetcher { link, session_id: 0, session_epoch: 0, progress }.run()
        });
        tally.inspect_err(|_| self.live.into_iter().for_each(Run::abandon))
    }
}

/// The consumer's position in a partition.
struct Place {
    partition: usize,
    read: u64,
    /// Whether the fetch session has an older position.
    has_moved: bool,
}

/// The connection to one leader.
struct Fetcher<'a> {
    link: Link,
    session_id: i32,
    session_epoch: i32,
    progress: Progress<'a>,
}

impl Fetcher<'_> {
    fn run(mut self) -> Result<Tally> {
        let mut last_record = Instant::now();
        while let Some(lacking) = self.progress.lacking()? {
            if self.progress.reading.live.is_some_and(Run::is_abandoned) {
                break;
            }
            let before = self.progress.tally.records;
            self.fetch()?;
            if self.progress.tally.records > before || lacking == 0 {
                last_record = Instant::now();
            } else if last_record.elapsed() > ANSWER_WITHIN {
                return Err(said(format_args!("{lacking} acknowledged records cannot be read")));
            }
        }
        if self.session_id != 0 {
            self.session_epoch = FINAL_EPOCH;
            self.progress.places.clear();
            self.fetch()?;
        }
        Ok(self.progress.tally)
    }

    fn fetch(&mut self) -> Result<()> {
        let request = self.request()?;
        self.link.writer.send(&[&request])?;
        let response = FetchResponse::decode(&mut Cursor::new(body_of(self.link.reader.response()?, 0, true)?), FETCH)?;
        accept(|| "a fetch request".to_owned(), response.error_code)?;
        self.session_id = response.session_id;
        self.session_epoch = if response.session_id == 0 { 0 } else { self.session_epoch + 1 };
        self.progress.places.iter_mut().for_each(|place| place.has_moved = response.session_id == 0);
        response.responses.iter().flat_map(|topic| &topic.partitions).try_for_each(|data| self.progress.take(data))
    }

    fn request(&self) -> Result<Vec<u8>> {
        let Reading { target, partition_bytes_max, .. } = self.progress.reading;
        let partition = |place: &Place| FetchPartition {
            partition: place.partition as i32,
            fetch_offset: target.partitions[place.partition].start + place.read as i64,
            partition_max_bytes: partition_bytes_max,
            ..FetchPartition::default()
        };
        let partitions: Vec<_> = self.progress.places.iter().filter(|place| place.has_moved).map(partition).collect();
        let topic = FetchTopic { topic: target.topic.as_str().into(), partitions, ..FetchTopic::default() };
        let request = FetchRequest {
            replica_id: -1,
            max_wait_ms: if self.session_epoch == FINAL_EPOCH { 0 } else { WAIT_MS },
            min_bytes: 1,
            max_bytes: RESPONSE_MAX,
            session_id: self.session_id,
            session_epoch: self.session_epoch,
            topics: if topic.partitions.is_empty() { Vec::new() } else { vec![topic] },
            ..FetchRequest::default()
        };
        frame::request(ApiKey::Fetch, FETCH, |out| request.encode(out, FETCH))
    }
}

/// What has been read from one leader.
struct Progress<'a> {
    reading: Reading<'a>,
    start: Instant,
    places: Vec<Place>,
    tally: Tally,
}

impl Progress<'_> {
    /// Returns how many records are known to be unread, or none if all are read and the producer has ended.
    fn lacking(&self) -> Result<Option<u64>> {
        let mut lacking = 0;
        let mut is_final = true;
        for Place { partition, read, .. } in &self.places {
            let live = self.reading.live.map_or(Some(0), |run| run.total(*partition));
            let written = self.reading.target.partitions[*partition].written + live.unwrap_or(0);
            if live.is_some() && *read > written {
                return Err(said(format_args!("partition {partition} has {read} records, but {written} were written")));
            }
            is_final &= live.is_some();
            lacking += written.saturating_sub(*read);
        }
        Ok((lacking > 0 || !is_final).then_some(lacking))
    }

    fn take(&mut self, data: &PartitionData<'_>) -> Result<()> {
        let Reading { target, live, .. } = self.reading;
        let name = || format!("{}-{}", target.topic, data.partition_index);
        accept(|| format!("fetching from {}", name()), data.error_code)?;
        let place = self.places.iter_mut().find(|place| place.partition == data.partition_index as usize);
        let place = place.ok_or_else(|| said(format_args!("{} was sent without a request", name())))?;
        let partition = target.partitions[place.partition];
        if live.is_none() && data.high_watermark > partition.start + partition.written as i64 {
            return Err(said(format_args!("{} has more records than the {} written", name(), partition.written)));
        }
        let mut rest = data.records.map_or(&[][..], |records| records.bytes());
        while let Some(header) = whole_batch(rest)? {
            let due = partition.start + place.read as i64;
            if header.base_offset().0 != due {
                return Err(said(format_args!("{} has offset {} in place of {due}", name(), header.base_offset().0)));
            }
            let count = header.record_count() as u64;
            match (live, place.read.checked_sub(partition.written)) {
                (Some(run), Some(first)) => run.add_latencies(place.partition, first, count, &mut self.tally.latency),
                (Some(run), None) => run.shorten_backlog(count),
                (None, _) => {}
            }
            if place.read < partition.written {
                self.tally.elapsed = self.start.elapsed();
            }
            place.read += count;
            place.has_moved = true;
            self.tally.records += count;
            rest = &rest[header.size()..];
        }
        Ok(())
    }
}

/// Returns the header of the first batch, unless the limit of the fetch has cut the batch off.
fn whole_batch(bytes: &[u8]) -> Result<Option<BatchHeader<'_>>> {
    if bytes.len() < HEADER_SIZE {
        return Ok(None);
    }
    Ok(Some(BatchHeader::read(bytes)?).filter(|header| header.size() <= bytes.len()))
}
