//! Topics of the cluster itself, created when they are first needed.

use super::Cluster;
use crate::peers::outgoing::Toward;
use ottla_host::Monotonic;
use ottla_metadata::controller::Refusal;
use ottla_metadata::internal::{Creation, InternalTopic};
use ottla_wire::ErrorCode;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::Duration;

/// Maximum time that a request waits for a topic to be created.
const CREATE_MAX: Duration = Duration::from_secs(5);
/// Time between two warnings that the same topic cannot be created.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// State of internal topic creation.
#[derive(Default)]
pub(super) struct Creating {
    /// Held while a topic is created: other requests that need it wait and then find it.
    turn: tokio::sync::Mutex<()>,
    /// When the last warning about a topic was written. Lock order: a leaf.
    warned: Mutex<BTreeMap<&'static str, Monotonic>>,
}

impl Cluster {
    /// Creates an internal topic unless it exists. Returns when this broker knows the topic, or when it cannot be created.
    pub(crate) async fn make_internal_topic(&self, topic: &'static InternalTopic) {
        if self.image().topic(topic.name).is_some() {
            return;
        }
        let created = async {
            let _turn = self.creating.turn.lock().await;
            if self.image().topic(topic.name).is_none() {
                self.create_internal(topic).await;
            }
        };
        self.host.within(CREATE_MAX, created).await;
    }

    async fn create_internal(&self, topic: &'static InternalTopic) {
        let Creation { topic: wanted, lowered } = topic.creation(&self.config, self.is_alone());
        let (partitions, replicas) = (wanted.partitions, wanted.replication_factor);
        match self.create_if_absent(wanted, CREATE_MAX).await {
            Ok(true) if lowered.is_empty() => tracing::info!(topic = topic.name, partitions, replicas, "topic created"),
            Ok(true) => tracing::info!(
                topic = topic.name,
                partitions,
                "topic created with one replica, because this node is the whole cluster and the configuration does not \
                 give {}",
                lowered.join(" and ")
            ),
            // Another request created the topic first.
            Ok(false) => {}
            Err(refusal) => self.warn_of(topic, &refusal),
        }
    }

    fn warn_of(&self, topic: &'static InternalTopic, refusal: &Refusal) {
        let now = self.host.clock.monotonic();
        let mut warned = self.creating.warned.lock();
        if warned.get(topic.name).is_some_and(|last| now.since(*last) < WARNING_INTERVAL) {
            return;
        }
        warned.insert(topic.name, now);
        let change = |setting| format!("with {setting}={}: change the setting", self.config.number(setting));
        let advice = match refusal.code {
            ErrorCode::INVALID_REPLICATION_FACTOR => change(topic.replication_factor) + " or start more brokers",
            // The other settings of the topic are constants, or have the same bounds as the broker's.
            ErrorCode::INVALID_CONFIG => change(topic.segment_bytes),
            ErrorCode::INVALID_PARTITIONS | ErrorCode::POLICY_VIOLATION => change(topic.partitions),
            ErrorCode::TOPIC_AUTHORIZATION_FAILED | ErrorCode::CLUSTER_AUTHORIZATION_FAILED => {
                format!("without the right Create: {}", self.control.outgoing().refusals(Toward::Controllers).remedy())
            }
            _ => "now; the next use tries again".to_owned(),
        };
        let reason = refusal.message.as_deref().unwrap_or_default();
        tracing::warn!(topic = topic.name, code = refusal.code.name(), reason, "topic cannot be created {advice}");
    }
}
