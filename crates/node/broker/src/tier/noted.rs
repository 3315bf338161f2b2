//! What the brokers have noted about the tier in the cluster's metadata.

use ottla_guard::Notes;
use ottla_host::CollectTree;
use ottla_metadata::settings::Layers;
use ottla_metadata::tier_notes::{RETENTION, TOKENS};
use ottla_metadata::{BrokerConfig, ConfigResource, Image, TopicConfig};
use ottla_tier::plan::TierRules;
use std::collections::BTreeMap;

type Lines = BTreeMap<String, String>;

/// The settings of a broker that decide when remote records are deleted.
const DEFAULTS: [&str; 5] =
    ["log.cleanup.policy", "log.retention.bytes", "log.retention.hours", "log.retention.minutes", "log.retention.ms"];

/// Returns the notes of the store's guard. Each broker has its own setting, so no write replaces that of another.
pub(crate) fn tokens(image: &Image) -> Notes {
    let of_brokers = image.configs_of_kind(ConfigResource::BROKER);
    Notes::parse(of_brokers.filter_map(|(_, configs)| configs.get(TOKENS).map(String::as_str)))
}

/// Returns the text in which a broker notes the default retention of its file.
pub(super) fn retention_of(config: &BrokerConfig) -> String {
    serde_json::to_string(&defaults_in(&config.given)).expect("all keys are strings")
}

fn defaults_in(all: &Lines) -> Lines {
    DEFAULTS.iter().filter_map(|name| Some(((*name).to_owned(), all.get(*name)?.clone()))).collect_tree()
}

/// Returns the rules that a topic has on the registered brokers, also on stopped ones. Equal settings count once.
fn rules_on_brokers(image: &Image, topic: &str) -> Vec<TierRules> {
    let mut seen = Vec::new();
    let mut rules = Vec::new();
    for broker in image.brokers().filter_map(|broker| image.configs(&ConfigResource::broker(broker.id))) {
        let Some(noted) = broker.get(RETENTION) else { continue };
        let settings = (noted, defaults_in(broker));
        if seen.contains(&settings) {
            continue;
        }
        seen.push(settings);
        rules.push(TierRules::of(&TopicConfig::effective(&Layers {
            topic: image.topic_configs(topic).map(|configs| &**configs),
            broker: Some(broker),
            cluster: image.configs(&ConfigResource::all_brokers()).map(|configs| &**configs),
            file: serde_json::from_str::<Lines>(noted).ok().as_ref(),
            provided: None,
        })));
    }
    rules
}

/// Returns the longest retention that a topic has on any broker. The store has the only copy, so a line that one file
/// lacks must not decide its deletion.
pub(super) fn agreed(image: &Image, topic: &str, own: TierRules) -> TierRules {
    rules_on_brokers(image, topic).into_iter().fold(own, TierRules::longest)
}
