//! The states of a mirror topic. Each change begins a new leader epoch in the same batch, which fences the work of the old one.
//!
//! ```text
//! ordinary, stopped ─► mirroring ⇄ paused ⇄ draining ─► stopping ─► stopped
//! leader epoch         ≥ source's + JUMP, + 1 each      + JUMP      + JUMP, partition by partition
//! ```

use ottla_host::CollectTree;
use ottla_wire::Uuid;
use ottla_wire::error::ErrorCode;
use ottla_wire::ids::{LeaderEpoch, PartitionIndex};

use super::{Records, own, wrong};
use crate::controller::Refusal;
use crate::controller::epochs::raised;
use crate::image::{Image, Partition, Topic};
use crate::internal::may_tier;
use crate::mirror::{
    EPOCH_JUMP, FEATURE, Mirror, MirrorTopic, NAME, PREFIX, RECOVER, RECOVER_EPOCH, SEALED, SOURCE_TOPIC_ID, STATE,
    STATE_EPOCH, State, needs_raise,
};
use crate::settings::describe::Configs;
use crate::settings::mirror::TOPIC_ROWS;

/// The highest leader epoch in which a topic may copy. It leaves room for the two jumps of a stop.
const EPOCH_MAX: i32 = i32::MAX - 3 * EPOCH_JUMP;

/// Checks and completes the settings of a new topic. Returns the first leader epoch of its partitions.
pub(in crate::controller) fn create(image: &Image, name: &str, configs: &mut Configs) -> Result<LeaderEpoch, Refusal> {
    if own(configs).next().is_none() {
        return Ok(LeaderEpoch(0));
    }
    let wanted = read(&Configs::new(), configs)?;
    check_start(image, name, &wanted)?;
    let epoch = copying_epoch(LeaderEpoch(0), &wanted)?;
    configs.insert(STATE_EPOCH.to_owned(), epoch.to_string());
    Ok(epoch)
}

/// Checks that a topic may grow to `count` partitions. Returns the first leader epoch of the new ones.
pub(in crate::controller) fn grow(image: &Image, name: &str, count: i32) -> Result<LeaderEpoch, Refusal> {
    match MirrorTopic::find(image, name) {
        None => Ok(LeaderEpoch(0)),
        // A mirror in the other direction finds every partition's epochs in the same range.
        Some(topic) if topic.state == State::Stopped => Ok(LeaderEpoch(topic.state_epoch.0.saturating_add(EPOCH_JUMP))),
        Some(topic) if topic.state.is_copy() && Some(count) <= topic.source_partitions => Ok(topic.state_epoch),
        Some(_) => {
            let text = format!("Topic {name} is a mirror topic, and gets new partitions when its source does.");
            Err(Refusal::new(ErrorCode::POLICY_VIOLATION, text))
        }
    }
}

/// Checks a change of a topic's mirror settings, and completes `after`. Returns the partitions with their new epochs.
pub(super) fn alter(image: &Image, name: &str, before: &Configs, after: &mut Configs) -> Result<Records, Refusal> {
    // The caller refuses a topic that does not exist.
    let Some(topic) = image.topic(name) else { return Ok(Vec::new()) };
    let present = MirrorTopic::of(before);
    if let Some(sealed) = after.remove(SEALED) {
        after.clone_from(before);
        return Ok(present.map(|present| seal(image, topic, &present, &sealed, after)).unwrap_or_default());
    }
    let recovers = after.remove(RECOVER).is_some_and(|text| text.trim().eq_ignore_ascii_case("true"));
    let state = present.as_ref().map_or(State::Stopped, |present| present.state);
    if state == State::Stopped && before.contains_key(NAME) && !after.contains_key(NAME) {
        after.retain(|name, _| !name.starts_with(PREFIX));
        return Ok(Vec::new());
    }
    let mut wanted = read(before, after)?;
    if state == State::Stopped && wanted.state == State::Stopping && present.is_some() {
        wanted.state = State::Stopped;
        after.insert(STATE.to_owned(), wanted.state.to_string());
    }
    check_change(image, name, present.as_ref(), &wanted)?;
    if recovers && !wanted.state.fetches() {
        return Err(wrong(format!("Topic {name} is {}, so it cannot recover.", wanted.state)));
    }
    let is_near = |partition: &Partition| needs_raise(partition.leader_epoch, wanted.source_epoch);
    if state == wanted.state && !recovers && !(state.is_copy() && topic.partitions.values().any(is_near)) {
        return Ok(Vec::new());
    }
    let epoch = next_epoch(topic, &wanted)?;
    after.insert(STATE_EPOCH.to_owned(), epoch.to_string());
    after.remove(RECOVER_EPOCH);
    after.extend(recovers.then(|| (RECOVER_EPOCH.to_owned(), epoch.to_string())));
    Ok(topic.partitions.iter().map(|(index, partition)| raised(image, topic, *index, partition, epoch)).collect())
}

/// Validates the mirror settings that a user wants a topic to have.
fn read(before: &Configs, after: &Configs) -> Result<MirrorTopic, Refusal> {
    for (name, text) in own(after).filter(|(name, text)| before.get(*name) != Some(text)) {
        let row = TOPIC_ROWS.iter().find(|row| row.name == name);
        row.ok_or_else(|| wrong(format!("Unknown topic config name: {name}")))?
            .check(text)
            .map_err(|fault| wrong(fault.0))?;
        if name == SOURCE_TOPIC_ID && !text.is_empty() && Uuid::parse(text.trim()).is_none() {
            return Err(wrong(format!("Invalid value {text} for configuration {name}: it is no topic id")));
        }
    }
    if let Some(name) = [STATE_EPOCH, RECOVER_EPOCH].iter().find(|name| before.get(**name) != after.get(**name)) {
        return Err(wrong(format!("Only the controller sets {name}.")));
    }
    MirrorTopic::of(after).ok_or_else(|| {
        wrong(format!("A mirror topic needs {NAME} and {STATE}. They can be deleted once the topic is stopped."))
    })
}

fn check_change(image: &Image, name: &str, present: Option<&MirrorTopic>, wanted: &MirrorTopic) -> Result<(), Refusal> {
    let Some(present) = present.filter(|present| present.state != State::Stopped || !wanted.state.is_copy()) else {
        return check_start(image, name, wanted);
    };
    let (state, mirror) = (present.state, &present.mirror);
    if wanted.mirror != *mirror || wanted.source_topic_id != present.source_topic_id {
        return Err(wrong(format!("Topic {name} belongs to mirror {mirror}. Stop it before it gets another source.")));
    }
    if state == wanted.state || (state.is_copy() && wanted.state != State::Stopped) {
        return Ok(());
    }
    let text = if state.is_copy() {
        "Set it to stopping, and its leaders complete the stop"
    } else {
        "Wait until it is stopped"
    };
    Err(wrong(format!("Topic {name} is {state}, and cannot become {}. {text}.", wanted.state)))
}

fn check_start(image: &Image, name: &str, wanted: &MirrorTopic) -> Result<(), Refusal> {
    if !may_tier(name) {
        return Err(wrong(format!("Topic {name} belongs to this cluster itself, and cannot be a mirror topic.")));
    }
    if !wanted.state.is_copy() {
        return Err(wrong(format!("Topic {name} is no mirror topic, and cannot become {}.", wanted.state)));
    }
    if Mirror::all(image).iter().all(|mirror| mirror.name != wanted.mirror) {
        return Err(wrong(format!("There is no mirror named {}.", wanted.mirror)));
    }
    match image.brokers().find(|broker| !broker.features.contains_key(FEATURE)) {
        Some(broker) => Err(wrong(format!("Broker {} does not support mirrors: upgrade or unregister it.", broker.id))),
        None => Ok(()),
    }
}

/// Returns the leader epoch that all partitions get in the wanted state.
fn next_epoch(topic: &Topic, wanted: &MirrorTopic) -> Result<LeaderEpoch, Refusal> {
    let highest = topic.partitions.values().map(|partition| partition.leader_epoch.0).max().unwrap_or(0);
    if wanted.state == State::Stopping {
        let highest = highest.max(wanted.source_epoch.0.saturating_add(EPOCH_JUMP));
        return Ok(LeaderEpoch(highest.saturating_add(EPOCH_JUMP)));
    }
    copying_epoch(LeaderEpoch(highest.saturating_add(1)), wanted)
}

fn copying_epoch(least: LeaderEpoch, wanted: &MirrorTopic) -> Result<LeaderEpoch, Refusal> {
    let epoch = least.0.max(wanted.source_epoch.0.saturating_add(EPOCH_JUMP));
    if epoch > EPOCH_MAX {
        return Err(wrong("The leader epochs of the topic are used up, so it cannot be mirrored again."));
    }
    Ok(LeaderEpoch(epoch))
}

/// Stops the partitions whose present leaders have committed their markers, and the topic with the last of them.
fn seal(image: &Image, topic: &Topic, present: &MirrorTopic, sealed: &str, after: &mut Configs) -> Records {
    let pair = |text: &str| {
        let (index, epoch) = text.split_once(':')?;
        Some((PartitionIndex(index.parse().ok()?), LeaderEpoch(epoch.parse().ok()?)))
    };
    let sealed: std::collections::BTreeSet<_> = sealed.split(',').filter_map(pair).collect_tree();
    let stopping = topic.partitions.iter().filter(|(_, one)| present.state_at(one.leader_epoch) == State::Stopping);
    let (done, left): (Vec<_>, Vec<_>) =
        stopping.partition(|(index, one)| sealed.contains(&(**index, one.leader_epoch)));
    if present.state == State::Stopping && left.is_empty() {
        after.insert(STATE.to_owned(), State::Stopped.to_string());
    }
    let jumped = |partition: &Partition| LeaderEpoch(partition.leader_epoch.0.saturating_add(EPOCH_JUMP));
    done.into_iter().map(|(index, partition)| raised(image, topic, *index, partition, jumped(partition))).collect()
}
