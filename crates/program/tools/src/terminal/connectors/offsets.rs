//! The offsets of a connector: shown, changed or reset (KIP-875).

use super::{path, read_input};
use crate::failure::{Failure, While};
use crate::output::{self, json};
use crate::survey::printable;
use crate::terminal::rest::{RestServer, cell};
use ottla_health::jobs::{offset_change, offset_in_words};
use ottla_net::http::{Method, StatusCode};
use serde_json::{Value, json};
use std::path::PathBuf;

#[derive(clap::Args, Debug)]
pub(super) struct OffsetsChange {
    /// The name of the connector.
    name: String,
    /// JSON as `offsets --json` prints it; - for standard input. The offset null deletes that of its partition.
    #[arg(required_unless_present = "to", conflicts_with = "to")]
    file: Option<PathBuf>,
    /// The next offset that a sink reads in a partition; may be repeated.
    #[arg(long, value_name = "TOPIC:PARTITION=OFFSET", value_parser = sink_offset)]
    to: Vec<Value>,
}

pub(super) fn show(server: &RestServer<'_>, name: &str) -> Result<(), Failure> {
    let found = server.call(Method::GET, &target(name)?, None)?;
    let offsets = found["offsets"].as_array().ok_or_else(|| server.unexpected())?;
    let row = |(partition, offset): (String, String)| [printable(&partition), printable(&offset)];
    output::table(&["PARTITION", "OFFSET"], &Vec::from_iter(offsets.iter().map(offset_in_words).map(row)));
    json::whole(|| json!({ "offsets": offsets }));
    Ok(())
}

pub(super) fn alter(server: &RestServer<'_>, change: &OffsetsChange) -> Result<(), Failure> {
    let body = match &change.file {
        Some(file) => {
            let (text, source) = read_input(file)?;
            offset_change(&text).during(|| format!("use {source}"))?
        }
        None => json!({ "offsets": change.to }),
    };
    send(server, Method::PATCH, &change.name, Some(&body))
}

pub(super) fn reset(server: &RestServer<'_>, name: &str) -> Result<(), Failure> {
    send(server, Method::DELETE, name, None)
}

/// The worker's message says whether the connector keeps further offsets in another system.
fn send(server: &RestServer<'_>, method: Method, name: &str, body: Option<&Value>) -> Result<(), Failure> {
    let reply = server.send(method, &target(name)?, body)?;
    if reply.status == StatusCode::BAD_REQUEST && is_active(server, name) {
        return Err(Failure::new(format!("the connector {name} is not stopped; run ottla connectors stop first")));
    }
    output::line(cell(&server.accepted(reply)?["message"]));
    Ok(())
}

/// Returns whether the worker reports another state than STOPPED.
fn is_active(server: &RestServer<'_>, name: &str) -> bool {
    let status = path(name).and_then(|path| server.call(Method::GET, &format!("{path}/status"), None));
    status.is_ok_and(|status| status["connector"]["state"].as_str().is_some_and(|state| state != "STOPPED"))
}

fn target(name: &str) -> Result<String, Failure> {
    Ok(format!("{}/offsets", path(name)?))
}

fn sink_offset(text: &str) -> Result<Value, &'static str> {
    let read = || {
        let (topic, rest) = text.split_once(':')?;
        let (partition, offset) = rest.split_once('=')?;
        Some(json!({
            "partition": { "kafka_topic": topic, "kafka_partition": partition.parse::<u32>().ok()? },
            "offset": { "kafka_offset": offset.parse::<u64>().ok()? },
        }))
    };
    read().ok_or("write the topic, the partition and the offset, as in orders:0=1200")
}
