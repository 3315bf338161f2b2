//! On full disks, nodes start, vote, serve reads and take the commands that free space.

use super::{Scene, holds, holds_unless, new_topic};
use crate::tests::several::replicated::{partitions, until_whole};
use crate::tests::several::{DIR, SECOND};
use ottla_host::Disk;
use ottla_host::disk::{Open, write_all_at};
use ottla_host::planted::Bug;
use ottla_messages::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};
use ottla_messages::describe_log_dirs::DescribeLogDirsRequest;
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use ottla_messages::find_coordinator::FindCoordinatorRequest;
use ottla_messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use ottla_messages::offset_commit::{OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ottla_sim::{Sim, SimDisk};
use ottla_wire::ErrorCode;
use ottla_wire::batch::StoredBatches;
use std::path::Path;

const CAPACITY: u64 = 6 << 20;
const RESERVE: u64 = CAPACITY / 50;
const OTHER: &str = "/other";
/// After these errors, a record may be stored.
const IN_DOUBT: [ErrorCode; 4] = [
    ErrorCode::NOT_LEADER_OR_FOLLOWER,
    ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND,
    ErrorCode::REQUEST_TIMED_OUT,
    ErrorCode::NETWORK_EXCEPTION,
];

/// Plays another program that leaves at most `left` bytes of a disk.
fn fill(disk: &SimDisk, left: u64) {
    let free = disk.space(Path::new(DIR)).unwrap().free;
    let file = disk.open(Path::new(OTHER), Open::Create).unwrap();
    write_all_at(&*file, &vec![0; free.saturating_sub(left) as usize], file.len().unwrap()).unwrap();
}

fn fetch(fetch_offset: i64) -> FetchRequest<'static> {
    let partitions = vec![FetchPartition { fetch_offset, partition_max_bytes: 1, ..Default::default() }];
    FetchRequest {
        topics: vec![FetchTopic { topic: "t".into(), partitions, ..Default::default() }],
        ..Default::default()
    }
}

impl Scene {
    async fn with_small_disks(sim: Sim) -> Scene {
        Scene::start(sim, |node| node.disk().set_capacity(CAPACITY)).await
    }

    fn fill_from_outside(&self, left: u64) {
        self.nodes.iter().for_each(|node| fill(node.disk(), left));
    }

    /// Writes until even small records are refused, and returns the number of stored ones.
    ///
    /// A leader may give up its partition while a record waits for the followers. That record is in doubt: the next leader may have it.
    async fn fill_with_records(&self) -> i64 {
        self.fill_from_outside(1 << 20);
        // Each batch has a size of its own, which identifies it.
        let mut sent = Vec::new();
        for least_bytes in [50_000, 2_000, 10] {
            for bytes in least_bytes.. {
                let outcome = self.try_write_on(&self.connect(self.leader().await).await, "t", bytes).await;
                sent.push((self.batch(bytes).len(), outcome));
                if outcome.is_err() {
                    break;
                }
            }
        }
        self.sim.sleep(10 * SECOND).await;
        let end = self.until("the leader serves", async || self.high_watermark().await).await;
        let mut stored = Vec::new();
        for offset in 0..end {
            stored.push(self.until("a record is read", async || self.read(offset).await).await);
        }
        sent.retain(|(size, outcome)| outcome.err().is_none_or(|it| IN_DOUBT.contains(&it) && stored.contains(size)));
        assert_eq!(stored, Vec::from_iter(sent.iter().map(|(size, _)| *size)));
        assert!((0..).zip(&sent).all(|(offset, (_, outcome))| outcome.ok().is_none_or(|it| it == offset)), "{sent:?}");
        end
    }

    async fn high_watermark(&self) -> Option<i64> {
        let reply = self.call(self.leader().await, 11, &fetch(0)).await?;
        Some(reply.body().unwrap().responses[0].partitions[0].high_watermark).filter(|offset| *offset >= 0)
    }

    async fn usable_bytes(&self) -> i64 {
        let reply = self.call(self.leader().await, 4, &DescribeLogDirsRequest::default()).await.unwrap();
        reply.body().unwrap().results[0].usable_bytes
    }

    /// Returns the size of the batch at this offset.
    async fn read(&self, fetch_offset: i64) -> Option<usize> {
        let reply = self.call(self.leader().await, 11, &fetch(fetch_offset)).await?;
        let body = reply.body().unwrap();
        Some(StoredBatches::new(body.responses[0].partitions[0].records?.bytes()).next()?.unwrap().1.len())
    }

    async fn commit(&self) -> Option<()> {
        let found = self.call(0, 3, &FindCoordinatorRequest { key: "g".into(), ..Default::default() }).await?;
        let coordinator = usize::try_from(found.body().unwrap().node_id - 1).ok()?;
        let partitions = vec![OffsetCommitRequestPartition::default()];
        let topics = vec![OffsetCommitRequestTopic { name: "t".into(), partitions, ..Default::default() }];
        let reply = self
            .call(coordinator, 8, &OffsetCommitRequest { group_id: "g".into(), topics, ..Default::default() })
            .await?;
        (reply.body().unwrap().topics[0].partitions[0].error_code == 0).then_some(())
    }

    async fn lower_retention(&self) -> Option<()> {
        let configs =
            vec![AlterableConfig { name: "retention.ms".into(), config_operation: 0, value: Some("1000".into()) }];
        let resources = vec![AlterConfigsResource { resource_type: 2, resource_name: "t".into(), configs }];
        let reply = self.call(0, 1, &IncrementalAlterConfigsRequest { resources, validate_only: false }).await?;
        (reply.body().unwrap().responses[0].error_code == 0).then_some(())
    }

    /// Restarts all nodes on their full disks, and repairs the cluster as the manual says.
    async fn restart_and_repair(&self, count: i64) {
        (0..self.nodes.len()).for_each(|at| self.restart(at));
        self.until("the last record is read", async || self.read(count - 1).await).await;
        self.until("an offset is committed", async || self.commit().await).await;
        assert_eq!((self.usable_bytes().await, self.write(10).await), (0, None));
        self.until("retention is lowered", async || self.lower_retention().await).await;
        assert_eq!(self.until_written("t").await, count, "no refused record is stored");
        assert!(self.usable_bytes().await > 0);
        until_whole(&self.sim, &self.client).await;
    }
}

#[test]
fn cluster_outlives_a_topic_that_fills_all_disks() {
    holds_unless(Bug::UnreservedDisk, async |sim| {
        let scene = Scene::with_small_disks(sim).await;
        let count = scene.fill_with_records().await;
        // After one refusal, a broker refuses all records until twice the reserve is free. A restart forgets that, and would
        // rightly accept a small record in the space above the reserve.
        scene.fill_from_outside(RESERVE);
        scene.restart_and_repair(count).await;
    });
}

#[test]
fn cluster_outlives_a_program_that_takes_every_free_byte_again() {
    holds_unless(Bug::UnreservedDisk, async |sim| {
        let scene = Scene::with_small_disks(sim).await;
        assert_eq!(scene.write(600_000).await, Some(0));
        scene.fill_from_outside(0);
        scene.sim.sleep(10 * SECOND).await;
        scene.fill_from_outside(0);
        scene.restart_and_repair(1).await;
    });
}

#[test]
fn deleted_records_free_the_active_segment_of_a_full_disk() {
    holds(async |sim| {
        let scene = Scene::with_small_disks(sim).await;
        let count = scene.fill_with_records().await;
        let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: count }];
        let request = DeleteRecordsRequest {
            topics: vec![DeleteRecordsTopic { name: "t".into(), partitions }],
            timeout_ms: 5_000,
        };
        scene.call(scene.leader().await, 2, &request).await.unwrap();
        assert_eq!(scene.until_written("t").await, count);
    });
}

#[test]
fn nodes_without_a_ballast_wait_and_everything_returns_with_the_space() {
    holds(async |sim| {
        let scene = Scene::with_small_disks(sim).await;
        scene.fill_from_outside(0);
        scene.sim.sleep(3 * SECOND).await;
        assert_eq!(scene.call(0, 7, &new_topic("late")).await.unwrap().body().unwrap().topics[0].error_code, 0);
        scene.nodes.iter().for_each(|node| node.disk().remove_file(&Path::new(DIR).join(".ottla-ballast")).unwrap());
        scene.fill_from_outside(0);
        scene.sim.sleep(30 * SECOND).await;
        scene.nodes.iter().for_each(|node| node.disk().remove_file(Path::new(OTHER)).unwrap());
        scene.until_written("late").await;
        until_whole(&scene.sim, &scene.client).await;
    });
}

#[test]
fn follower_that_fetches_but_cannot_append_leaves_the_isr_until_it_has_room() {
    holds(async |sim| {
        let scene = Scene::with_small_disks(sim).await;
        let follower = scene.nodes[(scene.leader().await + 1) % scene.nodes.len()].disk();
        fill(follower, 0);
        scene.until_written("t").await;
        follower.remove_file(Path::new(OTHER)).unwrap();
        until_whole(&scene.sim, &scene.client).await;
    });
}

#[test]
fn idle_replicas_on_a_full_disk_stay_out_of_the_isr_and_delay_no_write() {
    holds(async |sim| {
        let scene = Scene::with_small_disks(sim).await;
        fill(scene.nodes[2].disk(), 0);
        for wait in [8, 40] {
            scene.sim.sleep(wait * SECOND).await;
            let shown = partitions(&scene.sim, &scene.connect(0).await).await.unwrap();
            assert!(shown.iter().all(|(leader, in_sync)| *leader != 3 && *in_sync == 2), "{shown:?}");
        }
        assert_eq!(scene.write(10).await, Some(0));
        scene.nodes[2].disk().remove_file(Path::new(OTHER)).unwrap();
        until_whole(&scene.sim, &scene.client).await;
    });
}
