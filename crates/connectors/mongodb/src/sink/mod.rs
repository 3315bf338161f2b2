//! The sink: records become writes to collections.
//!
//! Why no record is written twice on a replica set:
//! - A transaction first moves the partition's offset in MongoDB, learns its old value, and writes only the records from there.
//! - So a repeated chunk changes nothing, whether a crash, an unknown commit or a second writer has caused it.
//! - The consumer starts at the group's offset, so the original can run in between.

mod bulk;
mod chunk;
mod options;
mod receipt;
mod settings;
mod shape;
mod store;
mod target;
#[cfg(test)]
mod tests;
mod writer;

use crate::server::{OLD_DEPRECATION, Server, UNAUTHORIZED, Uri, code_of};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use mongodb::bson::{Document, doc};
use options::Options;
use ottla_connector::class::Configured;
use ottla_connector::{About, Done, OldName, Sink, TopicPartition};
use settings::SinkSettings;
use std::sync::{Arc, Once};
use store::Store;
use writer::PartitionWriter;

pub(crate) struct MongoSink {
    uri: Uri,
    options: Arc<Options>,
    server: Server,
    warnings: Once,
}

impl Sink for MongoSink {
    const ABOUT: About = About {
        name: "MongoSink",
        java: &["com.mongodb.kafka.connect.MongoSinkConnector"],
        version: env!("CARGO_PKG_VERSION"),
    };
    const JAVA_TASK: Option<&'static str> = Some("com.mongodb.kafka.connect.sink.MongoSinkTask");
    const OLD_NAMES: &'static [OldName] = &[OLD_DEPRECATION];
    type Settings = Configured<SinkSettings>;
    type Writer = PartitionWriter;

    async fn open(Configured { rows, given }: Configured<SinkSettings>) -> Done<Self> {
        let uri = Uri::parse(&rows.uri)?;
        let options = Arc::new(Options::new(&rows, &given)?);
        let server = Box::pin(Server::open(&uri, &given)).await?;
        Ok(MongoSink { uri, options, server, warnings: Once::new() })
    }

    async fn write(&self, partition: &TopicPartition) -> Done<(PartitionWriter, Option<i64>)> {
        self.write_identified(partition, [0; 16]).await
    }

    async fn write_identified(
        &self,
        partition: &TopicPartition,
        topic_id: [u8; 16],
    ) -> Done<(PartitionWriter, Option<i64>)> {
        self.warnings.call_once(|| {
            self.uri.warn_of_unknown_options();
            self.options.warn_of_unknown_overrides();
        });
        let topic_id = BASE64_URL_SAFE_NO_PAD.encode(topic_id);
        let store = Store::new(self.server.clone(), self.options.clone(), partition, &topic_id).await?;
        Ok((PartitionWriter::new(self.options.clone(), store), None))
    }

    fn is_exactly_once(&self) -> bool {
        self.server.is_standalone != Some(true) && !self.options.offsets.is_empty() && !self.options.has_time_series()
    }

    async fn forget(settings: Configured<SinkSettings>, partitions: Option<&[TopicPartition]>) -> Done {
        if settings.rows.offsets.is_empty() {
            return Ok(());
        }
        let MongoSink { options, server, .. } = Box::pin(MongoSink::open(settings)).await?;
        let mut filter = doc! { "_id.connector": &options.name, "next": { "$exists": true } };
        if let Some(partitions) = partitions {
            let places =
                partitions.iter().map(|place| doc! { "_id.topic": &*place.topic, "_id.partition": place.partition });
            filter.insert("$or", places.chain([doc! { "_id": null }]).collect::<Vec<_>>());
        }
        let offsets = server.client.database(&options.database).collection::<Document>(&options.offsets);
        match offsets.delete_many(filter).await {
            // Such a user has stored no offsets.
            Err(error) if code_of(&error) == Some(UNAUTHORIZED) => Ok(()),
            deleted => deleted.map(drop).map_err(|error| server.setback(&error).into()),
        }
    }
}
