//! What a session asks the cluster about a topic with the change events of a database.

use super::dispatch::SqlSession;
use super::topics::ClusterTopics;
use crate::bare::{FetchedRecord, ResultSink, as_fetched};
use crate::captured::{captured_table, shows_columns};
use crate::catalog::{CapturedTable, Relation};
use crate::error::Checked;
use crate::topology::Surroundings;
use ottla_net::http::Method;
use ottla_search::Cursor;
use ottla_streams::RawRecord;
use serde_json::Value as Json;
use std::collections::BTreeSet;
use std::ops::ControlFlow;

/// The offsets at the end of each partition in which the newest event is looked for, at first and at last.
const TAIL_OFFSETS: [i64; 2] = [8, 2000];

impl ClusterTopics {
    /// Returns what the newest event among some offsets shows about its table.
    pub(super) fn captured_table(&self, relation: &Relation, Cursor(all): &Cursor) -> Checked<Option<CapturedTable>> {
        let surroundings = Surroundings { schemas: self.schemas.clone(), masks: self.masks.clone(), is_lenient: false };
        for count in TAIL_OFFSETS {
            let tails = all.iter().map(|(partition, it)| (*partition, it.start.max(it.end - count)..it.end));
            let mut newest = None;
            self.scan(&relation.topic, &Cursor(tails.collect()), &mut |record| {
                newest = as_fetched(record, |record| {
                    shows_columns(relation, record).then(|| RawRecord {
                        topic: record.topic.into(),
                        partition: record.partition,
                        offset: record.offset,
                        timestamp: record.timestamp,
                        key: record.key.map(bytes::Bytes::copy_from_slice),
                        value: record.value.map(bytes::Bytes::copy_from_slice),
                        headers: record.headers.clone(),
                    })
                })
                .or(newest.take());
                ControlFlow::Continue(())
            })?;
            if let Some(RawRecord { topic, partition, offset, timestamp, key, value, headers }) = newest {
                let (key, value) = (&key.as_deref(), &value.as_deref());
                let record =
                    FetchedRecord { topic: &topic, partition, offset, timestamp, key, value, headers: &headers };
                return Ok(captured_table(relation, record, &surroundings)?);
            }
        }
        Ok(None)
    }
}

impl SqlSession {
    /// Warns of the captured tables of a view whose `TRUNCATE` does not reach their topics.
    pub(super) fn warn_of_truncates(&self, topics: &BTreeSet<String>, out: &mut dyn ResultSink) {
        let listed = std::cell::LazyCell::new(|| self.connect.send(Method::GET, "/connectors?expand=info", None));
        for topic in topics {
            let connectors = listed.iter().filter_map(|(_, all)| all.as_object()).flatten();
            let mut sources =
                connectors.map(|(name, it)| (name, &it["info"]["config"])).filter(|(_, it)| writes(it, topic));
            let consequence = format!("the view keeps the rows of {topic} after a TRUNCATE");
            match sources.clone().find(|(_, config)| skips_truncates(config)) {
                Some((name, _)) => out.warn(&format!(
                    "The connector {name} skips truncates, so {consequence}. To follow them, give it skipped.operations=none."
                )),
                None if sources.next().is_some() => {}
                None => out.warn(&format!("Unless its source has skipped.operations=none, {consequence}.")),
            }
        }
    }
}

fn writes(config: &Json, topic: &str) -> bool {
    let prefix = config["topic.prefix"].as_str().or(config["database.server.name"].as_str());
    prefix.and_then(|prefix| topic.strip_prefix(prefix)).is_some_and(|table| table.starts_with('.'))
}

/// In Debezium 1, `truncate.handling.mode` alone decides on truncates.
fn skips_truncates(config: &Json) -> bool {
    let is_included =
        config["truncate.handling.mode"].as_str().is_some_and(|mode| mode.eq_ignore_ascii_case("include"));
    let is_listed = config["skipped.operations"].as_str().unwrap_or("t").split(',').any(|letter| letter.trim() == "t");
    if config["topic.prefix"].is_null() { !is_included } else { is_listed }
}
