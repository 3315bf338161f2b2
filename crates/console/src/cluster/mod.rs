//! A cluster as the console knows it: its clients, the survey, and each user's view of the facts.

pub(crate) mod facts;
mod view;

pub(crate) use view::View;

use crate::settings::ClusterConfig;
use facts::{BrokerFacts, Facts, GroupFacts, GroupKind, PartitionFacts, TopicFacts};
use ottla_client::admin::{Authorized, Brokers, Operation, Topics};
use ottla_client::{Client, ConnectError, Groups, RequestError};
use ottla_host::Host;
use parking_lot::Mutex;
use std::any::Any;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OnceCell;
use view::Names;

/// Longest time that a page waits for a broker, unless the settings name another.
const REQUEST_TIMEOUT_MS: u32 = 15_000;

/// A cluster. It has no connection and no task before the first visit.
pub(crate) struct Cluster {
    pub(crate) config: ClusterConfig,
    host: Host,
    client: OnceCell<Client>,
    kept: Mutex<Vec<Arc<dyn Any + Send + Sync>>>,
}

/// The latest view of one login.
#[derive(Default)]
pub(crate) struct Seen(Mutex<Option<View>>);

impl Cluster {
    pub(crate) fn new(host: &Host, config: ClusterConfig) -> Cluster {
        Cluster { config, host: host.clone(), client: OnceCell::new(), kept: Mutex::default() }
    }

    /// Returns `/NAME`, or an empty text if the pages of this cluster are at the root.
    pub(crate) fn prefix(&self) -> String {
        if self.config.name.is_empty() { String::new() } else { format!("/{}", self.config.name) }
    }

    /// Returns the settings of the console's own login. Later values replace them.
    pub(crate) fn client_config(&self) -> ottla_client::Config {
        let mut config = Client::config().set("client.id", "ottla-console");
        config = config.set("default.api.timeout.ms", REQUEST_TIMEOUT_MS).set("request.timeout.ms", REQUEST_TIMEOUT_MS);
        for (name, value) in &self.config.client {
            config = config.set(name, value);
        }
        config.set("allow.auto.create.topics", false).host(self.host.clone()).connect_timeout(Duration::ZERO)
    }

    /// Returns the client with the console's own login. Pages use that of their user.
    pub(crate) async fn client(&self) -> Result<Client, ConnectError> {
        self.client.get_or_try_init(|| Box::pin(self.client_config().connect())).await.cloned()
    }

    /// Returns the one value of this type that lives as long as the cluster.
    pub(crate) fn kept<T: Default + Send + Sync + 'static>(&self) -> Arc<T> {
        let mut kept = self.kept.lock();
        if let Some(found) = kept.iter().find_map(|value| value.clone().downcast().ok()) {
            return found;
        }
        let value = Arc::new(T::default());
        kept.push(value.clone());
        value
    }

    /// Notes that an action may have changed the cluster, so that the next page waits for newer facts.
    pub(crate) fn changed(&self) {}

    /// Returns the facts that the login of `user` may see. None stands for the console's own login.
    pub(crate) async fn view(self: &Arc<Self>, user: Option<&Client>, seen: &Seen) -> Result<View, ConnectError> {
        let facts = Box::pin(self.facts()).await?;
        let Some(user) = user else { return Ok(View::whole(Arc::new(facts))) };
        let view = View::reduced(&facts, &Box::pin(names(user)).await?);
        *seen.0.lock() = Some(view.clone());
        Ok(view)
    }

    async fn facts(&self) -> Result<Facts, ConnectError> {
        let (admin, mut facts) = (self.client().await?.admin(), Facts::default());
        for broker in admin.list(Brokers::all()).await? {
            let address = format!("{}:{}", broker.host, broker.port);
            facts.brokers.push(BrokerFacts { id: broker.id.0, address, ..BrokerFacts::default() });
        }
        for topic in admin.list(Topics::all()).await? {
            let partitions = topic.partitions.into_iter();
            let partitions = partitions
                .map(|it| PartitionFacts {
                    leader: it.leader,
                    replicas: it.replicas,
                    isr: it.isr,
                    ..Default::default()
                })
                .collect();
            let (name, is_internal) = (topic.name.into(), topic.is_internal);
            facts.topics.push(Arc::new(TopicFacts { name, is_internal, partitions, settings: None }));
        }
        for group in admin.list(Groups::all()).await? {
            let (name, kind, state) = (group.name.into(), GroupKind::of(&group.kind), group.state.to_lowercase());
            facts.groups.push(Arc::new(GroupFacts {
                name,
                kind,
                state,
                protocol: group.protocol,
                ..Default::default()
            }));
        }
        Ok(facts)
    }

    /// Ends the survey and closes the connections.
    pub(crate) async fn close(&self) {
        if let Some(client) = self.client.get() {
            client.close().await;
        }
    }
}

async fn names(user: &Client) -> Result<Names, RequestError> {
    let admin = user.admin();
    Ok(Names {
        topics: admin.list(Topics::all()).await?.into_iter().map(|topic| topic.name).collect(),
        groups: admin.list(Groups::all()).await?.into_iter().map(|group| group.name).collect(),
        describes_cluster: admin.describe(Authorized::cluster()).await?.allows(Operation::Describe),
    })
}
