//! Turns the results of a fetch into its response.

use super::look::{Look, Looked, Tiered};
use super::traffic;
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::records::leaders::{Leaders, Node};
use crate::api::serving::sessions::Item;
use crate::partitions::region::Region;
use ottla_messages::fetch::{
    self, FetchRequest, FetchResponse, FetchableTopicResponse, LeaderIdAndEpoch, NodeEndpoint, PartitionData,
};
use ottla_wire::{ErrorCode, Records};

pub(super) fn respond<'a>(
    cx: &RequestContext,
    call: &Call<'a, FetchRequest<'a>>,
    session_id: i32,
    mut looked: Vec<Looked>,
) -> FetchResponse<'a> {
    let mut response = FetchResponse { session_id, ..FetchResponse::default() };
    let mut regions = call.regions.lock();
    let mut leaders = Leaders::new(cx, call.peer);
    let response_bytes = looked.iter().map(|one| one.look.size()).sum();
    regions.reserve(looked.iter().filter(|one| one.look.size() > 0).count());
    for of_topic in looked.chunk_by_mut(|one, next| one.item.wanted.is_of_topic(&next.item.wanted)) {
        let partitions = of_topic.iter_mut().map(|one| {
            traffic::count_fetched(cx, call, one);
            let records = records(&one.look, response_bytes, &mut regions);
            partition_data(call, one, records, &mut leaders)
        });
        let partitions = partitions.collect();
        let wanted = &of_topic[0].item.wanted;
        let topic = wanted.name().to_owned().into();
        response.responses.push(FetchableTopicResponse { topic, topic_id: wanted.topic_id, partitions });
    }
    let endpoint = |node: Node| NodeEndpoint {
        node_id: node.id,
        host: node.host.into(),
        port: node.port,
        rack: node.rack.map(Into::into),
    };
    response.node_endpoints = leaders.nodes().map(endpoint).collect();
    response
}

fn partition_data<'a>(
    call: &Call<'a, FetchRequest<'a>>,
    Looked { item: Item { wanted, .. }, look, .. }: &mut Looked,
    records: Records<'a>,
    leaders: &mut Leaders<'_>,
) -> PartitionData<'a> {
    // Clients older than KIP-112 do not know storage errors, so they are sent to find another leader.
    let code = match look.code {
        ErrorCode::KAFKA_STORAGE_ERROR if !call.version.can(fetch::STORAGE_ERROR) => ErrorCode::NOT_LEADER_OR_FOLLOWER,
        code => code,
    };
    let mut data = PartitionData {
        partition_index: wanted.spec.index,
        error_code: code.code(),
        high_watermark: look.told.watermark,
        last_stable_offset: look.stable,
        log_start_offset: look.told.log_start,
        aborted_transactions: look.aborted.take(),
        records: Some(records),
        ..PartitionData::default()
    };
    if let Some(diverging) = look.diverging.take().filter(|_| call.version.can(fetch::DIVERGING_EPOCH)) {
        data.diverging_epoch = diverging;
    }
    if let Some(preferred) = look.preferred {
        data.preferred_read_replica = preferred.0;
    }
    let moved = look.code == ErrorCode::NOT_LEADER_OR_FOLLOWER || look.code == ErrorCode::FENCED_LEADER_EPOCH;
    if moved
        && call.version.can(fetch::NEW_LEADER_HINT)
        && let Some((leader_id, leader_epoch)) = leaders.of(wanted.name(), wanted.topic_id, wanted.spec.index)
    {
        data.current_leader = LeaderIdAndEpoch { leader_id, leader_epoch };
    }
    data
}

/// Adds the record data of a partition to the regions of the response, and returns what refers to it.
fn records(look: &Look, response_bytes: usize, regions: &mut Vec<Region>) -> Records<'static> {
    let region = match &look.tiered {
        Tiered::Read(bytes) => Some(Region::Chunk(bytes.clone())),
        Tiered::No | Tiered::Awaited => look.slice.as_ref().and_then(|slice| Region::of(slice, Some(response_bytes))),
    };
    let Some(region) = region else { return Records::Bytes(&[]) };
    let id = u32::try_from(regions.len()).unwrap_or(u32::MAX);
    regions.push(region);
    Records::Elsewhere { id, length: u32::try_from(look.size()).unwrap_or(u32::MAX) }
}
