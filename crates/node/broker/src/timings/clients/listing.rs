//! The roster as metrics, and as JSON for the console.

use super::presence::{ClientName, Volume};
use super::roster::{Client, Roster, Tally};
use ottla_host::Monotonic;
use ottla_host::metric::{Metric, Scrape, Unit};
use serde_json::{Map, Value, json};

/// The key of DescribeConfigs for the list. Its text comes as several values of this name, which the reader joins.
pub(crate) const KEY: &str = "ottla.clients";
/// So many bytes fit into a string of the protocol.
const PIECE_BYTES: usize = 30_000;
/// A real principal has a colon, so no client can take the labels of the sum.
const OTHERS: [&str; 4] = ["(others)"; 4];

const fn of_client(name: &'static str, unit: Unit, doc: &'static str) -> Metric {
    Metric::counter(name, unit, doc).with_labels(&["principal", "client_id", "software", "version"])
}

const CONNECTIONS: Metric = Metric::gauge("ottla_client_connections", Unit::Count, "Connections of a client")
    .with_labels(&["principal", "client_id", "software", "version"]);
const RECORDS_WRITTEN: Metric =
    of_client("ottla_client_written_records_total", Unit::Records, "Records that a client has written");
const BYTES_WRITTEN: Metric =
    of_client("ottla_client_written_bytes_total", Unit::Bytes, "Bytes of batches that a client has written");
const BYTES_READ: Metric =
    of_client("ottla_client_read_bytes_total", Unit::Bytes, "Bytes of batches that a client has fetched");

pub(crate) fn collect(roster: &Roster, scrape: &mut Scrape<'_>) {
    let mut other_connections = 0;
    for (labels @ [_, id, ..], client) in labelled(roster) {
        match client.labelled.filter(|_| roster.series.has_series(id)) {
            Some(total) => put_client(&labels, client.connections, total, scrape),
            None => other_connections += client.connections,
        }
    }
    if other_connections > 0 || roster.unlabelled != Volume::default() {
        put_client(&OTHERS, other_connections, roster.unlabelled, scrape);
    }
}

fn put_client(labels: &[&str], connections: u64, total: Volume, scrape: &mut Scrape<'_>) {
    scrape.put(&CONNECTIONS, labels, connections as f64);
    for (metric, count) in [
        (&RECORDS_WRITTEN, total.records_written),
        (&BYTES_WRITTEN, total.bytes_written),
        (&BYTES_READ, total.bytes_read),
    ] {
        if count > 0 {
            scrape.put(metric, labels, count as f64);
        }
    }
}

/// Returns the pieces of a JSON array, which has each client with its rates per second.
pub(crate) fn describe(roster: &Roster, now: Monotonic, sees_topic: impl Fn(&str) -> bool) -> Vec<String> {
    let clients = labelled(roster).map(|([principal, id, software, version], client)| {
        let seconds = roster.span(client, now).as_secs_f64();
        let topics: Map<_, _> = client
            .topics
            .iter()
            .filter(|(topic, _)| sees_topic(topic))
            .map(|(topic, tally)| (topic.to_string(), rates(tally, seconds)))
            .collect();
        let described = json!({
            "name": { "principal": principal, "id": id, "software": software, "version": version },
            "connections": client.connections,
            "address": client.address.to_canonical().to_string(),
            "rates": rates(&client.traffic, seconds),
            "topics": topics,
        });
        described.to_string()
    });
    pieces(&format!("[{}]", clients.collect::<Vec<_>>().join(",")))
}

/// Cuts a text into strings that the protocol can carry.
pub(crate) fn pieces(text: &str) -> Vec<String> {
    let mut rest = text;
    let mut pieces = Vec::new();
    while !rest.is_empty() {
        let (piece, after) = rest.split_at(rest.floor_char_boundary(PIECE_BYTES));
        pieces.push(piece.to_owned());
        rest = after;
    }
    pieces
}

/// A rate is null if the client has not moved records in that direction, and zero if it only pauses.
fn rates(tally: &Tally, seconds: f64) -> Value {
    let rate = |count: fn(Volume) -> u64| (count(tally.total) > 0).then(|| count(tally.recent) as f64 / seconds);
    json!({
        "records_written": rate(|volume| volume.records_written),
        "bytes_written": rate(|volume| volume.bytes_written),
        "bytes_read": rate(|volume| volume.bytes_read),
    })
}

fn labelled(roster: &Roster) -> impl Iterator<Item = ([&str; 4], &Client)> {
    let named = roster.named.iter().map(|(name, client)| {
        let ClientName { principal, id, software } = &**name;
        ([principal.as_str(), id, &software.name, &software.version], client)
    });
    named.chain(roster.others.iter().map(|others| (OTHERS, others)))
}
