//! Requests of share groups, about one name.

use super::questions::{Question, ask};
use ottla_messages::api::ApiKey;
use ottla_messages::{
    alter_share_group_offsets as ao, delete_share_group_offsets as dlo, delete_share_group_state as ds,
    describe_share_group_offsets as dso, initialize_share_group_state as is, read_share_group_state as rs,
    read_share_group_state_summary as ss, share_acknowledge as sa, share_fetch as sf, share_group_describe as sd,
    share_group_heartbeat as sh, write_share_group_state as ws,
};
use ottla_wire::{ApiVersion, Uuid};

/// Builds a request for the group and topic `name`. Returns None for other APIs.
pub(super) fn about(key: ApiKey, version: ApiVersion, name: &'static str, topic_id: Uuid) -> Option<Question> {
    macro_rules! state {
        ($api:ident::{$request:ident, $topic:ident}) => {{
            let topics = vec![$api::$topic { topic_id, partitions: vec![$api::PartitionData::default()] }];
            ask(version, &$api::$request { group_id: name.into(), topics })
        }};
    }
    Some(match key {
        ApiKey::InitializeShareGroupState => state!(is::{InitializeShareGroupStateRequest, InitializeStateData}),
        ApiKey::ReadShareGroupState => state!(rs::{ReadShareGroupStateRequest, ReadStateData}),
        ApiKey::WriteShareGroupState => state!(ws::{WriteShareGroupStateRequest, WriteStateData}),
        ApiKey::DeleteShareGroupState => state!(ds::{DeleteShareGroupStateRequest, DeleteStateData}),
        ApiKey::ReadShareGroupStateSummary => state!(ss::{ReadShareGroupStateSummaryRequest, ReadStateSummaryData}),
        ApiKey::ShareGroupHeartbeat => {
            ask(version, &sh::ShareGroupHeartbeatRequest { group_id: name.into(), ..Default::default() })
        }
        ApiKey::ShareGroupDescribe => {
            ask(version, &sd::ShareGroupDescribeRequest { group_ids: vec![name.into()], ..Default::default() })
        }
        ApiKey::ShareFetch => {
            ask(version, &sf::ShareFetchRequest { group_id: Some(name.into()), ..Default::default() })
        }
        ApiKey::ShareAcknowledge => {
            ask(version, &sa::ShareAcknowledgeRequest { group_id: Some(name.into()), ..Default::default() })
        }
        ApiKey::DescribeShareGroupOffsets => {
            let groups = vec![dso::DescribeShareGroupOffsetsRequestGroup { group_id: name.into(), topics: None }];
            ask(version, &dso::DescribeShareGroupOffsetsRequest { groups })
        }
        ApiKey::AlterShareGroupOffsets => {
            ask(version, &ao::AlterShareGroupOffsetsRequest { group_id: name.into(), topics: Vec::new() })
        }
        ApiKey::DeleteShareGroupOffsets => {
            ask(version, &dlo::DeleteShareGroupOffsetsRequest { group_id: name.into(), topics: Vec::new() })
        }
        _ => return None,
    })
}
