//! Now, topics, groups and brokers, with the figures that the survey reads from a broker.

use crate::site::Site;
use ottla_client::{At, NewRecord, Offsets, Topic, TopicPartition};
use ottla_testing::Broker;

const HOUR_MS: i64 = 3_600_000;

/// Writes a record for each of the last 22 hours, half an hour earlier. `billing` has read none of them, and `fast` all.
async fn shop(site: &Site) {
    let (admin, now) = (site.client.admin(), site.host.clock.wall().0);
    admin.create(Topic::named("orders").partitions(2).set("retention.ms", 24 * HOUR_MS)).await.unwrap();
    let producer = site.client.producer().start().await.unwrap();
    for hour in (0..22).rev() {
        let record = NewRecord::to("orders").partition(0).timestamp(now - hour * HOUR_MS - HOUR_MS / 2).value("order");
        producer.send(record).await.unwrap();
    }
    for (group, at) in [("billing", At::Earliest), ("fast", At::Latest)] {
        admin.alter(Offsets::of(group).partition(TopicPartition::new("orders", 0), at)).await.unwrap();
    }
}

async fn shows_the_shop(site: &Site) {
    shop(site).await;
    let now = site.until("/", "billing loses records in 2 h").await.words();
    assert!(now.contains("1 thing needs you in 1 topic, 2 groups, 1 broker"), "{now}");
    assert!(now.contains("behind in orders, which keeps records for 24 h."), "{now}");
    for (path, part) in [
        ("/topics", "orders in sync 2 1 22 "),
        ("/topics/orders/partitions", "0 in sync Broker 1 1 0 22 22 "),
        ("/topics/orders/groups", "billing classic empty 21 h 3"),
        ("/groups?find=FAST", "fast classic empty 0 0 s 0 orders"),
        ("/groups/billing", "behind. No member reads."),
        ("/brokers", "State up"),
        ("/brokers/1", "orders 2 2 0 "),
        ("/jump?to=bill", "billing classic group, 0 members, empty"),
    ] {
        let got = site.get(path).await;
        assert!(got.status == 200 && got.words().contains(part), "{path} lacks {part:?}: {}", got.words());
    }
}

#[tokio::test]
async fn operator_reads_which_group_loses_records() {
    shows_the_shop(&Site::start().await).await;
}

#[tokio::test]
async fn requests_of_kafka_3_0_give_the_same_pages() {
    shows_the_shop(&Site::before(Broker::speaking("3.0").await, &[]).await).await;
}

#[tokio::test]
async fn members_of_both_protocols_appear_with_their_partitions() {
    let site = Site::start().await;
    site.client.admin().create(Topic::named("orders")).await.unwrap();
    site.client.producer().start().await.unwrap().send(NewRecord::to("orders").value("a")).await.unwrap();
    let mut consumers = Vec::new();
    for protocol in ["classic", "consumer"] {
        let consumer = site.client.consumer(protocol).topics(["orders"]).set("group.protocol", protocol);
        let mut consumer = consumer.set("auto.offset.reset", "earliest").start().await.unwrap();
        consumer.next().await.unwrap();
        consumers.push(consumer);
    }
    for protocol in ["classic", "consumer"] {
        let page =
            site.until(&format!("/groups/{protocol}"), &format!("{protocol} group, 1 member, stable")).await.words();
        assert!(page.contains("orders-0") && page.contains(" 127.0.0.1 1 "), "{page}");
    }
}

#[tokio::test]
async fn group_with_any_name_has_a_page() {
    let site = Site::start().await;
    site.client.admin().create(Topic::named("t")).await.unwrap();
    for name in ["..", "a/b?c#d", "<i>\u{202e}"] {
        site.client.admin().alter(Offsets::of(name).topic("t", At::Latest)).await.unwrap();
    }
    let list = site.get("/groups").await;
    let links: Vec<&str> = list.text.split("href=\"").filter_map(|rest| rest.split('"').next()).collect();
    let links: Vec<&str> = links.into_iter().filter(|link| link.starts_with("/groups/")).collect();
    assert_eq!(links, ["/groups/~..", "/groups/%3Ci%3E%E2%80%AE", "/groups/a%2Fb%3Fc%23d"]);
    for (link, name) in links.into_iter().zip(["..", "<i>U+202E", "a/b?c#d"]) {
        assert!(site.get(link).await.words().contains(&format!("{name} classic group")), "{link}");
    }
}

#[tokio::test]
async fn each_cluster_has_its_pages_below_its_name() {
    let other = Broker::start().await;
    let site = Site::with(&[], &[("ottla.console.cluster.eu.bootstrap.servers", other.address())]).await;
    ottla_client::Client::connect(other.address()).await.unwrap().admin().create(Topic::named("abroad")).await.unwrap();
    assert!(site.get("/eu/topics").await.text.contains("href=\"/eu/topics/abroad\""));
    assert_eq!((site.get("/eu/topics/abroad").await.status, site.get("/topics/abroad").await.status), (200, 404));
}

#[tokio::test]
async fn console_that_starts_before_its_cluster_names_the_address_and_recovers() {
    let mut site = Site::start().await;
    site.broker.stop().await;
    let got = site.get("/groups").await;
    assert!(got.status == 503 && got.words().contains(site.broker.address()), "{}", got.words());
    site.broker.restart().await;
    site.until("/brokers", "State up").await;
}

#[tokio::test]
async fn lag_in_the_topic_of_the_console_is_history_after_a_start() {
    let site = Site::start().await;
    shop(&site).await;
    site.client.admin().create(Topic::named("__ottla_console")).await.unwrap();
    let earlier = NewRecord::to("__ottla_console").timestamp(site.host.clock.wall().0 - 300_000).key("lag");
    site.client.producer().start().await.unwrap().send(earlier.value(r#"{"billing":[1000,4096]}"#)).await.unwrap();
    site.until("/groups/billing", "4,096 at the upper line").await;
    site.until("/topics/__ottla_console/partitions", "1 partition, 2 records").await;
}
