use super::{Recovery, RecoveryError, Remains, remains::partition_dir};
use crate::records::{VersionedRecord, data_batch};
use crate::state::event::{Effect, Election, Event, Request};
use crate::state::facts::LogFacts;
use crate::state::ids::{EPOCHS_PER_RECOVERY, KRAFT_VERSIONS, ReplicaKey, Voter, VoterHistory, VoterSet};
use crate::state::{Start, State, peers::Timing};
use ottla_host::real::RealDisk;
use ottla_host::{Disk, Monotonic, WallClock};
use ottla_messages::records::metadata::{FeatureLevelRecord, MetadataRecord, PartitionRecord, TopicRecord};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex, Uuid};
use tempfile::TempDir;

const THREE: [BrokerId; 3] = [BrokerId(1), BrokerId(2), BrokerId(3)];
const ELIGIBLE: [(&str, i16); 2] = [("metadata.version", 25), ("eligible.leader.replicas.version", 1)];

fn voter(id: BrokerId) -> Voter {
    Voter { key: ReplicaKey::new(id, Uuid([7; 16])), endpoints: Vec::new(), kraft_versions: KRAFT_VERSIONS }
}

/// Returns a directory whose log has one partition, which node 2 leads, and then the bytes of `tail`.
fn log_with(features: &[(&'static str, i16)], tail: &[u8]) -> TempDir {
    let topic_id = Uuid([9; 16]);
    let levels = features.iter().map(|&(name, feature_level)| FeatureLevelRecord { name: name.into(), feature_level });
    let replicas = vec![1, 2, 3];
    let partition =
        PartitionRecord { partition_id: 0, topic_id, isr: replicas.clone(), replicas, leader: 2, ..Default::default() };
    let topic =
        [MetadataRecord::Topic(TopicRecord { name: "t".into(), topic_id }), MetadataRecord::Partition(partition)];
    let records: Vec<_> =
        levels.map(MetadataRecord::FeatureLevel).chain(topic).map(|record| VersionedRecord::new(record, 0)).collect();
    let batch = data_batch(Offset(0), LeaderEpoch(4), 1000, &records).unwrap();
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir(partition_dir(dir.path())).unwrap();
    let segment = partition_dir(dir.path()).join("00000000000000000000.log");
    RealDisk::new().replace(&segment, &[&batch, tail].concat(), false).unwrap();
    dir
}

fn read(dir: &TempDir) -> Remains {
    Remains::read(&RealDisk::new(), dir.path()).unwrap()
}

fn recovered(dir: &TempDir, configured: &[BrokerId]) -> Result<Remains, RecoveryError> {
    let recovery = Recovery::plan(&read(dir), voter(BrokerId(1)), configured)?;
    recovery.write(&RealDisk::new(), dir.path(), WallClock(2000)).unwrap();
    Ok(read(dir))
}

#[test]
fn survivor_votes_alone_and_no_number_is_used_again() {
    let dir = log_with(&ELIGIBLE, &[]);
    let after = recovered(&dir, &THREE).unwrap();
    assert_eq!(after.voters, Some(VoterSet::new([voter(BrokerId(1))])));
    let partition = after.image.partition("t", PartitionIndex(0)).unwrap();
    assert_eq!(partition.elr(), [1, 2, 3]);
    assert!(partition.partition_epoch > 1000 && after.image.producer_ids().next > 1_000_000);
    assert_eq!(recovered(&dir, &THREE).unwrap().end.epoch.0, 2 * EPOCHS_PER_RECOVERY);
}

#[test]
fn none_of_several_remaining_replicas_is_taken_for_complete() {
    let after = recovered(&log_with(&ELIGIBLE, &[]), &THREE[..2]).unwrap();
    let partition = after.image.partition("t", PartitionIndex(0)).unwrap();
    assert!(partition.isr.as_slice().is_empty() && partition.elr().is_empty());
    assert_eq!(partition.last_known_elr(), [3, 1]);
}

#[test]
fn lost_controllers_leave_the_isr_without_eligible_leaders() {
    let after = recovered(&log_with(&ELIGIBLE[..1], &[]), &THREE).unwrap();
    assert_eq!(after.image.partition("t", PartitionIndex(0)).unwrap().isr.numbers(), [1]);
}

#[test]
fn old_cluster_keeps_static_voters_and_needs_a_changed_file() {
    let dir = log_with(&[("metadata.version", 14)], &[]);
    assert_eq!(recovered(&dir, &THREE).unwrap_err(), RecoveryError::StaticVoters(BrokerId(1)));
    assert_eq!(recovered(&dir, &THREE[..1]).unwrap().voters, None);
}

#[test]
fn torn_end_is_reported_and_an_empty_log_is_refused() {
    let torn = read(&log_with(&ELIGIBLE, b"half a batch"));
    assert!(torn.damaged.is_some() && torn.end.offset == Offset(4));
    assert_eq!(Recovery::plan(&Remains::default(), voter(BrokerId(1)), &THREE).unwrap_err(), RecoveryError::Empty);
}

#[test]
fn voter_with_a_log_from_before_the_recovery_asks_for_no_vote() {
    let asks_in = |epoch| {
        let start = Start {
            me: voter(BrokerId(2)).key,
            timing: Timing::default(),
            election: Some(Election { epoch: LeaderEpoch(epoch), leader: None, voted: None }),
            log: LogFacts { end: Offset(9), epochs: vec![(LeaderEpoch(4), Offset(0))], ..LogFacts::default() },
            voters: VoterHistory::new(VoterSet::new(THREE.map(voter))),
            own: Some(voter(BrokerId(2))),
            bootstrap: Vec::new(),
            jitter: 0,
        };
        let mut effects = Vec::new();
        State::start(start, Monotonic(0), &mut effects).step(Monotonic(60_000_000_000), Event::Tick, &mut effects);
        effects.iter().any(|effect| matches!(effect, Effect::Send { request: Request::Vote { .. }, .. }))
    };
    assert!(asks_in(5) && !asks_in(EPOCHS_PER_RECOVERY + 1));
}
