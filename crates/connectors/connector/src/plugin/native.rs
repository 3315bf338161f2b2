//! Connectors in Rust behind the traits of the runtime.

use super::{
    AnyReader, AnySink, AnySource, AnyWriter, Code, Connector, Instance, OpenWriter, Opened, PluginType, moved,
};
use crate::{Batch, Departure, Done, Fault, Properties, Reader, Room, Settings, Sink, Source, TopicPartition, Writer};
use ottla_host::BoxFuture;
use ottla_wire::Uuid;
use serde::de::DeserializeOwned;
use serde_json::{Value as Json, to_value};
use std::marker::PhantomData;
use std::sync::Arc;

struct SourceCode<S>(PhantomData<S>);
struct SinkCode<S>(PhantomData<S>);

struct Reading<S: Source> {
    reader: S::Reader,
    cursor: S::Cursor,
    /// The cursor before the current poll.
    last: Json,
}

impl Connector {
    /// Returns the class of a source connector.
    #[must_use]
    pub fn source<S: Source>() -> Connector {
        let code = Arc::new(SourceCode::<S>(PhantomData));
        Connector {
            about: S::ABOUT,
            kind: PluginType::Source,
            java_task: S::JAVA_TASK,
            rows: S::Settings::ROWS,
            old_names: S::OLD_NAMES,
            code,
        }
    }

    /// Returns the class of a sink connector.
    #[must_use]
    pub fn sink<S: Sink>() -> Connector {
        let code = Arc::new(SinkCode::<S>(PhantomData));
        Connector {
            about: S::ABOUT,
            kind: PluginType::Sink,
            java_task: S::JAVA_TASK,
            rows: S::Settings::ROWS,
            old_names: S::OLD_NAMES,
            code,
        }
    }
}

fn parse<T: DeserializeOwned>(what: &str, json: &Json) -> Done<T> {
    T::deserialize(json).map_err(|error| Fault::Stuck(format!("the {what} {json} does not fit the connector: {error}")))
}

impl<S: Source> Code for SourceCode<S> {
    fn open<'a>(&'a self, config: &'a Properties) -> BoxFuture<'a, Done<Opened>> {
        Box::pin(async {
            let source = S::open(S::Settings::read(config).map_err(Fault::stuck)?).await?;
            Ok(Opened { is_exactly_once: source.is_exactly_once(), instance: Instance::Source(Box::new(source)) })
        })
    }

    fn leaves(&self) -> bool {
        S::LEAVES
    }

    fn leave<'a>(&'a self, config: &'a Properties, cursor: &'a Json, why: Departure) -> BoxFuture<'a, Done> {
        Box::pin(async move {
            let settings = S::Settings::read(config).map_err(Fault::stuck)?;
            // An operator must be able to delete an offset that cannot be read.
            let cursor = parse("offset", cursor).unwrap_or_default();
            S::leave(settings, cursor, why).await
        })
    }

    fn check_offset(&self, config: &Properties, partition: Json, cursor: Option<&Json>) -> Done<Json> {
        S::check_offset(&S::Settings::read(config)?, &partition, cursor)?;
        // Any partition may be deleted, so that an operator can remove a wrong one.
        let Some(cursor) = cursor else { return Ok(partition) };
        parse::<S::Cursor>("offset", cursor)?;
        let spelled = to_value(parse::<S::Partition>("partition", &partition)?)?;
        Ok(if spelled == partition { spelled } else { partition })
    }
}

impl<S: Source> AnySource for S {
    fn partitions(&self) -> BoxFuture<'_, Done<Vec<Json>>> {
        Box::pin(async { Source::partitions(self).await?.iter().map(|partition| Ok(to_value(partition)?)).collect() })
    }

    fn read<'a>(&'a self, partition: &'a Json, from: Option<&'a Json>) -> BoxFuture<'a, Done<Box<dyn AnyReader>>> {
        Box::pin(async move {
            let cursor: S::Cursor = from.map(|from| parse("stored offset", from)).transpose()?.unwrap_or_default();
            let reader = Source::read(self, &parse("partition", partition)?, &cursor).await?;
            Ok(Box::new(Reading::<S> { reader, last: to_value(&cursor)?, cursor }) as _)
        })
    }

    fn inherit(&self, partition: &Json, stored: &[(Json, Json)]) -> Done<Option<Json>> {
        let typed =
            |(partition, cursor): &(Json, Json)| parse("partition", partition).ok().zip(parse("offset", cursor).ok());
        let stored = stored.iter().take_while(|_| S::INHERITS).filter_map(typed).collect();
        Ok(Source::inherit(self, &parse("partition", partition)?, stored)?.map(to_value).transpose()?)
    }
}

impl<S: Source> AnyReader for Reading<S> {
    fn poll<'a>(&'a mut self, room: &'a mut Room) -> BoxFuture<'a, Done<Option<Json>>> {
        Box::pin(async {
            self.reader.poll(&mut self.cursor, room).await?;
            Ok(moved(&mut self.last, to_value(&self.cursor)?))
        })
    }

    fn committed<'a>(&'a mut self, cursor: &'a Json) -> BoxFuture<'a, Done> {
        Box::pin(async { self.reader.committed(&parse("offset", cursor)?).await })
    }
}

impl<S: Sink> Code for SinkCode<S> {
    fn open<'a>(&'a self, config: &'a Properties) -> BoxFuture<'a, Done<Opened>> {
        Box::pin(async {
            let sink = S::open(S::Settings::read(config).map_err(Fault::stuck)?).await?;
            Ok(Opened { is_exactly_once: sink.is_exactly_once(), instance: Instance::Sink(Box::new(sink)) })
        })
    }

    fn forget<'a>(&'a self, config: &'a Properties, partitions: Option<&'a [TopicPartition]>) -> BoxFuture<'a, Done> {
        Box::pin(async move {
            let settings = S::Settings::read(config).map_err(Fault::stuck)?;
            S::forget(settings, partitions).await
        })
    }
}

impl<S: Sink> AnySink for S {
    fn fetch_ahead_bytes(&self) -> Option<usize> {
        S::FETCH_AHEAD_BYTES
    }

    fn prepare_writers<'a>(&'a self, partitions: &'a [crate::IdentifiedPartition]) -> BoxFuture<'a, Done> {
        Box::pin(Sink::prepare_writers(self, partitions))
    }

    fn write<'a>(&'a self, partition: &'a TopicPartition, topic_id: Option<Uuid>) -> BoxFuture<'a, Done<OpenWriter>> {
        Box::pin(async move {
            let (writer, next) = match topic_id {
                Some(id) => self.write_identified(partition, id.0).await?,
                None => Sink::write(self, partition).await?,
            };
            Ok((Box::new(writer) as _, next))
        })
    }
}

impl<W: Writer> AnyWriter for W {
    fn put<'a>(&'a mut self, batch: &'a mut Batch) -> BoxFuture<'a, Done<i64>> {
        Box::pin(Writer::put(self, batch))
    }
}
