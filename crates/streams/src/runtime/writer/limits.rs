//! Which sizes and timestamps topics take. A result that would be refused fails where its record is at hand, so that the error handler decides about it. The
//! producer would learn of it later, and could only end the transaction or the application.

use crate::chain::{Headers, Outgoing, STAMP_HEADER};
use crate::runtime::settings::{Given, Role};
use crate::runtime::topics::Shape;
use ottla_client::Client;
use ottla_client::admin::Configs;
use ottla_client::config::producer::MAX_REQUEST_SIZE;
use ottla_wire::batch::{BatchBuilder, Header, NewRecord};
use ottla_wire::ids::Offset;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// What the producer counts for a record and for a header, beside their bytes.
const RECORD_OVERHEAD: usize = 36;
const HEADER_OVERHEAD: usize = 10;
/// Bytes of a batch before its records, and a bit more.
const BATCH_OVERHEAD: usize = 100;

const BEFORE_MAX: &str = "message.timestamp.before.max.ms";
const AFTER_MAX: &str = "message.timestamp.after.max.ms";

/// The largest records that are taken, and the earliest and latest.
#[derive(Clone, Debug)]
pub(in crate::runtime) struct Limits {
    /// `max.request.size` of the producer.
    request: usize,
    /// `max.message.bytes` by topic. It is about batches as they are sent, so that nothing is known of compressed ones.
    topics: BTreeMap<String, usize>,
    /// The least of them.
    least: usize,
    /// How far a timestamp may be ahead of the clock, by topic, and in all topics.
    ahead_ms: BTreeMap<String, RangeInclusive<i64>>,
    common_ahead_ms: RangeInclusive<i64>,
}

impl Default for Limits {
    /// Returns no limits.
    fn default() -> Limits {
        Limits {
            request: usize::MAX,
            topics: BTreeMap::new(),
            least: usize::MAX,
            ahead_ms: BTreeMap::new(),
            common_ahead_ms: i64::MIN..=i64::MAX,
        }
    }
}

impl Limits {
    /// Asks for the limits of the topics that an application writes to. Without the right to see them, the broker has the last word.
    pub(in crate::runtime) async fn of(
        client: &Client,
        outputs: impl Iterator<Item = String>,
        shape: &Shape,
        given: &Given,
    ) -> Limits {
        let request = given.of_client(Role::Producer, MAX_REQUEST_SIZE.name);
        let request = request.as_deref().or(MAX_REQUEST_SIZE.default.text());
        let request = request.and_then(|size| size.parse().ok()).unwrap_or(usize::MAX);
        let mut limits = Limits { request, ..Limits::default() };
        let is_compressed = given.of_client(Role::Producer, "compression.type").is_some_and(|codec| codec != "none");
        let mut names: Vec<String> = outputs.chain(shape.internal.iter().map(|topic| topic.name.clone())).collect();
        names.sort_unstable();
        names.dedup();
        let configs: Vec<Configs> = names.iter().map(Configs::topic).collect();
        match client.admin().describe(configs).await {
            Ok(found) => {
                for (name, settings) in names.into_iter().zip(found) {
                    let settings = settings.unwrap_or_default();
                    let text = |name: &str| settings.iter().find(|setting| setting.name == name)?.value.as_deref();
                    if text("message.timestamp.type") == Some("CreateTime") {
                        let [before, after] = [BEFORE_MAX, AFTER_MAX]
                            .map(|name| text(name).and_then(|ms| ms.parse().ok()).unwrap_or(i64::MAX));
                        limits.allow_times(name.clone(), before.saturating_neg()..=after);
                    }
                    let max = text("max.message.bytes").filter(|_| !is_compressed).and_then(|max| max.parse().ok());
                    limits.topics.extend(max.map(|max| (name, max)));
                }
            }
            Err(error) => tracing::debug!(%error, "it is not known how large records may be"),
        }
        limits.least = limits.topics.values().copied().min().unwrap_or(usize::MAX);
        limits
    }

    fn allow_times(&mut self, topic: String, ahead_ms: RangeInclusive<i64>) {
        let common = &self.common_ahead_ms;
        self.common_ahead_ms = *common.start().max(ahead_ms.start())..=*common.end().min(ahead_ms.end());
        self.ahead_ms.insert(topic, ahead_ms);
    }

    /// Returns why a topic refuses a timestamp that is so many milliseconds ahead of the clock.
    pub(in crate::runtime) fn time_refusal(&self, topic: &str, ahead_ms: i64) -> Option<String> {
        if self.common_ahead_ms.contains(&ahead_ms) {
            return None;
        }
        let allowed = self.ahead_ms.get(topic).filter(|allowed| !allowed.contains(&ahead_ms))?;
        let (side, setting, max) =
            if ahead_ms > 0 { ("future", AFTER_MAX, allowed.end()) } else { ("past", BEFORE_MAX, allowed.start()) };
        let (distance, max) = (ahead_ms.unsigned_abs(), max.unsigned_abs());
        Some(format!("its time lies {distance} ms in the {side}, and {setting} of topic {topic} allows {max}"))
    }

    /// Returns why a record cannot be written, if it is too large.
    pub(in crate::runtime) fn refusal(&self, record: &Outgoing<'_>, stamp: Option<&[u8]>) -> Option<String> {
        let length = |bytes: Option<&[u8]>| bytes.map_or(0, <[u8]>::len);
        let headers: usize = headers(record.headers, stamp)
            .map(|header| HEADER_OVERHEAD + header.key.len() + length(header.value))
            .sum();
        let size = RECORD_OVERHEAD + length(record.key) + length(record.value) + headers;
        let text = |size, setting, max| {
            format!("a record of {size} bytes for topic {} is too large: {setting} allows {max}", record.topic)
        };
        if size > self.request {
            return Some(text(size, MAX_REQUEST_SIZE.name, self.request));
        }
        // Most records are so small that nobody has to look for their topic.
        if size + BATCH_OVERHEAD < self.least {
            return None;
        }
        let max = *self.topics.get(record.topic)?;
        let size = batch_bytes(record, stamp);
        (size > max).then(|| text(size, "max.message.bytes", max))
    }
}

/// Returns the headers with which a record is written.
pub(super) fn headers<'a>(own: &'a Headers, stamp: Option<&'a [u8]>) -> impl Iterator<Item = Header<'a>> {
    let own = own.iter().map(|header| Header { key: header.name.as_bytes(), value: header.value.as_deref() });
    own.chain(stamp.map(|_| Header { key: STAMP_HEADER.as_bytes(), value: stamp }))
}

/// Returns the size of a batch with only this record.
fn batch_bytes(record: &Outgoing<'_>, stamp: Option<&[u8]>) -> usize {
    let headers: Vec<Header<'_>> = headers(record.headers, stamp).collect();
    let (timestamp, key, value) = (record.timestamp, record.key, record.value);
    let mut batch = BatchBuilder::new(Offset(0));
    match batch.append(&NewRecord { timestamp, key, value, headers: &headers }) {
        Ok(()) => batch.size(),
        Err(_) => usize::MAX,
    }
}
