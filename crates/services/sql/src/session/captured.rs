//! What a session asks the cluster about a topic with the change events of a database.

use super::dispatch::SqlSession;
use super::topics::ClusterTopics;
use crate::bare::{FetchedRecord, ResultSink, as_fetched};
use crate::captured::{captured_table, shows_columns};
use crate::catalog::{CapturedTable, Relation};
use crate::error::Checked;
use crate::topology::Surroundings;
use ottla_connector::changes::PLACEHOLDER;
use ottla_net::http::Method;
use ottla_search::Cursor;
use ottla_streams::RawRecord;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

/// The offsets at the end of each partition in which the newest event is looked for, at first and at last.
const TAIL_OFFSETS: [i64; 2] = [8, 2000];

/// With one of these, a converter writes a null instead of its field's default.
const NULL_SETTINGS: [(&str, &str); 2] =
    [("value.converter.replace.null.with.default", "false"), ("value.converter.ignore.default.for.nullables", "true")];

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
    /// Warns of what the topics of a view's captured tables do not show. Each comes with its used columns that have a default.
    pub(super) fn warn_of_capture(&self, topics: &BTreeMap<String, BTreeSet<String>>, out: &mut dyn ResultSink) {
        let listed = std::cell::LazyCell::new(|| self.connect.send(Method::GET, "/connectors?expand=info", None));
        for (topic, defaulted) in topics {
            let connectors = listed.iter().filter_map(|(_, all)| all.as_object()).flatten();
            let configs = connectors.map(|(name, it)| (name.as_str(), &it["info"]["config"]));
            let sources = Vec::from_iter(configs.filter(|(_, config)| writes(config, topic)));
            let warnings = [
                truncate_warning(topic, &sources),
                default_warning(topic, defaulted, &sources),
                placeholder_warning(&sources),
            ];
            warnings.iter().flatten().for_each(|warning| out.warn(warning));
        }
    }
}

/// `sources` has the names and configs of the connectors that may write the topic.
fn truncate_warning(topic: &str, sources: &[(&str, &Json)]) -> Option<String> {
    let consequence = format!("the view keeps the rows of {topic} after a TRUNCATE");
    match sources.iter().find(|(_, config)| skips_truncates(config)) {
        Some((name, _)) => Some(format!(
            "The connector {name} skips truncates, so {consequence}. To follow them, give it skipped.operations=none."
        )),
        None => sources.is_empty().then(|| format!("Unless its source has skipped.operations=none, {consequence}.")),
    }
}

/// The worker may have these settings too, which its REST interface does not show.
fn default_warning(topic: &str, columns: &BTreeSet<String>, sources: &[(&str, &Json)]) -> Option<String> {
    let keeps_nulls = |(_, config): &(&str, &Json)| {
        NULL_SETTINGS.iter().any(|(name, value)| config[name].as_str().is_some_and(|it| it.eq_ignore_ascii_case(value)))
    };
    let is_safe = columns.is_empty() || !sources.is_empty() && sources.iter().all(keeps_nulls);
    let [json, registry] = NULL_SETTINGS.map(|(name, value)| format!("{name}={value}"));
    let columns = Vec::from_iter(columns.iter().cloned()).join(", ");
    (!is_safe).then(|| {
        format!("A NULL in ({columns}) reaches {topic} as the column's default, unless its source has {json} for JSON, or {registry} for a registry.")
    })
}

fn placeholder_warning(sources: &[(&str, &Json)]) -> Option<String> {
    let is_other = |value: &Json| value.as_str().is_some_and(|text| text.as_bytes() != PLACEHOLDER);
    let (name, _) = sources.iter().find(|(_, config)| is_other(&config["unavailable.value.placeholder"]))?;
    Some(format!(
        "The view takes the unavailable.value.placeholder of the connector {name} for a value. Remove that setting, or set REPLICA IDENTITY FULL."
    ))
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
