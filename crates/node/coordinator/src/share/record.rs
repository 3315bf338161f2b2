//! Records of `__share_group_state`: ShareSnapshot (0) and ShareUpdate (1).

use super::command::{ShareKey, StateBatch};
use super::states::{Change, Progress, Snapshot};
use crate::machine::Stored;
use ottla_messages::records::share::{
    ShareSnapshotKey, ShareSnapshotValue, ShareUpdateKey, ShareUpdateValue, share_snapshot, share_update,
};
use ottla_wire::{ApiVersion, Cursor, DecodeError, EncodeError, Encoder};

/// The only version of keys and values.
const VERSION: ApiVersion = ApiVersion(0);

/// Reads a record. Returns None for a kind that a later release has added.
pub(super) fn decode(key: &[u8], value: Option<&[u8]>) -> Result<Option<Change>, DecodeError> {
    let mut key = Cursor::new(key);
    let kind = key.i16()?;
    if kind != ShareSnapshotKey::KEY && kind != ShareUpdateKey::KEY {
        return Ok(None);
    }
    // Both kinds of keys have the same layout.
    let ShareSnapshotKey { group_id, topic_id, partition } = ShareSnapshotKey::decode(&mut key, VERSION)?;
    let key = ShareKey { group: (*group_id).into(), topic: topic_id, partition };
    let Some(value) = value else { return Ok((kind == ShareSnapshotKey::KEY).then_some(Change::Snapshot(key, None))) };
    let mut value = Cursor::new(value);
    let version = ApiVersion(value.i16()?);
    Ok(Some(if kind == ShareSnapshotKey::KEY {
        Change::Snapshot(key, Some(snapshot(&ShareSnapshotValue::decode(&mut value, version)?)))
    } else {
        Change::Update(key, update(&ShareUpdateValue::decode(&mut value, version)?))
    }))
}

fn snapshot(value: &ShareSnapshotValue) -> Snapshot {
    let batch = |batch: &share_snapshot::StateBatch| StateBatch {
        first: batch.first_offset,
        last: batch.last_offset,
        state: batch.delivery_state,
        deliveries: batch.delivery_count,
    };
    let progress = Progress {
        snapshot_epoch: value.snapshot_epoch,
        leader_epoch: value.leader_epoch,
        start: value.start_offset,
        complete_count: value.delivery_complete_count,
        batches: value.state_batches.iter().map(batch).collect(),
    };
    let (created_ms, written_ms) = (value.create_timestamp, value.write_timestamp);
    Snapshot { progress, state_epoch: value.state_epoch, created_ms, written_ms }
}

fn update(value: &ShareUpdateValue) -> Progress {
    let batch = |batch: &share_update::StateBatch| StateBatch {
        first: batch.first_offset,
        last: batch.last_offset,
        state: batch.delivery_state,
        deliveries: batch.delivery_count,
    };
    Progress {
        snapshot_epoch: value.snapshot_epoch,
        leader_epoch: value.leader_epoch,
        start: value.start_offset,
        complete_count: value.delivery_complete_count,
        batches: value.state_batches.iter().map(batch).collect(),
    }
}

/// Writes a change as a record. Returns None for a volatile change.
///
/// # Errors
/// The group id is longer than its length field allows.
pub(super) fn encode(change: &Change) -> Result<Option<Stored>, EncodeError> {
    Ok(Some(match change {
        Change::Snapshot(key, snapshot) => {
            (encode_key(ShareSnapshotKey::KEY, key)?, snapshot.as_ref().map(encode_snapshot).transpose()?)
        }
        Change::Update(key, update) => (encode_key(ShareUpdateKey::KEY, key)?, Some(encode_update(update)?)),
        Change::Initialized(..) | Change::Read(_) | Change::Image(..) | Change::Swept => return Ok(None),
    }))
}

fn encode_key(kind: i16, key: &ShareKey) -> Result<Vec<u8>, EncodeError> {
    let key = ShareSnapshotKey { group_id: (*key.group).into(), topic_id: key.topic, partition: key.partition };
    prefixed(kind, |out| key.encode(out, VERSION))
}

fn encode_snapshot(snapshot: &Snapshot) -> Result<Vec<u8>, EncodeError> {
    let batch = |batch: &StateBatch| share_snapshot::StateBatch {
        first_offset: batch.first,
        last_offset: batch.last,
        delivery_state: batch.state,
        delivery_count: batch.deliveries,
    };
    let progress = &snapshot.progress;
    let value = ShareSnapshotValue {
        snapshot_epoch: progress.snapshot_epoch,
        state_epoch: snapshot.state_epoch,
        leader_epoch: progress.leader_epoch,
        start_offset: progress.start,
        delivery_complete_count: progress.complete_count,
        create_timestamp: snapshot.created_ms,
        write_timestamp: snapshot.written_ms,
        state_batches: progress.batches.iter().map(batch).collect(),
    };
    prefixed(VERSION.0, |out| value.encode(out, VERSION))
}

fn encode_update(update: &Progress) -> Result<Vec<u8>, EncodeError> {
    let batch = |batch: &StateBatch| share_update::StateBatch {
        first_offset: batch.first,
        last_offset: batch.last,
        delivery_state: batch.state,
        delivery_count: batch.deliveries,
    };
    let value = ShareUpdateValue {
        snapshot_epoch: update.snapshot_epoch,
        leader_epoch: update.leader_epoch,
        start_offset: update.start,
        delivery_complete_count: update.complete_count,
        state_batches: update.batches.iter().map(batch).collect(),
    };
    prefixed(VERSION.0, |out| value.encode(out, VERSION))
}

fn prefixed(prefix: i16, body: impl FnOnce(&mut Encoder) -> Result<(), EncodeError>) -> Result<Vec<u8>, EncodeError> {
    let mut out = Encoder::new();
    out.i16(prefix);
    body(&mut out)?;
    Ok(out.into_parts().0)
}
