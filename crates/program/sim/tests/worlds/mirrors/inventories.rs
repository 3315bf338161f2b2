//! Random changes and deletions on both sides, around a failover and a failback. Afterwards the clusters are equal, or the
//! mirror's report names each difference. The test reads both clusters itself, and does not use the inventory.

use super::site::{SECOND, Site};
use ottla_client::admin::{Acl, AclFilter, At, Configs, Group, Quota, QuotaFilter, ResourceKind, Topic};
use ottla_client::{Offsets, RequestError};
use ottla_sim::{Random, Sim, seeds};
use std::collections::BTreeMap;

const BROKERS: &str =
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer super.users=User:ANONYMOUS";
/// The first topic is never deleted.
const TOPICS: [&str; 3] = ["topic0", "topic1", "topic2"];
/// The names of groups and of users.
const NAMES: [&str; 3] = ["name0", "name1", "name2"];
const TOPIC_SETTINGS: [&str; 4] =
    ["max.message.bytes", "segment.ms", "local.retention.bytes", "ottla.lake.retention.ms"];
const GROUP_SETTING: &str = "ottla.share.delay.ms";
const START: &str = "topics.include=.* sync.adopt.related=.*";

/// Something that a cluster has, as the words that one line of a report needs to name it.
#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Fact {
    topic: Option<&'static str>,
    words: Vec<String>,
}

#[test]
fn clusters_are_equal_or_each_difference_is_reported() {
    seeds(1).for_each(|seed| drop(Sim::run(seed, async |sim| Box::pin(story(sim)).await)));
}

async fn story(sim: Sim) {
    let random = &mut sim.random("changes");
    let east = Site::start(&sim, "east", 1, BROKERS).await;
    let west = Site::start(&sim, "west", 1, BROKERS).await;
    for topic in TOPICS {
        east.create(topic, "").await;
        east.write(topic, "a b c").await;
    }
    for sites in [[&east, &east], [&east, &west], [&east, &west]] {
        change(random, sites).await;
        check(&east, &west).await;
    }
    west.link(&east, "topics.include=").await;
    for topic in TOPICS {
        if west.setting(Configs::topic(topic), "ottla.mirror.state").await.is_some() {
            west.stop(topic).await;
        }
    }
    for _ in 0..2 {
        change(random, [&east, &west]).await;
        check(&west, &east).await;
    }
}

async fn change(random: &mut Random, sites: [&Site; 2]) {
    for _ in 0..25 {
        // A change of something that does not exist is refused.
        drop(Box::pin(change_one(sites[random.index(2)], random)).await);
    }
}

async fn change_one(site: &Site, random: &mut Random) -> Result<(), RequestError> {
    let admin = site.admin.admin();
    let topic = TOPICS[random.index(TOPICS.len())];
    let name = NAMES[random.index(NAMES.len())];
    let key = TOPIC_SETTINGS[random.index(TOPIC_SETTINGS.len())];
    let value = 1_000_000 + random.below(3);
    let acl = Acl::allow(format!("User:{name}")).on(ResourceKind::Topic, "*");
    match random.below(16) {
        0 if topic != TOPICS[0] => admin.delete(Topic::named(topic)).await.map(drop),
        0 | 1 => admin.create(Topic::named(topic)).await.map(drop),
        2 | 3 => admin.alter(Configs::topic(topic).set(key, value)).await,
        4 => admin.alter(Configs::topic(topic).unset(key)).await,
        5 => admin.create(acl).await,
        6 => admin.delete(AclFilter::only(acl)).await.map(drop),
        7 => admin.alter(Quota::user(Some(name)).set("producer_byte_rate", value as f64)).await,
        8 => admin.alter(Quota::user(Some(name)).unset("producer_byte_rate")).await,
        9 => admin.alter(Configs::group(name).set(GROUP_SETTING, value)).await,
        10 => admin.alter(Configs::group(name).unset(GROUP_SETTING)).await,
        11 => admin.delete(Group::named(name)).await,
        12 => admin.alter(Offsets::of(name).topic(topic, At::Earliest)).await,
        _ => admin.alter(Offsets::of(name).topic(topic, At::Latest)).await,
    }
}

async fn facts(site: &Site) -> BTreeMap<Fact, String> {
    let admin = site.admin.admin();
    let mut facts = BTreeMap::new();
    let mut add = |topic, words: &[&str], value: Option<String>| {
        facts.extend(value.map(|value| (Fact { topic, words: words.iter().map(|&it| it.into()).collect() }, value)));
    };
    for topic in TOPICS {
        add(Some(topic), &["end", topic], site.offset(topic, At::Latest).await.map(|end| end.to_string()));
        for key in TOPIC_SETTINGS {
            add(Some(topic), &[key, topic], site.setting(Configs::topic(topic), key).await);
        }
    }
    for name in NAMES {
        for (place, committed) in
            site.until("offsets are read", async || admin.describe(Offsets::of(name)).await.ok()).await
        {
            let topic = TOPICS.into_iter().find(|topic| *topic == place.topic);
            add(topic, &["These groups", name], Some(committed.offset.to_string()));
        }
        add(
            None,
            &[&format!("{GROUP_SETTING} of group {name}")],
            site.setting(Configs::group(name), GROUP_SETTING).await,
        );
        let principal = format!("User:{name}");
        add(
            None,
            &[&principal],
            admin.list(AclFilter::all().principal(&principal)).await.unwrap().pop().map(|acl| acl.name),
        );
        let quotas = admin.list(QuotaFilter::all().of("user", Some(name))).await.unwrap();
        add(None, &[&format!("user={name}")], quotas.first().map(|quota| format!("{quota:?}")));
    }
    facts
}

async fn check(source: &Site, standby: &Site) {
    standby.round(source, START).await;
    standby.sim.sleep(2 * SECOND).await;
    let report = standby.round(source, START).await;
    let mut lines = report.all_notes();
    lines.extend(report.obstacles.iter().map(|obstacle| obstacle.trouble.cause.clone()));
    let says = |words: &[&str]| lines.iter().any(|line| words.iter().all(|word| line.contains(word)));
    assert!(!says(&["missing here"]) && !says(&["Topic settings differ"]), "this could be copied: {lines:#?}");
    let theirs = facts(source).await;
    let ours = facts(standby).await;
    for fact in theirs.keys().chain(ours.keys()).filter(|fact| theirs.get(fact) != ours.get(fact)) {
        let is_no_copy = |topic| {
            ["topics exist only here", "is not copied", "created them again"].iter().any(|it| says(&[it, topic]))
        };
        let is_named =
            fact.topic.is_some_and(is_no_copy) || says(&fact.words.iter().map(String::as_str).collect::<Vec<_>>());
        assert!(is_named, "{fact:?} is {:?} there and {:?} here: {lines:#?}", theirs.get(fact), ours.get(fact));
    }
}
