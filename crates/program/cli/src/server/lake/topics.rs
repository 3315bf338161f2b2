//! The topics that have tables, kept up to date with a broker's metadata.

use ottla_lake::{LakeTopic, Wanted};
use ottla_metadata::mirror::{MirrorTopic, NAME, RESTORE_PREFIX};
use ottla_metadata::settings::broker::lake::{ENABLE, effective, has_table};
use ottla_metadata::settings::describe::Configs;
use ottla_metadata::settings::{Layers, TopicConfig};
use ottla_metadata::{ConfigResource, Image};
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The topics with a table in the latest image. A new image costs what it changes, however many topics there are.
pub(super) struct TableTopics {
    node: BrokerId,
    /// The settings in the node's file.
    file: Configs,
    image: Arc<Image>,
    topics: BTreeMap<Arc<str>, LakeTopic>,
}

impl TableTopics {
    pub(super) fn new(node: BrokerId, file: Configs) -> TableTopics {
        TableTopics { node, file, image: Arc::default(), topics: BTreeMap::new() }
    }

    /// Takes a later image. Returns whether [`TableTopics::wanted`] has changed.
    pub(super) fn follow(&mut self, image: Arc<Image>) -> bool {
        let former = std::mem::replace(&mut self.image, image);
        let mut names: Vec<Arc<str>> = self.image.topic_changes(&former).iter().map(|it| it.name().clone()).collect();
        let configs = self.image.config_changes(&former);
        names.extend(configs.iter().filter(|it| it.kind == ConfigResource::TOPIC).map(|it| it.name.clone()));
        // The settings of brokers can change a table's retention, but they turn no table on.
        if configs.iter().any(|resource| resource.kind == ConfigResource::BROKER) {
            names.extend(self.topics.keys().cloned());
        }
        let mut has_changed = is_alone(&former) != is_alone(&self.image);
        for name in names {
            let topic = self.describe(&name);
            has_changed |= self.topics.remove(&name) != topic;
            self.topics.extend(topic.map(|topic| (name, topic)));
        }
        has_changed
    }

    pub(super) fn is_empty(&self) -> bool {
        self.topics.is_empty()
    }

    /// Returns what the lake has to do.
    pub(super) fn wanted(&self) -> Wanted {
        Wanted { topics: self.topics.values().cloned().collect(), is_alone: is_alone(&self.image) }
    }

    /// Returns None if the topic does not exist, or has no table.
    fn describe(&self, name: &str) -> Option<LakeTopic> {
        let topic = self.image.topic(name)?;
        let stored = |resource| self.image.configs(&resource).map(|configs| &**configs);
        let layers = Layers {
            topic: stored(ConfigResource::topic(name)),
            broker: stored(ConfigResource::broker(self.node)),
            cluster: stored(ConfigResource::all_brokers()),
            file: Some(&self.file),
            ..Layers::default()
        };
        let log = has_table(name, &layers).then(|| TopicConfig::effective(&layers))?;
        Some(LakeTopic {
            name: name.to_owned(),
            id: topic.id,
            partitions: i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX),
            is_named: layers.topic.is_some_and(|configs| configs.contains_key(ENABLE)),
            is_copy: MirrorTopic::state_of(&self.image, name).is_copy(),
            is_restored: layers
                .topic
                .and_then(|configs| configs.get(NAME))
                .is_some_and(|it| it.starts_with(RESTORE_PREFIX)),
            tombstone_ms: log.compact.then_some(log.delete_retention_ms),
            retention_ms: if log.delete { log.retention_ms } else { -1 },
            settings: effective(&layers),
        })
    }
}

fn is_alone(image: &Image) -> bool {
    image.brokers().count() == 1
}

#[cfg(test)]
mod tests {
    use super::{Arc, BrokerId, ConfigResource, Configs, ENABLE, Image, TableTopics};
    use ottla_messages::records::metadata::{ConfigRecord, MetadataRecord, RemoveTopicRecord, TopicRecord};
    use ottla_wire::Uuid;

    fn create(name: &'static str, id: u8) -> MetadataRecord<'static> {
        MetadataRecord::Topic(TopicRecord { name: name.into(), topic_id: Uuid([id; 16]) })
    }

    fn set(resource: &ConfigResource, name: &'static str, value: Option<&'static str>) -> MetadataRecord<'static> {
        MetadataRecord::Config(ConfigRecord {
            resource_type: resource.kind,
            resource_name: resource.name.to_string().into(),
            name: name.into(),
            value: value.map(Into::into),
        })
    }

    #[test]
    fn each_change_gives_the_tables_of_a_fresh_start() {
        let (topic, brokers) = (ConfigResource::topic("a"), ConfigResource::all_brokers());
        let steps = [
            (create("a", 1), false),
            (set(&topic, ENABLE, Some("true")), true),
            (create("b", 2), false),
            (set(&brokers, "log.retention.ms", Some("5000")), true),
            (set(&brokers, "num.io.threads", Some("9")), false),
            (set(&topic, ENABLE, None), true),
            (set(&topic, ENABLE, Some("true")), true),
            (MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: Uuid([1; 16]) }), true),
        ];
        let start = || TableTopics::new(BrokerId(1), Configs::new());
        let (mut image, mut followed) = (Image::default(), start());
        for (record, changes) in steps {
            image.apply([&record]).unwrap();
            let mut fresh = start();
            fresh.follow(Arc::new(image.clone()));
            assert_eq!(followed.follow(Arc::new(image.clone())), changes, "{record:?}");
            assert_eq!(followed.wanted(), fresh.wanted(), "{record:?}");
        }
    }
}
