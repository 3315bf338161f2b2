//! Kafka's settings of a scenario.

use crate::judge::scenario::Scenario;
use ottla_streams::{Optimize, TestSettings};
use std::time::Duration;

/// Returns how the topology is built and the driver runs, or the setting that does not exist here.
pub(crate) fn read(scenario: &Scenario) -> Result<(Optimize, TestSettings), String> {
    let (mut optimize, mut settings) = (Optimize::default(), TestSettings::default());
    for (key, value) in &scenario.settings {
        match (key.as_str(), value.as_str()) {
            ("topology.optimization", names) => optimize = optimization(names),
            ("statestore.cache.max.bytes", "0") => settings = settings.without_cache(),
            ("__emit.interval.ms.kstreams.windowed.aggregation__", interval) => {
                let interval = interval.parse().expect("an interval is in milliseconds");
                settings = settings.emit_interval(Duration::from_millis(interval));
            }
            _ => return Err(format!("set {key}")),
        }
    }
    Ok((optimize, settings))
}

fn optimization(names: &str) -> Optimize {
    let has = |name| names == "all" || names.split(',').any(|known| known == name);
    Optimize {
        reuse_source_topics: has("reuse.ktable.source.topics"),
        merge_repartition_topics: has("merge.repartition.topics"),
        single_store_self_join: has("single.store.self.join"),
    }
}
