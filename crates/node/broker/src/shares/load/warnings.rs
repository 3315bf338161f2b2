//! Warns when a group's `ottla.share.*` settings cannot keep their promise.

use crate::shares::services::{Services, Warning};
use ottla_coordinator::share::ShareKey;
use ottla_messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ottla_metadata::image::ConfigResource;
use ottla_metadata::settings::config::shares::ShareSettings;
use ottla_wire::ids::BrokerId;
use std::sync::Arc;
use std::time::Duration;

/// Every Ottla broker describes this setting, and no broker of Apache Kafka does.
const OTTLA_SETTING: &str = "ottla.durable.acks";
/// Maximum time that a broker may take to describe it.
const ANSWER_MAX: Duration = Duration::from_secs(10);

/// Checks the settings of a group whose share partition is being loaded.
pub(super) fn check(services: &Arc<Services>, key: &ShareKey, settings: &ShareSettings) {
    warn_of_retention(services, key, settings);
    if settings.has_additions() && services.may_warn(Warning::MixedCluster, &key.group) {
        let task = warn_of_kafka(services.clone(), key.group.clone());
        services.host.tasks.spawn("kinds of brokers", Box::pin(task));
    }
}

fn warn_of_retention(services: &Services, key: &ShareKey, settings: &ShareSettings) {
    let image = services.cluster.image();
    let (Some(delay), Some(topic)) = (settings.delay, image.topic_by_id(&key.topic)) else { return };
    let config = services.storage.topic_config(&image, topic);
    let is_deleted_first = u128::try_from(config.retention_ms).is_ok_and(|retention| retention <= delay.as_millis());
    if config.delete && is_deleted_first && services.may_warn(Warning::DelayBeyondRetention, &key.group) {
        tracing::warn!(
            group = &*key.group,
            topic = &*topic.name,
            "ottla.share.delay.ms={} is not below retention.ms={}, so records may be deleted before they are delivered: \
             raise the retention",
            delay.as_millis(),
            config.retention_ms
        );
    }
}

async fn warn_of_kafka(services: Arc<Services>, group: Arc<str>) {
    let image = services.cluster.image_cell.load_full();
    let others = image.brokers().filter(|broker| !broker.fenced && broker.id != services.config.node_id);
    for broker in others.map(|broker| broker.id).collect::<Vec<_>>() {
        if is_apache_kafka(&services, broker).await == Some(true) {
            tracing::warn!(
                group = &*group,
                %broker,
                "the group has ottla.share.* settings, which this broker of Apache Kafka ignores: order and waits end in \
                 the partitions that it leads. Remove the settings until all nodes run Ottla"
            );
            return;
        }
    }
}

/// Returns None if the broker does not tell. Its registration looks the same for both kinds.
async fn is_apache_kafka(services: &Services, broker: BrokerId) -> Option<bool> {
    let resource = DescribeConfigsResource {
        resource_type: ConfigResource::BROKER,
        resource_name: broker.to_string().into(),
        configuration_keys: Some(vec![OTTLA_SETTING.into()]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..DescribeConfigsRequest::default() };
    let connection = services.connection(broker).await.ok()?;
    let reply = connection.call(&request, None, services.host.clock.monotonic() + ANSWER_MAX).await.ok()?;
    let response = reply.body().ok()?;
    response.results.first().filter(|result| result.error_code == 0).map(|result| result.configs.is_empty())
}
