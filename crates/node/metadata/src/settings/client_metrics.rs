//! Settings of subscriptions to the metrics of clients (KIP-714). They are stored and checked; clients are not asked yet.

use ottla_host::setting::{Kind, Setting, Value};
use ottla_wire::error::ErrorCode;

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
                if let Some(wrong) = patterns.iter().find(|pattern| !is_pattern(pattern)) {
                    return Err((ErrorCode::INVALID_CONFIG, format!("Illegal client matching pattern: {wrong}")));
                }
            }
            Value::Boolean(_) | Value::Number(_) | Value::Fraction(_) | Value::Text(_) | Value::List(_) => {}
        }
    }
    Ok(())
}

/// Whether it names a selector and a pattern whose brackets are closed.
fn is_pattern(text: &str) -> bool {
    let Some((selector, pattern)) = text.split_once('=') else { return false };
    let mut open = Vec::new();
    let mut letters = pattern.trim().chars();
    while let Some(letter) = letters.next() {
        match letter {
            '\\' if letters.next().is_none() => return false,
            '[' | '(' if open.last() != Some(&'[') => open.push(letter),
            ']' if open.last() == Some(&'[') => drop(open.pop()),
            ')' if open.last() != Some(&'[') && open.pop().is_none() => return false,
            _ => {}
        }
    }
    SELECTORS.contains(&selector.trim()) && open.is_empty() && !pattern.is_empty() && !pattern.contains('=')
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
