//! Brokers report, serve, fall silent and stop.

pub(super) mod directories;
pub(super) mod registration;
pub(super) mod sessions;

use ottla_messages::records::metadata::{BrokerRegistrationChangeRecord, MetadataRecord};
use ottla_wire::Uuid;
use ottla_wire::error::ErrorCode;
use ottla_wire::ids::BrokerId;

use super::partitions::change::{Rules, Wish};
use super::{Answer, Controller, Decision, Moment, Permission, Refusal};
use crate::image::{Broker, Image, NO_LEADER, Partition};

/// What a broker says every two seconds. Give it to [`Sessions::heard`](super::Sessions::heard) when it arrives, and then
/// decide it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Heartbeat {
    /// The broker.
    pub id: BrokerId,
    /// Its epoch.
    pub epoch: i64,
    /// Offset up to which it has followed the metadata.
    pub metadata_offset: i64,
    /// It does not want to serve yet, or any more.
    pub wants_fence: bool,
    /// It wants to stop.
    pub wants_shutdown: bool,
    /// Log directories that have failed.
    pub offline: Vec<Uuid>,
    /// Log directories that take no new replicas (KIP-1066); None before the broker knows.
    pub cordoned: Option<Vec<Uuid>>,
}

/// Refuses a command of a broker that is not the one registered now.
pub(super) fn check_epoch(image: &Image, id: BrokerId, epoch: i64) -> Result<&Broker, Refusal> {
    let broker = image.broker(id).ok_or_else(|| {
        Refusal::new(ErrorCode::STALE_BROKER_EPOCH, format!("No broker registration found for broker id {id}"))
    })?;
    if broker.epoch != epoch {
        return Err(Refusal::new(
            ErrorCode::STALE_BROKER_EPOCH,
            format!("Expected broker epoch {}, but got broker epoch {epoch}", broker.epoch),
        ));
    }
    Ok(broker)
}

/// Whether no other broker is registered that could ever take over.
pub(super) fn is_alone(image: &Image, id: BrokerId) -> bool {
    image.brokers().all(|broker| broker.id == id)
}

/// What a heartbeat leads to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Next {
    Fenced,
    Serving,
    /// Leaderships move, or others have yet to hear where they went.
    Leaving,
    /// The process may end.
    Gone,
}

/// Decides what a broker that reports may do. Directories that have failed come first, so that nothing is elected there.
pub(super) fn heartbeat(
    controller: &Controller,
    image: &Image,
    beat: &Heartbeat,
    moment: Moment<'_>,
) -> Result<Decision, Refusal> {
    check_epoch(image, beat.id, beat.epoch)?;
    let mut records = directories::fail(controller, image, beat);
    let mut after = image.clone();
    after.apply(&records).map_err(|fault| Refusal::new(ErrorCode::UNKNOWN_SERVER_ERROR, fault.to_string()))?;
    let next = step(controller, &after, (beat, moment), &mut records)?;
    records.extend(directories::cordon(image, beat));
    let permission = Permission {
        is_caught_up: moment.sessions.is_caught_up(beat.id),
        is_fenced: matches!(next, Next::Fenced | Next::Gone),
        should_shut_down: next == Next::Gone,
    };
    Ok(Decision { records, answer: Answer::Heartbeat(permission) })
}

fn step(
    controller: &Controller,
    image: &Image,
    (beat, moment): (&Heartbeat, Moment<'_>),
    records: &mut Vec<MetadataRecord<'static>>,
) -> Result<Next, Refusal> {
    let (id, sessions) = (beat.id, moment.sessions);
    let broker = check_epoch(image, id, beat.epoch)?;
    if broker.fenced {
        if beat.wants_shutdown {
            records.push(change_registration(broker, Registered::Fenced));
            return Ok(Next::Gone);
        }
        if beat.wants_fence || !sessions.is_caught_up(id) {
            return Ok(Next::Fenced);
        }
        records.extend(unfence(controller, image, broker));
        return Ok(Next::Serving);
    }
    if !beat.wants_shutdown && !broker.in_controlled_shutdown {
        if beat.wants_fence {
            records.extend(fence(controller, image, broker));
            return Ok(Next::Fenced);
        }
        return Ok(Next::Serving);
    }
    let moves = if beat.wants_fence { Vec::new() } else { hand_over(controller, image, id) };
    let is_leader_change =
        |record: &MetadataRecord<'_>| matches!(record, MetadataRecord::PartitionChange(change) if change.leader >= 0);
    if moves.iter().any(is_leader_change) {
        records.push(change_registration(broker, Registered::ShuttingDown));
        records.extend(moves);
        return Ok(Next::Leaving);
    }
    if !beat.wants_fence && !sessions.know_successors(image, id) {
        return Ok(Next::Leaving);
    }
    records.extend(fence(controller, image, broker));
    Ok(Next::Gone)
}

/// The broker serves nobody; others that are in sync take over what it leads.
pub(super) fn fence_silent(
    controller: &Controller,
    image: &Image,
    (id, epoch): (BrokerId, i64),
) -> Result<Decision, Refusal> {
    let broker = check_epoch(image, id, epoch)?;
    let records = if broker.fenced { Vec::new() } else { fence(controller, image, broker) };
    Ok(Decision { records, answer: Answer::Done })
}

fn fence(controller: &Controller, image: &Image, broker: &Broker) -> Vec<MetadataRecord<'static>> {
    // Nobody else can lead what the only broker leads. It keeps that, so that it is back at once when it starts again.
    let mut records =
        if is_alone(image, broker.id) { Vec::new() } else { leave(Rules::new(controller, image), broker.id) };
    records.push(change_registration(broker, Registered::Fenced));
    records
}

/// The broker serves, and leads what nobody leads and it has in full.
fn unfence(controller: &Controller, image: &Image, broker: &Broker) -> Vec<MetadataRecord<'static>> {
    let rules = Rules::new(controller, image).arriving(broker.id);
    let mut records = vec![change_registration(broker, Registered::Serving)];
    records.extend(rules.change_all(|partition| partition.leader == NO_LEADER, |_| Wish::default()));
    records
}

/// Takes a broker out of what it leads or is in sync with. Without eligible leaders (KIP-966) the last in-sync replica
/// stays in the list: it alone has every acknowledged record.
pub(super) fn leave(rules: Rules<'_>, id: BrokerId) -> Vec<MetadataRecord<'static>> {
    let rules = rules.leaving(id);
    rules.change_all(
        |partition| partition.isr.contains(id),
        |partition| Wish { isr: Some(without(partition, id)), ..Wish::default() },
    )
}

/// Moves leaderships away from a broker that still serves. It goes on to lead what nobody else has in full.
fn hand_over(controller: &Controller, image: &Image, id: BrokerId) -> Vec<MetadataRecord<'static>> {
    let rules = Rules::new(controller, image).leaving(id);
    let mut records = rules.change_all(
        |partition| partition.isr.contains(id),
        |partition| Wish { isr: Some(without(partition, id)), ..Wish::default() },
    );
    records.retain(|record| !matches!(record, MetadataRecord::PartitionChange(change) if change.leader == NO_LEADER.0));
    records
}

pub(super) fn without(partition: &Partition, id: BrokerId) -> Vec<i32> {
    partition.isr.as_slice().iter().filter(|one| **one != id).map(|one| one.0).collect()
}

/// What becomes of a registration.
#[derive(Clone, Copy)]
enum Registered {
    Fenced,
    Serving,
    ShuttingDown,
}

fn change_registration(broker: &Broker, to: Registered) -> MetadataRecord<'static> {
    let (fenced, in_controlled_shutdown) = match to {
        Registered::Fenced => (1, 0),
        Registered::Serving => (-1, 0),
        Registered::ShuttingDown => (0, 1),
    };
    MetadataRecord::BrokerRegistrationChange(BrokerRegistrationChangeRecord {
        broker_id: broker.id.0,
        broker_epoch: broker.epoch,
        fenced,
        in_controlled_shutdown,
        ..BrokerRegistrationChangeRecord::default()
    })
}
