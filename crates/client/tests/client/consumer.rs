//! The consumer against a real broker in this process.
#![expect(clippy::unwrap_used, reason = "a test fails by unwrap")]

use ottla_client::admin::{Group, Topic};
use ottla_client::group::{Share, Standing, Strategy, Subscriber, Topics};
use ottla_client::{
    Assignor, Client, Closing, CommitError, Committed, ConsumeError, Consumer, Event, NewRecord, Partitions, Route,
    Start, TopicPartition,
};
use ottla_host::BoxFuture;
use ottla_messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use ottla_testing::{ApiKey, Broker, ErrorCode};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

const QUICK: (&str, &str) = ("group.initial.rebalance.delay.ms", "0");
const PATIENCE: Duration = Duration::from_secs(30);

async fn within<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(PATIENCE, future).await.expect("it ends in time")
}

async fn create(client: &Client, topic: &str, num_partitions: i32) {
    let new = CreatableTopic { name: topic.into(), num_partitions, replication_factor: 1, ..Default::default() };
    let request = CreateTopicsRequest { topics: vec![new], timeout_ms: 30_000, ..Default::default() };
    let reply = client.call(&Route::Controller, &request).await.unwrap();
    assert_eq!(reply.body().unwrap().topics[0].error_code, 0);
}

/// Writes these values in their order.
async fn write(client: &Client, topic: &str, partition: i32, values: impl IntoIterator<Item = u32>) {
    let producer = client.producer().set("enable.idempotence", false).start().await.unwrap();
    for value in values {
        let value = value.to_string();
        drop(producer.enqueue(NewRecord::to(topic).partition(partition).value(value.as_str())).await.unwrap());
    }
    producer.close().await.unwrap();
}

/// Reads `count` values, in the order in which they come.
async fn read(consumer: &mut Consumer, count: usize) -> Vec<u32> {
    let mut values = Vec::new();
    while values.len() < count {
        let record = within(consumer.next()).await.unwrap().unwrap();
        values.push(record.value::<&str>().unwrap().parse().unwrap());
    }
    values
}

async fn start(client: &Client, settings: &[(&str, &str)]) -> Consumer {
    let builder = client.consumer("readers").topics(["numbers"]).start_at(Start::Earliest);
    settings.iter().fold(builder, |builder, (name, value)| builder.set(name, value)).start().await.unwrap()
}

/// Each protocol, by a setting that selects it.
const PROTOCOLS: [(&str, &str); 2] = [("group.protocol", "classic"), ("group.protocol", "consumer")];

async fn broker(partitions: i32) -> (Broker, Client) {
    let broker = Broker::with(&[QUICK]).await;
    let client = Client::connect(broker.address()).await.unwrap();
    create(&client, "numbers", partitions).await;
    (broker, client)
}

#[tokio::test]
async fn manual_commits_cover_the_record_in_hand() {
    let (_broker, client) = broker(1).await;
    write(&client, "numbers", 0, 0..5).await;
    let place = TopicPartition::new("numbers", 0);
    let mut consumer = start(&client, &[("enable.auto.commit", "false")]).await;
    assert_eq!(read(&mut consumer, 2).await, [0, 1]);
    consumer.commit().await.unwrap();
    let only = Partitions::from([place.clone()]);
    assert_eq!(consumer.committed(&only).await.unwrap()[&place].offset, 2);
    assert_eq!(read(&mut consumer, 1).await, [2]);
    let text = Committed { offset: 1, leader_epoch: None, metadata: "by hand".to_owned() };
    consumer.commit_offsets(&BTreeMap::from([(place.clone(), text.clone())])).await.unwrap();
    consumer.close().await.unwrap();
    let reader = client.consumer("readers").start().await.unwrap();
    assert_eq!(reader.committed(&only).await.unwrap()[&place], text, "close commits nothing");
}

#[tokio::test]
async fn offset_of_a_topic_that_the_client_has_no_id_of_is_committed() {
    let (broker, client) = broker(1).await;
    let other = Client::connect(broker.address()).await.unwrap();
    create(&other, "unread", 1).await;
    let mut consumer = start(&client, &[]).await;
    write(&other, "numbers", 0, 0..1).await;
    assert_eq!(read(&mut consumer, 1).await, [0]);
    let place = TopicPartition::new("unread", 0);
    let offset = Committed { offset: 7, ..Committed::default() };
    within(consumer.commit_offsets(&BTreeMap::from([(place.clone(), offset.clone())]))).await.unwrap();
    let committed = within(consumer.committed(&Partitions::from([place.clone()]))).await.unwrap();
    assert_eq!(committed, BTreeMap::from([(place, offset)]));
}

#[tokio::test]
async fn only_replica_with_an_earlier_epoch_than_the_commit_is_believed_and_the_loss_is_reported() {
    let (broker, _) = broker(1).await;
    let config = Client::config().bootstrap(broker.address()).set("retry.backoff.ms", 1).set("retry.backoff.max.ms", 1);
    let client = config.connect().await.unwrap();
    write(&client, "numbers", 0, 0..3).await;
    let mut consumer = start(&client, &[("enable.auto.commit", "false")]).await;
    assert_eq!(read(&mut consumer, 3).await, [0, 1, 2]);
    let place = TopicPartition::new("numbers", 0);
    let later = Committed { offset: 2, leader_epoch: Some(99), ..Committed::default() };
    within(consumer.commit_offsets(&BTreeMap::from([(place.clone(), later)]))).await.unwrap();
    consumer.seek(&place, Start::Committed);
    assert_eq!(read(&mut consumer, 1).await, [0]);
    assert_eq!(consumer.take_losses()[0].to_string(), "numbers-0 was truncated from offset 2 to 0");
}

#[tokio::test]
async fn events_bring_changes_and_records_that_finish_in_any_order() {
    let (_broker, client) = broker(1).await;
    write(&client, "numbers", 0, 0..4).await;
    let place = TopicPartition::new("numbers", 0);
    let only = Partitions::from([place.clone()]);
    let mut consumer = start(&client, &[("max.poll.records", "2")]).await;
    let event = within(consumer.next_event()).await.unwrap().unwrap();
    assert!(matches!(event, Event::Assigned(partitions) if partitions == only));
    let mut held = Vec::new();
    while held.len() < 2 {
        if let Some(Event::Records(records)) = within(consumer.next_event()).await.unwrap() {
            held.push(records);
        }
    }
    assert_eq!(held.iter().map(|held| held.len()).collect::<Vec<_>>(), [2, 2]);
    held.pop().unwrap().done();
    consumer.commit().await.unwrap();
    assert_eq!(consumer.committed(&only).await.unwrap().get(&place).map_or(0, |found| found.offset), 0);
    held.pop().unwrap().done();
    consumer.commit().await.unwrap();
    assert_eq!(consumer.committed(&only).await.unwrap()[&place].offset, 4);
}

#[tokio::test]
async fn static_member_keeps_its_partitions_over_a_restart() {
    let (_broker, client) = broker(1).await;
    let settings = [("group.protocol", "classic"), ("group.instance.id", "one")];
    write(&client, "numbers", 0, 0..1).await;
    let mut first = start(&client, &settings).await;
    read(&mut first, 1).await;
    let before = first.member().unwrap().get();
    first.close().await.unwrap();
    let mut second = start(&client, &settings).await;
    read(&mut second, 1).await;
    assert_eq!(second.member().unwrap().get().generation, before.generation);
    second.at_close(Closing::Leave);
    second.close().await.unwrap();
}

/// Tells its leader a name, and gives each member the names of all.
struct Named {
    name: &'static str,
    learned: Mutex<Vec<u8>>,
}

impl Assignor for Named {
    fn name(&self) -> &str {
        "named"
    }

    fn is_cooperative(&self) -> bool {
        true
    }

    fn user_data(&self, _: &Standing<'_>) -> Option<Vec<u8>> {
        Some(self.name.into())
    }

    fn assign<'a>(
        &'a self,
        members: &'a [Subscriber],
        topics: &'a Topics,
    ) -> BoxFuture<'a, Result<BTreeMap<String, Share>, String>> {
        Box::pin(async move {
            let mut names: Vec<&[u8]> = members.iter().map(|member| member.user_data.as_slice()).collect();
            names.sort_unstable();
            let mut shares = Strategy::CooperativeSticky.share_out(members, topics);
            shares.values_mut().for_each(|share| share.user_data = names.join(&b'+'));
            Ok(shares)
        })
    }

    fn assigned(&self, share: &Share, _: i32) {
        self.learned.lock().unwrap().clone_from(&share.user_data);
    }
}

#[tokio::test]
async fn assignor_of_ones_own_exchanges_data_between_members() {
    let (_broker, client) = broker(2).await;
    let assignors = ["a", "b"].map(|name| Arc::new(Named { name, learned: Mutex::default() }));
    let mut members = Vec::new();
    for assignor in &assignors {
        let builder = client.consumer("tasks").topics(["numbers"]).assignor(assignor.clone());
        members.push(builder.start().await.unwrap());
    }
    let knows_both = |assignor: &Arc<Named>| *assignor.learned.lock().unwrap() == b"a+b";
    while !assignors.iter().all(knows_both) {
        for member in &mut members {
            drop(member.next_event_within(Duration::from_millis(20)).await.unwrap());
        }
    }
}

#[tokio::test]
async fn moved_leaders_and_coordinators_and_broken_connections_lose_no_record() {
    let (mut broker, client) = broker(1).await;
    write(&client, "numbers", 0, 0..3).await;
    broker.answer(ApiKey::FindCoordinator, ErrorCode::COORDINATOR_NOT_AVAILABLE).times(1);
    broker.answer(ApiKey::ListOffsets, ErrorCode::NOT_LEADER_OR_FOLLOWER).times(1);
    broker.disconnect(ApiKey::Fetch).times(2);
    let mut consumer = start(&client, &[]).await;
    assert_eq!(read(&mut consumer, 3).await, [0, 1, 2]);
    broker.answer(ApiKey::OffsetCommit, ErrorCode::NOT_COORDINATOR).times(1);
    consumer.commit().await.unwrap();
    broker.restart().await;
    write(&client, "numbers", 0, 3..5).await;
    assert_eq!(read(&mut consumer, 2).await, [3, 4]);
}

#[tokio::test]
async fn broker_without_kip_848_gets_a_classic_member() {
    let broker = Broker::speaking("3.0").await;
    let client = Client::connect(broker.address()).await.unwrap();
    create(&client, "numbers", 1).await;
    write(&client, "numbers", 0, 0..2).await;
    let mut consumer = start(&client, &[]).await;
    assert_eq!(read(&mut consumer, 2).await, [0, 1]);
    consumer.commit().await.unwrap();
    consumer.close().await.unwrap();
}

#[tokio::test]
async fn pattern_finds_topics_that_are_created_later() {
    let (broker, client) = broker(1).await;
    let config = Client::config().bootstrap(broker.address()).set("metadata.max.age.ms", 100);
    let curious = config.connect().await.unwrap();
    let builder = curious.consumer("all").pattern("num.*").start_at(Start::Earliest);
    let mut consumer = builder.start().await.unwrap();
    write(&client, "numbers", 0, [1]).await;
    assert_eq!(read(&mut consumer, 1).await, [1]);
    create(&client, "numerals", 1).await;
    write(&client, "numerals", 0, [2]).await;
    assert_eq!(read(&mut consumer, 1).await, [2]);
}

#[tokio::test]
async fn static_member_that_another_one_replaces_gets_an_error_each_time() {
    let (_broker, client) = broker(1).await;
    let settings = [("group.protocol", "classic"), ("group.instance.id", "one"), ("heartbeat.interval.ms", "100")];
    write(&client, "numbers", 0, [0]).await;
    let mut first = start(&client, &settings).await;
    assert_eq!(read(&mut first, 1).await, [0]);
    let mut second = start(&client, &settings).await;
    assert_eq!(read(&mut second, 1).await, [0]);
    for _ in 0..2 {
        let error = within(first.next()).await.unwrap_err().to_string();
        assert!(error.contains("FENCED_INSTANCE_ID"), "{error}");
    }
}

#[tokio::test]
async fn revocation_that_was_missed_commits_nothing_before_the_application_knows() {
    let broker = Broker::with(&[QUICK, ("group.min.session.timeout.ms", "100")]).await;
    let client = Client::connect(broker.address()).await.unwrap();
    create(&client, "numbers", 1).await;
    // The group waits for the member of the old name until its session ends.
    let session = [("session.timeout.ms", "3000"), ("heartbeat.interval.ms", "100")];
    let mut consumer = start(&client, &[PROTOCOLS[0], session[0], session[1]]).await;
    assert!(matches!(within(consumer.next_event()).await.unwrap(), Some(Event::Assigned(_))));
    assert!(consumer.committer().is_some());
    let _fault = broker.answer(ApiKey::Heartbeat, ErrorCode::UNKNOWN_MEMBER_ID);
    within(async {
        while consumer.committer().is_some() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    })
    .await;
    // The member joins again at once, but its new name must not cover what was read under the old one.
    within(async {
        while consumer.member().is_none_or(|member| member.get().generation <= 1) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    })
    .await;
    assert!(consumer.committer().is_none());
    assert!(matches!(within(consumer.commit_offsets(&at(1))).await, Err(CommitError::Moved)));
    assert!(matches!(within(consumer.next_event()).await.unwrap(), Some(Event::Lost(_))));
    assert!(matches!(within(consumer.next_event()).await.unwrap(), Some(Event::Assigned(_))));
    assert!(consumer.committer().is_some());
    assert_eq!(committed(&consumer).await, None);
    within(consumer.commit_offsets(&at(2))).await.unwrap();
    assert_eq!(committed(&consumer).await, Some(2));
}

#[tokio::test]
async fn offset_of_a_record_from_before_a_loss_is_not_committed() {
    let broker = Broker::with(&[QUICK, ("group.min.session.timeout.ms", "100")]).await;
    let client = Client::connect(broker.address()).await.unwrap();
    create(&client, "numbers", 1).await;
    write(&client, "numbers", 0, [0]).await;
    let session = [("session.timeout.ms", "3000"), ("heartbeat.interval.ms", "100")];
    let mut consumer = start(&client, &[PROTOCOLS[0], session[0], session[1]]).await;
    assert_eq!(read(&mut consumer, 1).await, [0]);
    broker.answer(ApiKey::Heartbeat, ErrorCode::UNKNOWN_MEMBER_ID).times(1);
    within(async {
        while consumer.member().is_none_or(|member| member.get().generation <= 1) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    })
    .await;
    assert!(matches!(within(consumer.commit_offsets(&at(1))).await, Err(CommitError::Moved)));
    assert_eq!(read(&mut consumer, 1).await, [0]);
    within(consumer.commit_offsets(&at(1))).await.unwrap();
}

#[tokio::test]
async fn revocation_that_ends_unseen_is_told_only_as_a_loss() {
    let broker = Broker::with(&HEARTBEATS).await;
    let client = Client::connect(broker.address()).await.unwrap();
    create(&client, "numbers", 2).await;
    let mut first = start(&client, &[("max.poll.interval.ms", "3000")]).await;
    assert!(matches!(within(first.next_event()).await.unwrap(), Some(Event::Assigned(_))));
    let _second = start(&client, &[]).await;
    within(async {
        while first.committer().is_some() || !first.assignment().is_empty() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    })
    .await;
    assert!(matches!(within(first.next_event()).await.unwrap(), Some(Event::Lost(_))));
}

fn at(offset: i64) -> BTreeMap<TopicPartition, Committed> {
    BTreeMap::from([(TopicPartition::new("numbers", 0), Committed { offset, ..Committed::default() })])
}

/// The offset that the group has for the first partition.
async fn committed(consumer: &Consumer) -> Option<i64> {
    let place = TopicPartition::new("numbers", 0);
    let offsets = within(consumer.committed(&Partitions::from([place.clone()]))).await.unwrap();
    offsets.get(&place).map(|committed| committed.offset)
}

#[tokio::test]
async fn commit_order_holds_although_the_older_commit_is_sent_again() {
    let (broker, client) = broker(1).await;
    let consumer = client.consumer("readers").start().await.unwrap();
    broker.answer(ApiKey::OffsetCommit, ErrorCode::COORDINATOR_LOAD_IN_PROGRESS).times(2);
    let (older, newer) = (at(1), at(2));
    let both = Box::pin(async { tokio::join!(consumer.commit_offsets(&older), consumer.commit_offsets(&newer)) });
    let (first, second) = within(both).await;
    assert!(first.is_ok() && second.is_ok());
    assert_eq!(committed(&consumer).await, Some(2));
}

#[tokio::test]
async fn revocation_commits_what_is_finished_before_another_member_reads_on() {
    let changing = [ErrorCode::REBALANCE_IN_PROGRESS, ErrorCode::STALE_MEMBER_EPOCH];
    for (protocol, changing) in PROTOCOLS.into_iter().zip(changing) {
        let (broker, client) = broker(2).await;
        let settings = [protocol, ("auto.commit.interval.ms", "3600000")];
        let mut first = start(&client, &settings).await;
        for partition in 0..2 {
            write(&client, "numbers", partition, 0..10).await;
        }
        read(&mut first, 20).await;
        broker.answer(ApiKey::OffsetCommit, changing).times(1);
        let mut second = start(&client, &settings).await;
        let is_assigned = async {
            while second.assignment().is_empty() {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        // The first member has to ask for more, so that its last record is finished.
        within(async {
            tokio::select! {
                record = first.next() => panic!("{record:?} was finished before"),
                () = is_assigned => {}
            }
        })
        .await;
        for partition in 0..2 {
            write(&client, "numbers", partition, [10]).await;
        }
        assert_eq!(read(&mut second, 1).await, [10], "{protocol:?}");
    }
}

/// A heartbeat brings an assignment soon.
const HEARTBEATS: [(&str, &str); 2] =
    [("group.consumer.min.heartbeat.interval.ms", "100"), ("group.consumer.heartbeat.interval.ms", "100")];

#[tokio::test]
async fn assignment_of_a_topic_that_metadata_does_not_know_yet_is_looked_up() {
    let broker = Broker::with(&HEARTBEATS).await;
    let client = Client::connect(broker.address()).await.unwrap();
    let other = Client::connect(broker.address()).await.unwrap();
    create(&other, "numbers", 1).await;
    let builder = client.consumer("readers").topics(["numbers", "later"]).start_at(Start::Earliest);
    let mut consumer = builder.set("allow.auto.create.topics", false).start().await.unwrap();
    write(&other, "numbers", 0, [0]).await;
    assert_eq!(read(&mut consumer, 1).await, [0]);
    create(&other, "later", 1).await;
    write(&other, "later", 0, [1]).await;
    // Longer than the member waits for a name. The coordinator does not repeat the assignment.
    broker.delay(ApiKey::Metadata, Duration::from_secs(6)).always();
    assert_eq!(read(&mut consumer, 1).await, [1]);
}

#[tokio::test]
async fn topic_created_again_is_read_from_its_start() {
    for has_group in [false, true] {
        let broker = Broker::with(&HEARTBEATS).await;
        let client = Client::connect(broker.address()).await.unwrap();
        create(&client, "numbers", 1).await;
        write(&client, "numbers", 0, 0..5).await;
        let outsider = client.consumer("readers").start().await.unwrap();
        outsider.commit_offsets(&at(0)).await.unwrap();
        // Both would go on at the latest record if they had no offset.
        let mut consumer = if has_group {
            client.consumer("readers").topics(["numbers"]).start().await.unwrap()
        } else {
            let mut reader = client.reader().start().await.unwrap();
            reader.assign(&Partitions::from([TopicPartition::new("numbers", 0)]), Start::Earliest);
            reader
        };
        assert_eq!(read(&mut consumer, 5).await, [0, 1, 2, 3, 4]);
        client.admin().delete(Topic::named("numbers")).await.unwrap();
        create(&client, "numbers", 1).await;
        write(&client, "numbers", 0, 5..8).await;
        assert_eq!(read(&mut consumer, 3).await, [5, 6, 7], "{has_group}");
        if has_group {
            consumer.commit().await.unwrap();
            assert_eq!(committed(&consumer).await, Some(3));
        }
    }
}

#[tokio::test]
async fn record_in_hand_is_there_again() {
    let (_broker, client) = broker(1).await;
    write(&client, "numbers", 0, 0..3).await;
    let mut consumer = start(&client, &[]).await;
    assert!(consumer.again().is_none());
    assert_eq!(read(&mut consumer, 2).await, [0, 1]);
    for _ in 0..2 {
        assert_eq!(consumer.again().unwrap().value::<&str>().unwrap(), "1");
    }
    assert_eq!(read(&mut consumer, 1).await, [2]);
}

#[tokio::test]
async fn streamed_records_finish_in_any_order() {
    let (_broker, client) = broker(1).await;
    write(&client, "numbers", 0, 0..6).await;
    let mut consumer = start(&client, &[("enable.auto.commit", "false")]).await;
    let mut records = consumer.stream();
    let mut held = Vec::new();
    for value in ["0", "1", "2", "3"] {
        let record = within(records.next()).await.unwrap().unwrap();
        assert_eq!(record.value::<&str>().unwrap(), value);
        held.push(record);
    }
    held.remove(2).done();
    held.remove(0).done();
    drop(records);
    // A late end changes nothing, because the record comes again.
    held.remove(1).done();
    drop(held);
    consumer.commit().await.unwrap();
    assert_eq!(committed(&consumer).await, Some(1));
    assert_eq!(read(&mut consumer, 5).await, [1, 2, 3, 4, 5]);
    write(&client, "numbers", 0, [6]).await;
    let mut records = consumer.stream();
    drop(within(records.next()).await.unwrap().unwrap());
    assert!(matches!(within(records.next()).await, Some(Err(ConsumeError::Unfinished(_)))));
}

#[tokio::test]
async fn table_has_the_newest_committed_value_of_each_key() {
    let (_broker, client) = broker(2).await;
    let mut producer = client.transactional("writer").start().await.unwrap();
    let rounds = [(vec![("a", Some("1")), ("b", Some("2")), ("a", Some("3"))], true), (vec![("a", Some("4"))], false)];
    for (records, is_committed) in rounds {
        let transaction = producer.begin().await.unwrap();
        for (key, value) in records {
            transaction.send(NewRecord::to("numbers").key(key).value(value)).await.unwrap();
        }
        if is_committed {
            assert!(transaction.commit().await.unwrap().is_committed());
        } else {
            transaction.abort().await.unwrap();
        }
    }
    let table = within(client.table("numbers")).await.unwrap();
    assert!(table.rows::<String, i32>().is_err(), "a text is no number");
    assert_eq!(table.get::<String>("a").unwrap().as_deref(), Some("3"));
    let transaction = producer.begin().await.unwrap();
    transaction.send(NewRecord::to("numbers").key("a").value(None::<&str>)).await.unwrap();
    assert!(transaction.commit().await.unwrap().is_committed());
    // A commit returns before its markers are written, but the next transaction begins only after them.
    let next = producer.begin().await.unwrap();
    next.send(NewRecord::to("numbers").key("c").value("5")).await.unwrap();
    within(table.catch_up()).await.unwrap();
    assert_eq!(table.rows::<String, String>().unwrap(), [("b".to_owned(), "2".to_owned())]);
}

#[tokio::test]
async fn group_is_joined_by_the_protocol_that_it_has() {
    for (settings, kind) in [(&[("heartbeat.interval.ms", "100")][..], "classic"), (&[], "consumer")] {
        let (_broker, client) = broker(1).await;
        let mut first = start(&client, settings).await;
        write(&client, "numbers", 0, 0..1).await;
        assert_eq!(read(&mut first, 1).await, [0]);
        let _second = start(&client, &[]).await;
        let both = within(async {
            loop {
                let group = client.admin().describe(Group::named("readers")).await.unwrap();
                if group.members.len() == 2 {
                    return group;
                }
            }
        });
        assert_eq!(both.await.kind, kind);
    }
}

#[tokio::test]
async fn offset_of_an_idle_partition_is_committed_again() {
    let (broker, client) = broker(1).await;
    let commits = broker.delay(ApiKey::OffsetCommit, Duration::ZERO);
    commits.times(5);
    let mut consumer = client.consumer("readers").set("auto.commit.interval.ms", 20).start().await.unwrap();
    let only = Partitions::from([TopicPartition::new("numbers", 0)]);
    assert!(consumer.committed(&only).await.unwrap().is_empty());
    consumer.assign(&only, Start::Earliest);
    within(commits.over()).await;
    assert_eq!(consumer.committed(&only).await.unwrap().len(), 1);
}

#[tokio::test]
async fn batch_that_inflates_beyond_64_mib_is_read_in_portions() {
    let (_broker, client) = broker(1).await;
    let large = ["batch.size", "max.request.size", "buffer.memory", "linger.ms"];
    let producer = large.iter().fold(client.producer(), |producer, name| producer.set(name, 100_000_000));
    let producer = producer.set("compression.type", "zstd").start().await.unwrap();
    for number in 0..70_u8 {
        drop(producer.enqueue(NewRecord::to("numbers").value(vec![number; 1 << 20])).await.unwrap());
    }
    producer.close().await.unwrap();
    write(&client, "numbers", 0, 7..8).await;
    let mut consumer = start(&client, &[("max.poll.records", "5")]).await;
    let mut firsts = Vec::new();
    while firsts.len() <= 70 {
        let records = within(consumer.next_batch()).await.unwrap().unwrap().records();
        assert!(records.memory().unwrap().len() < 10 << 20);
        firsts.extend(records.map(|record| record.value.unwrap()[0]));
    }
    assert_eq!(firsts, (0..70).chain(*b"7").collect::<Vec<u8>>());
}

#[tokio::test]
async fn idle_fetch_is_held_but_delays_neither_records_nor_a_new_partition() {
    let (broker, client) = broker(2).await;
    let fetches = broker.delay(ApiKey::Fetch, Duration::ZERO);
    fetches.always();
    let reader = client.reader().set("fetch.max.wait.ms", 1).idle_fetch_wait(10 * PATIENCE);
    let mut reader = reader.start().await.unwrap();
    reader.assign(&[TopicPartition::new("numbers", 0)].into(), Start::Earliest);
    for (partition, value) in [(0, 7), (1, 8)] {
        assert!(tokio::time::timeout(Duration::from_millis(300), reader.next()).await.is_err());
        write(&client, "numbers", partition, [value]).await;
        reader.assign(&[TopicPartition::new("numbers", partition)].into(), Start::Earliest);
        assert_eq!(read(&mut reader, 1).await, [value]);
    }
    assert!((2..20).contains(&fetches.met()), "{} fetches", fetches.met());
}

#[tokio::test]
async fn pause_between_fetches_delays_no_backlog() {
    let (_broker, client) = broker(1).await;
    for value in 0..3 {
        write(&client, "numbers", 0, [value]).await;
    }
    let reader = client.reader().topics(["numbers"]).start_at(Start::Earliest).set("max.partition.fetch.bytes", 100);
    let mut reader = reader.fetch_pause(10 * PATIENCE).start().await.unwrap();
    assert_eq!(read(&mut reader, 3).await, [0, 1, 2]);
}
