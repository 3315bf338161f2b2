//! Controllers as the nodes of a client that reaches them directly (KIP-919).

use super::{Cluster, Metadata, Node, RequestError};
use crate::connection::Connection;
use ottla_host::CollectTree;
use ottla_messages::api::ApiKey;
use ottla_messages::describe_cluster::{DescribeClusterBroker, DescribeClusterRequest, DescribeClusterResponse};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;

/// DescribeCluster's number for brokers.
const BROKERS: i8 = 1;
/// DescribeCluster's number for controllers.
const CONTROLLERS: i8 = 2;

impl Cluster {
    /// Returns DescribeCluster's number for the nodes that this client reaches.
    pub(crate) fn endpoint_type(&self) -> i8 {
        if self.seeks_controllers { CONTROLLERS } else { BROKERS }
    }

    /// Asks a controller for all controllers, and which of them is active.
    pub(super) async fn load_controllers(&self, connection: &Connection) -> Result<(), RequestError> {
        let request = DescribeClusterRequest { endpoint_type: CONTROLLERS, ..DescribeClusterRequest::default() };
        let reply = self.exchange(connection, &request, None, self.deadline()).await?;
        let api = ApiKey::DescribeCluster;
        let unreadable = |error| RequestError::Unreadable { peer: connection.peer().into(), api, error };
        let response = reply.body().map_err(unreadable)?;
        let code = ErrorCode::from_code(response.error_code);
        if code.is_error() {
            let message = response.error_message.as_deref().map(str::to_owned);
            return Err(RequestError::Refused { subject: "the controllers".to_owned(), code, message });
        }
        self.image.change(|image| image.of_controllers(&response));
        Ok(())
    }
}

impl Metadata {
    /// Returns the image after an answer of a controller. It has no topics.
    fn of_controllers(&self, response: &DescribeClusterResponse<'_>) -> Metadata {
        Metadata {
            version: self.version + 1,
            cluster_id: Some(response.cluster_id.as_ref().into()),
            controller: Some(BrokerId(response.controller_id)).filter(|id| id.0 >= 0),
            brokers: response.brokers.iter().filter_map(node).map(|node| (node.id, node)).collect_tree(),
            ..Metadata::default()
        }
    }
}

fn node(controller: &DescribeClusterBroker<'_>) -> Option<Node> {
    let port = u16::try_from(controller.port).ok()?;
    let rack = controller.rack.as_deref().map(Into::into);
    Some(Node { id: BrokerId(controller.broker_id), host: controller.host.as_ref().into(), port, rack })
}
