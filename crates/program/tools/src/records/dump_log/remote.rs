//! Records of `__remote_log_metadata`, which say where segments lie in the tier, as Kafka's classes print themselves.

use ottla_messages::records::storage::{
    RemoteLogSegmentMetadataRecord, RemoteLogSegmentMetadataSnapshotRecord, RemoteLogSegmentMetadataUpdateRecord,
    RemotePartitionDeleteMetadataRecord,
};
use ottla_wire::{ApiVersion, Cursor, DecodeError, Uuid};

/// States of a segment by their numbers.
const SEGMENT_STATES: [&str; 4] =
    ["COPY_SEGMENT_STARTED", "COPY_SEGMENT_FINISHED", "DELETE_SEGMENT_STARTED", "DELETE_SEGMENT_FINISHED"];
/// States of a partition that is deleted.
const PARTITION_STATES: [&str; 3] =
    ["DELETE_PARTITION_MARKED", "DELETE_PARTITION_STARTED", "DELETE_PARTITION_FINISHED"];

/// The record of a type behind the frame of metadata records.
pub(super) fn show(key: i16, cursor: &mut Cursor<'_>, version: ApiVersion) -> Result<String, String> {
    let shown = match key {
        RemoteLogSegmentMetadataRecord::KEY => segment(cursor, version),
        RemoteLogSegmentMetadataUpdateRecord::KEY => update(cursor, version),
        RemotePartitionDeleteMetadataRecord::KEY => deletion(cursor, version),
        RemoteLogSegmentMetadataSnapshotRecord::KEY => snapshot(cursor, version),
        other => return Err(format!("Unknown remote log metadata id {other}")),
    };
    shown.map_err(|error| error.to_string())
}

fn segment(cursor: &mut Cursor<'_>, version: ApiVersion) -> Result<String, DecodeError> {
    let record = RemoteLogSegmentMetadataRecord::decode(cursor, version)?;
    let place = &record.remote_log_segment_id.topic_id_partition;
    let id = segment_id(&partition(place.id, &place.name, place.partition), record.remote_log_segment_id.id);
    let epochs = record.segment_leader_epochs.iter().map(|entry| (entry.leader_epoch, entry.offset));
    Ok(format!(
        "RemoteLogSegmentMetadata{{remoteLogSegmentId={id}, startOffset={}, endOffset={}, brokerId={}, \
         maxTimestampMs={}, eventTimestampMs={}, segmentLeaderEpochs={}, segmentSizeInBytes={}, customMetadata={}, \
         state={}, txnIdxEmpty={}}}",
        record.start_offset,
        record.end_offset,
        record.broker_id,
        record.max_timestamp_ms,
        record.event_timestamp_ms,
        leader_epochs(epochs),
        record.segment_size_in_bytes,
        custom(record.custom_metadata.as_deref()),
        state(&SEGMENT_STATES, record.remote_log_segment_state),
        record.txn_index_empty
    ))
}

fn update(cursor: &mut Cursor<'_>, version: ApiVersion) -> Result<String, DecodeError> {
    let record = RemoteLogSegmentMetadataUpdateRecord::decode(cursor, version)?;
    let place = &record.remote_log_segment_id.topic_id_partition;
    let id = segment_id(&partition(place.id, &place.name, place.partition), record.remote_log_segment_id.id);
    Ok(format!(
        "RemoteLogSegmentMetadataUpdate{{remoteLogSegmentId={id}, customMetadata={}, state={}, eventTimestampMs={}, \
         brokerId={}}}",
        custom(record.custom_metadata.as_deref()),
        state(&SEGMENT_STATES, record.remote_log_segment_state),
        record.event_timestamp_ms,
        record.broker_id
    ))
}

fn deletion(cursor: &mut Cursor<'_>, version: ApiVersion) -> Result<String, DecodeError> {
    let record = RemotePartitionDeleteMetadataRecord::decode(cursor, version)?;
    let place = &record.topic_id_partition;
    Ok(format!(
        "RemotePartitionDeleteMetadata{{topicPartition={}, state={}, eventTimestampMs={}, brokerId={}}}",
        partition(place.id, &place.name, place.partition),
        state(&PARTITION_STATES, record.remote_partition_delete_state),
        record.event_timestamp_ms,
        record.broker_id
    ))
}

fn snapshot(cursor: &mut Cursor<'_>, version: ApiVersion) -> Result<String, DecodeError> {
    let record = RemoteLogSegmentMetadataSnapshotRecord::decode(cursor, version)?;
    let epochs = record.segment_leader_epochs.iter().map(|entry| (entry.leader_epoch, entry.offset));
    Ok(format!(
        "RemoteLogSegmentMetadataSnapshot{{segmentId={}, startOffset={}, endOffset={}, maxTimestampMs={}, \
         segmentLeaderEpochs={}, segmentSizeInBytes={}, customMetadata={}, state={}, txnIdxEmpty={}}}",
        record.segment_id,
        record.start_offset,
        record.end_offset,
        record.max_timestamp_ms,
        leader_epochs(epochs),
        record.segment_size_in_bytes,
        custom(record.custom_metadata.as_deref()),
        state(&SEGMENT_STATES, record.remote_log_segment_state),
        record.txn_index_empty
    ))
}

fn partition(topic_id: Uuid, topic: &str, partition: i32) -> String {
    format!("{topic_id}:{topic}-{partition}")
}

fn segment_id(partition: &str, id: Uuid) -> String {
    format!("RemoteLogSegmentId{{topicIdPartition={partition}, id={id}}}")
}

fn leader_epochs(epochs: impl Iterator<Item = (i32, i64)>) -> String {
    format!("{{{}}}", epochs.map(|(epoch, offset)| format!("{epoch}={offset}")).collect::<Vec<_>>().join(", "))
}

fn custom(metadata: Option<&[u8]>) -> String {
    metadata.map_or_else(
        || "Optional.empty".to_owned(),
        |bytes| format!("Optional[CustomMetadata{{{} bytes}}]", bytes.len()),
    )
}

fn state(names: &[&str], state: i8) -> String {
    let name = usize::try_from(state).ok().and_then(|state| names.get(state));
    name.map_or_else(|| state.to_string(), |name| (*name).to_owned())
}

#[cfg(test)]
mod tests {
    use super::show;
    use ottla_messages::records::storage::{RemoteLogSegmentMetadataRecord, RemotePartitionDeleteMetadataRecord};
    use ottla_wire::{ApiVersion, Cursor, Encoder};

    #[test]
    fn a_segment_is_shown_with_its_state_and_epochs() {
        let mut record =
            RemoteLogSegmentMetadataRecord { end_offset: 9, remote_log_segment_state: 1, ..Default::default() };
        record.segment_leader_epochs.push(Default::default());
        record.remote_log_segment_id.topic_id_partition.name = "orders".into();
        let mut out = Encoder::new();
        record.encode(&mut out, ApiVersion(0)).unwrap();
        let shown = show(0, &mut Cursor::new(out.bytes()), ApiVersion(0)).unwrap();
        for part in
            [":orders-0, id=", "endOffset=9,", "segmentLeaderEpochs={0=0}", "Optional.empty", "COPY_SEGMENT_FINISHED"]
        {
            assert!(shown.contains(part), "{part} in {shown}");
        }
    }

    #[test]
    fn an_unknown_state_is_its_number_and_an_unknown_record_an_error() {
        let record = RemotePartitionDeleteMetadataRecord { remote_partition_delete_state: 7, ..Default::default() };
        let mut out = Encoder::new();
        record.encode(&mut out, ApiVersion(0)).unwrap();
        assert!(show(2, &mut Cursor::new(out.bytes()), ApiVersion(0)).unwrap().contains("state=7,"));
        assert!(show(9, &mut Cursor::new(&[]), ApiVersion(0)).is_err());
    }
}
