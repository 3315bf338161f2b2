//! The partitions of this broker as requests use them, with the state that fetch and produce requests keep.

mod meters;
pub(crate) mod rounds;
pub(crate) mod schemas;
pub(crate) mod sessions;

use crate::partitions::TopicReplicas;
use crate::storage::Storage;
use crate::tier::fetch::RemoteReader;
use crate::timings::clients::Clients;
use meters::Meters;
use ottla_host::Host;
use ottla_host::reserves::MemoryUse;
use ottla_metadata::BrokerConfig;
use ottla_wire::Uuid;
use rounds::ReplicationRounds;
use schemas::SchemaCheck;
use sessions::Sessions;
use std::sync::Arc;

/// The handle to the partitions of this broker.
pub(crate) struct Partitions {
    pub(crate) storage: Arc<Storage>,
    /// None without tiered storage.
    pub(crate) remote: Option<Arc<RemoteReader>>,
    pub(crate) sessions: Sessions,
    pub(crate) rounds: ReplicationRounds,
    pub(crate) meters: Meters,
    /// Who writes and reads the partitions.
    pub(crate) clients: Arc<Clients>,
    pub(crate) schemas: Arc<SchemaCheck>,
}

impl Partitions {
    pub(crate) fn new(
        host: &Host,
        storage: Arc<Storage>,
        remote: Option<Arc<RemoteReader>>,
        config: &BrokerConfig,
    ) -> Partitions {
        Partitions {
            clients: Arc::new(Clients::new(host.clone(), config.rack.as_deref())),
            schemas: Arc::new(SchemaCheck::new(host.clone())),
            storage,
            remote,
            sessions: Sessions::new(
                config.network.fetch_sessions_max,
                host.reserves.memory_for(MemoryUse::FetchSessions),
            ),
            rounds: ReplicationRounds::default(),
            meters: Meters::default(),
        }
    }

    /// Returns a topic of which this broker has partitions.
    pub(crate) fn topic(&self, name: &str) -> Option<Arc<TopicReplicas>> {
        self.storage.registry().by_name(name)
    }

    /// Returns a topic of which this broker has partitions.
    pub(crate) fn topic_by_id(&self, id: Uuid) -> Option<Arc<TopicReplicas>> {
        self.storage.registry().by_id(id)
    }

    /// Returns why new schemas cannot be checked, if a topic on this broker demands the check.
    pub(crate) fn schema_trouble(&self) -> Option<String> {
        let mut is_demanded = false;
        self.storage.registry().each_topic(|topic| is_demanded |= topic.rules.schema_validation.is_some());
        self.schemas.trouble().filter(|_| is_demanded)
    }

    /// Returns whether the broker is stopping, so that waiting requests must complete with the available data.
    pub(crate) fn is_stopping(&self) -> bool {
        self.storage.registry().is_stopping()
    }
}
