//! The requests that came after Kafka 2.1, each with the release that brought it.

use super::{NEWEST, Old, place};
use crate::programs::world::{read, within};
use ottla_client::admin::{
    Brokers, ConfigKind, ConfigResources, Configs, Downgrade, Election, Endpoint, Feature, Group, HangingTransaction,
    Members, Producers, Quorum, Quota, QuotaFilter, Reassignments, Registration, ReplicaLog, Replicas, ShareGroup,
    ShareOffsets, ShareState, StreamsGroup, Transaction, Transactions, User, Users, Voter,
};
use ottla_client::group::StreamsMember;
use ottla_client::{At, NewRecord, Offsets, Partitions, RequestError, Start, Topic};
use ottla_messages::streams_group_heartbeat::{StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse};
use ottla_testing::ErrorCode;
use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, LeaderEpoch};
use ottla_wire::sasl::scram::ScramMechanism;
use std::sync::Arc;

const ONLY: BrokerId = BrokerId(1);
const OTHER: BrokerId = BrokerId(7);

/// Checks that a request was written and its response read, for a change that a cluster of one node cannot make.
#[track_caller]
fn assert_refused<T>(result: Result<T, RequestError>) {
    let error = result.err().unwrap();
    assert!(error.code().is_some_and(|code| code != ErrorCode::UNSUPPORTED_VERSION), "{error}");
}

async fn write(old: &Old) {
    old.client.producer().start().await.unwrap().send(NewRecord::to("t").value("0")).await.unwrap();
}

#[tokio::test]
async fn kafka_2_2() {
    let old = Old::start("2.2").await;
    let elected = old.client.admin().create(Election::preferred().of([place()])).await.unwrap();
    assert_eq!(elected[&place()].as_ref().unwrap_err().code(), Some(ErrorCode::ELECTION_NOT_NEEDED));
    old.end();
}

#[tokio::test]
async fn kafka_2_3() {
    let old = Old::start("2.3").await;
    old.client.admin().alter(Configs::topic("t").set("retention.ms", 5000)).await.unwrap();
    old.end();
}

#[tokio::test]
async fn kafka_2_4() {
    let old = Old::start("2.4").await;
    let admin = old.client.admin();
    write(&old).await;
    // The position that the consumer finds has a leader epoch, which it checks before the first fetch.
    let member = old.client.consumer("g").topics(["t"]).start_at(Start::Earliest).set("group.instance.id", "a");
    let mut member = member.start().await.unwrap();
    assert_eq!(read(&mut member, 1).await, [0]);
    member.close().await.unwrap();
    admin.delete(Members::of("g").with_instance("a")).await.unwrap();
    admin.delete(Offsets::of("g").partitions([place()])).await.unwrap().remove(&place()).unwrap().unwrap();
    admin.alter(Replicas::of(place(), [ONLY])).await.unwrap().remove(&place()).unwrap().unwrap();
    assert!(admin.list(Reassignments::all()).await.unwrap().is_empty());
    old.end();
}

#[tokio::test]
async fn kafka_2_5_has_exactly_once() {
    let old = Old::start("2.5").await;
    write(&old).await;
    let work = old.client.exactly_once("g").topics(["t"]).set("auto.offset.reset", "earliest");
    let mut work = work.start().await.unwrap();
    assert!(within(work.next()).await.unwrap().unwrap().commit().await.unwrap());
}

#[tokio::test]
async fn kafka_2_6() {
    let old = Old::start("2.6").await;
    old.client.admin().alter(Quota::user(Some("bob")).set("producer_byte_rate", 1024.0)).await.unwrap();
    assert_eq!(old.client.admin().list(QuotaFilter::all()).await.unwrap().len(), 1);
    old.end();
}

#[tokio::test]
async fn kafka_2_7() {
    let old = Old::start("2.7").await;
    let admin = old.client.admin();
    admin.alter(User::named("bob").password(ScramMechanism::Sha256, "b")).await.unwrap();
    assert!(admin.list(Users::all()).await.unwrap().contains_key("bob"));
    // Only brokers with ZooKeeper read the flag for a downgrade. Controllers ignore it, and refuse.
    assert_refused(admin.alter(Feature::lower("group.version", 0, Downgrade::Safe)).await);
    admin.alter(Feature::raise("group.version", 1)).await.unwrap();
    write(&old).await;
    let spans = admin.describe(ReplicaLog::of(place(), ONLY)).await.unwrap().epochs.unwrap();
    assert_eq!(spans.iter().map(|span| (span.epoch, span.end)).collect::<Vec<_>>(), [(LeaderEpoch(0), 1)]);
    old.end();
}

#[tokio::test]
async fn kafka_2_8() {
    let old = Old::start("2.8").await;
    let admin = old.client.admin();
    assert_eq!(admin.list(Brokers::all()).await.unwrap()[0].id, ONLY);
    let mut producer = old.client.transactional("x").start().await.unwrap();
    let transaction = producer.begin().await.unwrap();
    transaction.send(NewRecord::to("t").value("0")).await.unwrap();
    let producers = admin.describe(Producers::of([place()])).await.unwrap().remove(&place()).unwrap().unwrap();
    admin.delete(HangingTransaction::of(place(), &producers[0])).await.unwrap();
    old.end();
}

#[tokio::test]
async fn kafka_3_0() {
    let old = Old::start("3.0").await;
    let _producer = old.client.transactional("x").start().await.unwrap();
    assert_eq!(old.client.admin().list(Transactions::all()).await.unwrap()[0].id, "x");
    assert_eq!(old.client.admin().describe(Transaction::of("x")).await.unwrap().state, "Empty");
    old.end();
}

#[tokio::test]
async fn kafka_3_3() {
    let old = Old::start("3.3").await;
    assert_eq!(old.client.admin().describe(Quorum).await.unwrap().leader, ONLY);
    assert_refused(old.client.admin().delete(Registration::of_broker(OTHER)).await);
    old.end();
}

#[tokio::test]
async fn kafka_3_7() {
    let old = Old::start("3.7").await;
    assert!(old.client.admin().list(ConfigResources::of(ConfigKind::ClientMetrics)).await.unwrap().is_empty());
    assert!(old.client.admin().list(ConfigResources::of(ConfigKind::Group)).await.is_err());
    write(&old).await;
    // The broker refuses the preview of KIP-848, and the consumer goes on with the classic protocol.
    let mut member = old.client.consumer("g").topics(["t"]).start_at(Start::Earliest).start().await.unwrap();
    assert_eq!(read(&mut member, 1).await, [0]);
    old.end();
}

#[tokio::test]
async fn kafka_3_8() {
    let old = Old::start("3.8").await;
    assert_eq!(old.client.admin().describe(Topic::named("t")).await.unwrap().partitions.len(), 1);
    assert_refused(old.client.admin().describe(Group::named("none")).await);
    old.end();
}

#[tokio::test]
async fn kafka_3_9() {
    let old = Old::start("3.9").await;
    let endpoint = Endpoint { listener: "CONTROLLER".to_owned(), host: "127.0.0.1".to_owned(), port: 0 };
    assert!(
        old.client.admin().create(Voter::of(ONLY, Uuid([7; 16])).at([endpoint])).await.unwrap_err().code().is_some()
    );
    assert!(old.client.admin().delete(Voter::of(OTHER, Uuid([7; 16]))).await.unwrap_err().code().is_some());
    old.end();
}

#[tokio::test]
async fn kafka_4_1() {
    let old = Old::start("4.1").await;
    let admin = old.client.admin();
    write(&old).await;
    admin.alter(ShareOffsets::of("q").topic("t", At::Offset(0))).await.unwrap();
    let mut queue = old.client.share_consumer("q").topics(["t"]).set("fetch.max.wait.ms", 50).start().await.unwrap();
    assert_eq!(within(queue.next()).await.unwrap().unwrap().offset, 0);
    queue.commit().await.unwrap();
    queue.close().await.unwrap();
    assert_eq!(admin.describe(ShareGroup::named("q")).await.unwrap().state, "Empty");
    assert!(admin.describe(ShareOffsets::of("q")).await.unwrap()[&place()].start.is_some());
    let id = admin.describe(Topic::named("t")).await.unwrap().id;
    admin.describe(ShareState::of("q", id, place())).await.unwrap();
    admin.delete(ShareOffsets::of("q").topics(["t"])).await.unwrap().remove("t").unwrap().unwrap();
    old.end();
}

/// A member without a topology, which the coordinator refuses.
struct Bare;

impl StreamsMember for Bare {
    fn report(&self, _: &mut StreamsGroupHeartbeatRequest<'_>, _: Option<&Partitions>) {}

    fn learn(&self, _: &StreamsGroupHeartbeatResponse<'_>) -> Result<Option<Partitions>, String> {
        Ok(None)
    }
}

#[tokio::test]
async fn kafka_4_2() {
    let old = Old::start("4.2").await;
    let mut member = old.client.consumer("s").topics(["t"]).streams_member(Arc::new(Bare)).start().await.unwrap();
    assert!(within(member.next()).await.is_err());
    assert_refused(old.client.admin().describe(StreamsGroup::named("none")).await);
    old.end();
}

#[tokio::test]
async fn newest_kafka() {
    let old = Old::start(NEWEST).await;
    assert_refused(old.client.admin().delete(Registration::of_controller(OTHER)).await);
    old.end();
}
