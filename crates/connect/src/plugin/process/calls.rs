//! The calls of sources and sinks as JSON lines. The readers or writers of a task share one process and take turns.

use super::child::Child;
use super::records::{Incoming, outgoing};
use crate::{Batch, Done, Fault, Properties, Room, Setting, TopicPartition};
use ottla_connector::plugin::{
    AnyReader, AnySink, AnySource, AnyWriter, Code, Instance, OpenWriter, Opened, PluginType, moved,
};
use ottla_host::BoxFuture;
use ottla_host::setting::Value;
use ottla_wire::Uuid;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// The records that a poll should return at most.
const ROOM_RECORDS: usize = 500;

/// All calls except `put`, whose records are text already.
#[derive(Serialize)]
#[serde(rename_all = "lowercase")]
enum Call<'a> {
    Open { settings: Map<String, Json> },
    Partitions {},
    Read { reader: u64, partition: &'a Json, from: Option<&'a Json> },
    Poll { reader: u64, room: usize },
    Committed { reader: u64, cursor: &'a Json },
    Write { writer: u64, topic: &'a str, partition: i32, topic_id: Option<String> },
    Close { writer: u64 },
}

/// The result of any call. Unknown members are refused, so that a log line in JSON is not taken for a result.
#[derive(Deserialize, Default)]
#[serde(default, deny_unknown_fields)]
struct Reply {
    exactly_once: Option<bool>,
    partitions: Option<Vec<Json>>,
    records: Vec<Incoming>,
    cursor: Option<Json>,
    next: Option<i64>,
    safe: Option<i64>,
    rejected: Vec<(i64, String)>,
    give_back: bool,
}

/// An executable.
pub(super) struct Program {
    pub(super) path: PathBuf,
    pub(super) kind: PluginType,
    pub(super) rows: &'static [Setting],
}

#[derive(Clone)]
struct Session(Arc<Shared>);

struct Shared {
    child: tokio::sync::Mutex<Child>,
    next_id: AtomicU64,
    /// Writers that were dropped since the last call. Lock order: after `child`.
    dropped: parking_lot::Mutex<Vec<u64>>,
}

struct ChildReader {
    session: Session,
    id: u64,
    cursor: Json,
}

struct ChildWriter {
    session: Session,
    id: u64,
}

impl Code for Program {
    fn open<'a>(&'a self, config: &'a Properties) -> BoxFuture<'a, Done<Opened>> {
        Box::pin(async {
            let mut settings = Map::new();
            for row in self.rows {
                settings.insert(row.name.to_owned(), row.read(config).map_err(Fault::stuck)?.map_or(Json::Null, json));
            }
            let child = Child::start(&self.path, &[])?.into();
            let session = Box::new(Session(Arc::new(Shared { child, next_id: 1.into(), dropped: Vec::new().into() })));
            let is_source = self.kind == PluginType::Source;
            let is_exactly_once = session.call(Call::Open { settings }).await?.exactly_once.unwrap_or(is_source);
            Ok(Opened {
                instance: if is_source { Instance::Source(session) } else { Instance::Sink(session) },
                is_exactly_once,
            })
        })
    }
}

fn json(value: Value) -> Json {
    match value {
        Value::Boolean(flag) => flag.into(),
        Value::Number(number) => number.into(),
        Value::Fraction(number) => number.into(),
        Value::Text(text) => text.into(),
        Value::List(items) => items.into(),
    }
}

fn lacks(call: &str, member: &str) -> Fault {
    Fault::Retry(format!("the connector's result of {call} lacks \"{member}\""))
}

impl Session {
    async fn call(&self, call: Call<'_>) -> Done<Reply> {
        self.send(serde_json::to_vec(&call)?).await
    }

    async fn send(&self, line: Vec<u8>) -> Done<Reply> {
        let mut child = self.0.child.lock().await;
        let dropped = std::mem::take(&mut *self.0.dropped.lock());
        for writer in dropped {
            child.call::<Reply>(serde_json::to_vec(&Call::Close { writer })?).await?;
        }
        child.call(line).await
    }
}

impl AnySource for Session {
    fn partitions(&self) -> BoxFuture<'_, Done<Vec<Json>>> {
        Box::pin(async {
            self.call(Call::Partitions {}).await?.partitions.ok_or_else(|| lacks("partitions", "partitions"))
        })
    }

    fn read<'a>(&'a self, partition: &'a Json, from: Option<&'a Json>) -> BoxFuture<'a, Done<Box<dyn AnyReader>>> {
        Box::pin(async move {
            let id = self.0.next_id.fetch_add(1, Relaxed);
            self.call(Call::Read { reader: id, partition, from }).await?;
            Ok(Box::new(ChildReader { session: self.clone(), id, cursor: from.cloned().unwrap_or_default() }) as _)
        })
    }
}

impl AnyReader for ChildReader {
    fn poll<'a>(&'a mut self, room: &'a mut Room) -> BoxFuture<'a, Done<Option<Json>>> {
        Box::pin(async {
            let Reply { records, cursor, .. } =
                self.session.call(Call::Poll { reader: self.id, room: ROOM_RECORDS }).await?;
            if cursor.is_none() && !records.is_empty() {
                return Err(lacks("poll", "cursor"));
            }
            Incoming::push_all(records, room)
                .map_err(|bad| Fault::Stuck(format!("the connector has sent a bad record: {bad}")))?;
            Ok(cursor.and_then(|cursor| moved(&mut self.cursor, cursor)))
        })
    }

    fn committed<'a>(&'a mut self, cursor: &'a Json) -> BoxFuture<'a, Done> {
        Box::pin(async { self.session.call(Call::Committed { reader: self.id, cursor }).await.map(drop) })
    }
}

impl AnySink for Session {
    fn write<'a>(&'a self, place: &'a TopicPartition, topic_id: Option<Uuid>) -> BoxFuture<'a, Done<OpenWriter>> {
        Box::pin(async move {
            let id = self.0.next_id.fetch_add(1, Relaxed);
            let topic_id = topic_id.map(|id| id.to_string());
            let reply = self
                .call(Call::Write { writer: id, topic: &place.topic, partition: place.partition, topic_id })
                .await?;
            Ok((Box::new(ChildWriter { session: self.clone(), id }) as _, reply.next))
        })
    }
}

impl AnyWriter for ChildWriter {
    fn put<'a>(&'a mut self, batch: &'a mut Batch) -> BoxFuture<'a, Done<i64>> {
        Box::pin(async {
            let mut records = Vec::new();
            for (offset, record) in &batch.records {
                match outgoing(*offset, record) {
                    Ok(record) => records.push(record),
                    Err(bad) => batch.reject(*offset, bad)?,
                }
            }
            let (id, end, may_reject, records) = (self.id, batch.end, batch.may_reject, records.join(","));
            let line =
                format!(r#"{{"put":{{"writer":{id},"end":{end},"may_reject":{may_reject},"records":[{records}]}}}}"#);
            let reply = self.session.send(line.into_bytes()).await?;
            reply.rejected.iter().try_for_each(|(offset, why)| batch.reject(*offset, why))?;
            if reply.give_back {
                return Ok(batch.give_back());
            }
            reply.safe.ok_or_else(|| lacks("put", "safe"))
        })
    }
}

impl Drop for ChildWriter {
    fn drop(&mut self) {
        self.session.0.dropped.lock().push(self.id);
    }
}
