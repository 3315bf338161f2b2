use super::{DiskLog, LeaderEpoch, LogDir, MetadataLog, Offset, SegmentLimits};
use crate::quorum_state;
use crate::records::{ControlRecord, control_batch};
use crate::state::event::Election;
use crate::state::ids::KraftVersion;
use ottla_host::Host;
use ottla_sim::{Crash, Sim};
use std::path::Path;

/// Each batch gets a segment of its own.
fn open(host: &Host) -> DiskLog {
    host.disk.create_dir_all(Path::new("/data")).unwrap();
    host.disk.sync_dir(Path::new("/")).unwrap();
    DiskLog::open(&LogDir::open(host, Path::new("/data"), 64).unwrap(), SegmentLimits { bytes: 100, ms: i64::MAX })
        .unwrap()
}

async fn append_and_flush(host: &Host, log: &mut DiskLog) {
    let now = host.clock.wall();
    let batch = control_batch(log.end(), LeaderEpoch(1), now.0, &[ControlRecord::KraftVersion(KraftVersion::DYNAMIC)]);
    log.append(LeaderEpoch(1), now, &[batch.unwrap()]).unwrap();
    let through = log.flush().await.unwrap();
    log.flushed(through);
}

#[test]
fn segment_that_begins_right_after_a_cleaning_survives_a_power_loss() {
    for seed in 0..16 {
        Sim::run(seed, async |sim: Sim| {
            let node = sim.node("controller");
            let mut log = open(&node.host());
            append_and_flush(&node.host(), &mut log).await;
            append_and_flush(&node.host(), &mut log).await;
            log.clean_to(Offset(1)).unwrap();
            append_and_flush(&node.host(), &mut log).await;

            node.crash(Crash::Power);
            node.restart();

            assert_eq!(open(&node.host()).end(), Offset(3));
        });
    }
}

#[test]
fn election_before_the_first_flush_survives_a_power_loss() {
    for seed in 0..16 {
        Sim::run(seed, async |sim: Sim| {
            let node = sim.node("controller");
            let path = super::metadata_dir(&open(&node.host()).dir);
            let election = Election { epoch: LeaderEpoch(1), ..Election::default() };
            quorum_state::write(&*node.host().disk, &path, (&election, KraftVersion::STATIC), &[]).unwrap();

            node.crash(Crash::Power);
            node.restart();

            assert_eq!(quorum_state::read(&*node.host().disk, &path).unwrap(), Some(election));
        });
    }
}
