//! The defaults of a new cluster are those of Apache Kafka 4.4, apart from the differences that are named here.
//! `interop/defaults/Defaults.java` has printed `kafka-4.4.txt` from Kafka's own classes.

use ottla_host::setting::Setting;
use ottla_metadata::MetadataVersion;
use ottla_metadata::features::{FEATURES, METADATA_VERSION};
use ottla_metadata::settings::{broker, client_metrics, group, topic};
use std::collections::BTreeSet;

const KAFKA: &str = include_str!("kafka-4.4.txt");

/// Lines that only Kafka has (`-`) or only Ottla has (`+`), below their reasons.
const DIFFERENCES: &str = include_str!("differences.txt");

fn features() -> Vec<String> {
    let mut lines = Vec::new();
    for release in (MetadataVersion::MIN.0..=MetadataVersion::LATEST.0).map(MetadataVersion) {
        let name = release.name().unwrap_or_default();
        let on = FEATURES.iter().filter(|feature| feature.name != METADATA_VERSION && feature.initial(release) > 0);
        lines.extend(on.map(|feature| format!("feature {name} {}={}", feature.name, feature.initial(release))));
    }
    lines
}

/// Settings named `ottla.*` are additions, which Kafka does not have.
fn settings<'a>(kind: &str, rows: impl Iterator<Item = &'a Setting>) -> Vec<String> {
    let line = |row: &Setting| match row.default.text() {
        Some(value) => format!("{kind} {}={value}", row.name),
        None => format!("{kind} {}", row.name),
    };
    rows.filter(|row| !row.name.starts_with("ottla.")).map(line).collect()
}

#[test]
fn features_of_every_release_and_all_settings_begin_as_in_kafka() {
    let ours = [
        features(),
        settings("broker", broker::all()),
        settings("topic", topic::ROWS.iter().map(|row| &row.setting)),
        settings("group", group::ROWS.iter().map(|row| &row.setting)),
        settings("client-metrics", client_metrics::ROWS.iter()),
    ];
    let ours: BTreeSet<&str> = ours.iter().flatten().map(String::as_str).collect();
    let kafka: BTreeSet<&str> = KAFKA.lines().collect();
    let lacking = kafka.difference(&ours).map(|line| format!("- {line}"));
    let found: BTreeSet<String> = lacking.chain(ours.difference(&kafka).map(|line| format!("+ {line}"))).collect();
    let named = DIFFERENCES.lines().filter(|line| line.starts_with(['-', '+'])).map(str::to_owned).collect();
    let wrong: Vec<&String> = found.symmetric_difference(&named).collect();
    assert!(wrong.is_empty(), "these differences are not named, or no longer exist: {wrong:#?}");
}
