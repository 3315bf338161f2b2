//! The name of a topic's index or data stream, and its creation.

use super::cluster::Cluster;
use super::mapping::mapping;
use super::options::{Names, Options, Stream};
use crate::client::Reply;
use crate::delivery::Setback;
use bytes::Bytes;
use hyper::{Method, StatusCode};
use ottla_connector::Schema;
use ottla_connector::data::BadRecord;
use ottla_net::http::escape;
use serde_json::{Value as Json, json};

const NAME_BYTES_MAX: usize = 255;
const NAMESPACE_BYTES_MAX: usize = 100;
/// The servers refuse these, or read them as a pattern, a list, a date or another cluster.
const FORBIDDEN: &str = "\\/*?\"<>| ,#:";
/// That of Aiven's templates, which exceeds that of the servers' own.
const TEMPLATE_PRIORITY: u32 = 200;

/// Returns the name for a topic. Transforms can take the topic from a record, so it may be any text.
pub(super) fn name(names: &Names, topic: &str) -> Result<String, BadRecord> {
    let cut = |text: &str, bytes_max| text[..text.floor_char_boundary(bytes_max)].to_owned();
    let lower = topic.to_lowercase();
    let name = match names {
        Names::Topic { prefix } => {
            let name = cut(&lower, NAME_BYTES_MAX).replace(':', "_");
            match name.strip_prefix(['-', '_', '+']).unwrap_or(&name) {
                dots @ ("." | "..") => format!("{prefix}{}", dots.replace('.', "dot")),
                name => format!("{prefix}{name}"),
            }
        }
        Names::Namespace { prefix, namespace } => {
            format!("{prefix}{}", cut(&namespace.replace("${topic}", &lower), NAMESPACE_BYTES_MAX))
        }
        Names::Existing { setting, by_topic } => {
            let missing = || BadRecord(format!("{setting} lacks the topic {:?}", cut(topic, NAME_BYTES_MAX)));
            by_topic.get(topic).ok_or_else(missing)?.clone()
        }
    };
    let is_forbidden = |letter: char| letter.is_control() || letter.is_uppercase() || FORBIDDEN.contains(letter);
    let has_size = (1..=NAME_BYTES_MAX).contains(&name.len());
    if !has_size || name.starts_with(['-', '_', '+']) || name.contains(is_forbidden) || matches!(&*name, "." | "..") {
        return Err(BadRecord(format!("{name:?} is no valid name of an index")));
    }
    Ok(name)
}

/// Creates what is missing. A step that the user may not take is left to the server, which may take it for a document.
pub(super) async fn prepare(
    cluster: &mut Cluster,
    options: &Options,
    name: &str,
    schema: Option<&Schema>,
) -> Result<(), Setback> {
    let path = format!("/{}", escape(name));
    if !exists(cluster, &path).await? {
        create(cluster, options, name).await?;
    }
    let Some(schema) = schema else { return Ok(()) };
    let path = format!("{path}/_mapping");
    let reply = cluster.call(Method::GET, &path, Bytes::new()).await?;
    if reply.is_passing() {
        return Err(cluster.setback(&reply));
    }
    if reply.status.is_success() && has_mapping(&reply) {
        return Ok(());
    }
    let remedy = "Give the index a mapping, or set schema.ignore=true";
    let refused = |cluster: &Cluster, reply| Setback::of_reply(cluster.server(), reply, &options.secrets, remedy);
    if !reply.status.is_success() {
        return Err(refused(cluster, &reply));
    }
    let body = mapping(schema, options.has_compact_maps).to_string();
    let reply = cluster.call(Method::PUT, &path, body.into()).await?;
    if reply.status.is_success() { Ok(()) } else { Err(refused(cluster, &reply)) }
}

/// Returns false if an index has been deleted.
pub(super) async fn remains(cluster: &mut Cluster, name: &str) -> Result<bool, Setback> {
    exists(cluster, &format!("/{}", escape(name))).await
}

/// Returns true also if the user may not look.
async fn exists(cluster: &mut Cluster, path: &str) -> Result<bool, Setback> {
    let reply = cluster.call(Method::HEAD, path, Bytes::new()).await?;
    match reply.status.as_u16() {
        200..300 | 403 => Ok(true),
        404 => Ok(false),
        _ => Err(cluster.setback(&reply)),
    }
}

async fn create(cluster: &mut Cluster, options: &Options, name: &str) -> Result<(), Setback> {
    if let Names::Existing { setting, .. } = &options.names {
        return Err(Setback::later(format!("{name} does not exist. Create it, or correct {setting}")));
    }
    if let Some(Stream::Open { time_field, template }) = &options.stream {
        let template = template.clone().unwrap_or_else(|| format!("{name}-connector-data-stream-template"));
        let path = format!("/_index_template/{}", escape(&template));
        if !exists(cluster, &path).await? {
            let stream = json!({"timestamp_field": {"name": time_field}});
            let body = json!({"index_patterns": [name], "priority": TEMPLATE_PRIORITY, "data_stream": stream});
            put(cluster, options, &path, body.to_string().into()).await?;
        }
    }
    let folder = if options.stream.is_some() { "/_data_stream" } else { "" };
    put(cluster, options, &format!("{folder}/{}", escape(name)), Bytes::new()).await
}

/// Creates something, unless another writer has just done that.
async fn put(cluster: &mut Cluster, options: &Options, path: &str, body: Bytes) -> Result<(), Setback> {
    let reply = cluster.call(Method::PUT, path, body).await?;
    let error: Json = serde_json::from_slice(&reply.body).unwrap_or_default();
    // Without its data stream, a document would create a plain index of that name.
    let is_left = reply.status == StatusCode::FORBIDDEN && options.stream.is_none();
    if reply.status.is_success() || is_left || error["error"]["type"] == "resource_already_exists_exception" {
        return Ok(());
    }
    Err(Setback::of_reply(cluster.server(), &reply, &options.secrets, &format!("Remove the cause, or create {path}")))
}

/// Returns whether any index behind a name has a mapping. A response that cannot be read changes no mapping.
fn has_mapping(reply: &Reply) -> bool {
    let Ok(Json::Object(indexes)) = serde_json::from_slice(&reply.body) else { return true };
    indexes.values().any(|index| index["mappings"].as_object().is_some_and(|mappings| !mappings.is_empty()))
}
