//! A partition is active only while background tasks have something to do for it.

use super::following::{assignment, replica};
use super::{ME, submit};
use crate::partition::{CheckpointKind, Partition};
use ottla_log::LogConfig;
use ottla_sim::Sim;
use ottla_wire::ids::Offset;
use std::sync::Arc;

/// Returns whether the partition is still active after it has been idle.
fn stays_active(partition: &Partition) -> bool {
    partition.rest_if_idle();
    partition.rest_if_idle();
    !partition.context.active_partitions().is_empty()
}

#[test]
fn partition_rests_once_its_watermark_is_noted_and_no_sync_is_left() {
    Sim::run(7, async |sim: Sim| {
        let partition = replica(&sim.node("a").host(), ME, false, &Arc::default()).await;
        partition.assign(&assignment(ME, 1, &[ME])).await;
        assert!(!stays_active(&partition));
        submit(&partition, 1).await;
        assert_eq!(partition.context.active_partitions().len(), 1);
        assert!(!stays_active(&partition));
        assert_eq!(partition.view().log_dir().high_watermark(partition.view().name()), Some(Offset(1)));
        partition.set_config(&Arc::new(LogConfig { flush_ms: 60_000, ..LogConfig::default() })).await;
        assert!(stays_active(&partition), "its record is to be synced in a minute");
    });
}

#[test]
fn deleted_partition_does_not_return_to_the_checkpoints() {
    Sim::run(7, async |sim: Sim| {
        let partition = replica(&sim.node("a").host(), ME, false, &Arc::default()).await;
        partition.note_checkpoint(CheckpointKind::RecoveryPoint);
        let (dir, deleted) = partition.delete_log("0123456789abcdef0123456789abcdef", sim.wall());
        drop(deleted.expect("a disk that works"));
        partition.note_checkpoint(CheckpointKind::RecoveryPoint);
        assert_eq!(dir.recovery_point(partition.view().name()), None);
    });
}
