//! The records of one poll as bytes, in buffers that are used again for the next.

use crate::config::clients::Role;
use crate::task::java::Carried;
use crate::task::job::Job;
use crate::task::pipeline::{Obstacle, Part, Pipeline};
use crate::task::reports::Refusal;
use crate::transform::Fate;
use crate::{Done, Fault, Record};
use ottla_client::NewRecord;
use ottla_client::config::producer::MAX_REQUEST_SIZE;
use ottla_connector::data::names::is_topic_name;
use ottla_host::{CollectTree, WallClock};
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

/// The most bytes of a batch around its only record, and around each header.
const RECORD_OVERHEAD: usize = 97;
const HEADER_OVERHEAD: usize = 10;
const INVALID_TOPIC: &str = "the name of a topic has at most 249 ASCII letters, digits, '.', '_' and '-'; \
    give the record another topic, as the transform RegexRouter does";

/// A place in the outbox's bytes, or null.
type Span = Option<Range<usize>>;

pub(super) struct Outbox {
    bytes: Vec<u8>,
    /// The topic of each run of records.
    topics: Vec<Arc<str>>,
    entries: Vec<Entry>,
    /// The name and the value of the headers of all entries.
    headers: Vec<(Range<usize>, Span)>,
    record_bytes_max: usize,
}

struct Entry {
    /// An index into `topics`.
    topic: usize,
    partition: Option<i32>,
    timestamp: Option<i64>,
    key: Span,
    value: Span,
    /// Indexes into `headers`.
    headers: Range<usize>,
}

impl Outbox {
    pub(super) fn new(job: &Job) -> Done<Outbox> {
        let record_bytes_max = MAX_REQUEST_SIZE.field(&job.client_settings(Role::Producer)).map_err(Fault::stuck)?;
        Ok(Outbox { bytes: Vec::new(), topics: Vec::new(), entries: Vec::new(), headers: Vec::new(), record_bytes_max })
    }

    /// Replaces the content by the transformed and converted records.
    pub(super) async fn fill(&mut self, mut records: Vec<Record>, now: WallClock, pipeline: &mut Pipeline<'_>) -> Done {
        self.bytes.clear();
        self.topics.clear();
        self.entries.clear();
        self.headers.clear();
        for record in &mut records {
            record.timestamp = record.timestamp.filter(|ms| *ms >= 0).or(Some(now.0));
        }
        if let Some(java) = &mut pipeline.java {
            let carried = Box::pin(java.outbound(std::mem::take(&mut records))).await?;
            for Carried { record, fate, .. } in carried {
                match fate {
                    Ok(Fate::Keep) => records.push(record),
                    Ok(Fate::Drop) => {}
                    Err(refusal) => tolerate(pipeline, &refusal, &record)?,
                }
            }
        }
        for record in &mut records {
            let added = match pipeline.transform(record) {
                Ok(Fate::Keep) => self.add(record, pipeline),
                Ok(Fate::Drop) => Ok(()),
                Err(refusal) => Err(Obstacle::Refused(refusal)),
            };
            if let Err(obstacle) = added
                && let Err(refusal) = pipeline.overcome(obstacle, |pipeline| self.add(record, pipeline)).await?
            {
                tolerate(pipeline, &refusal, record)?;
            }
        }
        Ok(())
    }

    /// After an obstacle, bytes may stay behind to which no entry refers.
    fn add(&mut self, record: &Record, pipeline: &mut Pipeline<'_>) -> Result<(), Obstacle> {
        let (start, topic) = (self.bytes.len(), &record.topic);
        // The brokers would fail the whole transaction for it, and a converter would register a subject.
        if self.topics.last() != Some(topic) && !is_topic_name(topic) {
            return Err(unsendable(INVALID_TOPIC.to_owned()));
        }
        let key = pipeline.encode(Part::Key, topic, &record.key, &mut self.bytes)?;
        let value = pipeline.encode(Part::Value, topic, &record.value, &mut self.bytes)?;
        let headers = self.headers.len()..self.headers.len() + record.headers.len();
        for (name, data) in &record.headers {
            let at = self.bytes.len();
            self.bytes.extend_from_slice(name.as_bytes());
            self.headers.push((at..at + name.len(), pipeline.encode(Part::Header, topic, data, &mut self.bytes)?));
        }
        // In the producer, this would fail the whole transaction. Here `errors.tolerance` can skip the one record.
        let size = self.bytes.len() - start + RECORD_OVERHEAD + HEADER_OVERHEAD * headers.len();
        if size > self.record_bytes_max {
            let why = format!(
                "the record has {size} bytes, but the producer's max.request.size is {}",
                self.record_bytes_max
            );
            return Err(unsendable(why));
        }
        if self.topics.last() != Some(topic) {
            self.topics.push(topic.clone());
        }
        let Record { partition, timestamp, .. } = *record;
        self.entries.push(Entry { topic: self.topics.len() - 1, partition, timestamp, key, value, headers });
        Ok(())
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn topics(&self) -> BTreeSet<&Arc<str>> {
        self.topics.iter().collect_tree()
    }

    pub(super) fn record(&self, at: usize) -> NewRecord<'_, Option<&[u8]>, Option<&[u8]>> {
        let entry = &self.entries[at];
        let bytes = |span: &Span| span.clone().map(|span| &self.bytes[span]);
        let mut record = NewRecord::to(&self.topics[entry.topic]).key(bytes(&entry.key)).value(bytes(&entry.value));
        if let Some(partition) = entry.partition {
            record = record.partition(partition);
        }
        if let Some(timestamp) = entry.timestamp {
            record = record.timestamp(timestamp);
        }
        self.headers[entry.headers.clone()]
            .iter()
            .fold(record, |record, (name, value)| record.raw_header(&self.bytes[name.clone()], bytes(value)))
    }
}

fn unsendable(why: String) -> Obstacle {
    Obstacle::Refused(Refusal { stage: "KAFKA_PRODUCE", class: "org.apache.kafka.clients.producer.KafkaProducer", why })
}

fn tolerate(pipeline: &Pipeline<'_>, refusal: &Refusal, record: &Record) -> Done {
    pipeline.tolerate(refusal, format_args!("a record of topic {}", record.topic), Some(record))
}
