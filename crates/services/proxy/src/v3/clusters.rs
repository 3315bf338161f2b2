//! The cluster and its brokers.

use super::resource::{Resource, ask, check, is_meant, one_or_list};
use crate::error::RestError;
use crate::request::{Call, Outcome};
use ottla_client::Route as Way;
use ottla_client::admin::{Broker, Brokers};
use ottla_messages::describe_cluster::DescribeClusterRequest;

pub(super) async fn clusters(call: &Call) -> Outcome {
    let (id, controller) = ask(&call.user.client, &Way::Any, &DescribeClusterRequest::default(), |response| {
        check(response.error_code, response.error_message.as_deref())?;
        Ok((response.cluster_id.to_string(), response.controller_id))
    })
    .await?;
    let mut cluster = Resource::of_cluster(call, &id, "KafkaCluster", &"", Some(&""));
    if controller >= 0 {
        cluster = cluster.link("controller", format_args!("/brokers/{controller}"));
    }
    for name in ["acls", "brokers", "broker_configs", "consumer_groups", "topics"] {
        cluster = cluster.link(name, format_args!("/{}", name.replace('_', "-")));
    }
    let cluster = cluster.link("partition_reassignments", "/topics/-/partitions/-/reassignment");
    one_or_list(call, "cluster_id", "KafkaCluster", vec![cluster])
}

pub(super) async fn brokers(call: &Call) -> Outcome {
    let resource = |Broker { id, host, port, rack, .. }| {
        Resource::new(call, "KafkaBroker", format_args!("/brokers/{id}"), Some(&format_args!("/broker={id}")))
            .with("broker_id", id.0)
            .with("host", host)
            .with("port", port)
            .with("rack", rack)
            .link("configs", format_args!("/brokers/{id}/configs"))
            .link("partition_replicas", format_args!("/brokers/{id}/partition-replicas"))
    };
    one_or_list(call, "broker_id", "KafkaBroker", meant_brokers(call).await?.into_iter().map(resource).collect())
}

/// Returns the broker that the path names, or all in the order of their ids.
pub(super) async fn meant_brokers(call: &Call) -> Result<Vec<Broker>, RestError> {
    let mut brokers = call.admin().list(Brokers::all()).await?;
    brokers.retain(|broker| is_meant(call, "broker_id", broker.id));
    brokers.sort_by_key(|broker| broker.id);
    match call.optional("broker_id") {
        Some(id) if brokers.is_empty() => Err(RestError::missing(format_args!("Broker {id}"))),
        Some(_) | None => Ok(brokers),
    }
}
