//! Now, topics, groups and brokers, with the figures that the survey reads from a broker.

use crate::site::Site;
use ottla_client::admin::{Configs, Group};
use ottla_client::{At, Lag, NewRecord, Offsets, Topic, TopicPartition};
use ottla_testing::Broker;

const HOUR_MS: i64 = 3_600_000;

/// Writes a record for each of the last 22 hours, half an hour earlier. `billing` has read none of them, and `fast` all.
async fn shop(site: &Site) {
    let (admin, now) = (site.client.admin(), site.host.clock.wall().0);
    admin
        .create(Topic::named("orders").partitions(2).set("retention.ms", 24 * HOUR_MS))
        .await
        .expect("the broker is up");
    let producer = site.client.producer().start().await.expect("the broker is up");
    for hour in (0..22).rev() {
        let record = NewRecord::to("orders").partition(0).timestamp(now - hour * HOUR_MS - HOUR_MS / 2).value("order");
        producer.send(record).await.expect("the broker is up");
    }
    for (group, at) in [("billing", At::Earliest), ("fast", At::Latest)] {
        admin
            .alter(Offsets::of(group).partition(TopicPartition::new("orders", 0), at))
            .await
            .expect("the broker is up");
    }
}

async fn shows_the_shop(site: &Site) {
    shop(site).await;
    let now = site.until("/", "billing loses records in 2 h").await.words();
    // The disk of this machine may be a finding too.
    assert!(now.contains(" you in 1 topic, 2 groups, 1 broker") && !now.contains("fast loses"), "{now}");
    assert!(now.contains("behind in orders, which keeps records for 24 h."), "{now}");
    for (path, part) in [
        ("/topics", "orders in sync 2 1 22 "),
        ("/topics/orders/partitions", "0 in sync Broker 1 Broker 1 0 22 22 "),
        ("/topics/orders/groups", "billing classic empty 21 h 3"),
        ("/groups?find=FAST", "fast classic empty 0 0 s 0 orders"),
        ("/groups/billing", "behind. It has no members."),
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
async fn topic_has_its_writer_and_its_groups_as_neighbours() {
    let site = Site::start().await;
    shop(&site).await;
    let flow = site.until("/topics/orders/flow", "User:ANONYMOUS").await;
    for link in ["/~clients?", "/groups/billing", "/groups/fast"] {
        assert!(flow.text.contains(&format!("href=\"{link}")), "{link}: {}", flow.text);
    }
    assert!(site.get("/~clients").await.words().contains("ottla-console User:ANONYMOUS"));
}

#[tokio::test]
async fn requests_of_kafka_3_0_give_the_same_pages() {
    shows_the_shop(&Site::before(Broker::speaking("3.0").await, &[]).await).await;
}

#[tokio::test]
async fn console_without_rights_on_the_cluster_says_what_it_has_not_checked() {
    use ottla_client::admin::{Acl, Operation, ResourceKind};
    let open = [
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("allow.everyone.if.no.acl.found", "true"),
    ];
    let site = Site::before(Broker::with(&open).await, &[]).await;
    let admin = site.client.admin();
    admin.create(Topic::named("orders")).await.unwrap();
    let rules = vec![
        Acl::deny("User:ANONYMOUS").to(Operation::DescribeConfigs).on(ResourceKind::Topic, "orders"),
        Acl::allow("User:ANONYMOUS").on(ResourceKind::Topic, "orders"),
        Acl::allow("User:ANONYMOUS").to(Operation::ClusterAction),
    ];
    admin.create(rules).await.unwrap();
    let lacking = "may not describe; disks; the quorum; request times and certificates; the settings of some topics";
    assert!(!site.until("/", lacking).await.words().contains("Nothing needs you"));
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
    // The axis of the plot reaches above the earlier lag.
    assert!(site.until("/groups/billing", "03,0006,000").await.text.contains("|about 4,096|"));
    site.until("/topics/__ottla_console/partitions", "1 partition, 2 records").await;
}

#[tokio::test]
async fn marker_at_the_end_is_no_lag() {
    let site = Site::start().await;
    let (admin, hour_ago) = (site.client.admin(), site.host.clock.wall().0 - HOUR_MS);
    admin.create(Topic::named("done")).await.unwrap();
    let mut producer = site.client.transactional("tx").set("transaction.timeout.ms", 600_000).start().await.unwrap();
    let done = producer.begin().await.unwrap();
    done.send(NewRecord::to("done").timestamp(hour_ago).value("a")).await.unwrap();
    assert!(matches!(done.commit().await.unwrap(), ottla_client::Outcome::Committed));
    admin.alter(Offsets::of("reader").partition(TopicPartition::new("done", 0), At::Offset(1))).await.unwrap();
    site.until("/groups", "reader classic empty 0 0 s 0 done").await;
    site.until("/groups/reader", "The group has read all records.").await;
    site.until("/topics/done/partitions", "1 partition, up to 2 records").await;
}

#[tokio::test]
async fn topic_that_ends_with_a_marker_has_no_exact_number_of_records() {
    let site = Site::start().await;
    site.client.admin().create(Topic::named("paid")).await.unwrap();
    let mut producer = site.client.transactional("tx").start().await.unwrap();
    let transaction = producer.begin().await.unwrap();
    transaction.send(NewRecord::to("paid").value("a")).await.unwrap();
    assert!(matches!(transaction.commit().await.unwrap(), ottla_client::Outcome::Committed));
    site.until("/topics", "paid in sync 1 1 ≤ 2 ").await;
}

#[tokio::test]
async fn partition_without_a_commit_is_not_shown_as_read() {
    let site = Site::start().await;
    shop(&site).await;
    site.client.producer().start().await.unwrap().send(NewRecord::to("orders").partition(1).value("a")).await.unwrap();
    let page =
        site.until("/groups/fast", "The lag is unknown. It has no committed offset in 1 partition").await.words();
    assert!(page.contains("orders-0 0 s 0 22 22 none orders-1 no committed offset – – – 1 none"), "{page}");
    assert!(site.get("/groups").await.words().contains(" ≥ 22 orders"));
}

#[tokio::test]
async fn figures_of_a_cluster_that_has_stopped_have_their_time() {
    let mut site = Site::with(&[], &[("default.api.timeout.ms", "2000"), ("request.timeout.ms", "2000")]).await;
    shop(&site).await;
    site.until("/groups", "billing").await;
    site.broker.stop().await;
    site.until("/groups", "The figures on this page are from").await;
}

#[tokio::test]
async fn share_group_is_listed_with_its_member_and_its_unfinished_records() {
    let site = Site::start().await;
    site.client.admin().create(Topic::named("jobs")).await.unwrap();
    site.client.admin().alter(Configs::group("workers").set("share.auto.offset.reset", "earliest")).await.unwrap();
    site.client.producer().start().await.unwrap().send(NewRecord::to("jobs").value("a")).await.unwrap();
    let mut worker = site.client.share_consumer("workers").topics(["jobs"]).start().await.unwrap();
    let _held = worker.next().await.unwrap();
    site.until("/groups?kind=share", "workers share stable 1 ").await;
    site.until("/groups/workers", " 1 0 ").await;
    assert!(site.get("/groups?kind=classic").await.words().contains("No group matches."));
}

#[tokio::test]
async fn client_describes_many_groups_in_the_order_of_their_names() {
    let site = Site::start().await;
    shop(&site).await;
    let (admin, names) = (site.client.admin(), ["fast", "nobody", "billing", "fast"]);
    let lags = admin.describe(Vec::from(names.map(Lag::of))).await.unwrap();
    let records: Vec<i64> = lags.into_iter().map(|lags| lags.unwrap().iter().map(|lag| lag.records).sum()).collect();
    assert_eq!(records, [0, 0, 22, 0]);
    let groups = admin.describe(Vec::from(names.map(Group::named))).await.unwrap();
    let found: Vec<Option<&str>> = groups.iter().map(|group| Some(group.as_ref().ok()?.name.as_str())).collect();
    assert_eq!(found, [Some("fast"), None, Some("billing"), Some("fast")]);
}
