//! A record of a fetch as the readers of SQL take it.

use ottla_client::Record;
use ottla_streams::{Header, Headers};

/// A record whose bytes are still in their batch.
pub(crate) type FetchedRecord<'a> = ottla_streams::Record<'a, Option<&'a [u8]>, Option<&'a [u8]>>;

/// Passes a record to `take`. The library drops a record without a timestamp, so such a record gets the time 0.
#[inline]
pub(crate) fn as_fetched<T>(record: &Record<'_>, take: impl FnOnce(FetchedRecord<'_>) -> T) -> T {
    let header = |it: ottla_wire::batch::Header<'_>| Header {
        name: String::from_utf8_lossy(it.key).into(),
        value: it.value.map(bytes::Bytes::copy_from_slice),
    };
    take(FetchedRecord {
        topic: record.topic,
        partition: record.partition,
        offset: record.offset,
        timestamp: record.timestamp.max(0),
        key: &record.key,
        value: &record.value,
        headers: &if record.headers.is_empty() {
            Headers::default()
        } else {
            record.headers.iter().map(header).collect()
        },
    })
}
