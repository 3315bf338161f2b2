//! Records: as bytes, and as operators see them.

use bytes::Bytes;
use std::sync::Arc;

/// One header of a record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Header {
    /// Name; several headers may have the same.
    pub name: String,
    /// Value, which may be null.
    pub value: Option<Bytes>,
}

/// The headers of a record, in their order. A copy costs nothing.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Headers(Option<Arc<[Header]>>);

impl Headers {
    /// Returns the headers.
    pub fn iter(&self) -> std::slice::Iter<'_, Header> {
        self.0.as_deref().unwrap_or_default().iter()
    }

    /// Returns the header of a changelog record whose format has a version.
    pub(crate) fn of_format(version: u8) -> Headers {
        [Header { name: "v".to_owned(), value: Some(Bytes::copy_from_slice(&[version])) }].into_iter().collect()
    }

    /// Returns the value of the last header with a name.
    pub fn last(&self, name: &str) -> Option<&Header> {
        self.iter().rev().find(|header| header.name == name)
    }
}

impl FromIterator<Header> for Headers {
    fn from_iter<I: IntoIterator<Item = Header>>(headers: I) -> Headers {
        let mut headers = headers.into_iter().peekable();
        // Most records have none, which need no memory.
        Headers(headers.peek().is_some().then(|| headers.collect()))
    }
}

impl<'a> IntoIterator for &'a Headers {
    type Item = &'a Header;
    type IntoIter = std::slice::Iter<'a, Header>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

/// A record as bytes, with its place in a topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RawRecord {
    /// Topic.
    pub topic: Arc<str>,
    /// Partition.
    pub partition: i32,
    /// Offset; 0 for a record that has none yet.
    pub offset: i64,
    /// Milliseconds since 1970.
    pub timestamp: i64,
    /// Key.
    pub key: Option<Bytes>,
    /// Value.
    pub value: Option<Bytes>,
    /// Headers.
    pub headers: Headers,
}

impl RawRecord {
    pub(crate) fn at(&self) -> At<'_> {
        At { timestamp: self.timestamp, headers: &self.headers }
    }

    /// Returns a record that was made from this one.
    pub(crate) fn with<'a, K, V>(
        &'a self,
        key: &'a K,
        value: &'a V,
        At { timestamp, headers }: At<'a>,
    ) -> Record<'a, K, V> {
        Record { key, value, timestamp, headers, topic: &self.topic, partition: self.partition, offset: self.offset }
    }
}

/// A record as a processor sees it.
#[derive(Debug)]
pub struct Record<'a, K, V> {
    /// Key.
    pub key: &'a K,
    /// Value.
    pub value: &'a V,
    /// Milliseconds since 1970.
    pub timestamp: i64,
    /// Headers.
    pub headers: &'a Headers,
    /// Topic of the input record that it was made from. Records that come from a schedule have none: it is empty then.
    pub topic: &'a str,
    /// Partition of the input record.
    pub partition: i32,
    /// Offset of the input record, or -1 if there is none.
    pub offset: i64,
}

impl<K, V> Clone for Record<'_, K, V> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<K, V> Copy for Record<'_, K, V> {}

/// Time and headers of a record on its way through the operators.
#[derive(Clone, Copy, Debug)]
pub(crate) struct At<'a> {
    pub(crate) timestamp: i64,
    pub(crate) headers: &'a Headers,
}

impl<'a> At<'a> {
    pub(crate) fn with_timestamp(self, timestamp: i64) -> At<'a> {
        At { timestamp, ..self }
    }
}
