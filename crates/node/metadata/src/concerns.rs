//! What a cluster holds that this release does not do: what must stop the start, and what the user should hear of.

use ottla_host::setting::Effect;

use crate::features::{self, ELR_VERSION};
use crate::image::{ConfigResource, Image};
use crate::internal::REMOTE_LOG_METADATA;
use crate::settings::config::tiering::TieringConfig;
use crate::settings::describe::Configs;
use crate::settings::topic_config;

/// What was found in the metadata of a cluster that another release, or Apache Kafka, may have written.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Concerns {
    /// Reasons not to start.
    pub fatal: Vec<String>,
    /// What goes on without, one sentence each.
    pub warnings: Vec<String>,
}

/// Looks through the metadata of a cluster.
#[must_use]
pub fn look(image: &Image) -> Concerns {
    let mut concerns = Concerns::default();
    look_at_features(image, &mut concerns);
    look_at_topics(image, &mut concerns);
    concerns.warnings.extend(lacks_eligible_leaders(image));
    concerns
}

/// Returns a warning if `min.insync.replicas` in a broker's `file` has no effect. With eligible leader replicas the cluster
/// has a value of its own, which it took from the file of its first controller.
#[must_use]
pub fn overridden_minimum(image: &Image, file: &Configs) -> Option<String> {
    const NAME: &str = "min.insync.replicas";
    let given = file.get(NAME)?.trim();
    let cluster = image.configs(&ConfigResource::all_brokers())?.get(NAME)?.trim();
    (given != cluster).then(|| {
        format!(
            "{NAME}={given} in the settings of this node has no effect, because the cluster has {NAME}={cluster}. To change \
             that, run `ottla configs --bootstrap-server HOST:PORT --alter --broker-defaults --add-config {NAME}={given}`"
        )
    })
}

/// Returns the name of any topic that is tiered.
#[must_use]
pub fn tiered_topic(image: &Image) -> Option<&str> {
    let mut topics = image.all_configs().filter(|(resource, _)| resource.kind == ConfigResource::TOPIC);
    topics.find(|(_, configs)| topic_config::is_tiered(configs)).map(|(topic, _)| &*topic.name)
}

/// Returns why a broker with these settings of tiered storage must not start: remote records would seem to be lost.
#[must_use]
pub fn unserved_tiering(image: &Image, config: Option<&TieringConfig>) -> Option<String> {
    let Some(config) = config else {
        let topic = tiered_topic(image)?;
        return Some(format!(
            "You have to delete all topics with the property remote.storage.enable=true before disabling tiered storage \
             cluster-wide: topic {topic} has it. Set remote.log.storage.system.enable=true and the settings of the object store"
        ));
    };
    let count = image.topic(REMOTE_LOG_METADATA)?.partitions.len();
    let topic = &config.metadata_topic;
    (usize::try_from(topic.partitions) != Ok(count)).then(|| {
        format!(
            "{REMOTE_LOG_METADATA} has {count} partitions, but {}remote.log.metadata.topic.num.partitions is {}. Give \
             every broker the number that the topic has",
            topic.prefix, topic.partitions
        )
    })
}

/// Returns the warning of a running broker without tiered storage, if `resource` is a tiered topic.
#[must_use]
pub fn uncopied(image: &Image, resource: &ConfigResource) -> Option<String> {
    (resource.kind == ConfigResource::TOPIC && topic_config::is_tiered(image.configs(resource)?)).then(|| {
        format!(
            "topic {} is tiered, but this broker has no tiered storage: it copies nothing, applies the total retention to its \
             disk, and will not start again; set remote.log.storage.system.enable=true and the settings of the object store, \
             and restart it",
            resource.name
        )
    })
}

fn lacks_eligible_leaders(image: &Image) -> Option<String> {
    let release = if image.metadata_version().has_eligible_leaders() { "" } else { " --feature metadata.version=23" };
    (image.feature(ELR_VERSION) == 0).then(|| {
        format!(
            "the cluster has no eligible leader replicas, so the power loss of one machine can destroy acknowledged records \
             on all replicas. Run `ottla features --bootstrap-server HOST:PORT upgrade{release} --feature {ELR_VERSION}=1`"
        )
    })
}

fn look_at_features(image: &Image, concerns: &mut Concerns) {
    for (name, level) in image.features() {
        match features::find(name) {
            None => concerns.fatal.push(format!(
                "the cluster has finalized the feature {name} at level {level}, which this release does not know: start the \
                 release that wrote it"
            )),
            Some(feature) if *level > feature.max || *level < feature.min => concerns.fatal.push(format!(
                "the cluster has finalized the feature {name} at level {level}, this release works with {} to {}: start a \
                 release that has it",
                feature.min, feature.max
            )),
            Some(_) => {}
        }
    }
}

fn look_at_topics(image: &Image, concerns: &mut Concerns) {
    for (resource, configs) in image.all_configs().filter(|(resource, _)| resource.kind == ConfigResource::TOPIC) {
        for (name, text) in configs.iter() {
            let Some(row) = topic_config::find(name) else { continue };
            let Effect::Refused(remedy) = row.setting.effect else { continue };
            if row.setting.default.text() == Some(text.trim()) {
                continue;
            }
            concerns
                .warnings
                .push(format!("topic {} has {name}={text}, which is not honoured: {remedy}", resource.name));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{ELR_VERSION, look, overridden_minimum, unserved_tiering};
    use crate::image::Image;
    use ottla_messages::records::metadata::{ConfigRecord, FeatureLevelRecord, MetadataRecord};

    fn feature(name: &str, level: i16) -> MetadataRecord<'static> {
        MetadataRecord::FeatureLevel(FeatureLevelRecord { name: name.to_owned().into(), feature_level: level })
    }

    fn setting(name: &str, value: &str) -> MetadataRecord<'static> {
        MetadataRecord::Config(ConfigRecord {
            resource_type: 2,
            resource_name: "t".into(),
            name: name.to_owned().into(),
            value: Some(value.to_owned().into()),
        })
    }

    fn image(records: &[MetadataRecord<'_>]) -> Image {
        let mut image = Image::default();
        image.apply(records).unwrap();
        image
    }

    #[test]
    fn what_kafka_4_4_finalizes_is_served() {
        let concerns =
            look(&image(&[feature("metadata.version", 33), feature(ELR_VERSION, 1), feature("streams.version", 1)]));
        assert_eq!(concerns.fatal, Vec::<String>::new());
        assert_eq!(concerns.warnings, Vec::<String>::new());
    }

    #[test]
    fn cluster_without_eligible_leaders_is_given_the_command() {
        let warning = |level| look(&image(&[feature("metadata.version", level)])).warnings.concat();
        assert!(warning(33).ends_with("upgrade --feature eligible.leader.replicas.version=1`"), "{}", warning(33));
        assert!(warning(21).contains("upgrade --feature metadata.version=23 --feature eligible"), "{}", warning(21));
    }

    #[test]
    fn minimum_in_the_file_is_named_if_the_cluster_has_another() {
        let name = "min.insync.replicas";
        let record =
            ConfigRecord { resource_type: 4, resource_name: "".into(), name: name.into(), value: Some("1".into()) };
        let image = image(&[MetadataRecord::Config(record)]);
        let warning = |value: &str| overridden_minimum(&image, &[(name.to_owned(), value.to_owned())].into());
        assert!(warning("2").unwrap().ends_with("--add-config min.insync.replicas=2`"));
        assert_eq!(warning("1"), None);
    }

    #[test]
    fn unknown_features_and_levels_stop_the_start_by_name() {
        let concerns = look(&image(&[feature("metadata.version", 34), feature("new.version", 1)]));
        assert!(concerns.fatal[0].contains("metadata.version at level 34"), "{concerns:?}");
        assert!(concerns.fatal[1].contains("new.version"), "{concerns:?}");
        assert_eq!(look(&image(&[feature("metadata.version", 6)])).fatal.len(), 1);
    }

    #[test]
    fn tiered_topic_stops_a_broker_without_the_switch() {
        let image = image(&[setting("remote.storage.enable", "true")]);
        let refusal = unserved_tiering(&image, None).unwrap();
        assert!(refusal.starts_with("You have to delete all topics with the property") && refusal.contains("topic t"));
        assert_eq!(look(&image).fatal, Vec::<String>::new());
    }
}
