//! The producer: idempotent, with `acks=all` and five requests in flight to each leader. Any error ends the run.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use ottla_messages::api::ApiKey;
use ottla_messages::frame::Head;
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData};
use ottla_wire::batch::{HEADER_SIZE, Producer};
use ottla_wire::{Cursor, Encoder, Records};

use super::batches::Batch;
use super::{Batches, Packing, Schedule, Tally, Target};
use crate::failure::{Result, accept, said};
use crate::load::Histogram;
use crate::protocol::client::body_of;
use crate::protocol::frame::{CLIENT_ID, PRODUCE, PRODUCE_TIMEOUT_MS};
use crate::protocol::link::{ANSWER_WITHIN, Link};

/// Kafka's `max.in.flight.requests.per.connection` and `max.request.size`.
const IN_FLIGHT: usize = 5;
const REQUEST_MAX: usize = 1 << 20;
/// A connection whose partitions have nothing due notices the end of the run within this time.
const LOOK_EVERY: Duration = Duration::from_millis(20);
/// Time to connect before the first record is due.
const LEAD_TIME: Duration = Duration::from_millis(100);

/// A run of the producer, which a consumer can watch.
pub(crate) struct Run<'a> {
    target: &'a Target,
    batches: &'a Batches,
    schedule: Schedule,
    start: Instant,
    /// Records sent to each partition.
    sent: Vec<AtomicU64>,
    /// When each batch of each partition was sent.
    moments: Vec<Mutex<Vec<Duration>>>,
    /// Records from before the run that the consumer has not read, if there were any. The run ends when all are read.
    backlog: Option<AtomicU64>,
    is_finished: AtomicBool,
    /// Set when the producer or the consumer fails, so that the other one ends too.
    is_abandoned: AtomicBool,
}

impl<'a> Run<'a> {
    /// Starts the clock of a run.
    pub(crate) fn new(target: &'a Target, batches: &'a Batches, schedule: Schedule) -> Run<'a> {
        let backlog: u64 = target.partitions.iter().map(|partition| partition.written).sum();
        Run {
            target,
            batches,
            schedule,
            start: Instant::now() + LEAD_TIME,
            sent: target.partitions.iter().map(|_| AtomicU64::new(0)).collect(),
            moments: target.partitions.iter().map(|_| Mutex::default()).collect(),
            backlog: (backlog > 0).then(|| AtomicU64::new(backlog)),
            is_finished: AtomicBool::new(false),
            is_abandoned: AtomicBool::new(false),
        }
    }

    /// Writes the records and waits for all acknowledgements.
    pub(crate) fn produce(&self) -> Result<Tally> {
        let tally = self.target.at_each_leader(|address, partitions| {
            let link = Link::connect(address, self.target.tls.as_ref())?;
            self.wait_for_start();
            let in_flight = VecDeque::new();
            Sender { run: self, link, partitions, in_flight, requests: 0, tally: Tally::default() }.run()
        });
        let tally = tally.inspect_err(|_| self.abandon())?;
        self.is_finished.store(true, SeqCst);
        Ok(tally)
    }

    /// Returns the target with the records of this run counted as written.
    pub(crate) fn target_afterwards(&self) -> Target {
        let mut target = self.target.clone();
        for (number, partition) in target.partitions.iter_mut().enumerate() {
            partition.written += self.sent(number);
        }
        target
    }

    /// Sleeps until the first record is due, and returns that moment.
    pub(super) fn wait_for_start(&self) -> Instant {
        std::thread::sleep(self.start.saturating_duration_since(Instant::now()));
        self.start
    }

    pub(super) fn abandon(&self) {
        self.is_abandoned.store(true, SeqCst);
    }

    pub(super) fn is_abandoned(&self) -> bool {
        self.is_abandoned.load(SeqCst)
    }

    /// Notes that the consumer has read `count` records from before the run.
    pub(super) fn shorten_backlog(&self, count: u64) {
        if let Some(backlog) = &self.backlog {
            backlog.fetch_sub(count, SeqCst);
        }
    }

    /// Returns the number of records of `partition`, once the run has ended.
    pub(super) fn total(&self, partition: usize) -> Option<u64> {
        self.is_finished.load(SeqCst).then(|| self.sent(partition))
    }

    /// Adds the time since each record of a batch was due. `first` counts from the first record of the run in `partition`.
    pub(super) fn add_latencies(&self, partition: usize, first: u64, count: u64, latency: &mut Histogram) {
        let now = self.now();
        let warm = self.schedule.warm();
        // A run without a rate sends full batches, so the number of a record gives that of its batch.
        let sent = self.moments(partition).get((first / self.schedule.batch) as usize).copied().unwrap_or_default();
        for number in first..first + count {
            let due = self.schedule.moment(partition, number).unwrap_or(sent);
            if due >= warm {
                latency.add(now.saturating_sub(due).as_nanos() as u64);
            }
        }
    }

    fn sent(&self, partition: usize) -> u64 {
        self.sent[partition].load(SeqCst)
    }

    fn moments(&self, partition: usize) -> MutexGuard<'_, Vec<Duration>> {
        self.moments[partition].lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now(&self) -> Duration {
        self.start.elapsed()
    }
}

/// Records of one partition in a request.
struct Sent {
    partition: usize,
    first: u64,
    count: u64,
}

/// The connection to one leader.
struct Sender<'a> {
    run: &'a Run<'a>,
    link: Link,
    partitions: Vec<usize>,
    in_flight: VecDeque<Vec<Sent>>,
    requests: i32,
    tally: Tally,
}

impl Sender<'_> {
    fn run(mut self) -> Result<Tally> {
        loop {
            let now = self.run.now();
            match self.next_ready(now) {
                None if self.in_flight.is_empty() => return Ok(self.tally),
                Some(ready) if self.in_flight.len() < IN_FLIGHT => {
                    if self.link.reader.wait(ready.saturating_sub(now).min(LOOK_EVERY))? {
                        self.receive()?;
                    } else if ready <= self.run.now() {
                        self.send()?;
                    }
                }
                Some(_) | None if self.link.reader.wait(ANSWER_WITHIN)? => self.receive()?,
                Some(_) | None => return Err(said(format_args!("no acknowledgement came within {ANSWER_WITHIN:?}"))),
            }
        }
    }

    /// Returns when the next batch is ready, or none if all are sent.
    fn next_ready(&self, now: Duration) -> Option<Duration> {
        let schedule = &self.run.schedule;
        let has_caught_up = self.run.backlog.as_ref().is_some_and(|backlog| backlog.load(SeqCst) == 0);
        if has_caught_up || self.run.is_abandoned() || (schedule.rate.is_none() && now >= schedule.duration) {
            return None;
        }
        let open = self.partitions.iter().filter(|partition| self.run.sent(**partition) < schedule.total(**partition));
        open.map(|partition| schedule.ready(*partition, self.run.sent(*partition)).unwrap_or(now)).min()
    }

    /// Takes the records for a request, from the partition that has waited longest first.
    fn take_due(&mut self) -> Vec<Sent> {
        let Run { schedule, batches, .. } = self.run;
        let now = self.run.now();
        let mut taken = Vec::new();
        let mut size = 0;
        self.partitions.sort_by_key(|partition| (self.run.sent(*partition) / schedule.batch, *partition));
        for &partition in &self.partitions {
            let first = self.run.sent(partition);
            let count = schedule.due(partition, now).saturating_sub(first).min(schedule.batch);
            if count == 0 {
                continue;
            }
            size += (count as f64 * batches.stored_size()) as usize;
            if !taken.is_empty() && (size > REQUEST_MAX || matches!(schedule.packing, Packing::Full)) {
                break;
            }
            self.run.moments(partition).push(now);
            self.run.sent[partition].store(first + count, SeqCst);
            taken.push(Sent { partition, first, count });
        }
        taken
    }

    fn send(&mut self) -> Result<()> {
        let taken = self.take_due();
        if taken.is_empty() {
            return Ok(());
        }
        let Run { target, batches, .. } = self.run;
        let mut cut = Vec::with_capacity(taken.len());
        for sent in &taken {
            let base_sequence = (target.partitions[sent.partition].written + sent.first) as i32 & i32::MAX;
            cut.push(batches.cut(sent.count, Producer { base_sequence, ..target.producer })?);
        }
        let (bytes, gaps) = self.encode(&taken, &cut)?.into_parts();
        let mut parts = Vec::with_capacity(3 * cut.len() + 1);
        let mut from = 0;
        for (gap, batch) in gaps.iter().zip(&cut) {
            parts.extend([&bytes[from..gap.at], &batch.header, batch.records]);
            from = gap.at;
        }
        parts.push(&bytes[from..]);
        self.link.writer.send(&parts)?;
        self.requests += 1;
        self.in_flight.push_back(taken);
        Ok(())
    }

    /// Encodes the request with gaps for its batches.
    fn encode(&self, taken: &[Sent], batches: &[Batch<'_>]) -> Result<Encoder> {
        let partition = |(sent, batch): (&Sent, &Batch<'_>)| PartitionProduceData {
            index: sent.partition as i32,
            records: Some(Records::Elsewhere { id: 0, length: (HEADER_SIZE + batch.records.len()) as u32 }),
        };
        let topic = TopicProduceData {
            name: self.run.target.topic.as_str().into(),
            partition_data: taken.iter().zip(batches).map(partition).collect(),
            ..Default::default()
        };
        let request = ProduceRequest {
            transactional_id: None,
            acks: -1,
            timeout_ms: PRODUCE_TIMEOUT_MS,
            topic_data: vec![topic],
        };
        let client_id = Some(CLIENT_ID.into());
        let head = Head { api: ApiKey::Produce, version: PRODUCE, correlation_id: self.requests, client_id };
        let mut out = Encoder::new();
        head.write(&mut out, |out, _| request.encode(out, PRODUCE))?;
        Ok(out)
    }

    fn receive(&mut self) -> Result<()> {
        let due = self.requests - self.in_flight.len() as i32;
        let request = self.in_flight.pop_front().ok_or_else(|| said("a response came without a request"))?;
        let body = body_of(self.link.reader.response()?, due, true)?;
        let response = ProduceResponse::decode(&mut Cursor::new(body), PRODUCE)?;
        for sent in request {
            let mut results = response.responses.iter().flat_map(|topic| &topic.partition_responses);
            let result = results.find(|result| result.index as usize == sent.partition);
            let what = || format!("producing to {}-{}", self.run.target.topic, sent.partition);
            accept(what, result.ok_or_else(|| said(format_args!("{} has no result", what())))?.error_code)?;
            self.run.add_latencies(sent.partition, sent.first, sent.count, &mut self.tally.latency);
            self.tally.records += sent.count;
        }
        self.tally.elapsed = self.run.now();
        Ok(())
    }
}
