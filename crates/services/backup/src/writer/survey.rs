//! Reads what a point has to include. The order makes the point safe:
//!
//! 1. The positions of groups and source connectors, and then the ends of the partitions. The inventory reads both. All output
//!    for the input before a position lies below those ends.
//! 2. The ends again, once each transaction that was open at the first ends has its marker. So a transaction that was committed
//!    before the point began is in it whole.
//! 3. The end of the schemas, so that each record's schema is included.

use crate::error::BackupError;
use crate::format::role::Role;
use crate::format::state::State;
use crate::settings::{Schedule, TOPICS};
use ottla_client::admin::{At, ByPartition, LogOffsets, Topics, TrueEnd, TrueEnds};
use ottla_client::{Admin, TopicPartition};
use ottla_host::{CollectTree, Host};
use ottla_metadata::internal::OFFSETS;
use ottla_metadata::mirror::{self, RESTORE_PREFIX};
use ottla_metadata::own_names::describes_its_cluster;
use ottla_metadata::settings::describe::Configs;
use ottla_mirror::inventory::{self, Inventory, Scope};
use ottla_mirror::settings::{Patterns, Rules, SCHEMAS_TOPIC};
use std::collections::BTreeMap;
use std::time::Duration;

/// How long a point waits for open transactions. One that was committed has its markers long before.
const TRANSACTIONS_WAIT: Duration = Duration::from_secs(15);
const TRANSACTIONS_PAUSE: Duration = Duration::from_millis(100);

/// A cluster at the beginning of a point.
pub(super) struct Survey {
    pub(super) began_ms: i64,
    /// Its ends are the last ones read, and its transactions those that have outlasted the wait.
    pub(super) inventory: Inventory,
    /// The last end of each partition that has a leader.
    pub(super) leaders: BTreeMap<TopicPartition, TrueEnd>,
    /// None if `__consumer_offsets` does not exist, or if the writer may not describe it.
    pub(super) offsets_topic_id: Option<String>,
}

pub(super) async fn survey(
    host: &Host,
    admin: &Admin,
    state: &State,
    schedule: &Schedule,
    selection: Option<&str>,
) -> Result<Survey, BackupError> {
    let began_ms = host.clock.wall().0;
    let refused = |fault: ottla_host::setting::Fault| BackupError::Refused(fault.0);
    let selection = Patterns::parse(TOPICS, selection.unwrap_or(".*")).map_err(refused)?;
    let is_selected = |name: &str| (selection.matches(name) || name == SCHEMAS_TOPIC) && !describes_its_cluster(name);
    let rules = Rules::read(&exclusions(schedule)).map_err(refused)?;
    let role = |topic: &str| state.copies.get(topic).map_or(Role::Records, |copy| copy.role());
    let position_topics: Vec<String> =
        state.copies.keys().filter(|name| role(name) == Role::SourceOffsets).cloned().collect();
    let mut inventory =
        inventory::take(admin, None, Scope { rules: &rules, topics: &is_selected, position_topics: &position_topics })
            .await?;
    let is_restoring =
        |own: mirror::MirrorTopic| own.mirror.starts_with(RESTORE_PREFIX) && own.state != mirror::State::Stopped;
    inventory.topics.retain(|_, topic| !topic.mirror().is_some_and(is_restoring));
    await_transactions(host, admin, &mut inventory).await?;
    let mut leaders = true_ends(admin, &inventory, &|_| true).await?;
    leaders.extend(true_ends(admin, &inventory, &|topic| role(topic) == Role::Schemas).await?);
    let leaders = leaders.into_iter().filter_map(|(place, end)| Some((place, end.ok()?))).collect_tree();
    renew_ends(&mut inventory, &leaders, &|topic| role(topic) != Role::SourceOffsets);
    // A list, unlike a request by name, is no denial in the audit.
    let listed = admin.list(Topics::all()).await?;
    let offsets_topic_id = listed.iter().find(|topic| topic.name == OFFSETS.name).map(|topic| topic.id.to_string());
    Ok(Survey { began_ms, inventory, leaders, offsets_topic_id })
}

fn exclusions(schedule: &Schedule) -> Configs {
    let kinds = ["groups", "acls", "quotas"].into_iter().filter(|_| schedule.is_of_tier);
    kinds.map(|kind| (format!("{kind}.exclude"), ".*".to_owned())).collect_tree()
}

async fn await_transactions(host: &Host, admin: &Admin, inventory: &mut Inventory) -> Result<(), BackupError> {
    let deadline = host.clock.monotonic() + TRANSACTIONS_WAIT;
    let mut open = std::mem::take(&mut inventory.transactions);
    open.retain(|transaction| inventory.topics.contains_key(&transaction.topic));
    while !open.is_empty() && host.clock.monotonic() < deadline {
        host.sleep(TRANSACTIONS_PAUSE).await;
        let places: Vec<_> = open.iter().map(|it| TopicPartition::new(&it.topic, it.partition)).collect();
        let stable = admin.describe(LogOffsets::of(places, At::Latest).committed()).await?;
        open.retain(|transaction| {
            let place = TopicPartition::new(&transaction.topic, transaction.partition);
            let stable = stable.get(&place).and_then(|found| *found.as_ref().ok()?).map(|found| found.offset);
            stable < inventory.partition(&place).and_then(|partition| partition.end)
        });
    }
    inventory.transactions = open;
    Ok(())
}

async fn true_ends(
    admin: &Admin,
    inventory: &Inventory,
    is_due: &(dyn Fn(&str) -> bool + Sync),
) -> Result<ByPartition<TrueEnd>, BackupError> {
    let due = inventory.partitions().filter(|(place, partition)| partition.end.is_some() && is_due(&place.topic));
    let wanted = TrueEnds::of(due.map(|(place, _)| place));
    Ok(admin.describe(wanted).await?)
}

fn renew_ends(inventory: &mut Inventory, ends: &BTreeMap<TopicPartition, TrueEnd>, is_due: &dyn Fn(&str) -> bool) {
    for (place, end) in ends.iter().filter(|(place, _)| is_due(&place.topic)) {
        let partitions = inventory.topics.get_mut(&place.topic).map(|topic| &mut topic.partitions);
        if let Some(partition) = partitions.and_then(|partitions| partitions.get_mut(place.partition as usize)) {
            partition.end = partition.end.max(Some(end.offset));
        }
    }
}
