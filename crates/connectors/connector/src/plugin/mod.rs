//! Plugins as the runtime holds them, whatever their Rust type or their language.

mod application;
mod native;

pub use application::{Application, ApplicationTask, KeyLocator, OffsetCopy, RecordCounts, SinkGroup, TaskObserver};

use crate::{About, Batch, Departure, Done, OldName, Properties, Room, Setting, TopicPartition};
use ottla_host::BoxFuture;
use ottla_wire::Uuid;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::sync::Arc;

/// The kinds of plugins, in the order in which the REST interface lists them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PluginType {
    /// A connector that reads topics.
    Sink,
    /// A connector that writes topics.
    Source,
    /// Changes single records.
    Transformation,
    /// Selects the records of a transformation.
    Predicate,
    /// Converts keys and values.
    Converter,
    /// Converts headers.
    HeaderConverter,
}

/// A class of connectors.
#[derive(Clone)]
pub struct Connector {
    #[doc(hidden)]
    pub about: About,
    #[doc(hidden)]
    pub kind: PluginType,
    #[doc(hidden)]
    pub java_task: Option<&'static str>,
    #[doc(hidden)]
    pub rows: &'static [Setting],
    #[doc(hidden)]
    pub old_names: &'static [OldName],
    #[doc(hidden)]
    pub code: Arc<dyn Code>,
}

/// The calls of a connector that need no instance.
pub trait Code: Send + Sync {
    fn open<'a>(&'a self, config: &'a Properties) -> BoxFuture<'a, Done<Opened>>;

    /// Checks an operator's offset, and returns the partition as the connector spells it.
    fn check_offset(&self, _config: &Properties, partition: Json, _cursor: Option<&Json>) -> Done<Json> {
        Ok(partition)
    }

    /// Returns [`crate::Source::LEAVES`].
    fn leaves(&self) -> bool {
        false
    }

    /// Calls [`crate::Source::leave`].
    fn leave<'a>(&'a self, _config: &'a Properties, _cursor: &'a Json, _why: Departure) -> BoxFuture<'a, Done> {
        Box::pin(async { Ok(()) })
    }

    /// Returns None unless the sink keeps a copy of its group's offsets.
    fn offset_copy(&self) -> Option<&dyn OffsetCopy> {
        None
    }

    /// Deletes the offsets that a sink's target stores for these partitions, or for all.
    fn forget<'a>(&'a self, _config: &'a Properties, _partitions: Option<&'a [TopicPartition]>) -> BoxFuture<'a, Done> {
        Box::pin(async { Ok(()) })
    }
}

/// An open connector.
pub struct Opened {
    pub instance: Instance,
    pub is_exactly_once: bool,
}

pub enum Instance {
    Source(Box<dyn AnySource>),
    Sink(Box<dyn AnySink>),
    Application(Box<dyn Application>),
}

/// A [`crate::Source`] whose partitions and cursors are JSON.
pub trait AnySource: Send + Sync {
    fn partitions(&self) -> BoxFuture<'_, Done<Vec<Json>>>;
    fn read<'a>(&'a self, partition: &'a Json, from: Option<&'a Json>) -> BoxFuture<'a, Done<Box<dyn AnyReader>>>;

    /// Calls [`crate::Source::inherit`].
    fn inherit(&self, _partition: &Json, _stored: &[(Json, Json)]) -> Done<Option<Json>> {
        Ok(None)
    }
}

/// A [`crate::Reader`] together with its cursor.
pub trait AnyReader: Send {
    /// Returns the cursor if it has moved.
    fn poll<'a>(&'a mut self, room: &'a mut Room) -> BoxFuture<'a, Done<Option<Json>>>;
    fn committed<'a>(&'a mut self, cursor: &'a Json) -> BoxFuture<'a, Done>;
}

/// A writer, and the next offset if the target stores it.
pub type OpenWriter = (Box<dyn AnyWriter>, Option<i64>);

/// A [`crate::Sink`] of any type.
pub trait AnySink: Send + Sync {
    /// The id is None if the brokers have no topic ids.
    fn write<'a>(&'a self, partition: &'a TopicPartition, topic_id: Option<Uuid>) -> BoxFuture<'a, Done<OpenWriter>>;

    /// Calls [`crate::Sink::prepare_writers`].
    fn prepare_writers<'a>(&'a self, _partitions: &'a [crate::IdentifiedPartition]) -> BoxFuture<'a, Done> {
        Box::pin(async { Ok(()) })
    }

    /// Returns [`crate::Sink::FETCH_AHEAD_BYTES`].
    fn fetch_ahead_bytes(&self) -> Option<usize> {
        None
    }
}

/// A [`crate::Writer`] of any type.
pub trait AnyWriter: Send {
    fn put<'a>(&'a mut self, batch: &'a mut Batch) -> BoxFuture<'a, Done<i64>>;
}

/// Stores a cursor, and returns it if it differs from the last one.
pub fn moved(last: &mut Json, cursor: Json) -> Option<Json> {
    (*last != cursor).then(|| {
        last.clone_from(&cursor);
        cursor
    })
}
