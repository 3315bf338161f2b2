//! Consumer groups with their members, assignments and lags.

use super::partitions;
use super::resource::{Resource, constant, is_meant, one_or_list};
use crate::error::{NOT_FOUND, RestError};
use crate::request::{Call, Outcome};
use ottla_client::admin::{Coordinator, Group, GroupDescription, MemberDescription, PartitionLag};
use ottla_client::{Groups, Lag, TopicPartition};
use ottla_net::http::escape;

/// A group, as paths and resource names have it.
struct Named<'a> {
    call: &'a Call,
    group: GroupDescription,
    path: String,
    name: String,
}

pub(super) async fn show(call: &Call) -> Outcome {
    let mut resources = Vec::new();
    if let Some(name) = call.optional("consumer_group_id") {
        resources.push(Named::load(call, name).await?.resource().await?);
    } else {
        let listed = call.admin().list(Groups::all()).await?;
        for group in listed.iter().filter(|group| matches!(group.protocol.as_str(), "" | "consumer")) {
            match Named::load(call, &group.name).await {
                Ok(named) => resources.push(named.resource().await?),
                // The group was deleted after it was listed.
                Err(error) if error.code == NOT_FOUND => {}
                Err(error) => return Err(error),
            }
        }
    }
    one_or_list(call, "consumer_group_id", "KafkaConsumerGroup", resources)
}

pub(super) async fn consumers(call: &Call) -> Outcome {
    let named = Named::of_path(call).await?;
    let resources = named.meant_members().map(|member| {
        let id = escape(&member.id);
        named
            .part("KafkaConsumer", &format!("/consumers/{id}"), &format!("/consumer={id}"))
            .with("consumer_id", member.id.as_str())
            .with("instance_id", member.instance.clone())
            .with("client_id", member.client.as_str())
            .link("assignments", format_args!("{}/consumers/{id}/assignments", named.path))
    });
    one_or_list(call, "consumer_id", "KafkaConsumer", resources.collect())
}

pub(super) async fn assignments(call: &Call) -> Outcome {
    let named = Named::of_path(call).await?;
    let member = named
        .meant_members()
        .next()
        .ok_or_else(|| RestError::missing(format_args!("Consumer {}", call.name("consumer_id"))))?;
    let id = escape(&member.id);
    let resources =
        member.assigned.iter().filter(|place| is_meant_place(call, &place.topic, place.partition)).map(|place| {
            let TopicPartition { topic, partition } = place;
            let path = format!("/consumers/{id}/assignments/{topic}/partitions/{partition}");
            named
                .part(
                    "KafkaConsumerAssignment",
                    &path,
                    &format!("/consumer={id}/assignment={topic}/partition={partition}"),
                )
                .with("consumer_id", member.id.as_str())
                .with("topic_name", topic.as_str())
                .with("partition_id", *partition)
                .link("partition", partitions::path(place))
                .link("lag", format_args!("{}/lags/{topic}/partitions/{partition}", named.path))
        });
    one_or_list(call, "partition_id", "KafkaConsumerAssignment", resources.collect())
}

pub(super) async fn lags(call: &Call) -> Outcome {
    let named = Named::of_path(call).await?;
    let mut lags = named.lags().await?;
    lags.retain(|lag| is_meant_place(call, &lag.topic, lag.partition));
    lags.sort_by_key(|lag| -lag.records);
    let resources = lags.iter().map(|lag| {
        let PartitionLag { topic, partition, .. } = lag;
        let resource = named
            .part(
                "KafkaConsumerLag",
                &format!("/lags/{topic}/partitions/{partition}"),
                &format!("/lag={topic}/partition={partition}"),
            )
            .with("current_offset", lag.committed)
            .with("log_end_offset", lag.end)
            .with("lag", lag.records);
        named.with_reader(resource, "", lag)
    });
    one_or_list(call, "partition_id", "KafkaConsumerLag", resources.collect())
}

pub(super) async fn lag_summary(call: &Call) -> Outcome {
    let named = Named::of_path(call).await?;
    let lags = named.lags().await?;
    let worst = lags.iter().min_by_key(|lag| -lag.records).expect("a group without offsets is an error");
    let reader = named.reader(worst).map_or_else(String::new, |member| escape(&member.id));
    let resource = named
        .part("KafkaConsumerGroupLagSummary", "/lag-summary", "/lag-summary")
        .with("max_lag", worst.records)
        .with("total_lag", lags.iter().fold(0, |sum: i64, lag| sum.saturating_add(lag.records)))
        .link("max_lag_consumer", format_args!("{}/consumers/{reader}", named.path))
        .link("max_lag_partition", partitions::path(&TopicPartition::new(&worst.topic, worst.partition)));
    Ok(named.with_reader(resource, "max_lag_", worst).into())
}

fn is_meant_place(call: &Call, topic: &str, partition: i32) -> bool {
    is_meant(call, "topic_name", topic) && is_meant(call, "partition_id", partition)
}

impl<'a> Named<'a> {
    async fn of_path(call: &'a Call) -> Result<Named<'a>, RestError> {
        Named::load(call, call.name("consumer_group_id")).await
    }

    async fn load(call: &'a Call, name: &str) -> Result<Named<'a>, RestError> {
        let (group, name) = (Box::pin(call.admin().describe(Group::named(name))).await?, escape(name));
        Ok(Named { call, group, path: format!("/consumer-groups/{name}"), name: format!("/consumer-group={name}") })
    }

    async fn resource(&self) -> Result<Resource, RestError> {
        let group = &self.group;
        let coordinator = self.call.admin().describe(Coordinator::of_group(&group.name)).await?;
        Ok(self
            .part("KafkaConsumerGroup", "", "")
            .with("is_simple", group.protocol.is_empty())
            .with("partition_assignor", group.assignor.as_str())
            .with("state", constant(&group.state))
            .with("type", constant(group.kind))
            .with("is_mixed_consumer_group", group.members.iter().any(|member| member.is_modern == Some(false)))
            .link("coordinator", format_args!("/brokers/{}", coordinator.id))
            .link("consumers", format_args!("{}/consumers", self.path))
            .link("lag_summary", format_args!("{}/lag-summary", self.path)))
    }

    /// Begins a resource that belongs to the group.
    fn part(&self, kind: &str, path: &str, name: &str) -> Resource {
        Resource::new(self.call, kind, format_args!("{}{path}", self.path), Some(&format_args!("{}{name}", self.name)))
            .with("consumer_group_id", self.group.name.as_str())
    }

    fn meant_members(&self) -> impl Iterator<Item = &MemberDescription> {
        self.group.members.iter().filter(|member| is_meant(self.call, "consumer_id", &member.id))
    }

    async fn lags(&self) -> Result<Vec<PartitionLag>, RestError> {
        let lags = Box::pin(self.call.admin().describe(Lag::of(&self.group.name))).await?;
        if lags.is_empty() {
            Err(RestError::new(NOT_FOUND, "Consumer group offsets could not be found."))
        } else {
            Ok(lags)
        }
    }

    fn reader(&self, lag: &PartitionLag) -> Option<&MemberDescription> {
        let place = TopicPartition::new(&lag.topic, lag.partition);
        self.group.members.iter().find(|member| member.assigned.contains(&place))
    }

    /// Adds the partition of a lag and the member that reads it, in fields that begin with `prefix`.
    fn with_reader(&self, resource: Resource, prefix: &str, lag: &PartitionLag) -> Resource {
        let member = self.reader(lag);
        resource
            .with(&format!("{prefix}topic_name"), lag.topic.as_str())
            .with(&format!("{prefix}partition_id"), lag.partition)
            .with(&format!("{prefix}consumer_id"), member.map_or("", |member| &member.id))
            .with(&format!("{prefix}instance_id"), member.and_then(|member| member.instance.clone()))
            .with(&format!("{prefix}client_id"), member.map_or("", |member| &member.client))
    }
}
