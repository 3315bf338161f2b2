//! What each well-known plugin does. Connect's REST interface has no description of a plugin.

use crate::services::connect::Plugin;

/// The end of a class name, and what such a plugin does. The first row that matches counts.
const PURPOSES: [(&str, &str); 16] = [
    ("debezium.connector.jdbc.JdbcSinkConnector", "keeps tables of a database equal to Debezium's change events"),
    ("JdbcSinkConnector", "inserts or upserts records into tables of a database"),
    ("JdbcSourceConnector", "polls tables or a query of a database for new rows"),
    ("PostgresConnector", "captures the changes of PostgreSQL's tables"),
    ("MySqlConnector", "captures the changes of MySQL's tables"),
    ("MariaDbConnector", "captures the changes of MariaDB's tables"),
    ("MongoSinkConnector", "writes records as documents to MongoDB"),
    ("MongoSourceConnector", "captures the changes of MongoDB's collections"),
    ("OpenSearchSinkConnector", "indexes records in OpenSearch"),
    ("ElasticsearchSinkConnector", "indexes records in Elasticsearch"),
    ("aiven.kafka.connect.http.HttpSinkConnector", "sends records to an HTTP service, with Aiven's settings"),
    ("confluent.connect.http.HttpSinkConnector", "sends records to an HTTP service, with Confluent's settings"),
    ("S3SinkConnector", "writes records as files to an S3 bucket"),
    ("MqttSourceConnector", "subscribes to the topics of an MQTT broker"),
    ("FileStreamSinkConnector", "appends records to a file of the worker"),
    ("FileStreamSourceConnector", "reads the lines of a file of the worker"),
];

pub(super) fn purpose(plugin: &Plugin) -> &'static str {
    match PURPOSES.iter().find(|(end, _)| plugin.class.ends_with(end)) {
        Some((_, purpose)) => purpose,
        None if plugin.kind == "sink" => "writes from topics to another system",
        None => "reads from another system into topics",
    }
}
