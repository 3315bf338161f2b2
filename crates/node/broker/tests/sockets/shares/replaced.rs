//! State that changes behind the leader's back, and state that outlives what it describes.

use super::worker::{ACCEPT, REJECT, RELEASE};
use super::{Queue, SETTINGS, until};
use crate::raw::{Client, Fixture};
use ottla_messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
    AlterShareGroupOffsetsResponse,
};
use ottla_messages::api::ApiKey;
use ottla_messages::delete_groups::{DeleteGroupsRequest, DeleteGroupsResponse};
use ottla_messages::find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse};
use ottla_wire::ErrorCode;
use std::time::{Duration, Instant};

const IN_FLIGHT: &str = "kafka_server_sharepartitionmetrics_inflightmessagecount";

impl Queue {
    /// Sets the group's offset as an operator does, and returns the error of the partition.
    fn reset(&mut self, start_offset: i64) -> ErrorCode {
        let mut code = 0;
        until("the group has a coordinator", || {
            let find = FindCoordinatorRequest { coordinator_keys: vec!["g".into()], ..Default::default() };
            call!(self.admin, FindCoordinator 6, find, FindCoordinatorResponse);
            let partitions = vec![AlterShareGroupOffsetsRequestPartition { partition_index: 0, start_offset }];
            let topics = vec![AlterShareGroupOffsetsRequestTopic { topic_name: "t".into(), partitions }];
            let request = AlterShareGroupOffsetsRequest { group_id: "g".into(), topics };
            let response = call!(self.admin, AlterShareGroupOffsets 0, request, AlterShareGroupOffsetsResponse);
            code = response.responses.first().map_or(0, |topic| topic.partitions[0].error_code);
            response.error_code == 0
        });
        ErrorCode::from_code(code)
    }

    fn delete_group(&mut self) {
        let request = DeleteGroupsRequest { groups_names: vec!["g".into()] };
        assert_eq!(call!(self.admin, DeleteGroups 2, request, DeleteGroupsResponse).results[0].error_code, 0);
    }

    /// Waits by a plain fetch, which loads no share partition.
    fn when_served(mut self) -> Queue {
        until("the partition is served", || !self.letters("t").is_empty());
        self
    }

    /// Kills the broker, and starts it with only the first batch of the topic.
    fn lose_all_but_the_first_batch(self) -> Queue {
        let dir = self.fixture.kill();
        let path = dir.path().join("t-0/00000000000000000000.log");
        let bytes = std::fs::read(&path).expect("the segment");
        let length = 12 + u32::from_be_bytes(bytes[8..12].try_into().expect("four bytes")) as usize;
        std::fs::write(&path, &bytes[..length]).expect("a disk that works");
        let fixture = Fixture::start_in(dir, &SETTINGS);
        Queue { admin: Client::connect(fixture.address), fixture, topic: self.topic }
    }
}

#[test]
fn records_behind_a_lost_end_of_the_log_are_delivered_and_earlier_acknowledgements_hold() {
    let mut queue = Queue::start(&[], &[]);
    ["a b", "c d e"].into_iter().for_each(|words| queue.produce(words));
    let mut worker = queue.worker("one");
    assert_eq!(worker.take(), [(0, 4, 1)]);
    worker.finish(1, 4, ACCEPT);
    let mut queue = queue.lose_all_but_the_first_batch().when_served();
    queue.produce("u v w x y z");
    let mut worker = queue.worker("two");
    assert_eq!(worker.take(), [(0, 0, 1), (2, 7, 1)]);
    worker.finish(2, 7, ACCEPT);
    let mut queue = queue.kill_and_start().when_served();
    assert_eq!(queue.worker("three").take(), [(0, 0, 1)]);
    assert_eq!(queue.reset(7), ErrorCode::NONE);
    assert_eq!(queue.worker("four").take(), [(7, 7, 1)]);
}

#[test]
fn new_offsets_hold_at_once_for_a_session_that_stays_open() {
    let mut queue = Queue::start(&[], &[]);
    queue.produce("a b");
    let mut frozen = queue.worker("frozen");
    assert_eq!(frozen.take(), [(0, 1, 1)]);
    frozen.finish(0, 1, ACCEPT);
    assert_eq!([-1, -5].map(|offset| queue.reset(offset)), [ErrorCode::INVALID_REQUEST; 2]);
    assert_eq!(queue.reset(1), ErrorCode::NONE);
    assert_eq!((queue.metric(IN_FLIGHT), queue.metric("kafka_sharegroup_lag")), (None, Some(1.0)));
    assert_eq!(frozen.take(), [(1, 1, 1)]);
}

#[test]
fn leader_without_a_notice_finds_the_replaced_state() {
    let mut queue = Queue::start(&[], &[]);
    queue.produce("a b");
    let mut frozen = queue.worker("frozen");
    assert_eq!(frozen.take(), [(0, 1, 1)]);
    frozen.finish(0, 1, ACCEPT);
    queue.initialize(2, 0);
    let mut next = queue.worker("next");
    until("the new state is loaded", || next.poll() == [(0, 1, 1)]);
}

#[test]
fn deleted_group_leaves_neither_meters_nor_state_to_its_successor() {
    let broker = [("errors.deadletterqueue.auto.create.topics.enable", "true")];
    let mut queue = Queue::start(&broker, &[("errors.deadletterqueue.topic.name", "dlq.t")]);
    let letters = "kafka_server_sharegroupmetrics_deadletterqueuerecordcount_total{group=\"g\"}";
    queue.produce("a b");
    assert_eq!(queue.reset(0), ErrorCode::NONE);
    let mut frozen = queue.worker("frozen");
    assert_eq!(frozen.take(), [(0, 1, 1)]);
    frozen.finish(0, 0, REJECT);
    until("the letter is counted", || queue.fixture.metric(letters) == Some(1.0));
    queue.delete_group();
    assert_eq!((queue.metric("kafka_sharegroup_lag"), queue.fixture.metric(letters)), (None, None));
    assert_eq!(queue.reset(0), ErrorCode::NONE);
    assert_ne!(frozen.acknowledge(&[(1, 1, &[ACCEPT])]), ErrorCode::NONE);
    assert_eq!(queue.worker("next").take(), [(0, 1, 1)]);
}

#[test]
fn wait_of_a_retry_runs_without_workers_and_does_not_start_again() {
    let mut queue = Queue::start(&[], &[("ottla.share.retry.backoff.ms", "300")]);
    queue.produce("a");
    let mut worker = queue.worker("one");
    assert_eq!(worker.take(), [(0, 0, 1)]);
    let begin = Instant::now();
    worker.finish(0, 0, RELEASE);
    worker.close();
    until("the share partition is dropped", || queue.metric(IN_FLIGHT).is_none());
    assert!(begin.elapsed() >= Duration::from_millis(300));
    // A wait that started again would outlast the fetch.
    queue.set(super::GROUP, "ottla.share.retry.backoff.ms", "60000");
    assert_eq!(queue.worker("two").take(), [(0, 0, 2)]);
}
