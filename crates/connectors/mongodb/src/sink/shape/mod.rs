//! Turns a record into a write, without the server.

mod change_events;
mod date;
mod debezium;
mod id;
mod model;
mod namespace;
mod parts;
mod processor;
mod projection;
mod qlik;
mod rename;
mod write;

pub(super) use namespace::Namespace;
pub(super) use write::{Verb, Write};

use super::settings::SinkSettings;
use crate::class;
use crate::document::{Checked, bad};
use id::Id;
use model::Model;
use namespace::Mapper;
use ottla_connector::{Done, Record};
use parts::Parts;
use processor::Processor;

type Handler = fn(&mut Parts<'_>) -> Checked<Option<write::Draft>>;

const HANDLERS: [(&str, Handler); 7] = [
    ("mongodb.ChangeStreamHandler", change_events::handle),
    ("debezium.mongodb.MongoDbHandler", debezium::oplog),
    ("debezium.mongodb.ChangeStreamHandler", debezium::change_stream),
    ("debezium.rdbms.RdbmsHandler", debezium::row),
    ("debezium.rdbms.mysql.MysqlHandler", debezium::row),
    ("debezium.rdbms.postgres.PostgresHandler", debezium::row),
    ("qlik.rdbms.RdbmsHandler", qlik::handle),
];

/// The settings of one topic that decide about its writes.
pub(super) struct Shape {
    mapper: Mapper,
    handler: Option<Handler>,
    handler_drops_nulls: bool,
    id: Id,
    processors: Vec<Processor>,
    model: Model,
    /// For records without a value.
    tombstone: Option<Model>,
}

impl Shape {
    pub(super) fn new(settings: &SinkSettings) -> Done<Shape> {
        let handler = Some(&settings.handler).filter(|name| !name.is_empty());
        let id = Id::new(settings)?;
        Ok(Shape {
            mapper: Mapper::new(settings)?,
            handler: handler
                .map(|name| class::choose("change.data.capture.handler", name, "sink.cdc", &HANDLERS))
                .transpose()?,
            handler_drops_nulls: settings.handler_drops_nulls,
            processors: Processor::chain(settings)?,
            model: Model::of_values(settings, &id)?,
            tombstone: Model::of_tombstones(settings, &id)?,
            id,
        })
    }

    /// Returns None for an event that changes no document.
    pub(super) fn write(&self, offset: i64, record: &Record) -> Checked<Option<(Namespace, Write)>> {
        let mut parts = Parts::new(offset, record);
        let namespace = self.mapper.namespace(&mut parts)?;
        let draft = match self.handler {
            Some(handler) if self.handler_drops_nulls => handler(&mut parts)?.map(processor::draft_without_nulls),
            Some(handler) => handler(&mut parts)?,
            None => Some(self.draft(&mut parts)?),
        };
        draft.map(|draft| Ok((namespace, draft.finish()?))).transpose()
    }

    fn draft(&self, parts: &mut Parts<'_>) -> Checked<write::Draft> {
        for processor in &self.processors {
            processor.run(parts, &self.id)?;
        }
        match self.tombstone {
            _ if !parts.record.value.is_null() => self.model.draft(parts, &self.id),
            _ if parts.record.key.is_null() => Err(bad("the record has neither a key nor a value")),
            Some(model) => model.draft(parts, &self.id),
            None => Err(bad(
                "the record has no value, and delete.on.null.values is false. With true, and an id strategy from the key, it deletes its document",
            )),
        }
    }
}
