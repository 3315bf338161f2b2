//! Creates and adopts mirror topics, and keeps their partitions, epochs and settings in step with the source's.

use super::groups;
use super::round::{Findings, Round, our_side, source_side, trouble_here};
use crate::plan::settings::{self, Changes};
use crate::plan::topics::{self, Permission, Side, Verdict};
use crate::query::{self, Settings};
use crate::source::trouble_asking;
use crate::status::Trouble;
use ottla_client::admin::{At, LogOffsets};
use ottla_client::{RequestError, Topic, TopicPartition};
use ottla_host::CollectTree;
use ottla_metadata::Image;
use ottla_metadata::mirror::{MirrorTopic, SOURCE_EPOCH, SOURCE_PARTITIONS, State};
use ottla_metadata::settings::describe::Configs;
use ottla_wire::ErrorCode;
use std::time::Duration;

/// The most partitions in one request. The controller writes a record for each, and at most 10,000 for a request.
const PARTITIONS_MAX: i32 = 2_000;
/// The pause before this broker's metadata is looked at again.
const LOOK_AGAIN: Duration = Duration::from_millis(20);
/// How often it is looked at for a change that the controller has made.
const LOOKS_MAX: u32 = 250;

/// A request for one topic.
struct Order {
    name: String,
    partitions: i32,
    topic: Topic,
}

/// What a request does.
#[derive(Clone, Copy)]
enum Verb {
    Create,
    Alter,
}

/// Starts the topics that are new on the source, adopts those that a tool has asked for, and adds partitions.
pub(super) async fn copy(round: &mut Round<'_>, findings: &mut Findings) -> Result<(), Trouble> {
    let image = (round.site.image)();
    let names = newcomers(round, &image);
    let wanted: Vec<&str> = names.iter().map(String::as_str).collect();
    let described = query::topic_settings(&round.there, &wanted).await.map_err(|error| trouble_asking(&error))?;
    let mut created = Vec::new();
    let mut adopted = Vec::new();
    for (name, described) in described {
        let Some(settings) = readable(&name, described, findings) else { continue };
        let Some(listed) = round.source.topics.get(&name) else { continue };
        let source = source_side(listed, MirrorTopic::of(&settings.overrides));
        let Some(ours) = our_side(&image, &name) else {
            let topic = start(round, &image, &name, &source, &settings).partitions(source.partitions);
            let topic = if let Some(count) = round.rules.replicas { topic.replicas(count) } else { topic };
            created.push(Order { name, partitions: source.partitions, topic });
            continue;
        };
        if may_adopt(round, &name, &ours, &source, findings).await? {
            let topic = start(round, &image, &name, &source, &settings);
            adopted.push(Order { name, partitions: ours.partitions, topic });
        }
    }
    groups::forget_topics(round.journal, &adopted.iter().map(|order| order.name.as_str()).collect_tree());
    round.journal.flush().await?;
    let mut started = send(round, Verb::Create, created, findings).await?;
    started.extend(send(round, Verb::Alter, adopted, findings).await?);
    let is_started = |image: &Image, name: &String| {
        our_side(image, name).and_then(|ours| ours.mirror).is_some_and(|topic| topic.state != State::Stopped)
    };
    until_seen(round, &|image| started.iter().all(|name| is_started(image, name))).await;
    keep_up(round, findings).await
}

/// Returns the source's topics that are to be copied and are not.
fn newcomers(round: &Round<'_>, image: &Image) -> Vec<String> {
    let is_known = |name: &str| {
        let own = MirrorTopic::find(image, name).filter(|topic| topic.mirror == round.mirror.name);
        own.is_some_and(|topic| topic.state != State::Stopped)
    };
    let is_deleted = |name: &str| round.rules.switched.contains(name) && image.topic(name).is_none();
    let names = round.source.topics.keys();
    names.filter(|name| round.rules.copies_topic(name) && !is_known(name) && !is_deleted(name)).cloned().collect()
}

fn permission(round: &Round<'_>, name: &str) -> Permission {
    Permission {
        empty: round.is_requested && round.rules.adopt_empty.matches(name),
        related: round.is_requested && round.rules.adopt_related.matches(name),
    }
}

fn readable(name: &str, found: Result<Settings, RequestError>, findings: &mut Findings) -> Option<Settings> {
    match found {
        Ok(settings) => return Some(settings),
        Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => {}
        Err(error) => findings.obstacles.push(trouble_asking(&error).of_topic(name)),
    }
    None
}

async fn may_adopt(
    round: &Round<'_>,
    name: &str,
    ours: &Side,
    source: &Side,
    findings: &mut Findings,
) -> Result<bool, Trouble> {
    let trouble = match topics::judge(&round.mirror.name, name, ours, source, permission(round, name)) {
        Verdict::Leave => return Ok(false),
        Verdict::Adopt => return Ok(true),
        Verdict::Refuse(trouble) => trouble,
        Verdict::AdoptIfEmpty(trouble) => {
            let places: Vec<_> = (0..ours.partitions).map(|partition| TopicPartition::new(name, partition)).collect();
            let ends = query::offsets(&round.here, LogOffsets::of(places, At::Latest)).await;
            let ends = ends.and_then(|ends| ends.into_values().collect::<Result<Vec<i64>, _>>());
            if ends.map_err(|error| trouble_here(&error))?.iter().all(|end| *end == 0) {
                return Ok(true);
            }
            trouble
        }
    };
    findings.obstacles.push(trouble.of_topic(name));
    Ok(false)
}

/// Returns a topic with the source's settings and those that make it a mirror topic.
fn start(round: &Round<'_>, image: &Image, name: &str, source: &Side, settings: &Settings) -> Topic {
    let mut changes = settings::changes(settings, &overrides(image, name), &round.rules.properties_exclude);
    changes.set.extend(MirrorTopic::start(&round.mirror.name, source.epoch, Some(source.id)));
    changed(name, &changes)
}

fn overrides(image: &Image, name: &str) -> Configs {
    image.topic_configs(name).map(|configs| (**configs).clone()).unwrap_or_default()
}

fn changed(name: &str, changes: &Changes) -> Topic {
    let topic = Topic::named(name).set_all(&changes.set);
    changes.unset.iter().fold(topic, |topic, name| topic.unset(name))
}

/// Raises epochs and adds partitions.
async fn keep_up(round: &Round<'_>, findings: &mut Findings) -> Result<(), Trouble> {
    let mut raised = Vec::new();
    let mut grown = Vec::new();
    for copy in round.copies() {
        let upkeep = topics::upkeep(&copy.ours, &copy.source);
        let order = |topic| Order { name: copy.name.clone(), partitions: copy.source.partitions, topic };
        let mut changes = Changes::default();
        changes.set.extend(upkeep.epoch.map(|epoch| (SOURCE_EPOCH.to_owned(), epoch.0.to_string())));
        changes.set.extend(upkeep.partitions.map(|count| (SOURCE_PARTITIONS.to_owned(), count.to_string())));
        if !changes.set.is_empty() {
            raised.push(order(changed(&copy.name, &changes)));
        }
        grown.extend(upkeep.partitions.map(|count| order(Topic::named(&copy.name).partitions(count))));
    }
    send(round, Verb::Alter, raised, findings).await?;
    send(round, Verb::Alter, grown, findings).await.map(drop)
}

/// Gives each topic that fetches the settings of the source's.
pub(super) async fn copy_settings(round: &Round<'_>, findings: &mut Findings) -> Result<(), Trouble> {
    let image = (round.site.image)();
    let mut orders = Vec::new();
    for copy in round.copies().into_iter().filter(|copy| copy.settings.state.fetches()) {
        let Some(source) = round.source.topics.get(&copy.name).and_then(|topic| topic.settings.as_ref()) else {
            continue;
        };
        let changes = settings::changes(source, &overrides(&image, &copy.name), &round.rules.properties_exclude);
        if changes != Changes::default() {
            orders.push(Order { topic: changed(&copy.name, &changes), name: copy.name, partitions: 1 });
        }
    }
    send(round, Verb::Alter, orders, findings).await.map(drop)
}

/// Sends orders in requests of a bounded size, and returns the topics for which they were carried out.
async fn send(
    round: &Round<'_>,
    verb: Verb,
    orders: Vec<Order>,
    findings: &mut Findings,
) -> Result<Vec<String>, Trouble> {
    let mut done = Vec::new();
    for batch in batches(orders) {
        let topics: Vec<Topic> = batch.iter().map(|order| order.topic.clone()).collect();
        let results = match verb {
            Verb::Create => {
                round.here.create(topics).await.map(|all| all.into_iter().map(|one| one.map(drop)).collect())
            }
            Verb::Alter => round.here.alter(topics).await,
        };
        for (order, result) in batch.into_iter().zip(results.map_err(|error| trouble_here(&error))?) {
            match result {
                Ok(()) => done.push(order.name),
                Err(error) => findings.obstacles.push(refused(&order.name, &error).of_topic(&order.name)),
            }
        }
    }
    Ok(done)
}

fn refused(name: &str, error: &RequestError) -> Trouble {
    let cause = format!("Topic {name} cannot be made like the source's: {error}.");
    if error.code() == Some(ErrorCode::INVALID_REPLICATION_FACTOR) {
        return Trouble::new(cause, "Lower replication.factor in the mirror's settings, or start more brokers.");
    }
    Trouble::new(cause, "Remove that cause here, or exclude the topic or its setting from the mirror.")
}

fn batches(orders: Vec<Order>) -> Vec<Vec<Order>> {
    let mut batches: Vec<Vec<Order>> = Vec::new();
    let mut size = 0_i32;
    for order in orders {
        // Each setting is a record too.
        let weight = order.partitions.saturating_add(10);
        size = size.saturating_add(weight);
        match batches.last_mut() {
            Some(batch) if size <= PARTITIONS_MAX => batch.push(order),
            Some(_) | None => {
                size = weight;
                batches.push(vec![order]);
            }
        }
    }
    batches
}

/// Waits until this broker's metadata shows a change, so that the rest of the round builds on it.
async fn until_seen(round: &Round<'_>, is_seen: &(dyn Fn(&Image) -> bool + Sync)) {
    for _ in 0..LOOKS_MAX {
        if is_seen(&(round.site.image)()) {
            return;
        }
        round.site.sleep(LOOK_AGAIN).await;
    }
}
