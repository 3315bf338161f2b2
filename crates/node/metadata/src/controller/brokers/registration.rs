//! Brokers and controllers say who they are, where they are and what they work with; brokers that are gone for good are
//! forgotten.

use std::collections::BTreeMap;

use ottla_messages::records::metadata::{MetadataRecord, UnregisterBrokerRecord, UnregisterControllerRecord};
use ottla_wire::Uuid;
use ottla_wire::error::ErrorCode;
use ottla_wire::ids::BrokerId;

use super::{is_alone, leave};
use crate::controller::partitions::change::{Gap, Rules, Wish};
use crate::controller::{Answer, Controller, Decision, Moment, Refusal, mirrors};
use crate::features::{KRAFT_VERSION, METADATA_VERSION, SupportedLevels};
use crate::image::{Broker, Controller as ControllerNode, Image, NO_LEADER, NodeEndpoint, Partition};

/// What a broker's process says about itself when it joins.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Registration {
    /// Its id.
    pub id: BrokerId,
    /// Cluster that its log directories belong to.
    pub cluster_id: String,
    /// Number of the process.
    pub incarnation: Uuid,
    /// Where it is reached.
    pub endpoints: Vec<NodeEndpoint>,
    /// Features it works with.
    pub features: BTreeMap<String, SupportedLevels>,
    /// Its rack.
    pub rack: Option<String>,
    /// Its log directories.
    pub directories: Vec<Uuid>,
    /// Epoch of its former process, if its logs have all that this process wrote; else -1.
    pub previous_epoch: i64,
    /// It comes from a cluster with ZooKeeper, of which there are none any more.
    pub is_migrating: bool,
    /// The broker runs in the process of this controller. Its lock on the log directories proves that no former process
    /// of the broker lives.
    pub is_own_process: bool,
}

/// What a controller's process says about itself (KIP-919).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ControllerRegistration {
    /// Its id.
    pub id: BrokerId,
    /// Number of the process.
    pub incarnation: Uuid,
    /// Where it is reached.
    pub endpoints: Vec<NodeEndpoint>,
    /// Features it works with.
    pub features: BTreeMap<String, SupportedLevels>,
}

/// A new process begins fenced, under the offset of the decision as epoch. The same process may register again to change
/// what it said; its epoch and state stay.
pub(in crate::controller) fn register(
    controller: &Controller,
    image: &Image,
    wanted: &Registration,
    moment: Moment<'_>,
) -> Result<Decision, Refusal> {
    check_cluster(wanted, moment)?;
    let former = image.broker(wanted.id);
    let present = former.filter(|former| former.incarnation == wanted.incarnation);
    let has_rival = former.is_some_and(|former| moment.sessions.is_alive(wanted.id, former.epoch, moment.now));
    if present.is_none() && has_rival && !wanted.is_own_process {
        return Err(Refusal::new(
            ErrorCode::DUPLICATE_BROKER_REGISTRATION,
            "Another broker is registered with that broker id. If the broker was recently restarted this should self-resolve \
             once the heartbeat manager expires the broker's session.",
        ));
    }
    if wanted.is_migrating {
        let text = "Controller does not support registering ZK brokers.";
        return Err(Refusal::new(ErrorCode::BROKER_ID_NOT_REGISTERED, text));
    }
    check_directories(image, wanted)?;
    check_features(image, wanted, moment)?;
    mirrors::check_registration(image, &wanted.features)?;
    let epoch = present.map_or(moment.next_offset, |present| present.epoch);
    let mut records = Vec::new();
    if present.is_none() {
        let is_clean = former.is_some_and(|former| former.epoch == wanted.previous_epoch);
        records = end_former_process(controller, image, wanted, is_clean);
    }
    let broker = Broker {
        id: wanted.id,
        epoch,
        incarnation: wanted.incarnation,
        endpoints: wanted.endpoints.clone(),
        features: wanted.features.clone(),
        rack: wanted.rack.clone(),
        fenced: present.is_none_or(|present| present.fenced),
        in_controlled_shutdown: present.is_some_and(|present| present.in_controlled_shutdown),
        directories: wanted.directories.clone(),
        cordoned: None,
        migrating: false,
    };
    // The registration comes last: if a controller fails amid the records, the broker registers again and the next
    // controller repeats what is missing.
    records.push(MetadataRecord::RegisterBroker(broker.to_record(image.metadata_version())));
    Ok(Decision { records, answer: Answer::Registered { epoch } })
}

/// Takes the former process of a broker out of what it led and was in sync with. When the new process serves, it is elected
/// again where nobody else could take over, in a new leader epoch.
fn end_former_process(
    controller: &Controller,
    image: &Image,
    wanted: &Registration,
    is_clean: bool,
) -> Vec<MetadataRecord<'static>> {
    let rules = Rules::new(controller, image);
    let id = wanted.id;
    if is_alone(image, id) {
        let mut former_directories = image.broker(id).into_iter().flat_map(|former| &former.directories);
        if former_directories.any(|directory| !wanted.directories.contains(directory)) {
            // When the broker serves, it is elected only for the replicas in directories that still work.
            return leave(rules, id);
        }
        // The broker has not read its logs yet, so the end of one may be missing even after a clean stop. A new epoch tells
        // that to the clients that have seen more. A fenced broker is elected again when it serves.
        return rules
            .change_all(|partition| partition.leader == id, |_| Wish { begins_epoch: true, ..Wish::default() });
    }
    if rules.has_elr && !is_clean {
        let rules = rules.leaving(id);
        // A restore from tiered storage names brokers in ISRs before they register. Without a first leader, nothing was
        // written that they could have lost.
        let is_restored = |partition: &Partition| partition.partition_epoch == 0 && partition.leader == NO_LEADER;
        return rules.change_all(
            |partition| (partition.isr.contains(id) && !is_restored(partition)) || partition.elr().contains(&id.0),
            |_| Wish { incomplete: Some((id, Gap::UncleanStop)), ..Wish::default() },
        );
    }
    leave(rules, id)
}

fn check_cluster(wanted: &Registration, moment: Moment<'_>) -> Result<(), Refusal> {
    if wanted.cluster_id == moment.cluster_id {
        return Ok(());
    }
    let text = format!("Expected cluster ID {}, but got cluster ID {}", moment.cluster_id, wanted.cluster_id);
    Err(Refusal::new(ErrorCode::INCONSISTENT_CLUSTER_ID, text))
}

fn check_directories(image: &Image, wanted: &Registration) -> Result<(), Refusal> {
    if !image.metadata_version().has_directories() {
        return Ok(());
    }
    let wrong = |text: String| Err(Refusal::new(ErrorCode::INVALID_REGISTRATION, text));
    let directories = &wanted.directories;
    if directories.is_empty() {
        return wrong("No directories specified in request".to_owned());
    }
    // The first hundred ids mean things such as "unassigned" (KIP-858).
    if directories.iter().any(|id| id.0[..15] == [0; 15] && id.0[15] < 100) {
        return wrong("Reserved directory ID in request".to_owned());
    }
    if (1..directories.len()).any(|at| directories[..at].contains(&directories[at])) {
        return wrong("Duplicate directory ID in request".to_owned());
    }
    for directory in directories {
        let other = image.brokers().find(|other| other.id != wanted.id && other.directories.contains(directory));
        if let Some(other) = other {
            return wrong(format!("Broker {} is already registered with directory {directory}", other.id));
        }
    }
    Ok(())
}

/// The broker must work with the finalized level of every feature.
fn check_features(image: &Image, wanted: &Registration, moment: Moment<'_>) -> Result<(), Refusal> {
    let finalized = |name: &str| match name {
        METADATA_VERSION => image.metadata_version().0,
        KRAFT_VERSION => moment.kraft_version,
        name => image.feature(name),
    };
    for (name, levels) in &wanted.features {
        check_feature(name, finalized(name), *levels)?;
    }
    if !wanted.features.contains_key(METADATA_VERSION) {
        let text = format!("Request features do not contain '{METADATA_VERSION}'");
        return Err(Refusal::new(ErrorCode::INVALID_REGISTRATION, text));
    }
    let names = image.features().keys().map(String::as_str).chain([KRAFT_VERSION]);
    for name in names.filter(|name| !wanted.features.contains_key(*name)) {
        check_feature(name, finalized(name), SupportedLevels { min: 0, max: 0 })?;
    }
    Ok(())
}

fn check_feature(name: &str, finalized: i16, levels: SupportedLevels) -> Result<(), Refusal> {
    let SupportedLevels { min, max } = levels;
    if (min..=max).contains(&finalized) {
        return Ok(());
    }
    Err(Refusal::new(
        ErrorCode::UNSUPPORTED_VERSION,
        format!(
            "Unable to register because the broker does not support finalized version {finalized} of {name}. The broker \
             wants a version between {min} and {max}, inclusive."
        ),
    ))
}

/// A controller is registered as it says.
pub(in crate::controller) fn register_controller(
    image: &Image,
    wanted: &ControllerRegistration,
) -> Result<Decision, Refusal> {
    if !image.metadata_version().has_controller_registration() {
        let text = "The current MetadataVersion is too old to support controller registrations.";
        return Err(Refusal::new(ErrorCode::UNSUPPORTED_VERSION, text));
    }
    let node = ControllerNode {
        id: wanted.id,
        incarnation: wanted.incarnation,
        endpoints: wanted.endpoints.clone(),
        features: wanted.features.clone(),
        migration_ready: false,
    };
    Ok(Decision { records: vec![MetadataRecord::RegisterController(node.to_record())], answer: Answer::Done })
}

/// Returns the refusal to unregister a voter.
pub(in crate::controller) fn still_votes(id: BrokerId) -> Refusal {
    let text = format!("Cannot unregister controller {id} because it is part of the voter set.");
    Refusal::new(ErrorCode::INVALID_REQUEST, text)
}

/// Removes the registration of a controller, so that it is not listed and does not hold back feature upgrades.
pub(in crate::controller) fn unregister_controller(image: &Image, id: BrokerId) -> Result<Decision, Refusal> {
    if !image.metadata_version().has_controller_unregistration() {
        let text = "The current MetadataVersion is too old to support controller unregistration.";
        return Err(Refusal::new(ErrorCode::UNSUPPORTED_VERSION, text));
    }
    if image.controllers().all(|controller| controller.id != id) {
        let text = format!("Controller ID {id} is not currently registered.");
        return Err(Refusal::new(ErrorCode::CONTROLLER_ID_NOT_REGISTERED, text));
    }
    let record = MetadataRecord::UnregisterController(UnregisterControllerRecord { controller_id: id.0 });
    Ok(Decision { records: vec![record], answer: Answer::Done })
}

/// The broker is forgotten; others that are in sync take over what it leads. One that still runs serves nobody until it is
/// started again.
pub(in crate::controller) fn unregister(
    controller: &Controller,
    image: &Image,
    id: BrokerId,
) -> Result<Decision, Refusal> {
    let broker = image.broker(id).ok_or_else(|| {
        let text = format!("Broker ID {id} is not currently registered");
        Refusal::new(ErrorCode::BROKER_ID_NOT_REGISTERED, text)
    })?;
    let mut records = leave(Rules::new(controller, image), id);
    let record = UnregisterBrokerRecord { broker_id: id.0, broker_epoch: broker.epoch };
    records.push(MetadataRecord::UnregisterBroker(record));
    Ok(Decision { records, answer: Answer::Done })
}
