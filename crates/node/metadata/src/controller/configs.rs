//! Settings are changed one by one (KIP-339).

use ottla_host::CollectTree;
use std::collections::BTreeSet;

use ottla_host::setting::{Kind, Setting};
use ottla_messages::records::metadata::{ClearElrRecord, ConfigRecord, MetadataRecord, PartitionChangeRecord};
use ottla_wire::error::ErrorCode;
use ottla_wire::ids::BrokerId;

use super::names::check_topic_name;
use super::partitions::pin::LeaderPin;
use super::policy::{Policy, protection};
use super::{Answer, Controller, Decision, Refusal, Repeated, Repeats, epochs, mirrors};
use crate::features::{ELR_VERSION, METADATA_VERSION};
use crate::image::{ConfigResource, Image, NO_LEADER};
use crate::mirror::MirrorTopic;
use crate::settings::config::cordon::CORDONED_LOG_DIRS;
use crate::settings::describe::{Configs, Layers};
use crate::settings::topic::LEADER_RACKS;
use crate::settings::{broker, client_metrics, dynamic, group_config, topic_config};
use crate::tier_notes;

/// Longest value that a setting may have, which Kafka's records can carry.
const VALUE_BYTES_MAX: usize = i16::MAX as usize;
/// The setting that says which eligible leaders are left (KIP-966).
const MIN_INSYNC: &str = "min.insync.replicas";

/// What to do with one setting.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ConfigOperation {
    /// Give it this value.
    Set,
    /// Take its value away.
    Delete,
    /// Add to its list.
    Append,
    /// Take out of its list.
    Subtract,
}

impl ConfigOperation {
    /// The operation with this number in a request.
    #[must_use]
    pub fn of_number(number: i8) -> Option<ConfigOperation> {
        match number {
            0 => Some(ConfigOperation::Set),
            1 => Some(ConfigOperation::Delete),
            2 => Some(ConfigOperation::Append),
            3 => Some(ConfigOperation::Subtract),
            _ => None,
        }
    }
}

/// Changes of one resource.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConfigChange {
    /// What the settings belong to.
    pub resource: ConfigResource,
    /// Settings that are not named lose their values.
    pub replaces: bool,
    /// Setting, operation and its value.
    pub operations: Vec<(String, ConfigOperation, Option<String>)>,
}

impl ConfigChange {
    /// Returns the settings that the resource has afterwards.
    ///
    /// # Errors
    /// An operation that is repeated, lacks its value, or does not fit the setting.
    pub fn applied_to(&self, before: &Configs) -> Result<Configs, Refusal> {
        check_operations(&self.operations)?;
        let mut after = before.clone();
        // A client that replaces all settings cannot read those of mirrors back, and must not end a mirror by mistake.
        let is_hidden = |name: &str| name.starts_with(crate::mirror::PREFIX) || name.starts_with(tier_notes::PREFIX);
        after.retain(|name, _| !self.replaces || is_hidden(name));
        for (name, operation, value) in &self.operations {
            apply(&self.resource, &mut after, (name, *operation, value.as_deref().unwrap_or_default()))?;
        }
        Ok(after)
    }
}

/// Decides about every resource; one that is refused keeps none of the others back.
pub(super) fn alter(controller: &Controller, image: &Image, changes: &[ConfigChange], cluster_id: &str) -> Decision {
    let mut records = Vec::new();
    let mut outcomes = Vec::new();
    let mut repeats = Repeats::of(changes.iter().map(|change| &change.resource));
    let has = |kind| changes.iter().any(|change| change.resource.kind == kind);
    let is_mixed = has(ConfigResource::TOPIC) && has(ConfigResource::BROKER);
    let around = mirrors::Around { cluster_id, is_mixed };
    for change in changes {
        let outcome = match repeats.first(&&change.resource) {
            None => continue,
            Some(Repeated::Yes) => {
                Err(Refusal::new(ErrorCode::INVALID_REQUEST, "Each resource must appear at most once."))
            }
            Some(Repeated::No) => alter_one(controller, image, change, around),
        };
        outcomes.push((change.resource.clone(), outcome.map(|made| records.extend(made))));
    }
    Decision { records, answer: Answer::Configs(outcomes) }
}

fn wrong(text: impl Into<String>) -> Refusal {
    Refusal::new(ErrorCode::INVALID_CONFIG, text)
}

fn invalid(text: impl Into<String>) -> Refusal {
    Refusal::new(ErrorCode::INVALID_REQUEST, text)
}

fn alter_one(
    controller: &Controller,
    image: &Image,
    change: &ConfigChange,
    around: mirrors::Around<'_>,
) -> Result<Vec<MetadataRecord<'static>>, Refusal> {
    let resource = &change.resource;
    let before = image.configs(resource).map(|configs| (**configs).clone()).unwrap_or_default();
    let mut after = change.applied_to(&before)?;
    let epoch_wish = (resource.kind == ConfigResource::BROKER).then(|| after.remove(tier_notes::EPOCH)).flatten();
    let of_mirrors = mirrors::alter(image, resource, &before, &mut after, around)?;
    let names: BTreeSet<&String> = before.keys().chain(after.keys()).collect_tree();
    let changed: Vec<_> = names.into_iter().filter(|name| before.get(*name) != after.get(*name)).collect();
    if changed.iter().filter_map(|name| after.get(*name)).any(|value| value.len() > VALUE_BYTES_MAX) {
        return Err(wrong(format!(
            "The configuration value cannot be added because it exceeds the maximum value size of {VALUE_BYTES_MAX} bytes."
        )));
    }
    if resource.kind == ConfigResource::BROKER && changed.iter().any(|name| *name == CORDONED_LOG_DIRS) {
        check_can_cordon(image)?;
    }
    check_name(resource)?;
    check(controller, image, resource, (&before, &after))?;
    check_exists(controller, image, resource)?;
    check_rules(controller, image, resource, &before, &after)?;
    if resource.kind == ConfigResource::TOPIC && changed.iter().any(|name| *name == LEADER_RACKS) {
        LeaderPin::new(image, Some(&after)).check()?;
    }
    let mut records: Vec<_> = changed.iter().map(|name| record(resource, name, after.get(*name))).collect();
    // Whole partitions come before the changes to their eligible replicas.
    records.extend(of_mirrors);
    records.extend(epoch_wish.and_then(|wish| epochs::above_store(image, &wish)));
    if has_elr(image) && changed.iter().any(|name| *name == MIN_INSYNC) {
        records.push(clear_elr(resource));
        // In a request for topics and brokers, this change alone does not determine a topic's minimum.
        let keeps = |topic: &str| !around.is_mixed && keeps_minimum(image, resource, &after, topic);
        records.extend(restore_elr(image, resource, keeps));
    }
    Ok(records)
}

fn check_can_cordon(image: &Image) -> Result<(), Refusal> {
    if image.metadata_version().has_cordoned_directories() {
        return Ok(());
    }
    Err(wrong(format!(
        "The {CORDONED_LOG_DIRS} configuration value cannot be set because it requires {METADATA_VERSION} >= 4.3-IV0"
    )))
}

fn check_operations(operations: &[(String, ConfigOperation, Option<String>)]) -> Result<(), Refusal> {
    let names: BTreeSet<&String> = operations.iter().map(|(name, ..)| name).collect_tree();
    if names.len() != operations.len() {
        return Err(invalid("Error due to duplicate config keys"));
    }
    let lacking =
        operations.iter().filter(|(_, operation, value)| value.is_none() && *operation != ConfigOperation::Delete);
    let lacking: Vec<&str> = lacking.map(|(name, ..)| name.as_str()).collect();
    if lacking.is_empty() {
        return Ok(());
    }
    Err(invalid(format!("Null value not supported for : {}", lacking.join(", "))))
}

/// The settings that eligible leaders need (KIP-966): how many replicas must be in sync is said by the cluster as a whole, and by
/// no broker of its own.
pub(super) fn prepare_elr(controller: &Controller, image: &Image) -> Vec<MetadataRecord<'static>> {
    let cluster = ConfigResource::all_brokers();
    let is_given = image.configs(&cluster).is_some_and(|configs| configs.contains_key(MIN_INSYNC));
    let value = controller.given.get(MIN_INSYNC).cloned().unwrap_or_else(|| "1".to_owned());
    let mut records: Vec<_> = (!is_given).then(|| record(&cluster, MIN_INSYNC, Some(&value))).into_iter().collect();
    let of_broker = |resource: &ConfigResource| resource.kind == ConfigResource::BROKER && !resource.name.is_empty();
    let own = image.all_configs().filter(|(resource, configs)| of_broker(resource) && configs.contains_key(MIN_INSYNC));
    records.extend(own.map(|(resource, _)| record(resource, MIN_INSYNC, None)));
    records
}

fn record(resource: &ConfigResource, name: &str, value: Option<&String>) -> MetadataRecord<'static> {
    MetadataRecord::Config(ConfigRecord {
        resource_type: resource.kind,
        resource_name: resource.name.to_string().into(),
        name: name.to_owned().into(),
        value: value.cloned().map(Into::into),
    })
}

/// Whether leaders may be elected that are not in sync (KIP-966).
pub(super) fn has_elr(image: &Image) -> bool {
    image.feature(ELR_VERSION) > 0
}

/// Who was eligible under the former number of in-sync replicas need not be under the new one.
fn clear_elr(resource: &ConfigResource) -> MetadataRecord<'static> {
    let is_topic = resource.kind == ConfigResource::TOPIC;
    let topic_name = if is_topic { resource.name.to_string().into() } else { "".into() };
    MetadataRecord::ClearElr(ClearElrRecord { topic_name })
}

/// Whether a topic has the same minimum in sync once `resource` has the settings `after`.
fn keeps_minimum(image: &Image, resource: &ConfigResource, after: &Configs, topic: &str) -> bool {
    let own = image.topic_configs(topic).and_then(|configs| configs.get(MIN_INSYNC));
    if resource.kind != ConfigResource::TOPIC {
        return own.is_some();
    }
    let default = image.configs(&ConfigResource::all_brokers()).and_then(|configs| configs.get(MIN_INSYNC));
    own.or(default) == after.get(MIN_INSYNC).or(default)
}

/// Gives partitions their eligible replicas back where these still have every record. That is so in a topic that `keeps` its
/// minimum, and in a partition without a leader, which commits nothing under any minimum.
fn restore_elr(image: &Image, resource: &ConfigResource, keeps: impl Fn(&str) -> bool) -> Vec<MetadataRecord<'static>> {
    let mut records = Vec::new();
    let only = (resource.kind == ConfigResource::TOPIC).then_some(&*resource.name);
    let is_meant = |name: &str| only.is_none_or(|only| name == only);
    for topic in image.topics_from(only.unwrap_or("")).take_while(|topic| is_meant(&topic.name)) {
        for (index, partition) in &topic.partitions {
            let has_candidates = !partition.elr().is_empty() || !partition.last_known_elr().is_empty();
            if has_candidates && (partition.leader == NO_LEADER || keeps(&topic.name)) {
                records.push(MetadataRecord::PartitionChange(PartitionChangeRecord {
                    topic_id: topic.id,
                    partition_id: index.0,
                    eligible_leader_replicas: Some(partition.elr().to_vec()),
                    last_known_elr: Some(partition.last_known_elr().to_vec()),
                    ..PartitionChangeRecord::default()
                }));
            }
        }
    }
    records
}

fn check_name(resource: &ConfigResource) -> Result<(), Refusal> {
    let name = &*resource.name;
    match resource.kind {
        ConfigResource::TOPIC if name.is_empty() => Err(invalid("Default topic resources are not allowed.")),
        ConfigResource::TOPIC => {
            check_topic_name(name).map_err(|text| Refusal::new(ErrorCode::INVALID_TOPIC_EXCEPTION, text))
        }
        ConfigResource::GROUP if name.is_empty() => Err(invalid("Default group resources are not allowed.")),
        ConfigResource::GROUP => Ok(()),
        ConfigResource::BROKER if name.is_empty() => Ok(()),
        ConfigResource::BROKER => match name.parse::<i32>() {
            Ok(id) if id >= 0 => Ok(()),
            Ok(_) => Err(invalid("Invalid negative broker ID.")),
            Err(_) => Err(invalid("Unable to parse broker name as a base 10 number.")),
        },
        ConfigResource::CLIENT_METRICS => Ok(()),
        kind => Err(invalid(format!("Unknown resource type {kind}"))),
    }
}

/// Groups have settings before they have members.
fn check_exists(controller: &Controller, image: &Image, resource: &ConfigResource) -> Result<(), Refusal> {
    let name = &*resource.name;
    match resource.kind {
        ConfigResource::TOPIC if image.topic(name).is_none() => {
            let text = format!("The topic '{name}' does not exist.");
            Err(Refusal::new(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, text))
        }
        ConfigResource::BROKER => {
            let is_controller = |id| id == controller.node || image.controllers().any(|other| other.id == id);
            let absent =
                name.parse().ok().map(BrokerId).filter(|id| image.broker(*id).is_none() && !is_controller(*id));
            let text = |id| format!("No node with id {id} found.");
            absent.map_or(Ok(()), |id| Err(Refusal::new(ErrorCode::BROKER_ID_NOT_REGISTERED, text(id))))
        }
        _ => Ok(()),
    }
}

fn apply(
    resource: &ConfigResource,
    configs: &mut Configs,
    (name, operation, value): (&str, ConfigOperation, &str),
) -> Result<(), Refusal> {
    let word = match operation {
        ConfigOperation::Set => {
            configs.insert(name.to_owned(), value.to_owned());
            return Ok(());
        }
        ConfigOperation::Delete => {
            configs.remove(name);
            return Ok(());
        }
        ConfigOperation::Append => "APPEND",
        ConfigOperation::Subtract => "SUBTRACT",
    };
    let Some(setting) = splittable(resource, name) else {
        return Err(wrong(format!("Can't {word} to key {name} because its type is not LIST.")));
    };
    let before = configs.get(name).map(String::as_str).or(setting.default.text()).unwrap_or_default();
    let mut items = split(before);
    for item in split(value) {
        match operation {
            ConfigOperation::Append if items.contains(&item) => {}
            ConfigOperation::Append => items.push(item),
            ConfigOperation::Set | ConfigOperation::Delete | ConfigOperation::Subtract => {
                items.retain(|other| *other != item);
            }
        }
    }
    let joined = items.join(",");
    configs.insert(name.to_owned(), joined);
    Ok(())
}

/// The list setting of this name; Kafka takes no setting of a group for one.
fn splittable(resource: &ConfigResource, name: &str) -> Option<&'static Setting> {
    let setting = match resource.kind {
        ConfigResource::TOPIC => topic_config::find(name).map(|row| &row.setting),
        ConfigResource::BROKER => broker::find(name),
        _ => None,
    };
    setting.filter(|setting| setting.kind == Kind::List)
}

fn split(text: &str) -> Vec<&str> {
    text.split(',').map(str::trim).filter(|item| !item.is_empty()).collect()
}

fn check(
    controller: &Controller,
    image: &Image,
    resource: &ConfigResource,
    (before, after): (&Configs, &Configs),
) -> Result<(), Refusal> {
    let layers = controller.layers(image);
    match resource.kind {
        ConfigResource::TOPIC => check_change((before, after), |configs| {
            topic_config::check_overrides(&layers, configs).map_err(|fault| wrong(fault.0))
        })
        .and_then(|()| topic_config::check_disabling(before, after).map_err(|fault| wrong(fault.0)))
        .and_then(|()| protection::check_change(&layers, &resource.name, before, after)),
        ConfigResource::GROUP => check_change((before, after), |configs| {
            group_config::check_overrides(&layers, configs).map_err(|fault| wrong(fault.0))
        }),
        ConfigResource::CLIENT_METRICS => check_change((before, after), |configs| {
            client_metrics::check(&resource.name, configs).map_err(|(code, text)| Refusal::new(code, text))
        }),
        _ => {
            if has_elr(image) {
                check_min_insync(resource, (before.get(MIN_INSYNC), after.get(MIN_INSYNC)))?;
            }
            dynamic::check(&dynamic::changed(before, after), resource.name.is_empty()).map_err(|fault| invalid(fault.0))
        }
    }
}

fn check_rules(
    controller: &Controller,
    image: &Image,
    resource: &ConfigResource,
    before: &Configs,
    after: &Configs,
) -> Result<(), Refusal> {
    let layers = Layers { broker: None, ..controller.layers(image) };
    match resource.kind {
        // A topic that becomes a copy gets the settings of its source in the same change.
        ConfigResource::TOPIC if MirrorTopic::of(after).is_none_or(|own| !own.state.is_copy()) => {
            let policy = Policy::new(&layers);
            policy.check_change(image, &resource.name, &policy.shape(before), &policy.shape(after))
        }
        ConfigResource::BROKER if resource.name.is_empty() => {
            check_change((before, after), |configs| broker::rules::check(configs).map_err(|fault| wrong(fault.0)))?;
            Policy::check_defaults(&layers, &Layers { cluster: Some(after), ..layers.clone() })
        }
        ConfigResource::BROKER => {
            let with = |own| Layers { broker: Some(own), ..layers.clone() };
            Policy::check_defaults(&with(before), &with(after))
        }
        _ => Ok(()),
    }
}

/// Checks the changed settings together with the stored ones that are valid. An older Kafka may have stored a setting that
/// was removed since, or a value outside of today's bounds: it stays, and does not block other changes.
fn check_change(
    (before, after): (&Configs, &Configs),
    check: impl Fn(&Configs) -> Result<(), Refusal>,
) -> Result<(), Refusal> {
    if check(before).is_ok() {
        return check(after);
    }
    let mut checked = Configs::new();
    for (name, value) in after.iter().filter(|(name, value)| before.get(*name) == Some(value)) {
        checked.insert(name.clone(), value.clone());
        if check(&checked).is_err() {
            checked.remove(name);
        }
    }
    checked.extend(dynamic::changed(before, after));
    check(&checked)
}

/// With eligible leaders, the cluster as a whole says how many replicas must be in sync (KIP-966).
fn check_min_insync(
    resource: &ConfigResource,
    (before, after): (Option<&String>, Option<&String>),
) -> Result<(), Refusal> {
    let is_cluster = resource.name.is_empty();
    if before == after || (is_cluster && after.is_some()) {
        return Ok(());
    }
    let (level, done) = if is_cluster { ("Cluster", "removed") } else { ("Broker", "altered") };
    Err(wrong(format!("{level}-level {MIN_INSYNC} cannot be {done} while ELR is enabled.")))
}

#[cfg(test)]
mod tests {
    use super::{check_change, topic_config, wrong};
    use crate::settings::Layers;
    use ottla_host::properties::parse;

    #[test]
    fn settings_stored_by_an_older_kafka_do_not_block_other_changes() {
        let stored = "message.downconversion.enable=false\nsegment.bytes=100\nmax.compaction.lag.ms=10";
        let accepts = |change| {
            let (before, after) = (parse(stored).unwrap(), parse(&format!("{stored}\n{change}")).unwrap());
            let checked = check_change((&before, &after), |configs| {
                topic_config::check_overrides(&Layers::default(), configs).map_err(|fault| wrong(fault.0))
            });
            checked.is_ok()
        };
        assert!(accepts("retention.ms=1"));
        for change in ["message.downconversion.enable=true", "segment.bytes=101", "min.compaction.lag.ms=11"] {
            assert!(!accepts(change), "{change}");
        }
    }
}
