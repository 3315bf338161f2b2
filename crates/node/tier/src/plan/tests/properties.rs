//! Random segments of two histories that share their beginning, against a model with one entry for each offset.

use super::{DELAY, started, update};
use crate::plan::{Leader, TierRules, expired_start, garbage};
use crate::record::{Change, Record};
use crate::shard::{Checkpoint, Shard};
use crate::{Lineage, RemoteLog, RemoteSegment, SegmentState, TierPartition};
use ottla_host::WallClock;
use ottla_log::epochs::{EpochStart, Epochs};
use ottla_metadata::settings::TopicTiering;
use ottla_wire::Uuid;
use ottla_wire::ids::{LeaderEpoch, Offset, PartitionIndex};
use proptest::prelude::*;
use std::sync::Arc;

const END: i64 = 60;
const STATES: [SegmentState; 3] =
    [SegmentState::CopyFinished, SegmentState::DeleteStarted, SegmentState::DeleteFinished];

/// Returns the epochs of the log, or of the history that an unclean election at offset 30 has ended.
fn history(is_former: bool) -> Epochs {
    let entries = if is_former { [(0, 0), (1, 12), (2, 41)] } else { [(0, 0), (1, 12), (3, 30)] };
    Epochs::from_entries(
        entries.map(|(epoch, start)| EpochStart { epoch: LeaderEpoch(epoch), start: Offset(start) }).into(),
    )
}

fn changes() -> impl Strategy<Value = Vec<Change>> {
    let states = prop::collection::vec(prop::sample::select(&[0, 0, 0, 0, 1, 2][..]), 0..3);
    prop::collection::vec((0..END - 1, 1..20_i64, any::<bool>(), states), 0..16).prop_map(|segments| {
        let mut changes = Vec::new();
        for ((start, span, is_former, states), number) in segments.into_iter().zip(0..) {
            let end = (start + span).min(END);
            let mut epochs = history(is_former);
            epochs.truncate_start(Offset(start));
            epochs.truncate_end(Offset(end));
            let id = Uuid([number; 16]);
            changes.push(Change::Segment(started(id, start, end, epochs.entries().to_vec())));
            changes.extend(states.into_iter().map(|state: usize| update(id, STATES[state])));
        }
        changes
    })
}

fn remote(changes: Vec<Change>) -> RemoteLog {
    let mut remote = RemoteLog::default();
    changes.into_iter().for_each(|change| remote.apply(change));
    remote
}

fn lineage(start: i64, local_start: i64) -> Lineage {
    let mut epochs = history(false);
    epochs.truncate_start(Offset(start));
    Lineage {
        epochs: Arc::new(epochs),
        start: Offset(start),
        local_start: Offset(local_start.max(start)),
        end: Offset(END),
    }
}

fn has(segment: &RemoteSegment, offset: i64) -> bool {
    segment.epoch_of(Offset(offset)) == history(false).of_offset(Offset(offset))
}

fn is_copied(remote: &RemoteLog, offset: i64) -> bool {
    remote.segments().any(|segment| segment.is_finished() && has(segment, offset))
}

proptest! {
    #[test]
    fn walk_yields_each_copied_record_of_the_log_once(changes in changes(), start in 0..END) {
        let remote = remote(changes);
        let lineage = lineage(start, END);
        let mut walked = Vec::new();
        for held in remote.walk(&lineage, lineage.start) {
            prop_assert!(held.segment.is_finished() && (held.from.0..held.end.0).all(|offset| has(held.segment, offset)));
            walked.extend(held.from.0..held.end.0);
        }
        prop_assert_eq!(walked, (start..END).filter(|offset| is_copied(&remote, *offset)).collect::<Vec<_>>());
    }

    #[test]
    fn copied_end_is_the_first_local_record_without_a_copy(changes in changes(), local_start in 0..END) {
        let remote = remote(changes);
        let expected = (local_start..=END).find(|offset| *offset == END || !is_copied(&remote, *offset));
        prop_assert_eq!(Some(remote.copied_end(&lineage(0, local_start)).map_or(local_start, |end| end.0)), expected);
    }

    #[test]
    fn deletions_leave_a_copy_of_every_record_above_the_log_start(changes in changes(), limit in 0..700_u64, age in 0..80_i64) {
        let mut remote = remote(changes);
        let tiering =
            TopicTiering { copies: true, local_retention_ms: 0, local_retention_bytes: 0, copy_lag_ms: 0, copy_lag_bytes: 0 };
        let rules = TierRules { tiering: Some(tiering), retention_ms: Some(2000 - age), retention_bytes: Some(limit) };
        let mut leader = Leader {
            lineage: lineage(0, END),
            epoch: LeaderEpoch(3),
            segments: Vec::new(),
            uncopied: Vec::new(), copying: None,
            rules,
            leftover_delay: DELAY,
            now: WallClock(2000),
        };
        let start = expired_start(&leader, &remote).0;
        leader.lineage = lineage(start, END);
        let doomed: Vec<_> = garbage(&leader, &remote).map(|segment| segment.id).collect();
        // The writers of unfinished copies finish them at the worst moment.
        doomed.iter().for_each(|id| remote.apply(update(*id, SegmentState::CopyFinished)));
        let relied_on: Vec<_> = (start..END).filter(|offset| is_copied(&remote, *offset)).collect();
        doomed.iter().for_each(|id| remote.apply(update(*id, SegmentState::DeleteStarted)));
        prop_assert!(relied_on.iter().all(|offset| is_copied(&remote, *offset)));
    }

    #[test]
    fn checkpoint_restores_the_segments_unless_it_is_damaged(changes in changes(), at: prop::sample::Index) {
        let partition = TierPartition { topic: "t".into(), topic_id: Uuid([1; 16]), index: PartitionIndex(2) };
        let mut shard = Shard::default();
        changes.into_iter().for_each(|change| shard.apply(Record { partition: partition.clone(), change }));
        let content = |shard: &Shard| {
            let logs = shard.entries().map(|entry| (entry.log.deleted_end(), entry.log.segments().cloned().collect()));
            logs.collect::<Vec<(Offset, Vec<RemoteSegment>)>>()
        };
        let mut bytes = Checkpoint { topic_id: Uuid([9; 16]), shards: vec![shard.clone()] }.encode().unwrap();
        prop_assert_eq!(content(&Checkpoint::decode(&bytes).unwrap().shards[0]), content(&shard));
        let at = at.index(bytes.len());
        bytes[at] ^= 1;
        prop_assert_eq!(Checkpoint::decode(&bytes), None);
    }
}
