//! OffsetFetch in both of its layouts. Brokers before Kafka 3.0 take one group in a request, at the top level (KIP-709).

use ottla_messages::api::Request;
use ottla_messages::offset_fetch::{
    self, OffsetFetchApi, OffsetFetchRequest, OffsetFetchRequestTopic, OffsetFetchRequestTopics, OffsetFetchResponse,
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions, OffsetFetchResponseTopic,
    OffsetFetchResponseTopics,
};
use ottla_wire::{ApiVersion, EncodeError, Encoder};

/// A request in the layout with a list of groups. It can be written in every version if it names one group.
pub(crate) struct OffsetFetch<'a>(pub(crate) OffsetFetchRequest<'a>);

impl Request for OffsetFetch<'_> {
    type Api = OffsetFetchApi;

    fn encode(&self, out: &mut Encoder, version: ApiVersion) -> Result<(), EncodeError> {
        let ([group], false) = (self.0.groups.as_slice(), version.can(offset_fetch::BATCHED)) else {
            return self.0.encode(out, version);
        };
        let single = OffsetFetchRequest {
            group_id: group.group_id.clone(),
            topics: group.topics.as_ref().map(|topics| topics.iter().map(older_topic).collect()),
            groups: Vec::new(),
            // Before Kafka 2.5, only the transactional id fences a former owner of the partition (KIP-447).
            require_stable: self.0.require_stable && version.can(offset_fetch::REQUIRE_STABLE),
        };
        single.encode(out, version)
    }
}

impl OffsetFetch<'_> {
    /// Returns the groups of a response to this request, in whichever layout it has come.
    pub(crate) fn groups<'r>(
        &self,
        response: OffsetFetchResponse<'r>,
        version: ApiVersion,
    ) -> Vec<OffsetFetchResponseGroup<'r>> {
        let ([group], false) = (self.0.groups.as_slice(), version.can(offset_fetch::BATCHED)) else {
            return response.groups;
        };
        vec![OffsetFetchResponseGroup {
            group_id: group.group_id.to_string().into(),
            topics: response.topics.into_iter().map(newer_topic).collect(),
            error_code: response.error_code,
        }]
    }
}

fn older_topic<'a>(topic: &OffsetFetchRequestTopics<'a>) -> OffsetFetchRequestTopic<'a> {
    OffsetFetchRequestTopic { name: topic.name.clone(), partition_indexes: topic.partition_indexes.clone() }
}

fn newer_topic(topic: OffsetFetchResponseTopic<'_>) -> OffsetFetchResponseTopics<'_> {
    let partitions = topic.partitions.into_iter().map(newer_partition).collect();
    OffsetFetchResponseTopics { name: topic.name, partitions, ..OffsetFetchResponseTopics::default() }
}

fn newer_partition(partition: OffsetFetchResponsePartition<'_>) -> OffsetFetchResponsePartitions<'_> {
    OffsetFetchResponsePartitions {
        partition_index: partition.partition_index,
        committed_offset: partition.committed_offset,
        committed_leader_epoch: partition.committed_leader_epoch,
        metadata: partition.metadata,
        error_code: partition.error_code,
    }
}
