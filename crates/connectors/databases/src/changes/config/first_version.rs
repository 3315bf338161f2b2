//! The settings of Debezium 1: its names, and its defaults where later releases have others.

use ottla_connector::{Done, Fault, OldName, Properties};

const SERVER_NAME: &str = "database.server.name";
const AVRO_CONVERTERS: [&str; 2] =
    ["io.confluent.connect.avro.AvroConverter", "io.apicurio.registry.utils.converter.AvroConverter"];
const ONLY_CAPTURED_TABLES: &str = "schema.history.internal.store.only.captured.tables.ddl";

/// The other settings under `database.history.` have no effect, like those under `schema.history.internal.`.
pub(crate) const OLD_NAMES: &[OldName] = &[
    OldName::of(SERVER_NAME, "topic.prefix"),
    OldName::of_filter("database.whitelist", "database.include.list"),
    OldName::of_filter("database.blacklist", "database.exclude.list"),
    OldName::of_filter("schema.whitelist", "schema.include.list"),
    OldName::of_filter("schema.blacklist", "schema.exclude.list"),
    OldName::of_filter("table.whitelist", "table.include.list"),
    OldName::of_filter("table.blacklist", "table.exclude.list"),
    OldName::of_filter("column.whitelist", "column.include.list"),
    OldName::of_filter("column.blacklist", "column.exclude.list"),
    OldName::of_filter("database.history.store.only.captured.tables.ddl", ONLY_CAPTURED_TABLES),
    OldName::of_filter("database.history.store.only.monitored.tables.ddl", ONLY_CAPTURED_TABLES),
    OldName::of("database.history.ddl.filter", "schema.history.internal.ddl.filter"),
    OldName::of("internal.database.history.ddl.filter", "schema.history.internal.ddl.filter"),
    OldName::of("internal.schema.history.internal.ddl.filter", "schema.history.internal.ddl.filter"),
    OldName::of("toasted.value.placeholder", "unavailable.value.placeholder"),
    OldName::of("snapshot.custom.class", "snapshot.mode.custom.name"),
    OldName::of("slot.drop_on_stop", "slot.drop.on.stop"),
    OldName::of("slot.stream_params", "slot.stream.params"),
];

/// Adds the settings that make a config of Debezium 1 mean the same as there. Other configs stay as they are.
///
/// A config is one of Debezium 1 if `database.server.name` gives it its prefix. The worker removes that setting from
/// a config that has `topic.prefix` too.
pub(crate) fn translate(given: &mut Properties) -> Done {
    let value = |name: &str| given.get(name).map_or("", |value| value.trim()).to_owned();
    let server = value(SERVER_NAME);
    if server.is_empty() {
        return Ok(());
    }
    let has_avro = ["key.converter", "value.converter"].iter().any(|name| AVRO_CONVERTERS.contains(&&*value(name)));
    let sanitizes = has_avro || value("sanitize.field.names").eq_ignore_ascii_case("true");
    let mut defaults = vec![("schema.name.adjustment.mode", "avro".to_owned())];
    defaults.extend(sanitizes.then(|| ("field.name.adjustment.mode", "avro".to_owned())));
    defaults.extend(given.get("heartbeat.topics.prefix").map(|prefix| ("topic.heartbeat.prefix", prefix.clone())));
    if let Some(topic) = given.get("transaction.topic") {
        defaults.push(("topic.transaction", transaction_suffix(topic, &server)?));
    }
    // The default stays unset, because only a given list shapes a new publication.
    if given.contains_key("skipped.operations") || given.contains_key("truncate.handling.mode") {
        let skipped = skipped_operations(&value("skipped.operations"), &value("truncate.handling.mode"));
        given.insert("skipped.operations".to_owned(), skipped);
    }
    for (name, default) in defaults {
        given.entry(name.to_owned()).or_insert(default);
    }
    Ok(())
}

/// Debezium 1 names the whole topic, and later releases only its last part.
fn transaction_suffix(topic: &str, server: &str) -> Done<String> {
    let topic = topic.trim().replace("${database.server.name}", server);
    topic.strip_prefix(&format!("{server}.")).map(str::to_owned).ok_or_else(|| {
        Fault::stuck(
            "transaction.topic must begin with database.server.name and a dot. For another topic, remove it and use \
             the transform RegexRouter",
        )
    })
}

/// In Debezium 1, `truncate.handling.mode` alone decides on truncates.
fn skipped_operations(listed: &str, truncates: &str) -> String {
    let mut skipped: Vec<&str> = listed.split(',').map(str::trim).filter(|word| !["", "none"].contains(word)).collect();
    if !truncates.eq_ignore_ascii_case("include") {
        skipped.push("t");
    }
    if skipped.is_empty() { "none".to_owned() } else { skipped.join(",") }
}
