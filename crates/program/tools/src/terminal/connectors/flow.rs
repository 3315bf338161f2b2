//! How the records of one connector move, for `ottla connectors status`.

use crate::connection::{Properties, admin_with, limit_waits, named_brokers};
use crate::output;
use crate::terminal::rest::{RestServer, cell};
use ottla_client::Wait;
use ottla_client::admin::Lag;
use ottla_health::jobs::{ConnectorFigures, cause_in_trace, dead_letter_topic, sink_group};
use ottla_net::http::Method;
use serde_json::{Value, json};

const BROKERS_TIMEOUT_MS: &str = "3000";
/// The members of the JSON, with their titles.
const TITLES: [(&str, &str); 8] = [
    ("records_per_second", "Records a second"),
    ("read", "Read"),
    ("skipped", "Skipped"),
    ("last_error", "Last error"),
    ("lag", "Lag"),
    ("group", "Group"),
    ("topics", "Topics"),
    ("dead_letter_topic", "Dead letters"),
];

/// Returns the figures of the connector at `path`. Those that its workers or the `brokers` do not report are null.
pub(super) fn read(server: &RestServer<'_>, path: &str, status: &Value, brokers: Option<&Properties>) -> Value {
    let get = |end: &str| server.call(Method::GET, &format!("{path}/{end}"), None).ok();
    let name = status["name"].as_str().unwrap_or_default();
    // The worker of an unassigned task may be gone, and the request would wait for it.
    let of_task = |task: &Value| {
        Some(format!("{path}/tasks/{}/flow", task["id"].as_u64().filter(|_| task["state"] != "UNASSIGNED")?))
    };
    let targets: Option<Vec<String>> = status["tasks"].as_array().and_then(|tasks| tasks.iter().map(of_task).collect());
    let tasks: Option<Vec<Value>> =
        targets.and_then(|targets| server.get_each(&targets).into_iter().map(Result::ok).collect());
    let figures = tasks.as_deref().and_then(ConnectorFigures::of_tasks);
    let config: Option<Properties> = get("config").and_then(|config| serde_json::from_value(config).ok());
    let reported = status["connector"]["consumer_group"].as_str();
    let group = config.as_ref().filter(|_| status["type"] == "sink").map(|config| sink_group(name, reported, config));
    let parts = status["tasks"].as_array().into_iter().flatten().chain([&status["connector"]]);
    let failure = parts.filter(|part| part["state"] == "FAILED").find_map(|part| part["trace"].as_str());
    json!({
        "records_per_second": figures.as_ref().and_then(|it| Some((it.records_per_second? * 100.0).round() / 100.0)),
        "read": figures.as_ref().map(|it| it.read),
        "skipped": figures.as_ref().map(|it| it.skipped),
        "last_error": failure.map(|trace| cause_in_trace(trace).to_owned()).or(figures.and_then(|it| it.last_error)),
        "lag": group.as_deref().zip(brokers).and_then(|(group, brokers)| lag(group, brokers.clone())),
        "group": group,
        "topics": get("topics").map(|topics| topics[name]["topics"].clone()),
        "dead_letter_topic": config.as_ref().and_then(dead_letter_topic),
    })
}

fn lag(group: &str, mut settings: Properties) -> Option<i64> {
    limit_waits(&mut settings, BROKERS_TIMEOUT_MS);
    let unknown = |why: &dyn std::fmt::Display| output::note(format_args!("The lag is unknown: {why}"));
    let admin = admin_with(named_brokers(&settings)?, &settings).inspect_err(|why| unknown(why)).ok()?;
    let partitions = admin.describe(Lag::of(group)).wait().inspect_err(|why| unknown(why)).ok()?;
    partitions.iter().map(|partition| partition.records).reduce(i64::saturating_add)
}

pub(super) fn print(flow: &Value) {
    output::line("");
    for (name, title) in TITLES {
        let list = flow[name].as_array().map(|all| Vec::from_iter(all.iter().map(cell)).join(", "));
        output::line(format_args!("{title:18}{}", list.unwrap_or_else(|| cell(&flow[name]))));
    }
}
