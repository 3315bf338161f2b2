//! Offsets of groups that wait in open transactions (KIP-447).

use super::offsets::{WITH_NAMES, fetch_request};
use super::several::{self, ByGroup, Question};
use crate::admin::{Admin, Describe, item, read};
use crate::cluster::{RequestError, Route};
use crate::group::Partitions;
use crate::partition::TopicPartition;
use ottla_messages::offset_fetch::OffsetFetchResponseGroup;
use ottla_wire::ErrorCode;

/// The partitions for which an open transaction holds an offset of a group. Kafka before 2.5 reports none.
#[derive(Clone, Debug)]
pub struct PendingOffsets {
    group: String,
}

impl PendingOffsets {
    /// Those of this group.
    pub fn of(group: impl Into<String>) -> PendingOffsets {
        PendingOffsets { group: group.into() }
    }
}

impl Describe for Vec<PendingOffsets> {
    type Description = Vec<Result<Partitions, RequestError>>;

    /// Sends one request for hundreds of groups to each coordinator.
    async fn describe(self, admin: &Admin) -> Result<Self::Description, RequestError> {
        let groups: Vec<&str> = self.iter().map(|pending| pending.group.as_str()).collect();
        several::ask::<PendingOffsets>(admin, &groups).await
    }
}

impl Question for PendingOffsets {
    type Found = Partitions;

    async fn ask(admin: &Admin, route: &Route, groups: &[&str]) -> Result<ByGroup<Partitions>, RequestError> {
        let mut request = fetch_request(groups);
        request.0.require_stable = true;
        let reply = admin.once(Some(WITH_NAMES), route, &request).await?;
        let groups = request.groups(read(&reply)?, reply.version());
        Ok(groups.iter().map(|group| (group.group_id.to_string(), unstable(group))).collect())
    }
}

fn unstable(group: &OffsetFetchResponseGroup<'_>) -> Result<Partitions, RequestError> {
    item(format_args!("group {}", group.group_id), group.error_code, None)?;
    let mut unstable = Partitions::new();
    for topic in &group.topics {
        let pending = topic.partitions.iter().filter(|it| it.error_code == ErrorCode::UNSTABLE_OFFSET_COMMIT.code());
        unstable.extend(pending.map(|it| TopicPartition::new(topic.name.as_ref(), it.partition_index)));
    }
    Ok(unstable)
}
