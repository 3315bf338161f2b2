//! The settings of `MongoSourceConnector`.

use crate::server::{OLD_DEPRECATION, settings_with_server};
use ottla_connector::{Kind, OldName, Setting, Valid};
use std::time::Duration;

const ONE_AT_A_TIME: &str = "collections are copied one at a time, and task.buffer.bytes limits the memory";
const FORMATS: Valid = Valid::OneOfAnyCase(&["json", "bson", "schema"]);

pub(super) const OLD_NAMES: &[OldName] = &[
    OLD_DEPRECATION,
    OldName::of("copy.existing.pipeline", "startup.mode.copy.existing.pipeline"),
    OldName::of("copy.existing.namespace.regex", "startup.mode.copy.existing.namespace.regex"),
    OldName::of("copy.existing.allow.disk.use", "startup.mode.copy.existing.allow.disk.use"),
    OldName::of("copy.existing.max.threads", "startup.mode.copy.existing.max.threads"),
    OldName::of("copy.existing.queue.size", "startup.mode.copy.existing.queue.size"),
];

settings_with_server! { pub(crate) struct SourceSettings {
    pub(super) uri: String = Setting::new("connection.uri", Kind::Password, "mongodb://localhost:27017,localhost:27018,localhost:27019").high()
        .doc("MongoDB's connection string for a replica set or a sharded cluster."),
    pub(super) database: String = Setting::new("database", Kind::String, "").high().doc("Database to watch. By default all are watched."),
    pub(super) collection: String = Setting::new("collection", Kind::String, "").high()
        .doc("Collection to watch. By default all of the database are watched."),
    pub(super) pipeline: String = Setting::new("pipeline", Kind::String, "[]")
        .doc("JSON array of aggregation stages that filter or change the events, also those of a copy."),
    pub(super) collation: String = Setting::new("collation", Kind::String, "").low().doc("JSON document with the collation for the pipeline of the change stream."),
    pub(super) documents_only: bool = Setting::new("publish.full.document.only", Kind::Boolean, "false").high()
        .doc("Whether the value is the document in place of the event. It implies updateLookup, and events without a document are left out."),
    pub(super) has_tombstones: bool = Setting::new("publish.full.document.only.tombstone.on.delete", Kind::Boolean, "false")
        .doc("With publish.full.document.only, whether an event without a document, such as a delete, becomes a tombstone."),
    pub(super) has_document_keys: bool = Setting::new("change.stream.document.key.as.key", Kind::Boolean, "true")
        .doc("Whether the key is the event's documentKey. With false, it is the resume token."),
    pub(super) after: String = Setting::new("change.stream.full.document", Kind::String, "")
        .valid(Valid::OneOfAnyCase(&["", "default", "updateLookup", "whenAvailable", "required"])).high()
        .doc("Whether update events have the whole document: updateLookup, whenAvailable or required."),
    pub(super) before: String = Setting::new("change.stream.full.document.before.change", Kind::String, "")
        .valid(Valid::OneOfAnyCase(&["", "default", "off", "whenAvailable", "required"]))
        .doc("Whether events have the document before the change: off, whenAvailable or required."),
    pub(super) is_expanded: bool = Setting::new("change.stream.show.expanded.events", Kind::Boolean, "false").low()
        .doc("Whether the stream has events for new collections and indexes, and further fields."),
    pub(super) batch_size: u32 = Setting::new("batch.size", Kind::Int, "0").valid(Valid::AtLeast(0)).low()
        .doc("Most events in one response of the server; 0 stands for 4,000."),
    pub(super) poll_size: usize = Setting::new("poll.max.batch.size", Kind::Int, "1000").valid(Valid::AtLeast(1)).low().doc("Most records in one poll."),
    pub(super) await_time: Duration = Setting::new("poll.await.time.ms", Kind::Long, "5000").valid(Valid::AtLeast(1)).low()
        .doc("Time after which the server responds if there is no event, up to 30 s. It delays no event."),
    pub(super) prefix: String = Setting::new("topic.prefix", Kind::String, "").high().doc("First part of the names of topics."),
    pub(super) suffix: String = Setting::new("topic.suffix", Kind::String, "").doc("Last part of the names of topics."),
    pub(super) separator: String = Setting::new("topic.separator", Kind::String, ".").doc("Text between prefix, database, collection and suffix."),
    pub(super) topic_map: String = Setting::new("topic.namespace.map", Kind::String, "")
        .doc("JSON document that maps db, db.collection, /regex or * to the middle part of a topic's name."),
    pub(super) mapper: String = Setting::new("topic.mapper", Kind::String, "com.mongodb.kafka.connect.source.topic.mapping.DefaultTopicMapper").low()
        .doc("Class that names the topics. Only the default is built in."),
    pub(super) key_format: String = Setting::new("output.format.key", Kind::String, "json").valid(FORMATS).high()
        .doc("What the key converter gets: a JSON text, BSON's bytes, or a struct by output.schema.key."),
    pub(super) value_format: String = Setting::new("output.format.value", Kind::String, "json").valid(FORMATS).high()
        .doc("What the value converter gets: a JSON text, BSON's bytes, or a struct by output.schema.value."),
    pub(super) formatter: String = Setting::new("output.json.formatter", Kind::String, "com.mongodb.kafka.connect.source.json.formatter.DefaultJson")
        .doc("Style of JSON: DefaultJson, ExtendedJson or SimplifiedJson."),
    pub(super) key_schema: String = Setting::new("output.schema.key", Kind::String, "")
        .doc("Avro schema of keys, whose field names may be dotted paths into the event. By default a key has the event's _id as a text."),
    pub(super) value_schema: String = Setting::new("output.schema.value", Kind::String, "")
        .doc("Avro schema of values. By default it is that of a change event, with documents as JSON texts."),
    pub(super) infers_schema: bool = Setting::new("output.schema.infer.value", Kind::Boolean, "false")
        .doc("With output.format.value=schema, whether each value gets a schema from its own fields."),
    pub(super) mode: String = Setting::new("startup.mode", Kind::String, "").valid(Valid::OneOfAnyCase(&["", "latest", "timestamp", "copy_existing"])).high()
        .doc("Where a connector without an offset begins: latest, which is the default, timestamp or copy_existing."),
    pub(super) copies: bool = Setting::new("copy.existing", Kind::Boolean, "false").low().doc("With true, the default of startup.mode is copy_existing."),
    pub(super) start_time: String = Setting::new("startup.mode.timestamp.start.at.operation.time", Kind::String, "")
        .doc("First time for startup.mode=timestamp: seconds since 1970, an ISO 8601 instant, or a $timestamp in JSON."),
    pub(super) copy_pipeline: String = Setting::new("startup.mode.copy.existing.pipeline", Kind::String, "")
        .doc("JSON array of aggregation stages for the documents of a copy, before they become events."),
    pub(super) copy_pattern: String = Setting::new("startup.mode.copy.existing.namespace.regex", Kind::String, "")
        .doc("Only collections in whose db.collection this expression is found are copied."),
    pub(super) may_use_disk: bool = Setting::new("startup.mode.copy.existing.allow.disk.use", Kind::Boolean, "true").low()
        .doc("Whether the server may use temporary files for a copy."),
    pub(super) heartbeat_interval: Duration = Setting::new("heartbeat.interval.ms", Kind::Long, "0").valid(Valid::AtLeast(0)).low()
        .doc("Least time between heartbeat records while there are no events; 0 for none. The offset advances without them too."),
    pub(super) heartbeat_topic: String = Setting::new("heartbeat.topic.name", Kind::String, "__mongodb_heartbeats").valid(Valid::NotEmpty).low()
        .doc("Topic for heartbeat records."),
    pub(super) partition: String = Setting::new("offset.partition.name", Kind::String, "")
        .doc("Name under which the offset is stored. By default it is made of hosts, database and collection, so a source with another database or collection starts anew."),
    pub(super) tolerance: Option<String> = Setting::new("mongo.errors.tolerance", Kind::String, "").null().valid(Valid::OneOfAnyCase(&["none", "all"]))
        .doc("Replaces errors.tolerance for events that do not fit their schema."),
    pub(super) logs_errors: Option<bool> = Setting::new("mongo.errors.log.enable", Kind::Boolean, "").null().low()
        .doc("Replaces errors.log.enable for events that do not fit their schema."),
    pub(super) dead_topic: String = Setting::new("errors.deadletterqueue.topic.name", Kind::String, "")
        .doc("Topic that gets a tolerated event, which does not fit its schema, as JSON."),
    pub(super) own_dead_topic: Option<String> = Setting::new("mongo.errors.deadletterqueue.topic.name", Kind::String, "").null().low()
        .doc("Replaces errors.deadletterqueue.topic.name."),
    ;
    Setting::new("startup.mode.copy.existing.max.threads", Kind::Int, "1").low().without_effect(ONE_AT_A_TIME),
    Setting::new("startup.mode.copy.existing.queue.size", Kind::Int, "16000").low().without_effect(ONE_AT_A_TIME),
} }
