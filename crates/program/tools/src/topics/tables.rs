//! `ottla tables`: the Iceberg tables of topics, and what is wrong with them.

use crate::connection::Bootstrap;
use crate::failure::Failure;
use crate::output::json;
use crate::{output, when};
use ottla_balance::tables::{self, ENABLE, GROUP_PREFIX, TableState};
use ottla_balance::words::{bytes, seconds};
use ottla_client::admin::{Configs, Topics};
use ottla_client::{Admin, Groups, Wait, pipelined};
use ottla_host::CollectTree;
use serde_json::{Value, json};
use std::collections::BTreeMap;

const COLUMNS: [&str; 11] =
    ["TOPIC", "TABLE", "STATE", "MODE", "ROWS", "LAG", "DELAY", "FILES", "SIZE", "BAD", "LAST-COMMIT"];

/// Print the Iceberg tables of topics: their delay, their files, and why one has stopped.
///
/// It ends with status 1 if a table is stopped, waits, or has an unknown state.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// Print only the table of this topic, with its location, its format and its nodes.
    #[arg(long)]
    topic: Option<String>,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let admin = arguments.bootstrap.admin()?;
    let now_ms = when::now_ms();
    let read = async |(topic, is_enabled): (String, bool)| {
        let state =
            Box::pin(tables::read(&admin, &topic, is_enabled, now_ms)).await.unwrap_or_else(|error| TableState {
                state: "unknown",
                problem: Some(format!("the group {GROUP_PREFIX}{topic} cannot be read: {error}")),
                ..TableState::default()
            });
        (topic, state)
    };
    let states: BTreeMap<String, TableState> =
        pipelined(topics(&admin, arguments.topic.as_deref())?.into_iter().map(read)).wait().into_iter().collect_tree();
    if states.is_empty() {
        let topic = arguments.topic.as_deref();
        output::line(
            topic.map_or("No topic has a table.".to_owned(), |topic| format!("The topic {topic} has no table.")),
        );
        output::line(format_args!(
            "ottla configs --alter --topic {} --add-config {ENABLE}=true gives it one. Beside Apache Kafka, run ottla lake FILE.",
            topic.unwrap_or("TOPIC")
        ));
        return Ok(());
    }
    output::table(&COLUMNS, &states.iter().map(|(topic, state)| row(topic, state, now_ms)).collect::<Vec<_>>());
    for (topic, state) in &states {
        json::item(|| as_json(topic, state));
        if arguments.topic.is_some() {
            let nodes = Some(state.nodes.join(", ")).filter(|nodes| !nodes.is_empty());
            output::line(format_args!(
                "Location: {}\nFormat:   {}\nWriters:  {}",
                known(state.location.as_ref()),
                known(state.format.as_ref()),
                known(nodes)
            ));
        }
        state
            .problem
            .iter()
            .chain(&state.differences)
            .for_each(|problem| output::line(format_args!("{topic}: {problem}")));
        if let Some(lost) = state.lost_offsets.filter(|lost| *lost > 0) {
            output::line(format_args!(
                "{topic}: the table lacks {} that the topic had deleted before",
                output::counted(lost, "offset")
            ));
        }
    }
    let is_well = states.values().all(|state| ["running", "starting", "off"].contains(&state.state));
    if is_well { Ok(()) } else { Err(Failure::silent()) }
}

/// Returns the topics that have a table or have had one, each with its `ottla.lake.enable`.
fn topics(admin: &Admin, only: Option<&str>) -> Result<BTreeMap<String, bool>, Failure> {
    let mut names: Vec<String> =
        admin.list(Topics::all()).wait().map_err(Failure::of)?.into_iter().map(|topic| topic.name).collect();
    names.retain(|name| only.is_none_or(|only| only == name));
    if let Some(topic) = only.filter(|_| names.is_empty()) {
        return Err(Failure::new(format!("the topic {topic} does not exist, or this user may not describe it")));
    }
    let groups = admin.list(Groups::all()).wait().map_err(Failure::of)?;
    let settings = admin.describe(names.iter().map(Configs::topic).collect::<Vec<_>>()).wait().map_err(Failure::of)?;
    let mut found = BTreeMap::new();
    for (name, settings) in names.into_iter().zip(settings) {
        let has_group = groups.iter().any(|group| group.name.strip_prefix(GROUP_PREFIX) == Some(&name));
        let Ok(settings) = settings else {
            output::note(format_args!(
                "The settings of {name} cannot be read, so it is listed only if its table has reported."
            ));
            found.extend(has_group.then_some((name, true)));
            continue;
        };
        let setting =
            settings.iter().find(|setting| setting.name == ENABLE && setting.value.as_deref() == Some("true"));
        // The default of the brokers leaves out the topics whose names begin with an underscore.
        let is_enabled = setting.is_some_and(|setting| {
            setting.source == ottla_client::admin::SettingSource::Topic || !name.starts_with('_')
        });
        found.extend((is_enabled || has_group).then_some((name, is_enabled)));
    }
    Ok(found)
}

fn known(value: Option<impl ToString>) -> String {
    value.map_or("-".to_owned(), |value| value.to_string())
}

fn row(topic: &str, state: &TableState, now_ms: i64) -> Vec<String> {
    let span = |ms: i64| if ms == 0 { "0 s".to_owned() } else { seconds(ms.unsigned_abs() / 1000) };
    vec![
        topic.to_owned(),
        known(state.table.as_ref()),
        state.state.to_owned(),
        known(state.mode.as_ref()),
        known(state.rows),
        known(state.lag),
        known(state.delay_ms.map(span)),
        known(state.files),
        known(state.bytes.map(|count| bytes(count.unsigned_abs()))),
        known(state.bad_records),
        known(state.committed_ms.map(|time| format!("{} ago", span((now_ms - time).max(1))))),
    ]
}

fn as_json(topic: &str, state: &TableState) -> Value {
    json!({
        "topic": topic,
        "table": state.table,
        "state": state.state,
        "mode": state.mode,
        "rows": state.rows,
        "lag": state.lag,
        "delay_ms": state.delay_ms,
        "files": state.files,
        "bytes": state.bytes,
        "bad_records": state.bad_records,
        "committed_ms": state.committed_ms,
        "location": state.location,
        "format": state.format,
        "nodes": state.nodes,
        "problem": state.problem,
        "differences": state.differences,
        "lost_offsets": state.lost_offsets,
    })
}
