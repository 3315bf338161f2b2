//! Reads the topics of an inventory, with their offsets, settings and open transactions.

use super::facts::{Inventory, OpenTransaction, Part, Partition, Topic};
use super::scope::{PROBE, Scope};
use crate::query;
use ottla_client::admin::{
    self, At, HangingTransactions, LogOffsets, PartitionDescription, Pattern, Producers, ResourceKind,
    TopicDescription, Topics, TrueEnds,
};
use ottla_client::{Admin, RequestError, TopicPartition};
use ottla_wire::ErrorCode;
use std::collections::BTreeMap;
use std::time::Duration;

/// Kafka's default of `transaction.max.timeout.ms`.
const TRANSACTION_MAX: Duration = Duration::from_secs(900);

/// Lists the topics, and reads their ends.
pub(super) async fn read_ends(admin: &Admin, scope: Scope<'_>, inventory: &mut Inventory) -> Result<(), RequestError> {
    let positions = position_ends(admin, scope).await?;
    for listed in admin.list(Topics::all()).await? {
        add(listed, scope, inventory);
    }
    for group in inventory.groups.values_mut() {
        group.offsets.retain(|place, _| inventory.topics.contains_key(&place.topic));
    }
    let mut ends = admin::ByPartition::new();
    for (place, end) in admin.describe(TrueEnds::of(places(inventory))).await? {
        if let Some(doubt) = end.as_ref().ok().and_then(|end| end.doubt.as_ref()) {
            inventory.miss(Part::Ends, Some(&place.topic), doubt);
        }
        ends.insert(place, end.map(|end| end.offset));
    }
    for (place, end) in ends.iter_mut().filter(|(place, _)| scope.position_topics.contains(&place.topic)) {
        // A partition that was created in between had no position yet.
        *end = positions.get(place).cloned().unwrap_or(Ok(0));
    }
    for (place, end) in seen(ends, inventory) {
        inventory.partition_mut(&place).into_iter().for_each(|partition| partition.end = Some(end));
    }
    Ok(())
}

async fn position_ends(admin: &Admin, scope: Scope<'_>) -> Result<admin::ByPartition<i64>, RequestError> {
    let mut places = Vec::new();
    for name in scope.position_topics.iter().filter(|name| (scope.topics)(name)) {
        match admin.describe(admin::Topic::named(name)).await {
            Ok(topic) => places.extend(topic.partitions.iter().map(|it| TopicPartition::new(name, it.partition))),
            Err(error) if is_gone(&error) || is_denied(&error) => {}
            Err(error) => return Err(error),
        }
    }
    query::offsets(admin, LogOffsets::of(places, At::Latest)).await
}

fn add(listed: TopicDescription, scope: Scope<'_>, inventory: &mut Inventory) {
    if listed.name == "__consumer_offsets" && listed.partitions.iter().any(|partition| partition.leader.is_none()) {
        inventory.miss(Part::Offsets, None, &"a partition of __consumer_offsets has no leader");
    }
    // A topic that is being created has no partitions yet.
    if listed.is_internal || listed.partitions.is_empty() {
        return;
    }
    if !(scope.topics)(&listed.name) {
        inventory.other_topics.insert(listed.name);
        return;
    }
    let partition = |found: &PartitionDescription| Partition {
        leader_epoch: found.leader_epoch.0,
        replicas: found.replicas.len(),
        ..Partition::default()
    };
    let partitions = listed.partitions.iter().map(partition).collect();
    inventory.topics.insert(listed.name, Topic { id: listed.id, partitions, settings: None });
}

fn places(inventory: &Inventory) -> Vec<TopicPartition> {
    inventory.partitions().map(|(place, _)| place).collect()
}

/// Returns the offsets that were read, and records the others as unseen.
fn seen(offsets: admin::ByPartition<i64>, inventory: &mut Inventory) -> BTreeMap<TopicPartition, i64> {
    let mut known = BTreeMap::new();
    for (place, offset) in offsets {
        match offset {
            Ok(offset) => drop(known.insert(place, offset)),
            Err(error) => inventory.miss(Part::Ends, Some(&place.topic), &error),
        }
    }
    known
}

fn is_gone(error: &RequestError) -> bool {
    error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)
}

fn is_denied(error: &RequestError) -> bool {
    error.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED)
}

/// Reads settings, starts and open transactions, and looks for hidden topics. The ACLs have been read before.
pub(super) async fn read_details(
    admin: &Admin,
    scope: Scope<'_>,
    inventory: &mut Inventory,
) -> Result<(), RequestError> {
    let names: Vec<&str> = inventory.topics.keys().map(String::as_str).collect();
    for (name, settings) in query::topic_settings(admin, &names).await? {
        match settings {
            Ok(settings) => drop(inventory.topics.entry(name).and_modify(|topic| topic.settings = Some(settings))),
            Err(error) => inventory.miss(Part::TopicSettings, Some(&name), &error),
        }
    }
    let led: Vec<TopicPartition> = inventory.partitions().filter_map(|(place, it)| it.end.map(|_| place)).collect();
    let starts = query::offsets(admin, LogOffsets::of(led.clone(), At::Earliest)).await?;
    for (place, start) in seen(starts, inventory) {
        inventory.partition_mut(&place).into_iter().for_each(|it| it.start = it.end.min(Some(start)));
    }
    let mut stable = seen(query::offsets(admin, LogOffsets::of(led, At::Latest).committed()).await?, inventory);
    stable.retain(|place, stable| inventory.partition(place).is_some_and(|it| Some(*stable) < it.end));
    read_transactions(admin, stable, inventory).await?;
    find_hidden(admin, scope, inventory).await
}

async fn read_transactions(
    admin: &Admin,
    open: BTreeMap<TopicPartition, i64>,
    inventory: &mut Inventory,
) -> Result<(), RequestError> {
    let mut oldest = Vec::new();
    for (place, producers) in admin.describe(Producers::of(open.keys().cloned())).await? {
        match producers {
            Ok(producers) => {
                let first = producers.into_iter().find(|it| it.transaction_start == open.get(&place).copied());
                oldest.extend(first.map(|producer| (place, producer)));
            }
            Err(error) => inventory.miss(Part::Transactions, Some(&place.topic), &error),
        }
    }
    let timeout_ms = inventory.broker_settings.get("transaction.max.timeout.ms").and_then(|ms| ms.parse().ok());
    let search = HangingTransactions::among(oldest, timeout_ms.map_or(TRANSACTION_MAX, Duration::from_millis));
    let hanging = admin.list(search).await.inspect_err(|error| inventory.miss(Part::Transactions, None, error));
    for (place, first_offset) in open {
        let is_hanging = hanging.iter().flatten().any(|(other, _)| *other == place);
        let TopicPartition { topic, partition } = place;
        inventory.transactions.push(OpenTransaction { topic, partition, first_offset, is_hanging });
    }
    Ok(())
}

/// Asks for topics that the list lacks: an arbitrary one, and those that ACLs or patterns name. A refusal shows that the list
/// may be incomplete.
async fn find_hidden(admin: &Admin, scope: Scope<'_>, inventory: &mut Inventory) -> Result<(), RequestError> {
    let mut suspects = BTreeMap::from([(PROBE.to_owned(), "every topic".to_owned())]);
    for acl in inventory.acls.iter().filter(|acl| acl.kind == ResourceKind::Topic) {
        let ending = if acl.pattern == Pattern::Prefixed { "*" } else { "" };
        suspects.insert(acl.name.clone(), format!("{}{ending}", acl.name));
    }
    suspects.extend(scope.rules.topics.include.texts().iter().map(|text| (text.clone(), text.clone())));
    let is_name = |name: &str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
    suspects.retain(|name, _| is_name(name) && (scope.topics)(name) && !inventory.topics.contains_key(name));
    if suspects.is_empty() {
        return Ok(());
    }
    let wanted: Vec<admin::Topic> = suspects.keys().map(admin::Topic::named).collect();
    for ((name, meaning), found) in suspects.iter().zip(admin.describe(wanted).await?) {
        if found.is_err_and(|error| is_denied(&error)) {
            inventory.miss(Part::Topics, Some(name), &format_args!("the login may not describe {meaning}"));
        }
    }
    Ok(())
}
