//! All that the client can do with Kafka 2.1.

use super::{Old, create, place};
use crate::programs::world::{read, within};
use ottla_client::admin::{
    Acl, AclFilter, Authorized, Brokers, ClusterId, Configs, Coordinator, Group, LogDirs, LogOffsets, NewToken,
    Operation, Records, Replica, ReplicaLog, ResourceKind, TokenExpiry, Tokens, Transaction, Versions,
};
use ottla_client::{
    Admin, At, Client, Committed, GroupMember, Groups, Lag, NewRecord, Offsets, Start, Topic, TransactionError,
};
use ottla_testing::{ApiKey, Broker, ErrorCode};
use std::collections::BTreeMap;

#[tokio::test]
async fn kafka_2_1() {
    let old = Old::start("2.1").await;
    Box::pin(story(&old.client)).await;
    // A member that stays sends heartbeats by itself.
    let member = old.client.consumer("idle").topics(["t"]).set("heartbeat.interval.ms", 1).start().await.unwrap();
    let heartbeats = &old.counters.iter().find(|(key, _)| *key == ApiKey::Heartbeat).unwrap().1;
    within(async {
        while heartbeats.met() == 0 {
            tokio::task::yield_now().await;
        }
    })
    .await;
    member.close().await.unwrap();
    old.end();
}

/// `KAFKA_URL=kafka://alice:…@localhost:9092 cargo test -p ottla-client --test client -- --ignored kafka_2_1_itself`
#[tokio::test]
#[ignore = "it needs a new broker of Apache Kafka 2.1 with SASL, an authorizer and a key for tokens"]
async fn kafka_2_1_itself() {
    let client = Client::from_env().await.unwrap();
    create(&client).await;
    Box::pin(story(&client)).await;
}

async fn story(client: &Client) {
    let admin = client.admin();
    Box::pin(consume(client)).await;
    Box::pin(transact(client)).await;
    Box::pin(groups(&admin)).await;
    Box::pin(brokers(&admin)).await;
    Box::pin(rights(&admin)).await;
    Box::pin(topics(&admin)).await;
}

async fn consume(client: &Client) {
    let producer = client.producer().start().await.unwrap();
    for value in ["0", "1", "2"] {
        producer.send(NewRecord::to("t").value(value)).await.unwrap();
    }
    for expected in [&[0, 1][..], &[2]] {
        let consumer = client.consumer("g").topics(["t"]).start_at(Start::Earliest).manual_commit();
        let mut consumer = consumer.set("isolation.level", "read_committed").start().await.unwrap();
        assert_eq!(read(&mut consumer, expected.len()).await, expected);
        consumer.commit().await.unwrap();
        consumer.close().await.unwrap();
    }
}

async fn transact(client: &Client) {
    let engine = client.transactional("x").start().await.unwrap().into_engine();
    engine.begin().await.unwrap();
    engine.send(NewRecord::to("t").value("3")).await.unwrap();
    engine.abort().await.unwrap();
    engine.begin().await.unwrap();
    engine.send(NewRecord::to("t").value("4")).await.unwrap();
    let outsider = GroupMember { group: "h".to_owned(), generation: -1, member: String::new(), instance: None };
    engine.offsets(&outsider, &BTreeMap::from([(place(), Committed::default())])).await.unwrap();
    assert!(engine.commit().await.unwrap().is_committed());
    let reader = client.reader().topics(["t"]).start_at(Start::Earliest).set("isolation.level", "read_committed");
    assert_eq!(read(&mut reader.start().await.unwrap(), 4).await, [0, 1, 2, 4]);
    client.admin().delete(Transaction::of("x")).await.unwrap();
    let error = client.exactly_once("e").topics(["t"]).start().await.err().unwrap();
    assert!(error.to_string().contains("needs brokers of Kafka 2.5"), "{error}");
}

async fn groups(admin: &Admin) {
    assert_eq!(admin.describe(Offsets::of("g")).await.unwrap()[&place()].offset, 3);
    admin.alter(Offsets::of("i").topic("t", At::Offset(1))).await.unwrap();
    let several = admin.describe(vec![Offsets::of("i"), Offsets::of("g")]).await.unwrap();
    assert_eq!(several.into_iter().map(|offsets| offsets.unwrap()[&place()].offset).collect::<Vec<_>>(), [1, 3]);
    assert_eq!(admin.describe(Lag::of("g")).await.unwrap()[0].records, 4);
    assert!(admin.list(Groups::all()).await.unwrap().iter().any(|group| group.name == "g"));
    assert_eq!(admin.describe(Group::named("g")).await.unwrap().state, "Empty");
    admin.describe(vec![Group::named("g")]).await.unwrap().remove(0).unwrap();
    admin.describe(Coordinator::of_group("g")).await.unwrap();
    admin.delete(Group::named("i")).await.unwrap();
}

async fn brokers(admin: &Admin) {
    let id = admin.list(Brokers::all()).await.unwrap()[0].id;
    assert!(!admin.describe(ClusterId).await.unwrap().is_empty());
    assert!(!admin.describe(Versions::of(id)).await.unwrap().apis.is_empty());
    assert!(!admin.describe(Configs::broker(id)).await.unwrap().is_empty());
    let dir = admin.describe(LogDirs::all()).await.unwrap().remove(&id).unwrap().unwrap().remove(0);
    admin.alter(Replica::of(place(), id, dir.path)).await.unwrap();
    let log = admin.describe(ReplicaLog::of(place(), id)).await.unwrap();
    assert!(log.end == 7 && log.epochs.is_err(), "{log:?}");
}

async fn rights(admin: &Admin) {
    for noun in [Authorized::cluster(), Authorized::topic("t"), Authorized::group("g")] {
        assert!(admin.describe(noun).await.unwrap().allows(Operation::Describe));
    }
    let rule = Acl::allow("User:bob").to(Operation::Read).on_prefix(ResourceKind::Topic, "t");
    admin.create(rule.clone()).await.unwrap();
    assert_eq!(admin.list(AclFilter::all()).await.unwrap(), std::slice::from_ref(&rule));
    assert_eq!(admin.delete(AclFilter::all()).await.unwrap(), [rule]);
    let token = admin.create(NewToken::living(600_000)).await.unwrap();
    assert_eq!(admin.list(Tokens::all()).await.unwrap()[0].id, token.id);
    admin.alter(TokenExpiry::renewed(token.hmac.clone(), 300_000)).await.unwrap();
    admin.alter(TokenExpiry::ending(token.hmac, -1)).await.unwrap();
}

async fn topics(admin: &Admin) {
    assert!(!admin.describe(Configs::topic("t").documented()).await.unwrap().is_empty());
    assert_eq!(admin.describe(Topic::named("t")).await.unwrap().partitions.len(), 1);
    let newest = admin.describe(LogOffsets::of([place()], At::Newest)).await.unwrap().remove(&place()).unwrap();
    assert!(
        newest.unwrap_err().to_string().contains("cannot be expressed"),
        "the broker would return the first offset"
    );
    assert_eq!(admin.delete(Records::before(place(), 2)).await.unwrap()[&place()].as_ref().ok(), Some(&2));
    admin.alter(Topic::named("t").partitions(2)).await.unwrap();
    admin.delete(Topic::named("t")).await.unwrap();
}

#[tokio::test]
async fn producer_that_is_overtaken_during_an_abort_is_fenced_before_kafka_2_5() {
    let broker = Broker::speaking("2.4").await;
    let client = Client::connect(broker.address()).await.unwrap();
    create(&client).await;
    let engine = client.transactional("x").start().await.unwrap().into_engine();
    engine.begin().await.unwrap();
    engine.send(NewRecord::to("t").value("0")).await.unwrap();
    // The abort is not polled from its first request for a new epoch until the successor has started.
    let refused = broker.answer(ApiKey::InitProducerId, ErrorCode::COORDINATOR_LOAD_IN_PROGRESS);
    let mut abort = Box::pin(engine.abort());
    tokio::select! {
        biased;
        () = refused.over() => {}
        ended = &mut abort => panic!("it has asked for no epoch: {ended:?}"),
    }
    let _successor = client.transactional("x").start().await.unwrap();
    assert!(matches!(abort.await, Err(TransactionError::Fenced { .. })));
}
