//! Creates the topic of the schemas, or checks that the existing one cannot lose any.

use super::{RegistryConfig, RegistryError};
use ottla_client::admin::{Brokers, Configs};
use ottla_client::{Admin, Topic};
use ottla_wire::ErrorCode;

const POLICY: &str = "cleanup.policy";
const COMPACT: &str = "compact";

pub(super) async fn prepare(admin: &Admin, config: &RegistryConfig) -> Result<(), RegistryError> {
    let topic = &config.node.topic;
    let partitions = match admin.describe(Topic::named(topic)).await {
        Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => {
            return create(admin, config).await;
        }
        described => described.map_err(RegistryError::cluster)?.partitions.len(),
    };
    let refused = |reason| Err(RegistryError::Topic { topic: topic.clone(), reason });
    if partitions != 1 {
        return refused(format!(
            "it has {partitions} partitions, but its records need one order. Name another in kafkastore.topic"
        ));
    }
    if config.node.skips_validation {
        return Ok(());
    }
    let settings = admin.describe(Configs::topic(topic)).await.map_err(RegistryError::cluster)?;
    let policy = settings
        .into_iter()
        .find(|setting| setting.name == POLICY)
        .and_then(|setting| setting.value)
        .unwrap_or_default();
    if policy != COMPACT {
        let remedy =
            format!("ottla configs --bootstrap-server BROKER --alter --topic {topic} --add-config {POLICY}={COMPACT}");
        return refused(format!("with {POLICY}={policy}, brokers delete old schemas. Run: {remedy}"));
    }
    Ok(())
}

async fn create(admin: &Admin, config: &RegistryConfig) -> Result<(), RegistryError> {
    let node = &config.node;
    let brokers = admin.list(Brokers::all()).await.map_err(RegistryError::cluster)?.len();
    let replicas = i16::try_from(brokers).unwrap_or(i16::MAX).max(node.replicas_min).min(node.replicas);
    let topic = config.topic_settings().filter(|(name, _)| *name != POLICY);
    let topic = Topic::named(&node.topic).set_all(topic);
    let created = admin.create_if_absent(topic.partitions(1).replicas(replicas).set(POLICY, COMPACT)).await;
    if created.map_err(RegistryError::cluster)? && replicas < node.replicas {
        tracing::warn!(
            topic = node.topic,
            replicas,
            "the topic of the schemas has few replicas: add some when there are more brokers"
        );
    }
    Ok(())
}
