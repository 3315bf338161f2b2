//! One bit flips in any file of one replica of three, while brokers have only ClusterAction and a quota that allows nothing.

use super::absences::ONE_BATCH_A_FETCH;
use super::moves::ENDS;
use super::{COMPACT, DELETE, ReplicaWorld, VERIFY_OFTEN};
use crate::tests::several::coordinated::commit_at;
use crate::tests::several::machines::reported;
use crate::tests::several::planned::reassign;
use crate::tests::several::separate::start_controller;
use crate::tests::several::{DIR, SECOND};
use ottla_client::admin::{Acl, Operation, ResourceKind};
use ottla_host::disk::{Open, write_all_at};
use ottla_log::dir::checkpoint::read_epochs;
use ottla_log::dir::names::LEADER_EPOCHS;
use ottla_log::epochs::Epochs;
use ottla_messages::alter_client_quotas::{AlterClientQuotasRequest, OpData, RequestEntityData, RequestEntryData};
use ottla_messages::offset_fetch::OffsetFetchRequest;
use ottla_metadata::ConfigResource;
use ottla_metadata::internal::{OFFSETS, TRANSACTIONS};
use ottla_sim::{Crash, Random, Sim, seeds};
use ottla_wire::ErrorCode;
use ottla_wire::batch::StoredBatches;
use std::path::{Path, PathBuf};

/// Clients are super users, and brokers log in to each other as `User:node`.
const GUARDED: [(&str, &str); 4] = [
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("allow.everyone.if.no.acl.found", "true"),
    ("super.users", "User:ANONYMOUS"),
    ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,BROKERS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"),
];
/// The ends of the names of all files that have content.
const SUFFIXES: [&str; 8] =
    [".log", ".log", ".index", ".timeindex", ".txnindex", ".snapshot", LEADER_EPOCHS, "partition.metadata"];

impl ReplicaWorld {
    async fn guarded(sim: Sim, settings: &[(&'static str, &'static str)]) -> ReplicaWorld {
        let world = ReplicaWorld::start(sim, &[1, 2, 3], &[&GUARDED, settings].concat()).await;
        world.cluster.create(OFFSETS.name, &[&[1, 2, 3]]).await;
        world.cluster.set(&ConfigResource::topic(OFFSETS.name), "cleanup.policy", "compact").await;
        world.cluster.controller.crash(Crash::Process);
        world.cluster.controller.restart();
        start_controller(&world.cluster.controller, &GUARDED);
        world.sleep(8).await;
        let on_cluster =
            Acl::allow("User:node").to(Operation::ClusterAction).on(ResourceKind::Cluster, "kafka-cluster");
        for right in [on_cluster, Acl::allow("User:other").to(Operation::Read).on(ResourceKind::Topic, "*")] {
            world.client.admin().create(right).await.unwrap();
        }
        let entity = vec![RequestEntityData { entity_type: "user".into(), entity_name: Some("node".into()) }];
        let ops = vec![OpData { key: "consumer_byte_rate".into(), value: 1.0, remove: false }];
        let quota = AlterClientQuotasRequest { entries: vec![RequestEntryData { entity, ops }], validate_only: false };
        assert_eq!(world.cluster.call(1, 1, &quota).await.body().unwrap().entries[0].error_code, 0);
        world
    }

    /// Commits an offset of the group `g` at whichever broker coordinates it.
    async fn commit(&self, offset: i64) {
        for attempt in 0..60 {
            if commit_at(&self.cluster, 1 + attempt % 3, "g", offset).await == ErrorCode::NONE {
                return;
            }
            self.cluster.sim.sleep(SECOND / 2).await;
        }
        panic!("no broker coordinates the group");
    }

    /// Returns the offset of the group `g`, once a coordinator has loaded it.
    async fn group_offset(&self) -> Option<i64> {
        let request = OffsetFetchRequest { group_id: "g".into(), topics: None, ..Default::default() };
        for attempt in 0..60 {
            let reply = self.cluster.call(1 + attempt % 3, 7, &request).await;
            if let Some(topic) = reply.body().unwrap().topics.first() {
                return Some(topic.partitions[0].committed_offset);
            }
            self.cluster.sim.sleep(SECOND / 2).await;
        }
        None
    }

    /// Flips a bit of a file whose name ends with `suffix`, if there is one.
    fn flip_any(&self, random: &mut Random, id: usize, topic: &str, suffix: &str) {
        let disk = self.cluster.broker(id).host().disk;
        let dir = Path::new(DIR).join(format!("{topic}-0"));
        let read_files = |suffix: &str| {
            let entries = disk.list(&dir).unwrap().into_iter().filter(|it| it.name.ends_with(suffix));
            let paths = entries.map(|it| dir.join(it.name));
            Vec::from_iter(paths.map(|path| (disk.read(&path, 1 << 20).unwrap().unwrap(), path)))
        };
        let mut files = read_files(suffix);
        files.retain(|(bytes, _)| !bytes.is_empty());
        let Some((bytes, path)) = files.get(random.index(files.len().max(1))) else { return };
        let mut positions: Vec<_> = (0..bytes.len()).collect();
        if suffix == ".log" {
            // No checksum covers the offset and the leader epoch of a batch. The page on guarantees has the consequences.
            let mut start = 0;
            for (_, batch) in StoredBatches::new(bytes).map_while(Result::ok) {
                positions.retain(|at| !(start..start + 8).contains(at) && !(start + 12..start + 16).contains(at));
                start += batch.len();
            }
        }
        let (at, bit) = (positions[random.index(positions.len())], random.index(8));
        let mut flipped = bytes.clone();
        flipped[at] ^= 1 << bit;
        if suffix == LEADER_EPOCHS && escapes_epoch_check(&flipped, at, &read_files(".log")) {
            return;
        }
        self.cluster.sim.tell(|| format!("bit {bit} of byte {at} flips in {} of broker {id}", path.display()));
        let file = disk.open(path, Open::Write).unwrap();
        write_all_at(&*file, &flipped[at..=at], at as u64).unwrap();
        file.sync().unwrap();
    }
}

/// Returns whether the page on guarantees excludes a file of leader epochs whose byte `at` is wrong.
fn escapes_epoch_check(file: &[u8], at: usize, segments: &[(Vec<u8>, PathBuf)]) -> bool {
    let Ok(entries) = read_epochs(&String::from_utf8_lossy(file)) else { return false };
    let epochs = Epochs::from_entries(entries);
    let batches = segments.iter().flat_map(|(bytes, _)| StoredBatches::new(bytes).map_while(Result::ok));
    let misfits = batches.filter(|(header, _)| {
        [header.offset(), header.last_offset()].iter().any(|it| epochs.of_offset(*it) != Some(header.leader_epoch()))
    });
    let is_older_than_last_three = String::from_utf8_lossy(&file[at..]).lines().count() > 3;
    is_older_than_last_three || misfits.count() == 1
}

async fn flips_and_moves(sim: Sim) {
    let mut random = sim.random("faults");
    let policy = if random.coin() { DELETE } else { COMPACT };
    let settings = [policy, VERIFY_OFTEN, ONE_BATCH_A_FETCH, ("log.index.interval.bytes", "1")];
    let world = ReplicaWorld::guarded(sim.clone(), &settings).await;
    for round in 0..3 {
        world.put(&format!("round {round}"), Some("kept")).await;
        world.interrupt(world.commit(round)).await;
        world.work(2).await;
        // Broker 1 leads the internal topics, and broker 2 takes the requests of the test.
        let damaged = [1, 1, 2, 3][random.index(4)];
        let topic = ["t", "t", OFFSETS.name, TRANSACTIONS.name][random.index(4)];
        let suffix = SUFFIXES[random.index(SUFFIXES.len())];
        world.flip_any(&mut random, damaged, topic, suffix);
        assert!(world.read().await.is_none_or(|values| values == *world.committed.lock()), "round {round}");
        if random.coin() || !suffix.contains('.') || suffix.contains("metadata") {
            world.end_process(damaged, ENDS[random.index(3)]).await;
            world.restart(damaged).await;
        }
        world.elect(&[1, 2, 3]).await;
        assert_eq!(world.group_offset().await, Some(round));
        world.commit(round).await;
        world.interrupt(world.work(10)).await;
        reassign(&world.cluster, 0, &[1, 2]).await;
        world.sleep(1).await;
        reassign(&world.cluster, 0, &[1, 2, 3]).await;
        let restarted = 1 + random.index(3);
        world.end_process(restarted, ENDS[random.index(3)]).await;
        world.restart(restarted).await;
        world.work(8).await;
        assert_eq!((world.is_moving().await, world.state().await.1), (false, 3), "round {round}");
        assert_eq!(world.dissenters(&[2, 3, 1]).await, [0; 0], "round {round}");
        assert_eq!((world.group_offset().await, world.loss_reporters().await), (Some(round), vec![]));
        for id in 1..=3 {
            assert_eq!(reported(&world.cluster, id, "damaged ").await, None, "round {round}");
        }
    }
}

#[test]
fn readers_recover_and_moves_end_whichever_file_has_a_wrong_bit() {
    for seed in seeds(2) {
        Sim::run(seed, flips_and_moves);
    }
}

#[test]
fn coordinator_that_meets_a_damaged_batch_has_it_repaired_under_a_quota() {
    Sim::run(1, async |sim: Sim| {
        let world = ReplicaWorld::guarded(sim.clone(), &[("log.roll.ms", "3600000")]).await;
        world.commit(7).await;
        let path = Path::new(DIR).join(format!("{}-0/00000000000000000000.log", OFFSETS.name));
        let stored = || world.cluster.broker(2).host().disk.read(&path, 1 << 20).unwrap().unwrap();
        let intact = stored();
        world.flip(2, &path, intact.len() - 3);
        world.cluster.stop_broker(1).await;
        world.restart(1).await;
        assert_eq!((world.group_offset().await, stored()), (Some(7), intact));
    });
}
