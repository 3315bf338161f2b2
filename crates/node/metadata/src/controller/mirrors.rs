//! Mirrors are created and deleted as settings of all brokers. The requests are listed in [`crate::mirror`].

mod topics;

pub(super) use topics::{create, grow};

use std::collections::BTreeMap;

use ottla_messages::records::metadata::{MetadataRecord, ProducerIdsRecord};
use ottla_wire::error::ErrorCode;

use super::Refusal;
use crate::features::SupportedLevels;
use crate::image::{ConfigResource, Image};
use crate::mirror::{self, BOOTSTRAP_SERVERS, Mirror, MirrorTopic, PREFIX, SOURCE_CLUSTER_ID, State};
use crate::settings::describe::Configs;
use crate::settings::mirror::KEY_ROWS;

type Records = Vec<MetadataRecord<'static>>;

/// What a change of one resource knows of its request.
#[derive(Clone, Copy)]
pub(super) struct Around<'a> {
    /// Id of this cluster.
    pub(super) cluster_id: &'a str,
    /// The request changes both topics and brokers.
    pub(super) is_mixed: bool,
}

fn wrong(text: impl Into<String>) -> Refusal {
    Refusal::new(ErrorCode::INVALID_CONFIG, text)
}

fn own(configs: &Configs) -> impl Iterator<Item = (&String, &String)> {
    configs.iter().filter(|(name, _)| name.starts_with(PREFIX))
}

/// Checks the mirror settings of a resource, and completes `after`. Returns the records that follow from the change.
pub(super) fn alter(
    image: &Image,
    resource: &ConfigResource,
    before: &Configs,
    after: &mut Configs,
    around: Around<'_>,
) -> Result<Records, Refusal> {
    if own(before).eq(own(after)) {
        return Ok(Vec::new());
    }
    match resource.kind {
        // Each resource is checked against the image before the request, where a mirror that is being deleted still exists.
        ConfigResource::TOPIC if around.is_mixed => {
            Err(wrong("A request that changes the state of a mirror topic cannot change the settings of brokers."))
        }
        ConfigResource::TOPIC => topics::alter(image, &resource.name, before, after),
        ConfigResource::BROKER if resource.name.is_empty() => alter_mirrors(image, before, after, around.cluster_id),
        ConfigResource::BROKER if own(after).next().is_some() => {
            Err(wrong("The settings of a mirror apply to all brokers: set them without a broker id."))
        }
        _ => Ok(Vec::new()),
    }
}

fn alter_mirrors(image: &Image, before: &Configs, after: &Configs, cluster_id: &str) -> Result<Records, Refusal> {
    let is_named = |name: &str| mirror::split_key(name).is_some_and(|(name, _)| mirror::is_valid_name(name));
    if let Some((name, _)) = own(after).find(|(name, _)| !is_named(name) && !before.contains_key(*name)) {
        return Err(wrong(format!(
            "{name} is not of the form {PREFIX}NAME.KEY, where NAME has at most 100 letters, digits, '_' and '-'."
        )));
    }
    let (former, mirrors) = (Mirror::all_of(before), Mirror::all_of(after));
    for mirror in mirrors.iter().filter(|mirror| !former.contains(mirror)) {
        check_mirror(mirror, cluster_id)?;
    }
    let is_orphan =
        |topic: &MirrorTopic| topic.state != State::Stopped && mirrors.iter().all(|one| one.name != topic.mirror);
    if let Some((name, topic)) = MirrorTopic::all(image).find(|(_, topic)| is_orphan(topic)) {
        let MirrorTopic { mirror, state, .. } = topic;
        return Err(wrong(format!(
            "Mirror {mirror} cannot be deleted while its topic {name} is {state}: stop it first."
        )));
    }
    Ok(if mirrors.is_empty() { Vec::new() } else { own_producer_ids(image, cluster_id).into_iter().collect() })
}

fn check_mirror(mirror: &Mirror, cluster_id: &str) -> Result<(), Refusal> {
    let name = &mirror.name;
    if mirror.get(BOOTSTRAP_SERVERS).is_none_or(str::is_empty) && !mirror.is_restore() {
        return Err(wrong(format!("Mirror {name} needs the setting {BOOTSTRAP_SERVERS}.")));
    }
    if mirror.get(SOURCE_CLUSTER_ID) == Some(cluster_id) {
        return Err(wrong(format!("The source of mirror {name} has the id of this cluster, {cluster_id}.")));
    }
    for row in KEY_ROWS {
        mirror.get(row.name).map(|text| row.check(text)).transpose().map_err(|fault| wrong(fault.0))?;
    }
    Ok(())
}

/// Moves the next producer id to a range that depends on the cluster's id. All clusters count from 0, and a copied log has the
/// ids of its source.
fn own_producer_ids(image: &Image, cluster_id: &str) -> Option<MetadataRecord<'static>> {
    let hash = cluster_id
        .bytes()
        .fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3));
    let first = (1 + ((hash ^ (hash >> 32)) % (1 << 20)) as i64) * mirror::PRODUCER_ID_RANGE;
    let ids = image.producer_ids();
    let record = ProducerIdsRecord { broker_id: ids.broker, broker_epoch: ids.broker_epoch, next_producer_id: first };
    (ids.next < first).then_some(MetadataRecord::ProducerIds(record))
}

/// Refuses a broker without mirrors while a topic is one. As a leader, it would let producers write into the copy.
pub(super) fn check_registration(image: &Image, features: &BTreeMap<String, SupportedLevels>) -> Result<(), Refusal> {
    if features.contains_key(mirror::FEATURE) {
        return Ok(());
    }
    let Some((topic, _)) = MirrorTopic::all(image).find(|(_, topic)| topic.state != State::Stopped) else {
        return Ok(());
    };
    let text = format!("Unable to register because the broker does not support mirror topics such as {topic}.");
    Err(Refusal::new(ErrorCode::UNSUPPORTED_VERSION, text))
}
