//! Topics, settings, leaders and replicas.

use super::{AUTHORIZER, USER, commit, filled, shows, submit};
use crate::site::Site;
use ottla_client::admin::{Acl, Brokers, Configs, LogOffsets, Operation, ResourceKind, SettingSource};
use ottla_client::{At, Topic, TopicPartition};

async fn setting(site: &Site, configs: Configs, name: &str) -> (String, SettingSource) {
    let settings = site.client.admin().describe(configs).await.expect("the broker is up");
    let found = settings.into_iter().find(|setting| setting.name == name).expect("the setting exists");
    (found.value.unwrap_or_default(), found.source)
}

#[tokio::test]
async fn topic_is_created_grown_and_deleted_only_by_its_name() {
    let site = Site::start().await;
    let fields = [("name", "a.b"), ("partitions", "2"), ("keep", "compact"), ("settings", "segment.ms = 60000\r\n")];
    let command = "--create --topic a.b --partitions 2 --config cleanup.policy=compact --config segment.ms=60000";
    assert!(site.post("/new-topic", &fields).await.words().contains(command));
    assert_eq!(setting(&site, Configs::topic("a.b"), "cleanup.policy").await.0, "compact");
    shows(&site.post("/new-topic", &fields).await, 400, "already exists");
    shows(&site.post("/topics/a.b/grow", &[("partitions", "1"), ("confirm", "a.b")]).await, 400, "INVALID_PARTITIONS");
    site.post("/topics/a.b/grow", &[("partitions", "3"), ("confirm", "a.b")]).await;
    shows(&site.post("/topics/a.b/delete", &[("confirm", "a")]).await, 400, "Type a.b to confirm");
    assert_eq!(site.client.admin().describe(Topic::named("a.b")).await.unwrap().partitions.len(), 3);
    assert!(site.post("/topics/a.b/delete", &[("confirm", "a.b")]).await.words().contains("--delete --topic 'a[.]b'"));
    site.client.admin().describe(Topic::named("a.b")).await.unwrap_err();
}

#[tokio::test]
async fn emptied_topic_begins_at_its_end() {
    let site = Site::start().await;
    filled(&site, "orders", 3).await;
    assert_eq!(site.post("/topics/orders/empty", &[]).await.status, 400);
    site.post("/topics/orders/empty", &[("confirm", "orders")]).await;
    let starts = site.client.admin().describe(LogOffsets::of([TopicPartition::new("orders", 0)], At::Earliest)).await;
    assert_eq!(starts.unwrap().pop_first().unwrap().1.unwrap().unwrap().offset, 3);
}

#[tokio::test]
async fn refusal_names_the_setting_or_the_rule_behind_it() {
    let site = Site::with(&[("ottla.rules.delete.enable", "false")], &[]).await;
    for (name, value, cause) in [
        ("cleanup.policy", "compact", "The topic is compacted."),
        ("ottla.delete.protection", "true", "Remove that setting"),
    ] {
        site.client.admin().create(Topic::named(value).set(name, value)).await.unwrap();
        shows(&site.post(&format!("/topics/{value}/empty"), &[("confirm", value)]).await, 400, cause);
    }
    shows(
        &site.post("/topics/compact/delete", &[("confirm", "compact")]).await,
        400,
        "ottla.rules.delete.enable=false",
    );
}

#[tokio::test]
async fn settings_of_topics_groups_and_brokers_are_changed_and_reset() {
    let site = Site::start().await;
    filled(&site, "orders", 0).await;
    commit(&site, "billing", "orders", 0).await;
    let id = site.client.admin().list(Brokers::all()).await.unwrap()[0].id;
    for (owner, configs, name, scope, source) in [
        ("/topics/orders".to_owned(), Configs::topic("orders"), "segment.ms", "", SettingSource::Topic),
        (
            "/groups/billing".to_owned(),
            Configs::group("billing"),
            "consumer.session.timeout.ms",
            "",
            SettingSource::Group,
        ),
        (format!("/brokers/{id}"), Configs::broker(id), "log.roll.ms", "", SettingSource::Broker),
        (format!("/brokers/{id}"), Configs::broker(id), "log.roll.ms", "all", SettingSource::AllBrokers),
    ] {
        let path = format!("{owner}/settings");
        shows(&site.post(&path, &[("name", name), ("value", "soon")]).await, 400, "soon");
        shows(&site.post(&path, &[("name", name), ("value", "50000"), ("scope", scope)]).await, 200, "50000 (50 s)");
        assert_eq!(setting(&site, configs.clone(), name).await, ("50000".to_owned(), source));
        submit(&site, &site.get(&format!("{path}?name={name}")).await, &format!("{path}/reset"), &[]).await;
        assert_eq!(setting(&site, configs, name).await.1, SettingSource::Default);
    }
    let shorter = site.post("/topics/orders/settings", &[("name", "retention.ms"), ("value", "1")]).await;
    shows(&shorter, 400, "Type orders to confirm");
    shows(&site.get(&format!("/brokers/{id}/settings?name=log.dirs")).await, 200, "after a restart");
}

#[tokio::test]
async fn secret_of_a_broker_is_in_no_page() {
    let site = Site::with(&[("ssl.key.password", "hunter2")], &[]).await;
    let path = format!("/brokers/{}/settings", site.client.admin().list(Brokers::all()).await.unwrap()[0].id);
    let changed = site.post(&path, &[("name", "ssl.key.password"), ("value", "hunter3")]).await;
    let (list, one) =
        (site.get(&format!("{path}?find=key.pass")).await, site.get(&format!("{path}?name=ssl.key.password")).await);
    shows(&list, 200, "ssl.key.password secret");
    assert!([changed, list, one].iter().all(|got| !got.text.contains("hunter")));
}

#[tokio::test]
async fn form_follows_the_rights_and_the_broker_has_the_last_word() {
    let site = Site::with(&AUTHORIZER, &[]).await;
    filled(&site, "orders", 0).await;
    site.client.admin().create(Acl::allow(USER).to(Operation::Read).on(ResourceKind::Topic, "orders")).await.unwrap();
    let page = site.until("/topics/orders/delete", "requires the right Delete on the topic").await;
    assert!(!page.text.contains("method=\"post\"") && !page.words().contains("Delete…"));
    shows(&site.post("/topics/orders/empty", &[("confirm", "orders")]).await, 403, "TOPIC_AUTHORIZATION_FAILED");
}

#[tokio::test]
async fn replicas_move_only_to_brokers_that_exist() {
    let site = Site::start().await;
    filled(&site, "orders", 0).await;
    let id = site.client.admin().list(Brokers::all()).await.unwrap()[0].id.to_string();
    let page = site.get("/replicas?topic=orders").await;
    let moved = async |to: &str| submit(&site, &page, "/replicas", &[("p0", to), ("confirm", "orders")]).await;
    shows(&moved("77").await, 400, "INVALID_REPLICA_ASSIGNMENT");
    shows(&moved("one").await, 400, "needs ids of brokers");
    shows(&moved(&id).await, 200, "The move of 1 partition of orders has begun.");
    shows(&site.post("/replicas/cancel", &[("topic", "orders"), ("partition", "0")]).await, 400, "not moving");
    shows(&site.post("/leaders", &[]).await, 200, "The leader has changed in 0 partitions.");
    assert!(site.post("/leaders/unclean", &[("partition", "orders-0")]).await.words().contains("ELECTION_NOT_NEEDED"));
}

#[tokio::test]
async fn replication_factor_beyond_the_brokers_is_not_offered() {
    let (site, path) = (Site::start().await, "/topics/orders/replication");
    filled(&site, "orders", 0).await;
    for (factor, part) in
        [("2", "orders-0 cannot have 2 replicas"), ("1", "has 1 replica already"), ("0", "whole number")]
    {
        let page = site.get(&format!("{path}?factor={factor}")).await;
        shows(&page, 200, part);
        assert!(!page.text.contains("method=\"post\""));
    }
    shows(&site.post(path, &[("factor", "2"), ("confirm", "orders")]).await, 400, "Nothing was changed");
}

#[tokio::test]
async fn topic_with_the_state_of_a_server_is_marked_and_kept() {
    let site = Site::start().await;
    for topic in ["_schemas", "connect-offsets"] {
        site.client.admin().create(Topic::named(topic)).await.unwrap();
        let page = site.get(&format!("/topics/{topic}/delete")).await.words();
        assert!(page.contains("Holds ") && page.contains("could destroy") && !page.contains("to confirm"), "{page}");
        let fields = [("confirm", topic), ("partitions", "9"), ("name", "cleanup.policy"), ("value", "delete")];
        for action in ["delete", "empty", "grow", "settings", "settings/reset", "write"] {
            let refused = site.post(&format!("/topics/{topic}/{action}"), &fields).await;
            assert!(refused.status == 400 && refused.text.contains("could destroy"), "{action}: {}", refused.text);
        }
    }
}

#[tokio::test]
async fn topics_with_state_are_hidden_named_and_guarded() {
    let site = Site::with(&[], &[("ottla.console.schema.registry.topic", "avro")]).await;
    let of_query = "connect-sql-sums-0000000a-groups-changelog";
    for topic in ["avro", of_query, "orders"] {
        filled(&site, topic, 0).await;
    }

    let list = site.until("/topics", "orders").await;

    assert!(!list.text.contains("avro") && !list.text.contains(of_query));
    shows(&site.get("/topics?internal=true").await, 200, "avro all schemas of the schema registry");
    shows(&site.post(&format!("/topics/{of_query}/delete"), &[("confirm", of_query)]).await, 400, "of a stored query");
}
