//! The nodes of a cluster, and its id.

pub(super) mod log_dirs;
pub(super) mod quorum;
pub(super) mod reassignments;
pub(super) mod replica_log;
pub(super) mod timings;

use crate::admin::{Admin, Delete, Describe, List, is_unsupported, item, read};
use crate::cluster::{Node, RequestError, Route};
use ottla_messages::describe_cluster::{DescribeClusterBroker, DescribeClusterRequest};
use ottla_messages::unregister_broker::UnregisterBrokerRequest;
use ottla_messages::unregister_controller::UnregisterControllerRequest;
use ottla_wire::ids::BrokerId;

/// All brokers of the cluster, or all controllers if the client was given `bootstrap.controllers`.
#[derive(Clone, Copy, Default, Debug)]
pub struct Brokers {
    with_fenced: bool,
}

/// The id that the cluster was formatted with.
#[derive(Clone, Copy, Default, Debug)]
pub struct ClusterId;

/// The registration of a node that does not come back.
#[derive(Clone, Copy, Debug)]
pub struct Registration {
    id: BrokerId,
    is_controller: bool,
}

/// A broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Broker {
    /// Its `node.id`.
    pub id: BrokerId,
    /// Host name or address.
    pub host: String,
    /// Port.
    pub port: i32,
    /// Rack or zone.
    pub rack: Option<String>,
    /// Whether it is registered but does not serve.
    pub is_fenced: bool,
}

impl Brokers {
    /// Brokers that serve.
    #[must_use]
    pub fn all() -> Brokers {
        Brokers::default()
    }

    /// Adds registered brokers that do not serve (from Kafka 4.0 on).
    #[must_use]
    pub fn with_fenced(self) -> Brokers {
        Brokers { with_fenced: true }
    }
}

impl List for Brokers {
    type Found = Vec<Broker>;

    async fn list(self, admin: &Admin) -> Result<Vec<Broker>, RequestError> {
        let request = DescribeClusterRequest {
            endpoint_type: admin.cluster().endpoint_type(),
            include_fenced_brokers: self.with_fenced,
            ..DescribeClusterRequest::default()
        };
        let reply = match admin.ask(&Route::Any, &request).await {
            // Kafka before 2.8.
            Err(error) if is_unsupported(&error) => {
                admin.cluster().load().await?;
                return Ok(admin.cluster().metadata().brokers.values().map(known).collect());
            }
            reply => reply?,
        };
        let response = read(&reply)?;
        item("the cluster", response.error_code, response.error_message.as_deref())?;
        Ok(response.brokers.iter().map(described).collect())
    }
}

impl Describe for ClusterId {
    type Description = String;

    async fn describe(self, admin: &Admin) -> Result<String, RequestError> {
        let cluster = admin.cluster();
        if cluster.metadata().cluster_id.is_none() {
            cluster.load().await?;
        }
        Ok(cluster.metadata().cluster_id.as_deref().unwrap_or_default().to_owned())
    }
}

impl Registration {
    /// The registration of a broker.
    #[must_use]
    pub fn of_broker(id: BrokerId) -> Registration {
        Registration { id, is_controller: false }
    }

    /// The registration of a controller.
    #[must_use]
    pub fn of_controller(id: BrokerId) -> Registration {
        Registration { id, is_controller: true }
    }
}

impl Delete for Registration {
    type Deleted = ();

    /// A node that runs registers again.
    async fn delete(self, admin: &Admin) -> Result<(), RequestError> {
        if self.is_controller {
            let request = UnregisterControllerRequest { controller_id: self.id.0 };
            let reply = admin.ask(&Route::Controller, &request).await?;
            let response = read(&reply)?;
            return item(format!("controller {}", self.id), response.error_code, response.error_message.as_deref());
        }
        let reply = admin.ask(&Route::Controller, &UnregisterBrokerRequest { broker_id: self.id.0 }).await?;
        let response = read(&reply)?;
        item(format!("broker {}", self.id), response.error_code, response.error_message.as_deref())
    }
}

fn described(broker: &DescribeClusterBroker<'_>) -> Broker {
    Broker {
        id: BrokerId(broker.broker_id),
        host: broker.host.to_string(),
        port: broker.port,
        rack: broker.rack.as_deref().map(str::to_owned),
        is_fenced: broker.is_fenced,
    }
}

fn known(node: &Node) -> Broker {
    let rack = node.rack.as_deref().map(str::to_owned);
    Broker { id: node.id, host: node.host.to_string(), port: node.port.into(), rack, is_fenced: false }
}
