//! Settings of subscriptions to the metrics of clients (KIP-714).

use ottla_host::setting::{Kind, Setting, Value};
use ottla_java::pattern::Pattern;
use ottla_wire::error::ErrorCode;
use std::collections::BTreeMap;

use super::describe::{Configs, Described, Source, Synonym};

/// The rows.
pub const ROWS: [Setting; 3] = [
    Setting::new("interval.ms", Kind::Int, "300000").doc("Interval between reports of a client."),
    Setting::new("match", Kind::List, "")
        .doc("Clients that the subscription selects, as patterns such as client_id=a.*"),
    Setting::new("metrics", Kind::List, "").doc("Prefixes of the names of the subscribed metrics, or *."),
];

/// What a client may be chosen by.
const SELECTORS: [&str; 6] = [
    "client_instance_id",
    "client_id",
    "client_software_name",
    "client_software_version",
    "client_source_address",
    "client_source_port",
];

/// The default of `interval.ms`. As in Kafka, no client gets a longer one.
pub const INTERVAL_MS: i32 = 300_000;

/// The metrics that some clients are asked for.
pub struct Subscription {
    /// Prefixes of their names, or `*`.
    pub metrics: Vec<String>,
    /// `interval.ms`.
    pub interval_ms: i32,
    conditions: Vec<Condition>,
}

/// One item of `match`.
struct Condition {
    selector: &'static str,
    pattern: Pattern,
}

/// The setting of this name.
#[must_use]
pub fn find(name: &str) -> Option<&'static Setting> {
    static ALL: [Setting; 3] = ROWS;
    ALL.iter().find(|setting| setting.name == name)
}

/// Checks all settings of a subscription.
///
/// # Errors
/// Kafka's code and text for the first that is wrong.
pub fn check(name: &str, configs: &Configs) -> Result<(), (ErrorCode, String)> {
    let invalid = |text: String| Err((ErrorCode::INVALID_REQUEST, text));
    if name.is_empty() {
        return invalid("Subscription name can't be empty".to_owned());
    }
    if let Some(unknown) = configs.keys().find(|name| find(name).is_none()) {
        return invalid(format!("Unknown client metrics configuration: {unknown}"));
    }
    for (name, text) in configs {
        let setting = find(name).expect("unknown names were refused above");
        let value = setting.check(text).map_err(|fault| (ErrorCode::INVALID_CONFIG, fault.to_string()))?;
        match value {
            Value::Number(interval) if !(100..=3_600_000).contains(&interval) => {
                return invalid(format!(
                    "Invalid value {interval} for interval.ms, interval must be between 100 and 3600000 (1 hour)"
                ));
            }
            Value::List(patterns) if name == "match" => {
                if let Some(wrong) = patterns.iter().find(|pattern| Condition::parse(pattern).is_none()) {
                    return Err((ErrorCode::INVALID_CONFIG, format!("Illegal client matching pattern: {wrong}")));
                }
            }
            Value::Boolean(_) | Value::Number(_) | Value::Fraction(_) | Value::Text(_) | Value::List(_) => {}
        }
    }
    Ok(())
}

impl Condition {
    fn parse(text: &str) -> Option<Condition> {
        let (selector, pattern) =
            text.split_once('=').filter(|(_, pattern)| !pattern.is_empty() && !pattern.contains('='))?;
        let selector = SELECTORS.into_iter().find(|known| *known == selector.trim())?;
        Some(Condition { selector, pattern: Pattern::new(pattern.trim()).ok()? })
    }
}

impl Subscription {
    /// Reads stored settings. Returns None if they cannot be used.
    #[must_use]
    pub fn read(configs: &Configs) -> Option<Subscription> {
        let list = |name: &str| {
            configs
                .get(name)
                .into_iter()
                .flat_map(|text| text.split(','))
                .map(str::trim)
                .filter(|item| !item.is_empty())
        };
        Some(Subscription {
            metrics: list("metrics").map(str::to_owned).collect(),
            interval_ms: configs.get("interval.ms").map_or(Ok(INTERVAL_MS), |text| text.trim().parse()).ok()?,
            conditions: list("match").map(Condition::parse).collect::<Option<_>>()?,
        })
    }

    /// Returns whether it selects a client with these values of the selectors.
    #[must_use]
    pub fn selects(&self, client: &BTreeMap<&str, String>) -> bool {
        self.conditions.iter().all(|Condition { selector, pattern }| {
            client.get(selector).is_some_and(|text| pattern.matches(text) == Ok(true))
        })
    }
}

/// The settings of a subscription as DescribeConfigs shows them.
#[must_use]
pub fn describe(own: Option<&Configs>) -> Vec<Described> {
    let described = ROWS.iter().map(|setting| {
        let given = own.and_then(|own| own.get(setting.name)).cloned();
        let source = if given.is_some() { Source::ClientMetrics } else { Source::Default };
        let synonyms =
            given.iter().map(|value| Synonym { name: setting.name.into(), value: Some(value.clone()), source });
        Described {
            synonyms: synonyms.collect(),
            name: setting.name.into(),
            kind: Some(setting.kind),
            value: given.or_else(|| setting.default.text().map(str::to_owned)),
            source,
            read_only: false,
            sensitive: false,
            doc: setting.help(),
        }
    });
    described.collect()
}
