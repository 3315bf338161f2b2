//! The settings of `MongoSinkConnector`.

use crate::server::{OFFSETS_COLLECTION, settings_with_server};
use ottla_connector::{Kind, Setting, Valid};
use std::time::Duration;

pub(super) const DATE_FORMAT: &str = "yyyy-MM-dd[['T'][ ]][HH:mm:ss[[.][SSSSSS][SSS]][ ]VV[ ]'['VV']']\
    [HH:mm:ss[[.][SSSSSS][SSS]][ ]X][HH:mm:ss[[.][SSSSSS][SSS]]]";
const PROJECTIONS: Valid = Valid::OneOfAnyCase(&["", "none", "AllowList", "BlockList", "whitelist", "blacklist"]);
const ENDLESS: &str = "writes that may succeed later are repeated without end";
const IN_JAVA: &str = "it needs the original; set connector.runtime=java";

const fn text(name: &'static str) -> Setting {
    Setting::new(name, Kind::String, "")
}

settings_with_server! { pub(crate) struct SinkSettings {
    pub(super) uri: String = Setting::new("connection.uri", Kind::Password, "mongodb://localhost:27017").high().doc("MongoDB's connection string."),
    pub(super) database: String = text("database").required().valid(Valid::NotEmpty).high().doc("Database to write to."),
    pub(super) collection: String = text("collection").high().doc("Collection to write to. By default it has the name of the topic."),
    pub(super) offsets: String = Setting::new("offsets.collection", Kind::String, OFFSETS_COLLECTION)
        .doc("Collection in which offsets are stored together with the documents. If it is empty, there are no transactions, and a crash repeats writes."),
    pub(super) mapper: String = Setting::new("namespace.mapper", Kind::String, "com.mongodb.kafka.connect.sink.namespace.mapping.DefaultNamespaceMapper")
        .doc("With FieldPathNamespaceMapper, fields of a record name its database and collection."),
    pub(super) key_database: String = text("namespace.mapper.key.database.field").low().doc("Path of the key's field that names the database."),
    pub(super) key_collection: String = text("namespace.mapper.key.collection.field").low().doc("Path of the key's field that names the collection."),
    pub(super) value_database: String = text("namespace.mapper.value.database.field").low().doc("Path of the value's field that names the database."),
    pub(super) value_collection: String = text("namespace.mapper.value.collection.field").low().doc("Path of the value's field that names the collection."),
    pub(super) needs_names: bool = Setting::new("namespace.mapper.error.if.invalid", Kind::Boolean, "false").low()
        .doc("Whether a record without the text that names its database or collection is bad. With false, the settings name them."),
    pub(super) id: String = Setting::new("document.id.strategy", Kind::String, "com.mongodb.kafka.connect.sink.processor.id.strategy.BsonOidStrategy").high()
        .doc("Class that gives a document its _id."),
    pub(super) overwrites_id: bool = Setting::new("document.id.strategy.overwrite.existing", Kind::Boolean, "false").high()
        .doc("Whether the id strategy replaces an _id that the value has."),
    pub(super) uuid_format: String = Setting::new("document.id.strategy.uuid.format", Kind::String, "string").valid(Valid::OneOfAnyCase(&["string", "binary"])).low()
        .doc("Type of the ids of UuidStrategy: string or binary."),
    pub(super) id_key_type: String = text("document.id.strategy.partial.key.projection.type").valid(PROJECTIONS)
        .doc("AllowList or BlockList for PartialKeyStrategy. By default it is key.projection.type."),
    pub(super) id_key_list: String = text("document.id.strategy.partial.key.projection.list")
        .doc("Fields for PartialKeyStrategy. By default they are key.projection.list."),
    pub(super) id_value_type: String = text("document.id.strategy.partial.value.projection.type").valid(PROJECTIONS)
        .doc("AllowList or BlockList for PartialValueStrategy. By default it is value.projection.type."),
    pub(super) id_value_list: String = text("document.id.strategy.partial.value.projection.list")
        .doc("Fields for PartialValueStrategy. By default they are value.projection.list."),
    pub(super) model: String = Setting::new("writemodel.strategy", Kind::String, "com.mongodb.kafka.connect.sink.writemodel.strategy.DefaultWriteModelStrategy").high()
        .doc("Class that makes the write of a record. The default replaces the document with the same _id, or inserts into a time series."),
    pub(super) deletes: bool = Setting::new("delete.on.null.values", Kind::Boolean, "false").high()
        .doc("Whether a record without a value deletes the document of its key. With false, it is a bad record."),
    pub(super) delete_model: String = Setting::new("delete.writemodel.strategy", Kind::String, "com.mongodb.kafka.connect.sink.writemodel.strategy.DeleteOneDefaultStrategy")
        .doc("Class that makes the write of a record without a value."),
    pub(super) handler: String = text("change.data.capture.handler").high()
        .doc("Class that applies the change events of MongoDB, Debezium or Qlik. Id strategy, post processors and write models then have no effect."),
    pub(super) handler_drops_nulls: bool = Setting::new("change.data.capture.handler.remove.null.values", Kind::Boolean, "false").low()
        .doc("Whether fields that are null are left out of the documents of change events."),
    pub(super) processors: Vec<String> = Setting::new("post.processor.chain", Kind::List, "com.mongodb.kafka.connect.sink.processor.DocumentIdAdder")
        .doc("Classes that change key and value in turn. DocumentIdAdder runs first unless the list has it."),
    pub(super) key_type: String = Setting::new("key.projection.type", Kind::String, "none").valid(PROJECTIONS).low()
        .doc("Default of document.id.strategy.partial.key.projection.type."),
    pub(super) key_list: String = text("key.projection.list").doc("Dotted paths, with the wildcards * and **, for AllowListKeyProjector or BlockListKeyProjector."),
    pub(super) value_type: String = Setting::new("value.projection.type", Kind::String, "none").valid(PROJECTIONS).low()
        .doc("Default of document.id.strategy.partial.value.projection.type."),
    pub(super) value_list: String = text("value.projection.list").doc("Dotted paths, with the wildcards * and **, for AllowListValueProjector or BlockListValueProjector."),
    pub(super) renames: String = Setting::new("field.renamer.mapping", Kind::String, "[]").low()
        .doc("JSON array of oldName and newName for RenameByMapping. An oldName begins with key. or value."),
    pub(super) rename_patterns: String = Setting::new("field.renamer.regexp", Kind::String, "[]").low()
        .doc("JSON array of regexp, pattern and replace for RenameByRegExp."),
    pub(super) batch_size: usize = Setting::new("max.batch.size", Kind::Int, "0").valid(Valid::AtLeast(0))
        .doc("Most records in one batch of writes; 0 stands for 5,000, or for 500 with rate limiting."),
    pub(super) rest_time: Duration = Setting::new("rate.limiting.timeout", Kind::Int, "0").valid(Valid::AtLeast(0)).low()
        .doc("Milliseconds for which a partition rests after rate.limiting.every.n batches."),
    pub(super) rest_every: u32 = Setting::new("rate.limiting.every.n", Kind::Int, "0").valid(Valid::AtLeast(0)).low()
        .doc("Number of batches after which a partition rests; 0 for no rests."),
    pub(super) tolerance: Option<String> = text("mongo.errors.tolerance").null().valid(Valid::OneOfAnyCase(&["none", "data", "all"]))
        .doc("Replaces errors.tolerance for records that cannot become a write or that the server refuses. The values data and all are the same."),
    pub(super) logs_errors: bool = Setting::new("mongo.errors.log.enable", Kind::Boolean, "false").low()
        .doc("Whether each record is logged that cannot become a write or that the server refuses."),
    pub(super) time_field: String = text("timeseries.timefield").doc("Field with the time. If it is set, a missing collection is created as a time series."),
    pub(super) meta_field: String = text("timeseries.metafield").low().doc("Field that identifies a series in a new time series."),
    pub(super) expiry_seconds: i64 = Setting::new("timeseries.expire.after.seconds", Kind::Long, "0").valid(Valid::AtLeast(0)).low()
        .doc("Age at which a new time series deletes documents; 0 for never."),
    pub(super) granularity: String = text("timeseries.granularity").valid(Valid::OneOfAnyCase(&["", "seconds", "minutes", "hours"])).low()
        .doc("Usual distance of measurements in a new time series: seconds, minutes or hours."),
    pub(super) converts_time: bool = Setting::new("timeseries.timefield.auto.convert", Kind::Boolean, "false").low()
        .doc("Whether a number of ms or a text in the time field becomes a date."),
    pub(super) date_format: String = Setting::new("timeseries.timefield.auto.convert.date.format", Kind::String, DATE_FORMAT).low()
        .doc("Pattern of Java's DateTimeFormatter for texts in the time field."),
    pub(super) language: String = text("timeseries.timefield.auto.convert.locale.language.tag").low()
        .doc("Language of the names in the date format. Only English names are known."),
    ;
    Setting::new("bulk.write.ordered", Kind::Boolean, "true").low()
        .without_effect("a partition is written in order, and the records behind a bad one are not dropped"),
    Setting::new("max.num.retries", Kind::Int, "1").low().without_effect(ENDLESS),
    Setting::new("retries.defer.timeout", Kind::Int, "5000").low().without_effect(ENDLESS),
    Setting::new("field.renamer.regex", Kind::String, "[]").low()
        .refused("the original's sample file has this name, but nothing reads it; use field.renamer.regexp"),
    Setting::new("csfle.enabled", Kind::Boolean, "false").low().refused(IN_JAVA),
    text("field.value.transformer").low().refused(IN_JAVA),
} }
