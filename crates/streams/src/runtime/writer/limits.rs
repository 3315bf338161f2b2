//! How large a result may be. One that is too large fails where its record is at hand, so that the error handler decides about it. The
//! producer would learn of it later, and could only end the transaction or the application.

use crate::chain::Outgoing;
use crate::plan::Plan;
use crate::runtime::settings::{Given, Role};
use crate::runtime::topics::Shape;
use ottla_client::Client;
use ottla_client::admin::Configs;
use ottla_client::config::producer::MAX_REQUEST_SIZE;
use ottla_wire::batch::{BatchBuilder, Header, NewRecord};
use ottla_wire::ids::Offset;
use std::collections::BTreeMap;

/// What the producer counts for a record and for a header, beside their bytes.
const RECORD_OVERHEAD: usize = 36;
const HEADER_OVERHEAD: usize = 10;
/// Bytes of a batch before its records, and a bit more.
const BATCH_OVERHEAD: usize = 100;

/// The largest records that are taken.
#[derive(Clone, Debug)]
pub(in crate::runtime) struct Limits {
    /// `max.request.size` of the producer.
    request: usize,
    /// `max.message.bytes` by topic. It is about batches as they are sent, so that nothing is known of compressed ones.
    topics: BTreeMap<String, usize>,
    /// The least of them.
    least: usize,
}

impl Default for Limits {
    /// Returns no limits.
    fn default() -> Limits {
        Limits { request: usize::MAX, topics: BTreeMap::new(), least: usize::MAX }
    }
}

impl Limits {
    /// Asks for the limits of the topics that an application writes to. Without the right to see them, the broker has the last word.
    pub(in crate::runtime) async fn of(
        client: &Client,
        plan: &Plan,
        application: &str,
        shape: &Shape,
        given: &Given,
    ) -> Limits {
        let request = given.of_client(Role::Producer, MAX_REQUEST_SIZE.name);
        let request = request.as_deref().or(MAX_REQUEST_SIZE.default.text());
        let request = request.and_then(|size| size.parse().ok()).unwrap_or(usize::MAX);
        let mut limits = Limits { request, ..Limits::default() };
        if given.of_client(Role::Producer, "compression.type").is_some_and(|codec| codec != "none") {
            return limits;
        }
        let sinks = plan.outputs().map(|topic| topic.full_name(application));
        let mut names: Vec<String> = sinks.chain(shape.internal.iter().map(|topic| topic.name.clone())).collect();
        names.sort_unstable();
        names.dedup();
        let configs: Vec<Configs> = names.iter().map(Configs::topic).collect();
        match client.admin().describe(configs).await {
            Ok(found) => {
                for (name, settings) in names.into_iter().zip(found) {
                    let mut settings = settings.into_iter().flatten();
                    let max = settings.find(|setting| setting.name == "max.message.bytes");
                    let max = max.and_then(|setting| setting.value?.parse().ok());
                    limits.topics.extend(max.map(|max| (name, max)));
                }
            }
            Err(error) => tracing::debug!(%error, "it is not known how large records may be"),
        }
        limits.least = limits.topics.values().copied().min().unwrap_or(usize::MAX);
        limits
    }

    /// Returns why a record cannot be written, if it is too large.
    pub(in crate::runtime) fn refusal(&self, record: &Outgoing<'_>) -> Option<String> {
        let length = |bytes: Option<&[u8]>| bytes.map_or(0, <[u8]>::len);
        let headers = record.headers.iter();
        let headers: usize =
            headers.map(|header| HEADER_OVERHEAD + header.name.len() + length(header.value.as_deref())).sum();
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
        let size = batch_bytes(record);
        (size > max).then(|| text(size, "max.message.bytes", max))
    }
}

/// Returns the size of a batch with only this record.
fn batch_bytes(record: &Outgoing<'_>) -> usize {
    let headers = record.headers.iter();
    let headers: Vec<Header<'_>> =
        headers.map(|header| Header { key: header.name.as_bytes(), value: header.value.as_deref() }).collect();
    let (timestamp, key, value) = (record.timestamp, record.key, record.value);
    let mut batch = BatchBuilder::new(Offset(0));
    match batch.append(&NewRecord { timestamp, key, value, headers: &headers }) {
        Ok(()) => batch.size(),
        Err(_) => usize::MAX,
    }
}
