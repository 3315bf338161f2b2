//! Requests of the coordinators of share groups, about one name.

use super::questions::{Question, ask};
use ottla_messages::api::ApiKey;
use ottla_messages::{
    delete_share_group_state as ds, initialize_share_group_state as is, read_share_group_state as rs,
    read_share_group_state_summary as ss, write_share_group_state as ws,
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
        _ => return None,
    })
}
