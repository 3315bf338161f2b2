//! A sink takes records out of Kafka.

use crate::author::{About, Done, Fault};
use crate::data::Record;
use crate::refusals::Refusals;
use ottla_client::TopicPartition;
use ottla_host::metric::Metric;
use ottla_host::setting::Settings;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;

/// A partition with the id of its topic, if the brokers have topic ids.
#[doc(hidden)]
pub type IdentifiedPartition = (TopicPartition, Option<[u8; 16]>);

/// A system to write to. Each task opens one, and the task's writers share it.
pub trait Sink: Sized + Send + Sync + 'static {
    /// Names and version.
    const ABOUT: About;
    /// The `task.class` of the Java connector that this one replaces, so that a Java worker can take its tasks over.
    const JAVA_TASK: Option<&'static str> = None;
    /// Earlier names of its settings.
    const OLD_NAMES: &'static [crate::OldName] = &[];
    /// The most bytes that are fetched ahead for all partitions together, for writers that wait for the same target.
    #[doc(hidden)]
    const FETCH_AHEAD_BYTES: Option<usize> = None;
    /// Declared with [`settings!`](crate::settings).
    type Settings: Settings + Send;
    /// Writes one topic partition.
    type Writer: Writer;

    /// Connects without changing anything outside, because the validation of a config calls it, too.
    fn open(settings: Self::Settings) -> impl Future<Output = Done<Self>> + Send;

    /// Names the partitions whose writers are opened next, so that a target can read their offsets in one request.
    #[doc(hidden)]
    fn prepare_writers(&self, _partitions: &[IdentifiedPartition]) -> impl Future<Output = Done> + Send {
        async { Ok(()) }
    }

    /// Opens a writer for one topic partition. Returns the next offset if the target stores it; it wins over the group's.
    fn write(&self, partition: &TopicPartition) -> impl Future<Output = Done<(Self::Writer, Option<i64>)>> + Send;

    /// Takes the place of [`Sink::write`] if the brokers have topic ids, as they do from Kafka 2.8. A topic that is deleted
    /// and created again has another id, so a target that stores the id can discard the offsets of the old topic.
    fn write_identified(
        &self,
        partition: &TopicPartition,
        _topic_id: [u8; 16],
    ) -> impl Future<Output = Done<(Self::Writer, Option<i64>)>> + Send {
        self.write(partition)
    }

    /// Returns true if the target stores offsets with the records, or if a repeated write changes nothing.
    /// Otherwise `exactly.once.support=required` refuses to run.
    fn is_exactly_once(&self) -> bool {
        false
    }

    /// Deletes the offsets that the target stores for these partitions, or for all. It is called before an operator alters
    /// or resets the group's offsets, which would else have no effect.
    fn forget(_settings: Self::Settings, _partitions: Option<&[TopicPartition]>) -> impl Future<Output = Done> + Send {
        async { Ok(()) }
    }
}

/// Writes the records of one topic partition.
pub trait Writer: Send + 'static {
    /// Stores a batch, which is empty after each second without records, so that files can be closed by time.
    /// Returns the offset below which the target has everything: `batch.end`, unless the writer holds records back.
    fn put(&mut self, batch: &mut Batch) -> impl Future<Output = Done<i64>> + Send;
}

/// Neighbouring records of one topic partition.
#[derive(Debug)]
pub struct Batch {
    /// The converted and transformed records, each with its offset.
    pub records: Vec<(i64, Record)>,
    /// The offset behind the batch, and behind transaction markers and filtered records that follow it.
    pub end: i64,
    /// Whether `errors.tolerance` is `all`.
    #[doc(hidden)]
    pub may_reject: bool,
    /// Reasons by offset. The lock, a leaf, lets a writer reject while it iterates over the records.
    #[doc(hidden)]
    pub rejected: Mutex<BTreeMap<i64, String>>,
    /// The ascending offsets of the records that the writer holds back. It may still reject them in a later call.
    /// When a batch is given back, they include the held records that it rejects.
    #[doc(hidden)]
    pub held: Vec<i64>,
    #[doc(hidden)]
    pub is_given_back: bool,
    #[doc(hidden)]
    pub is_put_off: bool,
    #[doc(hidden)]
    pub counts: Vec<(&'static Metric, u64)>,
    /// The text of the group's offset when `put` is called, and the writer's text when it returns.
    #[doc(hidden)]
    pub announcement: Option<Arc<str>>,
    /// A text for the group's offset that goes with the next commit. Unlike after an announcement, the writer does not wait.
    #[doc(hidden)]
    pub remark: Option<Arc<str>>,
    /// It passes from each batch of a partition to the next.
    #[doc(hidden)]
    pub refusals: Refusals,
}

impl Batch {
    #[doc(hidden)]
    pub fn new(records: Vec<(i64, Record)>, end: i64) -> Batch {
        Batch {
            records,
            end,
            may_reject: false,
            rejected: Mutex::default(),
            held: Vec::new(),
            is_given_back: false,
            is_put_off: false,
            counts: Vec::new(),
            announcement: None,
            remark: None,
            refusals: Refusals::default(),
        }
    }

    /// Makes a dead letter of a record of this batch that the target will never take.
    ///
    /// # Errors
    /// `errors.tolerance` is `none`. Return the fault without storing an offset behind the record.
    pub fn reject(&self, offset: i64, why: impl Display) -> Done {
        self.rejected.lock().insert(offset, why.to_string());
        if self.may_reject {
            return Ok(());
        }
        Err(Fault::Stuck(format!(
            "the target rejects offset {offset}: {why}. Set errors.tolerance=all to skip such records"
        )))
    }

    /// Gives the batch back after [`Batch::reject`], with nothing of it stored. Return the result from `put`.
    ///
    /// The runtime writes the dead letters, and then calls `put` again with the other records. A target that stores
    /// offsets needs this order: after a crash behind its commit, a rejected record would never come again.
    #[must_use]
    pub fn give_back(&mut self) -> i64 {
        self.is_given_back = true;
        0
    }

    /// Puts off the records that are still in `records`, after the writer has removed those that it has stored or
    /// rejected. Return the result from `put`.
    ///
    /// The runtime writes the dead letters, may commit the offset of the first record that is left, and calls `put` again
    /// at once. A writer with a slow target returns in this way about once a second. Its task can then stop or rebalance,
    /// and does not count as hanging.
    #[must_use]
    pub fn put_off(&mut self) -> i64 {
        self.is_put_off = !self.records.is_empty();
        self.records.first().map_or(self.end, |(offset, _)| *offset)
    }

    /// Announces what the writer will do next, so that a successor can do exactly the same after a crash.
    ///
    /// The runtime commits the offset that `put` returns, with `text` as its metadata. Only then does it call `put` again,
    /// with the records that are still in `records`. A former owner of the partition cannot commit, so it gets no such call.
    /// A text that the group has already costs no commit. Brokers accept 4,096 bytes by default.
    pub fn announce(&mut self, text: &str) {
        self.announcement = Some(text.into());
        self.is_put_off = true;
    }

    /// Returns the last text that a writer of this partition has announced. It stays until the next one, or until an
    /// operator changes the offset. Another program may have left its own text.
    #[must_use]
    pub fn announced(&self) -> Option<&str> {
        self.announcement.as_deref()
    }

    /// Adds to a counter of the connector's own, whose labels are `connector` and `task`.
    pub fn count(&mut self, metric: &'static Metric, more: u64) {
        match self.counts.iter_mut().find(|(known, _)| known.name == metric.name) {
            Some((_, count)) => *count += more,
            None => self.counts.push((metric, more)),
        }
    }
}
