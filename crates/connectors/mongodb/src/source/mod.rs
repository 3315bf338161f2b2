//! The source: a change stream, and optionally a copy of the documents before it.
//!
//! Why no change is lost or repeated:
//! - The offset is the resume token behind the last record, and both are committed together.
//! - A copy begins after its token is known, and sees all writes up to it. Later changes may show in both.
//! - A token that has left the oplog stops the task.

mod avro;
mod fragments;
mod infer;
mod moved_hosts;
mod originals;
mod plan;
mod position;
mod query;
mod records;
mod renames;
mod settings;
#[cfg(test)]
mod tests;
mod topics;
mod typed;
mod watcher;

use crate::server::{Server, Uri};
use ottla_connector::class::Configured;
use ottla_connector::{About, Done, Fault, OldName, Source, host};
use plan::Plan;
use position::{Cursor, Position};
use records::Records;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use settings::SourceSettings;
use std::sync::Arc;
use std::time::Duration;
use watcher::{NEEDS_REPLICA_SET, Watcher};

/// The longest wait for the list of collections, which serves only for a warning.
const LOOK_TIME: Duration = Duration::from_secs(1);

pub(crate) struct MongoSource {
    settings: Configured<SourceSettings>,
    uri: Uri,
    plan: Arc<Plan>,
    server: Server,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Partition {
    ns: String,
}

impl Source for MongoSource {
    const ABOUT: About = About {
        name: "MongoSource",
        java: &["com.mongodb.kafka.connect.MongoSourceConnector"],
        version: env!("CARGO_PKG_VERSION"),
    };
    const JAVA_TASK: Option<&'static str> = Some("com.mongodb.kafka.connect.source.MongoSourceTask");
    const OLD_NAMES: &'static [OldName] = settings::OLD_NAMES;
    const INHERITS: bool = true;
    type Settings = Configured<SourceSettings>;
    type Partition = Partition;
    type Cursor = Cursor;
    type Reader = Watcher;

    async fn open(settings: Configured<SourceSettings>) -> Done<Self> {
        let uri = Uri::parse(&settings.rows.uri)?;
        let plan = Arc::new(Plan::new(&settings.rows)?);
        Records::new(&settings.rows, &settings.given)?;
        let server = Box::pin(Server::open(&uri, &settings.given)).await?;
        if server.is_standalone == Some(true) {
            return Err(Fault::stuck(NEEDS_REPLICA_SET));
        }
        Ok(MongoSource { settings, uri, plan, server })
    }

    async fn partitions(&self) -> Done<Vec<Partition>> {
        Ok(vec![Partition { ns: partition_name(&self.settings.rows, &self.uri) }])
    }

    async fn read(&self, _: &Partition, from: &Cursor) -> Done<Watcher> {
        self.uri.warn_of_unknown_options();
        let Configured { rows, given } = &self.settings;
        let position = Position::read(from, self.plan.copies)?;
        if position.token.is_none() {
            tracing::info!(
                "the source has no offset under the name {}, and begins by its startup.mode",
                partition_name(rows, &self.uri)
            );
        }
        if host().within(LOOK_TIME, Box::pin(self.is_missing())).await == Some(true) {
            tracing::warn!(
                "the database {} has no collection named {:?}, so there are no records until it is created. \
                 To watch several collections, leave collection empty and select them in pipeline",
                rows.database,
                rows.collection
            );
        }
        Ok(Watcher::new(self.server.clone(), self.plan.clone(), Records::new(rows, given)?, position, rows))
    }

    fn inherit(&self, partition: &Partition, stored: Vec<(Partition, Cursor)>) -> Done<Option<Partition>> {
        if self.settings.rows.partition.is_empty() { moved_hosts::former_name(&partition.ns, stored) } else { Ok(None) }
    }

    fn check_offset(_: &Configured<SourceSettings>, _: &Json, cursor: Option<&Json>) -> Done {
        match cursor.map(Cursor::deserialize).transpose()? {
            Some(cursor) if Position::read(&cursor, false)?.token.is_none() => {
                Err(Fault::stuck("an offset must have a resume token as JSON text in its field _id"))
            }
            Some(_) | None => Ok(()),
        }
    }
}

impl MongoSource {
    /// Returns false if the server does not tell.
    async fn is_missing(&self) -> bool {
        let Plan { database, collection, .. } = &*self.plan;
        !collection.is_empty() && self.server.kind(database, collection).await.is_ok_and(|kind| kind.is_none())
    }
}

fn partition_name(settings: &SourceSettings, uri: &Uri) -> String {
    if !settings.partition.is_empty() {
        return settings.partition.clone();
    }
    let dot = if settings.collection.is_empty() { "" } else { "." };
    format!("{}://{}/{}{dot}{}", uri.scheme, uri.hosts, settings.database, settings.collection)
}
