//! Open and hanging transactions.

use super::{filled, shows, submit};
use crate::site::Site;
use ottla_client::admin::LogOffsets;
use ottla_client::{At, Connection, Identity, NewRecord, TopicPartition};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_wire::ApiVersion;
use ottla_wire::batch::{self, BatchBuilder};
use ottla_wire::ids::{Offset, ProducerEpoch, ProducerId};
use std::time::Duration;

/// The last version of Produce that does not add its partition to the transaction.
const BEFORE_KIP_890: ApiVersion = ApiVersion(11);
const UNVERIFIED: (&str, &str) = ("transaction.partition.verification.enable", "false");

async fn stable_end(site: &Site) -> i64 {
    let ends = LogOffsets::of([TopicPartition::new("orders", 0)], At::Latest).committed();
    let end = site.client.admin().describe(ends).await.expect("the broker is up").pop_first();
    end.and_then(|(_, end)| end.ok()?).expect("the partition has an end").offset
}

#[tokio::test]
async fn transaction_that_its_coordinator_knows_does_not_hang_and_is_aborted_by_its_id() {
    let site = Site::start().await;
    filled(&site, "orders", 0).await;
    let mut producer = site.client.transactional("pay/1").start().await.unwrap();
    let transaction = producer.begin().await.unwrap();
    transaction.send(NewRecord::to("orders").value("old").timestamp(1)).await.unwrap();
    let page = site.get("/transactions").await;
    shows(&page, 200, "1 open, 0 hanging");
    shows(&page, 200, "Ongoing orders-0");
    shows(&site.post("/transactions/orders/0/0", &[("confirm", "orders-0")]).await, 404, "No transaction hangs");
    assert_eq!(stable_end(&site).await, 0);
    let earlier = [("confirm", "pay/1"), ("started", "1")];
    shows(&site.post("/transactions/pay%2F1", &earlier).await, 400, "has ended by itself");
    let form = site.get("/transactions/pay%2F1").await;
    shows(&submit(&site, &form, "/transactions/pay%2F1", &[("confirm", "pay/1")]).await, 200, "is aborted");
    assert!(!transaction.commit().await.is_ok_and(|outcome| outcome.is_committed()));
    assert_eq!(stable_end(&site).await, 2);
}

#[tokio::test]
async fn hanging_transaction_is_found_and_aborted() {
    let site = Site::with(&[UNVERIFIED], &[]).await;
    filled(&site, "orders", 0).await;
    let producer = batch::Producer { id: ProducerId(77), epoch: ProducerEpoch(0), base_sequence: 0 };
    let mut batch = BatchBuilder::new(Offset(0)).producer(producer).transactional();
    batch.append(&batch::NewRecord { timestamp: site.host.clock.wall().0 - 3_600_000, ..Default::default() }).unwrap();
    let batch = batch.finish();
    let partition_data = vec![PartitionProduceData { index: 0, records: Some(ottla_wire::Records::Bytes(&batch)) }];
    let topic_data = vec![TopicProduceData { name: "orders".into(), partition_data, ..Default::default() }];
    let request = ProduceRequest { transactional_id: Some("lost".into()), acks: -1, timeout_ms: 30_000, topic_data };
    let (host, port) = site.broker.address().rsplit_once(':').unwrap();
    let deadline = site.host.clock.monotonic() + Duration::from_secs(60);
    let connection = Connection::open(&site.host, (host, port.parse().unwrap()), &Identity::new("old"), deadline).await;
    connection.unwrap().call(&request, Some(BEFORE_KIP_890), deadline).await.unwrap();
    shows(&site.get("/transactions").await, 200, "0 open, 1 hanging");
    shows(&site.get("/transactions/orders/0/0").await, 200, "abort --topic orders --partition 0 --start-offset 0");
    assert_eq!((site.post("/transactions/orders/0/0", &[]).await.status, stable_end(&site).await), (400, 0));
    shows(&site.post("/transactions/orders/0/0", &[("confirm", "orders-0")]).await, 200, "0 open, 0 hanging");
    assert_eq!(stable_end(&site).await, 2);
}
