//! A record as tools print it.

use ottla_wire::batch::TimestampType;

/// A record that was read.
pub(crate) struct Record<'a> {
    /// Its timestamp with the type's name: `CreateTime` or `LogAppendTime`.
    pub(crate) timestamp: (&'static str, i64),
    /// Its topic.
    pub(crate) topic: &'a str,
    /// Partition it lies in.
    pub(crate) partition: i32,
    /// Its offset.
    pub(crate) offset: i64,
    /// Leader epoch of its batch; None where unknown.
    pub(crate) epoch: Option<i32>,
    /// How often a share group has delivered it; None outside of one.
    pub(crate) delivery_count: Option<i16>,
    /// Headers in order; a header's value may be null.
    pub(crate) headers: Vec<(&'a [u8], Option<&'a [u8]>)>,
    /// Its key.
    pub(crate) key: Option<&'a [u8]>,
    /// Its value.
    pub(crate) value: Option<&'a [u8]>,
}

impl<'a> From<ottla_client::Record<'a>> for Record<'a> {
    fn from(record: ottla_client::Record<'a>) -> Record<'a> {
        let kind = match record.timestamp_type {
            TimestampType::CreateTime => "CreateTime",
            TimestampType::LogAppendTime => "LogAppendTime",
        };
        Record {
            timestamp: (kind, record.timestamp),
            topic: record.topic,
            partition: record.partition,
            offset: record.offset,
            epoch: Some(record.leader_epoch),
            delivery_count: None,
            headers: record.headers.iter().map(|header| (header.key, header.value)).collect(),
            key: record.key,
            value: record.value,
        }
    }
}
